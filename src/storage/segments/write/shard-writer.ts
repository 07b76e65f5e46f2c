// Splits one shard into fragments, encrypts them and writes them to the shard's extent. An inline shard stays
// in memory until the committer writes it with its row. The committer makes the shard durable and visible.
//
// Fragments are written in batches called windows. While one window is being filled, at most one other is
// being encrypted and written, which bounds memory and provides backpressure. Calls to a writer must not
// overlap.

import { assert } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { FRAGMENT_BODY_BYTES, SHARD_RECORD_BYTES_MAX } from '../../../base/core/limits.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import type { Clock, Timer } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';
import type { CommitRequest } from './committer.ts';
import { diskError } from '../disk-errors.ts';
import type { NonceSource } from '../format/nonces.ts';
import {
  FRAGMENT_BYTES,
  FRAGMENT_HEADER_BYTES,
  fragmentsOf,
  type Format2Extent,
  type ShardIdentity,
} from '../format/extent.ts';
import { FragmentRuns } from '../format/fragment-runs.ts';
import type { WatchedWriter } from './open-writers.ts';
import type { Reservation } from './segment-set.ts';
import { createWindowSink, type WindowSink } from './window-sink.ts';

/** A window that has taken no byte for this long is written early, so that a slow upload holds none. */
const IDLE_FLUSH_MS = 200;

const NO_WRITE = Promise.resolve();

/** A shard whose fragments are all sealed, ready for the committer. */
type SealedShard = Omit<CommitRequest, 'expects' | 'isSynced'>;

export interface WriterParts<Receipt> {
  readonly identity: ShardIdentity;
  readonly shardNumber: number;
  readonly lengthBytes: number;
  readonly reservation: Reservation;
  readonly nonces: NonceSource;
  /** Times the early flush of an idle window. Absent where the bytes do not come from a client. */
  readonly clock?: Pick<Clock, 'after'>;
  /** Passes the sealed shard to the committer, including the writes that are still in flight. */
  readonly commit: (shard: SealedShard) => Promise<Receipt>;
  /** Called once, at the end: `unused` when the extent was never offered to a commit. */
  readonly release: (unused: boolean) => void;
}

/** The bodies of fragments `first` … `first + count - 1`, ready to be sealed and written. */
interface FullWindow {
  readonly window: Buffer;
  readonly first: number;
  readonly count: number;
}

export class SegmentShardWriter<Receipt> implements WatchedWriter {
  readonly #parts: WriterParts<Receipt>;
  readonly #extent: Format2Extent;
  readonly #outlet: WindowSink;
  readonly #runs: FragmentRuns;
  #received = 0;
  /** A call of the owner is running. */
  #busy = false;
  /** The window being filled. Each body is placed at the final position of its fragment. */
  #window: Buffer | undefined;
  /** The first fragment of the window, and the data in it. */
  #first = 0;
  #windowBytes = 0;
  /** The write that is in flight. */
  #writing = NO_WRITE;
  #idleTimer: Timer | undefined;
  #failure: unknown;
  #ended = false;

