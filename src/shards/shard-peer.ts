// The shard operations of one node. remote-peer.ts implements them for a remote node, and
// storage/stored-shards.ts for the local one. The wire protocol forwards calls from the first to the second.

import type { ByteRange } from '../core/body.ts';
import type { ShardKey } from '../core/shard-key.ts';
import type { ShardDescription, ShardGetOutcome, ShardPut, ShardUpload } from './shard-client.ts';

export interface ShardPeer {
  put(request: ShardPut): Promise<ShardUpload>;
  /** A range that reaches beyond the shard is `shard-corrupt`: the record and the disk disagree. */
  get(key: ShardKey, range: ByteRange): Promise<ShardGetOutcome>;
  stat(keys: readonly ShardKey[]): Promise<readonly boolean[]>;
  describe(key: ShardKey): Promise<ShardDescription | undefined>;
  remove(keys: readonly ShardKey[]): Promise<number>;
}
