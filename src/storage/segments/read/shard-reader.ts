// Reads a byte range of one shard. It reads only the fragments that overlap the range, and authenticates each
// before returning any of its bytes.
//
// Fragments are read in batches called windows. With the native core, one job on another thread reads and
// decrypts a large window. While the store has few readers, windows are larger and one is read ahead. The
// reader pins its segment for its whole lifetime, so concurrent deletes do not affect it. Window buffers are
// pooled, because allocating them outside the JavaScript heap triggers garbage collection.

import { assert } from '../../../base/core/assert.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError, isPredastoreError, systemCodeOf } from '../../../base/core/errors.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import type { FileJobRunner, OpenFile } from '../../../base/platform/files.ts';
import { settled } from '../../../base/platform/task.ts';
import { diskError } from '../disk-errors.ts';
import {
  FRAGMENT_BYTES,
  JOB_BYTES_MIN,
  LARGE_WINDOW_FRAGMENTS,
  WINDOW_FRAGMENTS,
  runBytes,
  type Extent,
} from '../format/extent.ts';
import type { FileCache } from './file-cache.ts';
import type { SyncReadPolicy } from './sync-read-policy.ts';
import { OPEN, type FragmentRuns } from '../format/fragment-runs.ts';
import type { ShortRead } from '../../../base/core/shard-requests.ts';
import type { ShardReader, ShardStat } from '../shard-store.ts';

/** Twice the write window, because each window costs thread wake-ups regardless of its size. */
const READ_FRAGMENTS = 2 * WINDOW_FRAGMENTS;
/** Only so many readers of a store hold two large windows each. */
const LARGE_READERS_MAX = 32;
/** Up to 256 KiB at any offset, decrypting cached fragments at once costs less than handing them to a job. */
const AT_ONCE_FRAGMENTS_MAX = WINDOW_FRAGMENTS + 1;
/** After this many synchronous reads, one uses the thread pool, which yields the event loop. */
const WINDOWS_AT_ONCE_MAX = 4;

export interface ReaderCount {
  count: number;
}

export interface ReaderParts {
  readonly stat: ShardStat;
  readonly extent: Extent;
  readonly range: ByteRange;
  readonly path: string;
  readonly runs: FragmentRuns;
  readonly cache: FileCache;
  readonly pace: SyncReadPolicy;
  /** The readers of the store that are inside `bytes`. */
  readonly streaming: ReaderCount;
  /** Reports corruption to the operator where it is detected; the caller of the reader only repairs it. */
  readonly onCorrupt: (error: PredastoreError) => void;
  /** Called once, when the segment is no longer needed. */
  readonly release: () => void;
}

/** The data of fragments `first` … `first + count - 1`. */
interface ReadWindow {
  readonly first: number;
  readonly count: number;
  readonly bytes: Buffer;
}