  constructor(parts: WriterParts<Receipt>) {
    const { identity, shardNumber, lengthBytes } = parts;
    const { segment, key, offset, isInline } = parts.reservation;
    this.#parts = parts;
    this.#extent = {
      format: 2,
      segment: segment.number,
      offset,
      isInline,
      shardNumber,
      lengthBytes,
      keyEpoch: key.epoch,
      salt: key.salt,
    };
    this.#outlet = createWindowSink(segment, this.#extent);
    this.#runs = new FragmentRuns(key, identity, this.#extent);
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#assertOpen();
    this.#busy = true;
    try {
      await this.#write(chunk);
    } finally {
      this.#busy = false;
    }
    this.#watchWindow();
  }

  #watchWindow(): void {
    const [received, { isInline, lengthBytes }] = [this.#received, this.#extent];
    if (this.#window === undefined || isInline || received === lengthBytes || this.#ended) return;
    this.#idleTimer ??= this.#parts.clock?.after(IDLE_FLUSH_MS, () => {
      this.#idleTimer = undefined;
      if (this.#busy || this.#ended) return;
      if (this.#received !== received) this.#watchWindow();
      else if (received % FRAGMENT_BODY_BYTES === 0) this.#flushEarly();
    });
  }

  /** Changes all state synchronously, because the owner may call again at any time. */
  #flushEarly(): void {
    const full = this.#detachWindow();
    if (full === undefined) return;
    const window = full.window.subarray(0, full.count * FRAGMENT_BYTES);
    this.#writing = this.#writing.then(() => this.#writeWindow({ ...full, window }));
    settled(this.#writing, 'the next flush or the commit awaits it');
  }

  async #write(chunk: Uint8Array): Promise<void> {
    const { lengthBytes } = this.#extent;
    if (this.#received + chunk.length > lengthBytes) {
      throw new PredastoreError(
        'body-too-long',
        `${this.name} is longer than its declared ${lengthBytes} bytes`,
      );
    }
    this.#received += chunk.length;
    let at = 0;
    while (at < chunk.length) {
      at += this.#take(chunk, at);
      if (this.#windowBytes === this.#outlet.fragments * FRAGMENT_BODY_BYTES) await this.#flush();
    }
  }

  /** `write` and `commit` in one call, for all bytes of an inline shard. */
  commitInline(bytes: Uint8Array, record: Uint8Array): Promise<Receipt> {
    assert(this.#extent.isInline && bytes.length === this.#extent.lengthBytes, 'a whole inline shard');
    for (let at = 0; at < bytes.length;) at += this.#take(bytes, at);
    this.#received = bytes.length;
    return this.commit(record);
  }

  async commit(record: Uint8Array): Promise<Receipt> {
    this.#assertOpen();
    assert(record.length <= SHARD_RECORD_BYTES_MAX, 'an object record fits its row');
    const { lengthBytes } = this.#extent;
    if (this.#received !== lengthBytes) {
      throw new PredastoreError(
        'body-incomplete',
        `${this.name} has ${this.#received} of ${lengthBytes} bytes`,
      );
    }
    this.#ended = true;
    try {
      const { isInline } = this.#extent;
      if (!isInline) await this.#flush();
      return await this.#parts.commit({
        segment: this.#parts.reservation.segment,
        identity: this.#parts.identity,
        extent: this.#extent,
        record: Buffer.from(record.buffer, record.byteOffset, record.byteLength),
        written: this.#writing,
        inlineFragments: isInline ? this.#sealInline() : undefined,
      });
    } finally {
      if (this.#writing !== NO_WRITE) await this.#writing.catch(() => undefined);
      this.#end(false);
    }
  }

  /**
   * After the last `write`: resolves when all fragments are in the `.seg` file, so that a sync ahead of the
   * commit covers them.
   */
  async drain(): Promise<void> {
    assert(this.#received === this.#extent.lengthBytes, 'only a complete shard is drained');
    if (!this.#extent.isInline) await this.#flush();
    await this.#writing;
  }

  async abort(): Promise<void> {
    if (this.#ended) return;
    this.#ended = true;
    await this.#writing.catch(() => undefined);
    this.#end(true);
  }

  get name(): string {
    return `shard ${shardKeyText(this.#parts.identity.key)}`;
  }

  get receivedBytes(): number {
    return this.#received;
  }

  get isIdle(): boolean {
    return !this.#busy && !this.#ended;
  }

  async abandon(): Promise<void> {
    this.#failure ??= new PredastoreError(
      'cancelled',
      `writing ${this.name} was aborted: it made no progress`,
    );
    await this.abort();
  }

  #assertOpen(): void {
    if (this.#failure !== undefined) throw diskError('an earlier write failed', this.#failure);
    assert(!this.#ended, `${this.name} is still being written`);
  }

  /** Takes bytes up to the end of a fragment. */
  #take(chunk: Uint8Array, at: number): number {
    this.#window ??= this.#outlet.take(this.#first);
    const inFragment = this.#windowBytes % FRAGMENT_BODY_BYTES;
    const count = Math.min(chunk.length - at, FRAGMENT_BODY_BYTES - inFragment);
    const fragmentAt = Math.floor(this.#windowBytes / FRAGMENT_BODY_BYTES) * FRAGMENT_BYTES;
    this.#window.set(chunk.subarray(at, at + count), fragmentAt + FRAGMENT_HEADER_BYTES + inFragment);
    this.#windowBytes += count;
    return count;
  }

  /** An inline shard fits one window; an empty one has none. */
  #sealInline(): Buffer | undefined {
    if (this.#window === undefined) return undefined;
    const task = { kind: 'seal', nonce: this.#parts.nonces() } as const;
    this.#runs.run(task, 0, fragmentsOf(this.#windowBytes), this.#window);
    return this.#window;
  }

  #detachWindow(): FullWindow | undefined {
    if (this.#window === undefined) return undefined;
    const full = { window: this.#window, first: this.#first, count: fragmentsOf(this.#windowBytes) };
    this.#window = undefined;
    this.#windowBytes = 0;
    this.#first += full.count;
    return full;
  }

  /** Writes the window after the previous write has completed. */
  async #flush(): Promise<void> {
    const full = this.#detachWindow();
    if (full === undefined) return;
    try {
      await this.#writing;
    } catch (error) {
      bodyBuffers.give(full.window);
      throw error;
    }
    this.#writing = this.#writeWindow(full);
    settled(this.#writing, 'the next flush or the commit awaits it');
  }

  async #writeWindow({ window, first, count }: FullWindow): Promise<void> {
    try {
      this.#runs.run({ kind: 'seal', nonce: this.#parts.nonces() }, first, count, window);
      await this.#outlet.write(first, window);
    } catch (error) {
      this.#failure ??= error;
      throw diskError('writing a segment', error);
    } finally {
      bodyBuffers.give(window);
    }
  }

  /** Releases the extent. No write to it may be in flight. */
  #end(unused: boolean): void {
    this.#idleTimer?.cancel();
    if (this.#window !== undefined) bodyBuffers.give(this.#window);
    this.#window = undefined;
    this.#parts.release(unused);
  }
}
