// Splits an incoming body into runs of stripes, laid out shard by shard, and feeds its digests meanwhile.
//
// Stripes are batched because the cost of sending a piece of a shard, on both nodes, hardly depends on its
// length. The exact length of the body is known in advance, and a shorter or longer body is an error. A
// digest mismatch is detected after the last byte and before any commit.

import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { PredastoreError } from '../base/core/errors.ts';
import { stripeAt, storedCellBytes, type BlobShape, type Stripe } from './stripes.ts';
import type { IncomingBody } from '../base/core/body.ts';
import type { Clock } from '../base/platform/clock.ts';
import type { DigestCheck } from './write/digest-check.ts';

/** The cells of one shard in a full run fill one transport frame. */
const RUN_STRIPES_MAX = 4;
/** Includes parity, so wide codes have fewer stripes in a run. */
const RUN_BYTES_MAX = 2 * 1024 * 1024;
/** After this time a run ends with its next stripe, because nodes abort a shard upload that is idle. */
const RUN_MS_MAX = 250;

/** Receives every byte of the body. */
export type ByteObserver = Pick<DigestCheck, 'update'>;

/**
 * Full stripes that follow each other, or the short last one. The code works column by column, so it takes
 * them as one stripe of long cells.
 */
export interface StripeRun {
  /** The bytes of each of the K data shards. The last ones may be short or empty. */
  readonly data: readonly Uint8Array[];
  /** The buffers for the M parity shards. With K = 1 each equals the data shard, and is the same memory. */
  readonly parity: readonly Uint8Array[];
  /** The length of the longest entry of `data`. */
  readonly columns: number;
  /** The same memory as `data`, in the order of the body. */
  readonly cells: readonly Uint8Array[];
  /** Holds all cells. The consumer owns it, and may return it to `bodyBuffers` once no cell is in use. */
  readonly buffer: Buffer;
}

interface StripeOptions {
  readonly digests: ByteObserver;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** While the sender is slow, only the data of one stripe is held. It is checked with every chunk. */
  readonly sender?: { readonly isSlow: boolean } | undefined;
}

/** Yields the whole body, in order. */
export async function* readStripes(
  shape: BlobShape,
  body: Pick<IncomingBody, 'bytes'>,
  { digests, clock, sender }: StripeOptions,
): AsyncGenerator<StripeRun> {
  let left = shape.sizeBytes;
  let stripes = 0;
  let run: RunFiller | undefined;
  for await (const chunk of body.bytes) {
    digests.update(chunk);
    left -= chunk.length;
    if (left < 0) throw tooLong();
    const isSlow = sender?.isSlow === true;
    if (isSlow && run?.isNarrow === false) {
      const wide = run;
      stripes += wide.stripes;
      run = wide.moveUnfinishedStripe();
      if (wide.stripes > 0) yield wide.finish();
    }
    for (let offset = 0; offset < chunk.length;) {
      run ??= new RunFiller(shape, stripeAt(shape, stripes), clock, isSlow);
      offset += run.take(chunk, offset);
      if (!run.isComplete) continue;
      stripes += run.stripes;
      yield run.finish();
      run = undefined;
    }
  }
  if (left > 0) throw incomplete();
}

/** Like `readStripes`, for a body that is no longer than one stripe. */
export async function readOnlyStripe(
  shape: BlobShape,
  bytes: IncomingBody['bytes'],
  { digests, clock }: StripeOptions,
): Promise<StripeRun> {
  let left = shape.sizeBytes;
  let run: RunFiller | undefined;
  for await (const chunk of bytes) {
    digests.update(chunk);
    left -= chunk.length;
    if (left < 0) throw tooLong();
    // The sender of the rest may be slow, so no room for parity is held meanwhile.
    run ??= new RunFiller(shape, stripeAt(shape, 0), clock, left > 0);
    for (let offset = 0; offset < chunk.length;) offset += run.take(chunk, offset);
  }
  if (left > 0 || run === undefined) throw incomplete();
  return run.finish();
}

function tooLong(): PredastoreError {
  return new PredastoreError('body-too-long', 'the body goes on past its declared length');
}

function incomplete(): PredastoreError {
  return new PredastoreError('body-incomplete', 'the body ended before its declared length');
}

