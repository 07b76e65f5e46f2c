// Splits one shard into fragments, encrypts them and writes them to the shard's extent. An inline shard stays
// in memory until the committer writes it with its row. The committer makes the shard durable and visible.
//
// Fragments are written in batches called windows. While the bytes of one window are being collected, at most
// one other is being encrypted and written, which bounds memory and provides backpressure. Large pooled
// chunks are collected by reference, so the main thread need not touch their bytes. Calls to a writer must
// not overlap.

import { assert } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { CollectedBytes } from '../../../base/core/collected-bytes.ts';
import { FRAGMENT_BODY_BYTES, SHARD_RECORD_BYTES_MAX } from '../../../base/core/limits.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import type { Clock, Timer } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';
import type { CommitRequest } from './committer.ts';
import { diskError } from '../disk-errors.ts';
import type { NonceSource } from '../format/nonces.ts';
import {
  LARGE_WINDOW_FRAGMENTS,
  WINDOW_FRAGMENTS,
  extentBytes,
  fragmentsOf,
  runBytes,
  type Format2Extent,
  type ShardIdentity,
} from '../format/extent.ts';
import { FragmentRuns } from '../format/fragment-runs.ts';
import type { WatchedWriter } from './open-writers.ts';
import type { Reservation } from './segment-set.ts';
import { ALLOCATION_BYTES, createWindowSink, type WindowSink } from './window-sink.ts';
import type { SpaceClaim } from '../../../base/platform/space-account.ts';

/** A window that has taken no byte for this long is written early, so that a slow upload holds none. */
const IDLE_FLUSH_MS = 200;

/** Shorter chunks are copied. They come from slow senders, whose buffers would be held for long. */
const SHARED_CHUNK_BYTES_MIN = 128 * 1024;
/** A chunk may be a small part of its buffer. A window is written early once it holds this much memory. */
const SHARED_MEMORY_BYTES_MAX = 2 * 1024 * 1024;
const LARGE_WINDOW_BYTES = LARGE_WINDOW_FRAGMENTS * FRAGMENT_BODY_BYTES;

const NO_WRITE = Promise.resolve();
/** About what the rows of a shard take in the sidecar and the index. */
const ROWS_BYTES = 1024;

/** The room that a shard needs on its disk. */
export function claimBytesOf(lengthBytes: number): number {
  return extentBytes({ format: 2, lengthBytes }) + ROWS_BYTES;
}

export function diskFull(): PredastoreError {
  return new PredastoreError('store-full', 'the disk is full: free space is below the full watermark');
}

/** A shard whose fragments are all sealed, ready for the committer. */
type SealedShard = Omit<CommitRequest, 'expects' | 'isSynced'>;

export interface WriterParts<Receipt> {
  readonly identity: ShardIdentity;
  readonly shardNumber: number;
  readonly lengthBytes: number;
  readonly reservation: Reservation;
  /** The writer extends it before a write that it does not cover. The owner releases it. */
  readonly claim: SpaceClaim;
  readonly nonces: NonceSource;
  /** The store has few writers, so this one may collect large windows. */
  readonly hasRoom: boolean;
  /** Times the early flush of an idle window. Absent where the bytes do not come from a client. */
  readonly clock?: Pick<Clock, 'after'>;
  /** Passes the sealed shard to the committer, including the writes that are still in flight. */
  readonly commit: (shard: SealedShard) => Promise<Receipt>;
  /** Called once, at the end: `unused` when the extent was never offered to a commit. */
  readonly release: (unused: boolean) => void;
}

/** The data of fragments `first` … `first + count - 1`. */
interface FullWindow {
  readonly first: number;
  readonly count: number;
  readonly bytes: CollectedBytes;
}