export class SegmentShardReader implements ShardReader {
  readonly #parts: ReaderParts;
  #state: 'fresh' | 'reading' | 'released' = 'fresh';
  /** The number of consecutive windows that were read synchronously. */
  #windowsAtOnce = 0;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  get stat(): ShardStat {
    return this.#parts.stat;
  }

  async *bytes(): AsyncGenerator<Uint8Array> {
    assert(this.#state === 'fresh', 'a shard reader is read once');
    this.#state = 'reading';
    const { range, streaming } = this.#parts;
    streaming.count += 1;
    let fragment = Math.floor(range.start / FRAGMENT_BODY_BYTES);
    const end = range.end > range.start ? Math.ceil(range.end / FRAGMENT_BODY_BYTES) : 0;
    let file: OpenFile | undefined;
    let ahead: Promise<ReadWindow> | undefined;
    try {
      while (fragment < end) {
        file ??= await this.#openFile();
        const window = await (ahead ?? this.#readWindow(file, fragment, end));
        fragment += window.count;
        ahead = undefined;
        // Read-ahead helps only while the thread pool does the I/O.
        if (fragment < end && this.#windowsAtOnce === 0 && this.#hasRoom) {
          ahead = this.#readAhead(file, fragment, end);
          settled(ahead, 'the next turn of the loop awaits it');
        }
        yield this.#cut(window, range);
        bodyBuffers.give(window.bytes);
      }
    } catch (error) {
      throw this.#reported(error);
    } finally {
      // The file is in use until the read ahead has ended.
      const unused = ahead && (await ahead.catch(() => undefined));
      if (unused !== undefined) bodyBuffers.give(unused.bytes);
      streaming.count -= 1;
      this.#release(file);
    }
  }

  /** Reads a short, non-empty range as one window, synchronously if it can. Call in place of `bytes`. */
  whole(): MaybePromise<ShortRead> {
    const file = this.#parts.cache.acquireOpen(this.#parts.path);
    if (file !== undefined) return this.#wholeOf(file);
    return this.#openFile().then(
      (opened) => this.#wholeOf(opened),
      (error: unknown) => {
        this.#release();
        throw this.#reported(error);
      },
    );
  }

  #wholeOf(file: OpenFile): MaybePromise<ShortRead> {
    let isPending = false;
    try {
      const { start, end } = this.#parts.range;
      const first = Math.floor(start / FRAGMENT_BODY_BYTES);
      const window = this.#readWindow(file, first, Math.ceil(end / FRAGMENT_BODY_BYTES));
      if (!(window instanceof Promise)) return this.#shortRead(window);
      isPending = true;
      return window.then(
        (read) => {
          this.#release(file);
          return this.#shortRead(read);
        },
        (error: unknown) => {
          this.#release(file);
          throw this.#reported(error);
        },
      );
    } catch (error) {
      throw this.#reported(error);
    } finally {
      if (!isPending) this.#release(file);
    }
  }

  /** Authenticates the whole range and keeps none of it. Call in place of `bytes`. */
  async verify(): Promise<void> {
    let got = 0;
    for await (const part of this.bytes()) got += part.length;
    const { start, end } = this.#parts.range;
    assert(got === end - start, 'a reader hands out the range or fails');
  }

  close(): void {
    // Once reading has begun, ending the iteration releases the segment.
    if (this.#state === 'fresh') this.#release();
  }

  get #hasRoom(): boolean {
    return this.#parts.streaming.count <= LARGE_READERS_MAX;
  }

  #release(file?: OpenFile): void {
    if (file !== undefined) this.#parts.cache.release(this.#parts.path);
    this.#state = 'released';
    this.#parts.release();
  }

  #reported(error: unknown): unknown {
    if (isPredastoreError(error) && error.code === 'shard-corrupt') this.#parts.onCorrupt(error);
    return error;
  }

  #shortRead(window: ReadWindow): ShortRead {
    return { lengthBytes: this.#parts.extent.lengthBytes, bytes: this.#cut(window, this.#parts.range) };
  }

  async #openFile(): Promise<OpenFile> {
    try {
      return await this.#parts.cache.acquire(this.#parts.path);
    } catch (error) {
      if (systemCodeOf(error) === 'ENOENT')
        throw this.#corrupt('cannot be read: its segment file is missing', error);
      throw diskError('opening a segment', error);
    }
  }

  /** An error is kept in the promise, so that the window before it is still delivered. */
  #readAhead(file: OpenFile, first: number, end: number): Promise<ReadWindow> {
    return new Promise((resolve) => resolve(this.#readWindow(file, first, end)));
  }

  /** If the read fails, its buffer is left to the garbage collector. */
  #readWindow(file: OpenFile, first: number, end: number): MaybePromise<ReadWindow> {
    const { runs, extent, pace } = this.#parts;
    const { runJob } = file;
    const countMax = runJob !== undefined && this.#hasRoom ? LARGE_WINDOW_FRAGMENTS : READ_FRAGMENTS;
    const count = Math.min(countMax, end - first);
    const bytes = bodyBuffers.take(runBytes(extent, first, count));
    const position = extent.offset + first * FRAGMENT_BYTES;
    const open = (gotBytes: number): ReadWindow => {
      if (gotBytes < bytes.length) throw this.#corrupt('is cut short');
      runs.run(OPEN, first, count, bytes);
      return { first, count, bytes };
    };
    const mayReadAtOnce = runJob === undefined || count <= AT_ONCE_FRAGMENTS_MAX;
    if (mayReadAtOnce && this.#readAtOnce(file, bytes, position)) return open(bytes.length);
    if (runJob === undefined || bytes.length < JOB_BYTES_MIN)
      return pace.readInPool(() => file.pread(bytes, position), open, failRead);
    return this.#readWithJob(runJob, { first, count, bytes });
  }

  #readWithJob(runJob: FileJobRunner, window: ReadWindow): Promise<ReadWindow> {
    const { runs, pace } = this.#parts;
    const { first, count, bytes } = window;
    const check = (result: number): ReadWindow => {
      if (runs.checkRead(first, result) === 'cut-short') throw this.#corrupt('is cut short');
      return window;
    };
    return pace.readInPool(() => runJob('read', runs.readJob(first, count, bytes)), check, failRead);
  }

  #readAtOnce(file: OpenFile, target: Buffer, position: number): boolean {
    try {
      const isRead =
        this.#windowsAtOnce < WINDOWS_AT_ONCE_MAX && this.#parts.pace.readAtOnce(file, target, position);
      this.#windowsAtOnce = isRead ? this.#windowsAtOnce + 1 : 0;
      return isRead;
    } catch (error) {
      return failRead(error);
    }
  }

  /** Returns the part of a window that lies within the range. */
  #cut({ first, count, bytes }: ReadWindow, range: ByteRange): Uint8Array {
    const startOf = first * FRAGMENT_BODY_BYTES;
    const endOf = Math.min(startOf + count * FRAGMENT_BODY_BYTES, this.#parts.extent.lengthBytes);
    return bytes.subarray(Math.max(0, range.start - startOf), Math.min(endOf, range.end) - startOf);
  }

  #corrupt(how: string, cause?: unknown): PredastoreError {
    return new PredastoreError('shard-corrupt', `shard ${shardKeyText(this.#parts.stat.key)} ${how}`, cause);
  }
}

function failRead(error: unknown): never {
  throw diskError('reading a segment', error);
}
