// The key of a shard: the id of its write and its index among the K + M shards of that write.

import type { DiskChoice } from './disk-kind.ts';
import type { WriteId } from './ids.ts';

export interface ShardKey {
  readonly writeId: WriteId;
  /** 0 … K-1 are data, K … K+M-1 parity. */
  readonly index: number;
}

/** A shard, and the disks on which its blob belongs. */
export type ShardOnDisks = ShardKey & DiskChoice;

/** Stable text form for logs and maps. */
export function shardKeyText(key: ShardKey): string {
  return `${key.writeId}/${key.index}`;
}
