// Splits an incoming body into runs of stripes, which refer to its chunks instead of copying them.
//
// Stripes are batched because the cost of encoding and sending a piece of a shard, on both main threads,
// hardly depends on its length. The exact length of the body is known in advance, and a shorter or longer
// body is an error.

import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { PredastoreError } from '../base/core/errors.ts';
import { CollectedBytes, PINNED_BYTES_MAX } from '../base/core/collected-bytes.ts';
import {
  runStripes,
  storedCellBytes,
  stripeAt,
  type BlobShape,
  type Stripe,
} from '../storage/placement/stripes.ts';
import type { SenderSpeed } from '../base/core/body.ts';
import type { Clock } from '../base/platform/clock.ts';
import type { DigestCheck } from './write/digest-check.ts';

/** After this time a run ends with its next stripe, because nodes abort a shard upload that is idle. */
const RUN_MS_MAX = 250;

/** Full stripes that follow each other, or the short last one. */
export interface StripeRun {
  /** All stripes of the run have the same shape as this one. */
  readonly first: Stripe;
  readonly stripes: number;
  /** In the order of the body. The consumer releases them. */
  readonly bytes: CollectedBytes;
}

interface StripeOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** While the sender is slow, only a copy of one stripe is held. It is checked with every chunk. */
  readonly sender?: SenderSpeed | undefined;
}

/** Yields the whole body, in order. */
export async function* readStripes(
  shape: BlobShape,
  bytes: AsyncIterable<Uint8Array>,
  { clock, sender }: StripeOptions,
): AsyncGenerator<StripeRun> {
  let left = shape.sizeBytes;
  let stripes = 0;
  let run: RunFiller | undefined;
  for await (const chunk of bytes) {
    left -= chunk.length;
    if (left < 0) throw tooLong();
    const isSlow = sender?.isSlow === true;
    if (isSlow && run?.isNarrow === false) {
      const wide = run;
      stripes += wide.stripes;
      run = wide.moveUnfinishedStripe();
      if (wide.stripes > 0) yield wide;
    }
    for (let offset = 0; offset < chunk.length;) {
      run ??= new RunFiller(shape, stripeAt(shape, stripes), clock, isSlow);
      offset += run.take(chunk, offset);
      if (!run.isComplete) continue;
      stripes += run.stripes;
      yield run;
      run = undefined;
    }
  }
  if (left > 0) throw incomplete();
}

class RunFiller implements StripeRun {
  readonly first: Stripe;
  readonly bytes: CollectedBytes;
  /** It takes one stripe, and copies it. */
  readonly isNarrow: boolean;
  readonly #shape: BlobShape;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #begunMs: number;
  #stripesMax: number;

