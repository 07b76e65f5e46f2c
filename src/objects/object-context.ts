// The dependencies that object operations receive from their process. Reading and writing blobs needs only
// the `BlobContext`.

import type { KeyLocks } from '../base/platform/key-locks.ts';
import type { KmsSecrets } from './customer-key.ts';
import type { ChangeHolds, MetadataStore } from '../metadata/metadata-store.ts';
import type { RingMember } from '../contracts/records.ts';
import type { ClassLayout, ClassSettings } from '../contracts/storage-classes.ts';
import type { DiskKind } from '../base/core/disk-kind.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { ErasureCode } from '../storage/shards/erasure/reed-solomon.ts';
import type { ShardClient } from '../storage/shards/shard-client.ts';
import type { BodyScheduler } from './body-scheduler.ts';
import type { DamageReports } from './repair/damage-reports.ts';
import type { OverflowReports } from './write/overflow-reports.ts';

export interface ObjectContext extends BlobContext {
  readonly metadata: MetadataStore;
  /** Absent: no node has read leases. */
  readonly holds?: Pick<ChangeHolds, 'wait'>;
  readonly turns: KeyLocks;
  readonly bodyTurns: BodyScheduler;
  readonly kmsSecrets: KmsSecrets;
}

/** How new blobs are coded. */
interface Coding {
  readonly k: number;
  readonly m: number;
  /** Shards that must be durable before a write is acknowledged: K … K+M. */
  readonly floor: number;
  readonly fullCopy?: true;
  /** Absent: disks of every kind. */
  readonly diskKind?: DiskKind;
}

/** The ring of the current epoch, as far as placement needs it. */
export interface PlacementRing {
  readonly epoch: number;
  readonly members?: ReadonlyMap<NodeId, RingMember>;
  /** Every node once, in this object's order of preference. */
  order(objectHash: Uint8Array): readonly NodeId[];
  /** Whether the local view shows that a node was removed. Absent: the ring never changes. */
  hasLeft?(node: NodeId): boolean;
}

/** What the nodes last reported of their space. */
export interface FreeSpace {
  /** Whether a node may take more full copies than the ring gives it. */
  hasRoom(node: NodeId, diskKind?: DiskKind): boolean;
  /** Whether every shard of a new blob would find a disk. */
  classHasRoom(layout: ClassLayout): boolean;
  /** The nodes have refused a blob of this class, so it counts as full for a while. */
  noteFull(layout: ClassLayout): void;
}

export interface BlobContext extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly self: NodeId;
  readonly coding: Coding;
  /** For `classLayoutOf`. Absent: every class has `coding`. */
  readonly classes?: ClassSettings;
  /** With a kind, the ring of the nodes that have such disks, weighted and counted by those disks. */
  readonly ring: (diskKind?: DiskKind) => PlacementRing;
  /** Absent: there is room everywhere. */
  readonly freeSpace?: FreeSpace;
  readonly overflows?: Pick<OverflowReports, 'report'>;
  readonly erasureCode: (k: number, m: number) => ErasureCode;
  readonly shards: ShardClient;
  /** Shared by the whole process. */
  readonly bodyTurns: Pick<BodyScheduler, 'begin'>;
  /** Receives reports of shards that are missing or unreadable on their node. */
  readonly damage?: Pick<DamageReports, 'report'>;
}
