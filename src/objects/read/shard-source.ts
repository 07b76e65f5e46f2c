// Reads one shard in portions of exactly the sizes that the stripe layout requires.

import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError, wrapError } from '../../base/core/errors.ts';
import { CollectedBytes, PINNED_BYTES_MAX } from '../../base/core/collected-bytes.ts';
import { settled } from '../../base/platform/task.ts';
import type { ShardDownload } from '../../storage/shards/shard-client.ts';
import type { ShardWait } from './shard-wait.ts';

const NOTHING = new Uint8Array(0);

export class ShardSource {
  readonly index: number;
  readonly wait: ShardWait;
  readonly #download: ShardDownload;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = NOTHING;
  /** The buffer that `exactly` assembled last. */
  #joined: Uint8Array = NOTHING;

  constructor(index: number, download: ShardDownload, wait: ShardWait) {
    this.index = index;
    this.#download = download;
    this.#chunks = download.bytes[Symbol.asyncIterator]();
    this.wait = wait;
  }

  /** True if no bytes are buffered, so that `refill` is needed. */
  get isDry(): boolean {
    return this.#rest.length === 0;
  }

  /** Returns the next buffered bytes, at most `limitBytes`. */
  some(limitBytes: number): Uint8Array {
    const part = this.#rest.length <= limitBytes ? this.#rest : this.#rest.subarray(0, limitBytes);
    this.#rest = part === this.#rest ? NOTHING : this.#rest.subarray(part.length);
    return part;
  }

  /**
   * Returns exactly `lengthBytes` bytes, which stay valid until the next call. They are not copied if they
   * arrived in one chunk. Yields this source when it needs a refill.
   */
  *exactly(lengthBytes: number): Generator<ShardSource, Uint8Array> {
    if (this.isDry && lengthBytes > 0) yield this;
    if (this.#rest.length >= lengthBytes) return this.some(lengthBytes);
    bodyBuffers.give(this.#joined);
    this.#joined = bodyBuffers.take(lengthBytes);
    for (let filled = 0; filled < lengthBytes;) {
      if (this.isDry) yield this;
      const part = this.some(lengthBytes - filled);
      this.#joined.set(part, filled);
      filled += part.length;
    }
    return this.#joined;
  }

  /** Like `exactly`, without a copy. The bytes stay valid until the caller releases them. */
  *hold(lengthBytes: number): Generator<ShardSource, CollectedBytes> {
    const held = new CollectedBytes(lengthBytes, PINNED_BYTES_MAX);
    while (held.length < lengthBytes) {
      if (this.isDry) yield this;
      held.add(this.some(lengthBytes - held.length));
    }
    return held;
  }

  /** Returns the buffers to the pool. Call it when all bytes were read and are no longer in use. */
  finish(): void {
    bodyBuffers.give(this.#joined);
    this.#joined = NOTHING;
    settled(this.#chunks.next(), 'asking for more gives the last portion back');
  }

  cancel(): void {
    this.#download.cancel();
  }

  /** Waits for the next chunk. Slices of the previous chunk become invalid. */
  async refill(): Promise<void> {
    this.wait.begin();
    try {
      while (this.isDry) {
        const step = await this.#chunks.next();
        if (step.done === true)
          throw new PredastoreError('peer-protocol', `shard ${this.index} is shorter than expected`);
        this.#rest = step.value;
      }
    } catch (error) {
      throw wrapError('peer-unreachable', `shard ${this.index}`, error);
    } finally {
      this.wait.end(this.#rest.length);
    }
  }
}
