// The contents of the state file of a data directory (state-file.ts).

import type { KeySlot } from './format/data-key.ts';

export interface StoreState {
  readonly storeId: Buffer;
  /** Grows with every change: shows a state file that is older than the index. */
  readonly sequence: number;
  /** Shard numbers below may have been used. */
  readonly shardHighWater: number;
  /** Segment numbers below may have been used. */
  readonly nextSegment: number;
  readonly keySlots: readonly KeySlot[];
}
