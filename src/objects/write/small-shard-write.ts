// Stores a shard that is already in memory with one call.
//
// If the node fails, a spare node takes the shard. The failed node may have stored it too; the record does
// not name that copy, so the orphan collector deletes it. The records that are embedded in the shards still
// name the first node, as they do after any move.

import { errorCodeOf, errorOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { CommitReceipt } from '../../base/core/shard-requests.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';
import type { BlobShards, ShardWrite } from './blob-shards.ts';

export class SmallShardWrite implements ShardWrite {
  readonly index: number;
  node: NodeId;
  failure: Error | undefined;
  committed = false;
  readonly #client: ShardClient;
  readonly #blob: BlobShards;
  readonly #bytes: Uint8Array;

  constructor(
    client: ShardClient,
    blob: BlobShards,
    shard: { index: number; node: NodeId; bytes: Uint8Array },
  ) {
    this.index = shard.index;
    this.node = shard.node;
    this.#client = client;
    this.#blob = blob;
    this.#bytes = shard.bytes;
  }

  async commit(record: Uint8Array): Promise<CommitReceipt> {
    const shard = { bytes: this.#bytes, record, ...this.#blob.putOf(this.index) };
    for (;;) {
      try {
        const receipt = await this.#client.putSmall(this.node, shard);
        if (this.failure !== undefined) throw this.failure;
        this.committed = true;
        return receipt;
      } catch (error) {
        if ((await this.#blob.waitIfBusy(this.node, error)) && this.failure === undefined) continue;
        // A stall has used up the time of the request.
        const isOver = this.failure !== undefined || errorCodeOf(error) === 'peer-stalled';
        const spare = isOver ? undefined : this.#blob.replaceNode(this, errorOf(error));
        if (spare === undefined) {
          this.fail(errorOf(error));
          throw error;
        }
        this.node = spare;
      }
    }
  }

  /** A call that is under way goes on, but no longer counts. */
  fail(reason: Error): void {
    this.failure ??= reason;
  }
}