export class SegmentShardWriter<Receipt> implements WatchedWriter {
  readonly #parts: WriterParts<Receipt>;
  readonly #extent: Format2Extent;
  readonly #outlet: WindowSink;
  readonly #runs: FragmentRuns;
  readonly #isDirect: boolean;
  #received = 0;
  /** A call of the owner is running. */
  #busy = false;
  /** The bytes of the next window, which begins with fragment `#first`. */
  #pending: CollectedBytes;
  #first = 0;
  /** The encrypted fragments of an inline shard. */
  #inlineFragments: Buffer | undefined;
  /** The write that is in flight. */
  #writing = NO_WRITE;
  #isWriting = false;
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
    this.#runs = new FragmentRuns(key, identity, this.#extent);
    this.#outlet = createWindowSink(segment, this.#extent, this.#runs);
    this.#isDirect = segment.handles?.direct !== undefined;
    this.#pending = new CollectedBytes(lengthBytes, Infinity);
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#assertOpen();
    this.#busy = true;
    const isShared =
      chunk.length >= SHARED_CHUNK_BYTES_MIN && !this.#extent.isInline && bodyBuffers.has(chunk);
    // A caller that stops waiting for a hung disk may give the chunk back before all of it is collected.
    if (isShared) bodyBuffers.share(chunk);
    try {
      await this.#write(chunk, isShared);
    } finally {
      if (isShared) bodyBuffers.give(chunk);
      this.#busy = false;
    }
    this.#watchWindow();
  }

  #watchWindow(): void {
    const [received, { isInline, lengthBytes }] = [this.#received, this.#extent];
    if (this.#pending.length === 0 || isInline || received === lengthBytes || this.#ended) return;
    this.#idleTimer ??= this.#parts.clock?.after(IDLE_FLUSH_MS, () => {
      this.#idleTimer = undefined;
      if (this.#busy || this.#ended || this.#failure !== undefined) return;
      if (this.#received !== received || this.#isWriting) this.#watchWindow();
      else this.#startWriting(this.#detachWindow());
    });
  }

  async #write(chunk: Uint8Array, isShared: boolean): Promise<void> {
    const { lengthBytes } = this.#extent;
    if (this.#received + chunk.length > lengthBytes) {
      throw new PredastoreError(
        'body-too-long',
        `${this.name} is longer than its declared ${lengthBytes} bytes`,
      );
    }
    this.#received += chunk.length;
    for (let at = 0; at < chunk.length;) {
      const [pending, windowBytes] = [this.#pending, this.#windowBytes(isShared)];
      const part = chunk.subarray(at, at + windowBytes - pending.length);
      if (isShared) pending.add(part);
      else pending.addCopy(part);
      at += part.length;
      if (pending.length === windowBytes || pending.pinnedBytes >= SHARED_MEMORY_BYTES_MAX)
        await this.#flush();
    }
    // The record may follow much later, and the sender's buffers should not wait for it.
    if (this.#received === lengthBytes && this.#pending.pinnedBytes > 0) await this.#flush();
  }

  /** Large for a fast sender, and for direct I/O, where every write waits for the disk. */
  #windowBytes(isChunkShared: boolean): number {
    const isFast = isChunkShared || this.#pending.pinnedBytes > 0;
    const isLarge = this.#isDirect || (isFast && this.#parts.hasRoom);
    return isLarge ? LARGE_WINDOW_BYTES : WINDOW_FRAGMENTS * FRAGMENT_BODY_BYTES;
  }

  /** `write` and `commit` in one call, for all bytes of an inline shard. */
  commitInline(bytes: Uint8Array, record: Uint8Array): Promise<Receipt> {
    assert(this.#extent.isInline && bytes.length === this.#extent.lengthBytes, 'a whole inline shard');
    // `commit` encrypts them before it returns.
    this.#pending.add(bytes);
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
      assert(isInline || this.#first === fragmentsOf(lengthBytes), 'a commit includes every fragment');
      // The other commits of a batch, however small, would wait for the write of a large window.
      if (lengthBytes >= LARGE_WINDOW_BYTES) await this.#writing;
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

  /** An inline shard fits one window; an empty one has none. */
  #sealInline(): Buffer | undefined {
    const full = this.#detachWindow();
    if (full === undefined) return undefined;
    const { first, count, bytes } = full;
    this.#inlineFragments = bodyBuffers.take(extentBytes(this.#extent));
    this.#runs.seal(
      { first, count, pieces: bytes.parts, nonce: this.#parts.nonces() },
      this.#inlineFragments,
    );
    bytes.release();
    return this.#inlineFragments;
  }

  /** Takes the complete fragments. The rest is copied, so that no buffer of the sender stays behind. */
  #detachWindow(): FullWindow | undefined {
    const [first, bytes] = [this.#first, this.#pending];
    const leftBytes = this.#extent.lengthBytes - first * FRAGMENT_BODY_BYTES;
    const length = bytes.length - (bytes.length === leftBytes ? 0 : bytes.length % FRAGMENT_BODY_BYTES);
    this.#pending = new CollectedBytes(leftBytes - length, Infinity);
    bytes.moveEnd(length, this.#pending);
    if (length === 0) {
      bytes.release();
      return undefined;
    }
    this.#first += fragmentsOf(length);
    return { first, count: fragmentsOf(length), bytes };
  }

  /** Writes the window after the previous write has completed. */
  async #flush(): Promise<void> {
    if (this.#pending.length === 0) return;
    await this.#writing;
    this.#startWriting(this.#detachWindow());
  }

  /** The previous write must have succeeded. */
  #startWriting(full: FullWindow | undefined): void {
    if (full === undefined) return;
    this.#writing = this.#writeWindow(full);
    settled(this.#writing, 'the next flush or the commit awaits it');
  }

  async #writeWindow({ first, count, bytes }: FullWindow): Promise<void> {
    this.#isWriting = true;
    try {
      const { claim } = this.#parts;
      const windowBytes = runBytes(this.#extent, first, count);
      const leftBytes = runBytes(this.#extent, first, Infinity);
      const isCovered = claim.cover(this.#isDirect ? Math.min(leftBytes, ALLOCATION_BYTES) : windowBytes);
      if (!(isCovered instanceof Promise ? await isCovered : isCovered)) throw diskFull();
      await this.#outlet.write({ first, count, pieces: bytes.parts, nonce: this.#parts.nonces() });
      claim.written(windowBytes);
    } catch (error) {
      this.#failure ??= error;
      throw diskError('writing a segment', error);
    } finally {
      this.#isWriting = false;
      bytes.release();
    }
  }

  /** Releases the extent. No write to it may be in flight. */
  #end(unused: boolean): void {
    this.#idleTimer?.cancel();
    this.#pending.release();
    if (!unused) this.#parts.claim.written(ROWS_BYTES + (this.#inlineFragments?.length ?? 0));
    if (this.#inlineFragments !== undefined) bodyBuffers.give(this.#inlineFragments);
    this.#parts.release(unused);
  }
}
