// The dependencies that the maintenance tasks share: the local shard store, the metadata and the scheduler.
//
// Each node maintains only its own shards. Only the process that has the shard index open can declare a shard
// lost, so a node that is down, starting or slow is never mistaken for one that lost data.

import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { BlobContext } from '../object-context.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ShardStore } from '../../storage/segments/shard-store.ts';
import type { MaintenanceState } from './maintenance-state.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import type { Survey } from '../survey/survey.ts';
import type { DeletionGate } from '../deletion-gate.ts';

export interface MaintenanceContext extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly self: NodeId;
  readonly metadata: MetadataPlane;
  /** The shards of this node. */
  readonly store: ShardStore;
  /** The disks that may hold data of another history. Default: none. */
  readonly heldDisks?: {
    /** Names them with their reasons; empty if there are none. */
    reason(): string;
    accept(): void;
    /** Whether a scan of the store sees every disk. */
    areAllReadable(): boolean;
  };
  /** Reads the metadata mirrors of this node, and returns how many are damaged. Default: it has none. */
  readonly scrubMirrors?: ((signal: AbortSignal) => Promise<number>) | undefined;
  /** Used to rebuild shards: it reads from every node and writes to this one. */
  readonly objects: BlobContext;
  /** The current ring, which determines where each shard belongs. */
  readonly ring: PlacementRing;
  readonly state: MaintenanceState;
  readonly scheduler: Scheduler;
  readonly survey: Survey;
  readonly gate: DeletionGate;
}
