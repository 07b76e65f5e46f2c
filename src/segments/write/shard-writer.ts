// Writes one shard into its extent.
//
// Owns: cutting bytes into fragments; one window being filled and at most one being sealed and on its way to the disk.
// Refuses: durability and visibility (the committer). A writer is used by one caller, one call at a time.

import { assert } from '../../core/assert.ts';
import { bodyBuffers } from '../../core/buffer-pool.ts';
import { PredastoreError } from '../../core/errors.ts';
import { FRAGMENT_BODY_BYTES, SHARD_RECORD_BYTES_MAX } from '../../core/limits.ts';
import { shardKeyText } from '../../core/shard-key.ts';
import { settled } from '../../platform/supervise.ts';
import type { CommitRequest } from './committer.ts';
import { diskError } from '../disk-errors.ts';
import {
  FRAGMENT_BYTES,
  FRAGMENT_HEADER_BYTES,
  SEAL_TAG_BYTES,
  fragmentsOf,
  type Extent,
  type ShardIdentity,
} from '../format/extent.ts';
import type { FragmentRuns } from '../sealing/fragment-runs.ts';
import type { WatchedWriter } from './open-writers.ts';
import type { CommitReceipt, ShardWriter } from '../shard-store.ts';
import type { Tail } from './tail-writer.ts';
import type { WindowOutlet } from './window-outlet.ts';

/** Up to this many fragments of the end of a shard are left to the committer. */
const TAIL_FRAGMENTS_MAX = 8;

export interface WriterParts {
  readonly identity: ShardIdentity;
  readonly extent: Extent;
  readonly outlet: WindowOutlet;
  readonly runs: FragmentRuns;
  /** Large runs are sealed on the thread pool. */
  readonly sealsBeside: boolean;
  /** Hands the sealed shard to the committer, with what is still on its way to the disk. */
  readonly commit: (last: Pick<CommitRequest, 'record' | 'written' | 'tail'>) => Promise<CommitReceipt>;
  /** Called once, at the end: `unused` when the extent was never offered to a commit. */
  readonly release: (unused: boolean) => void;
}

/** The bodies of fragments `first` … `first + count - 1`, on their way to the disk. */
interface FullWindow {
  readonly window: Buffer;
  readonly first: number;
  readonly count: number;
}

