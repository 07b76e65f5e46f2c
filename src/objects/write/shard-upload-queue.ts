// Uploads one shard to one node through a short queue of cells. write-blob.ts decides what a failed upload
// means for the write.
//
// Invariants:
//   N1. At most SHARD_QUEUE_RUNS_MAX runs of cells are queued. Beyond that, the caller waits in `room`
//       (backpressure).
//   N2. After a failure nothing more is sent, the upload is aborted, and every waiter is released.

import { SHARD_QUEUE_RUNS_MAX } from '../../base/core/limits.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { ShardUpload } from '../../storage/shards/shard-client.ts';
import type { ShardWrite } from './blob-shards.ts';

interface Queued {
  readonly cells: Uint8Array;
  readonly taken: (() => void) | undefined;
}

export class ShardUploadQueue implements ShardWrite {
  readonly index: number;
  readonly node: NodeId;
  readonly #upload: ShardUpload;
  readonly #queue: Queued[] = [];
  #pumping = false;
  #committed = false;
  #failure: Error | undefined;
  #onChange: (() => void) | undefined;
  #rejectCommit: ((reason: Error) => void) | undefined;

  constructor(index: number, node: NodeId, upload: ShardUpload) {
    this.index = index;
    this.node = node;
    this.#upload = upload;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  get full(): boolean {
    return this.#failure === undefined && this.#queue.length >= SHARD_QUEUE_RUNS_MAX;
  }

  /** The shard is durable on its node. */
  get committed(): boolean {
    return this.#committed;
  }

  /**
   * Queues cells, which must not change before `taken` is called. Dropped silently after a failure: `taken`
   * is never called then.
   */
  push(cells: Uint8Array, taken?: () => void): void {
    if (this.#failure !== undefined) return;
    this.#queue.push({ cells, taken });
    if (!this.#pumping) void this.#pump();
  }

  /** Resolves when the queue has room or has failed. */
  room(): Promise<void> {
    return this.#until(() => !this.full);
  }

  /** Sends the record and waits for the shard to be durable. Rejects with the failure of the queue. */
  async commit(record: Uint8Array): Promise<{ readonly nearFull: boolean }> {
    await this.#until(() => this.#failure !== undefined || (!this.#pumping && this.#queue.length === 0));
    if (this.#failure !== undefined) throw this.#failure;
    try {
      const failed = new Promise<never>((_resolve, reject) => {
        this.#rejectCommit = reject;
      });
      const receipt = await Promise.race([this.#upload.commit(record), failed]);
      this.#committed = true;
      return receipt;
    } catch (error) {
      this.fail(error as Error);
      throw error;
    }
  }

  /** Aborts the upload of the shard. */
  fail(reason: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#queue.length = 0;
    this.#upload.abort(reason);
    this.#rejectCommit?.(reason);
    this.#changed();
  }

  async #pump(): Promise<void> {
    this.#pumping = true;
    try {
      for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
        await this.#upload.write(next.cells);
        this.#queue.shift();
        next.taken?.();
        this.#changed();
      }
    } catch (error) {
      this.fail(error as Error);
    } finally {
      this.#pumping = false;
      this.#changed();
    }
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
  }

  #changed(): void {
    const wake = this.#onChange;
    this.#onChange = undefined;
    wake?.();
  }
}
