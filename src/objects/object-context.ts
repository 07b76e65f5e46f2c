// The dependencies that object operations receive from their process. Writing blobs needs only the
// `BlobContext`, and reading them the `BlobReadContext`, which a gateway worker has too.

import type { KeyLocks } from '../base/platform/key-locks.ts';
import type { ChangeDelays } from '../metadata/leases/change-delays.ts';
import type { KmsSecrets } from './customer-key.ts';
import type { MetadataStore } from '../metadata/metadata-store.ts';
import type { BlobPins } from '../metadata/quorum/blob-pins.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { ErasureCode } from '../storage/shards/erasure/reed-solomon.ts';
import type { ShardClient, ShardReads } from '../storage/shards/shard-client.ts';
import type { PlacementRing } from '../storage/placement/pool.ts';
import type { PlacementRules } from '../storage/placement/wanted-layout.ts';
import type { WriteRoom } from '../storage/placement/write-room.ts';
import type { BodyTurns } from './body-turns.ts';
import type { RecordProbe } from './record-probe.ts';
import type { ReplicationClaims } from './removal.ts';
import type { DamageReports } from './repair/damage-reports.ts';
import type { OverflowReports } from './write/overflow-reports.ts';
import type { TrustedTime } from '../base/platform/trusted-time.ts';

export interface ObjectContext extends BlobContext {
  readonly metadata: MetadataStore;
  /** Ends locks. Its latest time is that of `clock`, which dates the records. */
  readonly time: TrustedTime;
  /** Absent: no node has read leases. */
  readonly delays?: Pick<ChangeDelays, 'wait'>;
  readonly turns: KeyLocks;
  readonly bodyTurns: BodyTurns;
  readonly kmsSecrets: KmsSecrets;
  readonly replicationClaims: ReplicationClaims;
  /** Absent: every record counts as readable. */
  readonly recordProbe?: RecordProbe;
}

export interface BlobContext extends BlobReadContext, Pick<Runtime, 'random'> {
  readonly self: NodeId;
  /** They and the ring may change between two reads. */
  readonly rules: PlacementRules;
  readonly ring: PlacementRing;
  /** Absent: there is room everywhere. */
  readonly room?: WriteRoom;
  readonly overflows?: Pick<OverflowReports, 'report'>;
  readonly shards: ShardClient;
}

export interface BlobReadContext extends Pick<Runtime, 'clock' | 'logger'> {
  readonly erasureCode: (k: number, m: number) => ErasureCode;
  readonly shards: ShardReads;
  /** Shared by the whole thread. */
  readonly bodyTurns: Pick<BodyTurns, 'begin'>;
  /** Absent: only the reclaim grace protects a running read. */
  readonly pins?: Pick<BlobPins, 'pin'>;
  /** Receives reports of shards that are missing or unreadable on their node. */
  readonly damage?: Pick<DamageReports, 'report'>;
}