export class SegmentShardWriter implements ShardWriter, WatchedWriter {
  readonly #parts: WriterParts;
  #received = 0;
  /** A call of the owner is running. */
  #busy = false;
  /** The window being filled: bodies lie where their fragments will have them. */
  #window: Buffer | undefined;
  /** The first fragment of the window, and the data in it. */
  #first = 0;
  #windowBytes = 0;
  /** The window that is on its way to the disk. */
  #writing: Promise<void> = Promise.resolve();
  #failure: unknown;
  #ended = false;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#assertOpen();
    this.#busy = true;
    try {
      await this.#write(chunk);
    } finally {
      this.#busy = false;
    }
  }

  async #write(chunk: Uint8Array): Promise<void> {
    const { lengthBytes } = this.#parts.extent;
    if (this.#received + chunk.length > lengthBytes) {
      throw new PredastoreError('body-too-long', `${this.name} goes on past its ${lengthBytes} bytes`);
    }
    this.#received += chunk.length;
    let at = 0;
    while (at < chunk.length) {
      at += this.#take(chunk, at);
      if (this.#windowBytes === this.#parts.outlet.fragments * FRAGMENT_BODY_BYTES) await this.#flush();
    }
  }

  async commit(record: Uint8Array): Promise<CommitReceipt> {
    this.#assertOpen();
    assert(record.length <= SHARD_RECORD_BYTES_MAX, 'an object record fits its row');
    const { lengthBytes } = this.#parts.extent;
    if (this.#received !== lengthBytes) {
      throw new PredastoreError(
        'body-incomplete',
        `${this.name} has ${this.#received} of ${lengthBytes} bytes`,
      );
    }
    this.#ended = true;
    try {
      const tail = this.#smallTail();
      if (tail === undefined) await this.#flush();
      return await this.#parts.commit({
        record: Buffer.from(record.buffer, record.byteOffset, record.byteLength),
        written: this.#writing,
        tail,
      });
    } finally {
      await this.#end(false);
    }
  }

  async abort(): Promise<void> {
    if (this.#ended) return;
    this.#ended = true;
    await this.#end(true);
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
    this.#failure ??= new PredastoreError('cancelled', `${this.name} was given up: it made no progress`);
    await this.abort();
  }

  #assertOpen(): void {
    if (this.#failure !== undefined) throw diskError('an earlier write failed', this.#failure);
    assert(!this.#ended, `${this.name} is still being written`);
  }

  /** Takes bytes up to the end of a fragment. */
  #take(chunk: Uint8Array, at: number): number {
    this.#window ??= this.#takeWindow();
    const inFragment = this.#windowBytes % FRAGMENT_BODY_BYTES;
    const count = Math.min(chunk.length - at, FRAGMENT_BODY_BYTES - inFragment);
    const fragmentAt = Math.floor(this.#windowBytes / FRAGMENT_BODY_BYTES) * FRAGMENT_BYTES;
    this.#window.set(chunk.subarray(at, at + count), fragmentAt + FRAGMENT_HEADER_BYTES + inFragment);
    this.#windowBytes += count;
    return count;
  }

  #takeWindow(): Buffer {
    const { extent, outlet } = this.#parts;
    return outlet.take(
      this.#first,
      Math.min(fragmentsOf(extent.lengthBytes) - this.#first, outlet.fragments),
    );
  }

  /** Fills the last fragment up with zeros; says how many there are in the window. */
  #fillUp(window: Buffer): number {
    const count = fragmentsOf(this.#windowBytes);
    const missing = count * FRAGMENT_BODY_BYTES - this.#windowBytes;
    const end = count * FRAGMENT_BYTES - SEAL_TAG_BYTES;
    if (missing > 0) window.fill(0, end - missing, end);
    return count;
  }

  /** The window in hand, sealed, when it is short enough to be written together with those of others. */
  #smallTail(): Tail | undefined {
    const { extent, runs, outlet } = this.#parts;
    const window = this.#window;
    if (
      window === undefined ||
      !outlet.sharesTails ||
      this.#windowBytes > TAIL_FRAGMENTS_MAX * FRAGMENT_BODY_BYTES
    )
      return undefined;
    const count = this.#fillUp(window);
    runs.run('seal', this.#first, count, window);
    const position = extent.offset + this.#first * FRAGMENT_BYTES;
    return { bytes: window.subarray(0, count * FRAGMENT_BYTES), position };
  }

  /** Sends the window to the disk once the one before it has arrived there. */
  async #flush(): Promise<void> {
    const window = this.#window;
    if (window === undefined) return;
    const first = this.#first;
    const count = this.#fillUp(window);
    this.#window = undefined;
    this.#windowBytes = 0;
    this.#first += count;
    try {
      await this.#writing;
    } catch (error) {
      bodyBuffers.give(window);
      throw error;
    }
    this.#writing = this.#writeWindow({ window, first, count });
    settled(this.#writing, 'the next flush or the commit awaits it');
  }

  async #writeWindow({ window, first, count }: FullWindow): Promise<void> {
    const { outlet, runs, sealsBeside } = this.#parts;
    try {
      if (sealsBeside) await runs.runBeside('seal', first, count, window);
      else runs.run('seal', first, count, window);
      await outlet.write(first, window);
    } catch (error) {
      this.#failure ??= error;
      throw diskError('writing a segment', error);
    } finally {
      bodyBuffers.give(window);
    }
  }

  /** The extent is let go only when no write is on its way into it. */
  async #end(unused: boolean): Promise<void> {
    await this.#writing.catch(() => undefined);
    if (this.#window !== undefined) bodyBuffers.give(this.#window);
    this.#window = undefined;
    this.#parts.release(unused);
  }
}