  constructor(shape: BlobShape, first: Stripe, clock: Pick<Clock, 'monotonicMs'>, isNarrow: boolean) {
    this.first = first;
    this.isNarrow = isNarrow;
    this.#shape = shape;
    this.#clock = clock;
    this.#begunMs = clock.monotonicMs();
    this.#stripesMax = isNarrow ? 1 : Math.max(1, runStripes(shape, first.number));
    this.bytes = new CollectedBytes(this.#stripesMax * first.dataBytes, isNarrow ? 0 : PINNED_BYTES_MAX);
  }

  /** The number of completed stripes. */
  get stripes(): number {
    return Math.floor(this.bytes.length / this.first.dataBytes);
  }

  get isComplete(): boolean {
    return this.stripes === this.#stripesMax;
  }

  /** Takes bytes up to the end of the run; returns how many. */
  take(chunk: Uint8Array, offset: number): number {
    if (this.#clock.monotonicMs() - this.#begunMs > RUN_MS_MAX) this.#stripesMax = this.stripes + 1;
    const part = chunk.subarray(offset, offset + this.#stripesMax * this.first.dataBytes - this.bytes.length);
    this.bytes.add(part);
    return part.length;
  }

  /**
   * Returns a narrow run with the bytes of the unfinished stripe, if any. This run keeps its full stripes.
   */
  moveUnfinishedStripe(): RunFiller | undefined {
    const { bytes, first, stripes } = this;
    const fullBytes = stripes * first.dataBytes;
    let next: RunFiller | undefined;
    if (bytes.length > fullBytes) {
      next = new RunFiller(this.#shape, stripeAt(this.#shape, first.number + stripes), this.#clock, true);
      bytes.moveEnd(fullBytes, next.bytes);
    }
    if (stripes === 0) bytes.release();
    return next;
  }
}

/** A body that is no longer than one stripe, with room for its parity. */
export interface OnlyStripe {
  /** The bytes of each of the K data shards, which are in the order of the body. The last may be empty. */
  readonly data: readonly Uint8Array[];
  /** The buffers for the M parity shards. With K = 1 each equals the data shard, and is the same memory. */
  readonly parity: readonly Uint8Array[];
  /** The length of the longest entry of `data`. */
  readonly columns: number;
  /** Holds all cells. The consumer owns it, and may return it to `bodyBuffers` once no cell is in use. */
  readonly buffer: Buffer;
}

/** Reads a short body into one buffer, and feeds its digests meanwhile. */
export async function readOnlyStripe(
  shape: BlobShape,
  bytes: AsyncIterable<Uint8Array>,
  digests: Pick<DigestCheck, 'update'>,
): Promise<OnlyStripe> {
  const { sizeBytes } = shape;
  const stripe = stripeAt(shape, 0);
  const allBytes = bytesWithParity(shape, stripe);
  let filled = 0;
  let body: Buffer | undefined;
  for await (const chunk of bytes) {
    digests.update(chunk);
    if (filled + chunk.length > sizeBytes) throw tooLong();
    // The sender of the rest may be slow, so no room for parity is held meanwhile.
    body ??= bodyBuffers.take(chunk.length < sizeBytes ? sizeBytes : allBytes);
    body.set(chunk, filled);
    filled += chunk.length;
  }
  if (filled < sizeBytes || body === undefined) throw incomplete();
  return laidOut(
    shape,
    stripe,
    body.length === allBytes ? body : movedInto(bodyBuffers.take(allBytes), body),
  );
}

/** The same body under another erasure code. It takes over the buffer of `run`. */
export function restriped(shape: BlobShape, run: OnlyStripe): OnlyStripe {
  const buffer = bodyBuffers.take(bytesWithParity(shape));
  buffer.set(run.buffer.subarray(0, shape.sizeBytes));
  bodyBuffers.give(run.buffer);
  return laidOut(shape, stripeAt(shape, 0), buffer);
}

function bytesWithParity(shape: BlobShape, stripe = stripeAt(shape, 0)): number {
  return shape.sizeBytes + (shape.k === 1 ? 0 : shape.m * storedCellBytes(shape, stripe, 0));
}

function laidOut(shape: BlobShape, stripe: Stripe, buffer: Buffer): OnlyStripe {
  const { k, m, sizeBytes } = shape;
  const columns = storedCellBytes(shape, stripe, 0);
  const data: Uint8Array[] = [];
  const parity: Uint8Array[] = [];
  for (let index = 0; index < k + m; index += 1) {
    const parityAt = k === 1 ? 0 : sizeBytes + (index - k) * columns;
    const at = index < k ? index * stripe.cellBytes : parityAt;
    (index < k ? data : parity).push(buffer.subarray(at, at + storedCellBytes(shape, stripe, index)));
  }
  return { data, parity, columns, buffer };
}

function movedInto(target: Buffer, source: Buffer): Buffer {
  target.set(source);
  bodyBuffers.give(source);
  return target;
}

function tooLong(): PredastoreError {
  return new PredastoreError('body-too-long', 'the body goes on past its declared length');
}

function incomplete(): PredastoreError {
  return new PredastoreError('body-incomplete', 'the body ended before its declared length');
}
