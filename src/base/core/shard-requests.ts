// The requests and results that the storage engine and the shard client have in common.

import type { DiskChoice } from './disk-kind.ts';
import { PredastoreError } from './errors.ts';
import type { ShardKey } from './shard-key.ts';

export interface AppendRequest extends DiskChoice {
  readonly key: ShardKey;
  /** SHA-256 of `bucket/key`: bound into the seal of every fragment. 32 bytes. */
  readonly objectHash: Uint8Array;
  /** Exact length of the shard; the extent is reserved for it. */
  readonly lengthBytes: number;
  /**
   * The commit replaces an existing shard of this key. Repair uses it to overwrite a damaged shard. It works
   * only on the local node, because the wire protocol has no such field.
   */
  readonly replaces?: true;
}

/** A shard of at most SHARD_COALESCE_BYTES. Its bytes must not change until it is stored or refused. */
export interface SmallShard extends AppendRequest {
  readonly bytes: Uint8Array;
  /** The object record that is stored with it. */
  readonly record: Uint8Array;
}

export interface CommitReceipt {
  /** The store is below its near-full watermark: accept, but tell the client to slow down. */
  readonly nearFull: boolean;
}

export interface ShortRead {
  /** Length of the whole shard. */
  readonly lengthBytes: number;
  /** Exactly the requested range. The caller owns the bytes and may give them to `bodyBuffers`. */
  readonly bytes: Uint8Array;
}

/** The object record and the disk disagree. */
export function shardTooShort(): PredastoreError {
  return new PredastoreError('shard-corrupt', 'the shard is shorter than the requested range');
}