class RunFiller {
  readonly #shape: BlobShape;
  /** All stripes of the run have the same shape as this one. */
  readonly #first: Stripe;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #begunMs: number;
  readonly #stripesMax: number;
  /** The distance in the buffer between the data of consecutive shards. */
  readonly #pitch: number;
  #buffer: Buffer;
  readonly #cells: Uint8Array[] = [];
  /** Bytes in the stripe that is being filled. */
  #filled = 0;
  /** The number of completed stripes. */
  stripes = 0;
  isComplete = false;
  /** It takes one stripe, and has no room for parity until it is finished. */
  readonly isNarrow: boolean;

  constructor(shape: BlobShape, first: Stripe, clock: Pick<Clock, 'monotonicMs'>, isNarrow: boolean) {
    const { k, m, cellBytes, sizeBytes } = shape;
    const fullStripes = (sizeBytes - first.start) / (k * cellBytes);
    const fitting = isNarrow ? 1 : RUN_BYTES_MAX / ((k + m) * cellBytes);
    this.#shape = shape;
    this.#first = first;
    this.#clock = clock;
    this.#begunMs = clock.monotonicMs();
    this.#stripesMax = Math.max(1, Math.floor(Math.min(RUN_STRIPES_MAX, fullStripes, fitting)));
    this.#pitch = this.#stripesMax * first.cellBytes;
    this.#buffer = bodyBuffers.take(this.#stripesMax * first.dataBytes + (isNarrow ? 0 : this.#parityBytes));
    this.isNarrow = isNarrow;
  }

  /**
   * Returns a narrow run with the bytes of the unfinished stripe, if any. This run keeps its full stripes.
   */
  moveUnfinishedStripe(): RunFiller | undefined {
    const [shape, { cellBytes, number }] = [this.#shape, this.#first];
    const next =
      this.#filled === 0
        ? undefined
        : new RunFiller(shape, stripeAt(shape, number + this.stripes), this.#clock, true);
    for (let moved = 0, at = this.stripes * cellBytes; next && moved < this.#filled; at += this.#pitch)
      moved += next.take(this.#buffer.subarray(at, at + Math.min(cellBytes, this.#filled - moved)), 0);
    this.#cells.length = this.stripes * shape.k;
    if (this.stripes === 0) bodyBuffers.give(this.#buffer);
    return next;
  }

  /** Takes bytes up to the end of a cell; returns how many. */
  take(chunk: Uint8Array, offset: number): number {
    const { cellBytes, dataBytes } = this.#first;
    const column = this.#filled % cellBytes;
    const cellAt = ((this.#filled - column) / cellBytes) * this.#pitch + this.stripes * cellBytes;
    const wanted = Math.min(cellBytes - column, dataBytes - this.#filled);
    const count = Math.min(wanted, chunk.length - offset);
    this.#buffer.set(
      count === chunk.length ? chunk : chunk.subarray(offset, offset + count),
      cellAt + column,
    );
    this.#filled += count;
    if (count === wanted) this.#cells.push(this.#buffer.subarray(cellAt, cellAt + column + count));
    if (this.#filled < dataBytes) return count;
    this.#filled = 0;
    this.stripes += 1;
    this.isComplete =
      this.stripes === this.#stripesMax || this.#clock.monotonicMs() - this.#begunMs > RUN_MS_MAX;
    return count;
  }

  finish(): StripeRun {
    if (this.isNarrow && this.#parityBytes > 0) this.#addRoomForParity();
    const [shape, first, buffer] = [this.#shape, this.#first, this.#buffer];
    const parityAt = this.#stripesMax * first.dataBytes;
    const parityStart = (row: number): number => (shape.k === 1 ? 0 : parityAt + row * this.#pitch);
    const data: Uint8Array[] = [];
    const parity: Uint8Array[] = [];
    for (let index = 0; index < shape.k + shape.m; index += 1) {
      const at = index < shape.k ? index * this.#pitch : parityStart(index - shape.k);
      const bytes = this.stripes * storedCellBytes(shape, first, index);
      (index < shape.k ? data : parity).push(buffer.subarray(at, at + bytes));
    }
    const columns = this.stripes * storedCellBytes(shape, first, 0);
    return { data, parity, columns, cells: this.#cells, buffer };
  }

  get #parityBytes(): number {
    return this.#shape.k === 1 ? 0 : this.#shape.m * this.#pitch;
  }

  #addRoomForParity(): void {
    const data = this.#buffer;
    this.#buffer = bodyBuffers.take(data.length + this.#parityBytes);
    this.#buffer.set(data);
    this.#cells.forEach(({ length }, index) => {
      this.#cells[index] = this.#buffer.subarray(index * this.#pitch, index * this.#pitch + length);
    });
    bodyBuffers.give(data);
  }
}
