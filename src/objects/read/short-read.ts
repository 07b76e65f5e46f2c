// Reads a short range of one blob into a buffer, with one call to each shard and no stream.
//
// It follows the same plan as read-blob.ts, and leaves to that module whatever does not go as planned: a
// shard that fails, is absent or is late, and a plan that needs more than a cell in one piece.
//
// Invariants:
//   S1. A read of local shards that are in the page cache returns without a promise.
//   S2. A read settles once. A late shard races with a hedged read, and the loser's bytes are dropped.
//   S3. A late shard is never given up. The shard client bounds the wait for it.

import { assert, present } from '../../base/core/assert.ts';
import { lagFree, type Timer } from '../../base/platform/clock.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import {
  CELL_BYTES,
  FRAGMENT_BODY_BYTES,
  SHARD_COALESCE_BYTES,
  SHARD_READ_STALL_MS,
} from '../../base/core/limits.ts';
import { settled } from '../../base/platform/task.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import {
  cellColumns,
  rebuildShardRange,
  stripeAt,
  stripesOf,
  type BlobShape,
} from '../../storage/placement/stripes.ts';
import type { BlobReadContext } from '../object-context.ts';
import { openChosen, type FindSuccessor } from './read-blob.ts';
import type { ReadPlan, SourcePlan } from './read-plan.ts';
import { columnsOf, emptyCells, rebuiltCells } from './rebuilt-cells.ts';
import { ShardChoice } from './shard-choice.ts';

/** The read cache extends an unaligned range to whole fragments. */
const SHORT_BYTES_MAX = CELL_BYTES + FRAGMENT_BODY_BYTES;

/** `bytes` may come from `bodyBuffers`, and belongs to the caller. */
export type BlobBytes =
  | { readonly kind: 'read'; readonly bytes: Uint8Array; readonly degradedShards: number }
  | { readonly kind: 'gone' };

/** Like `openBlob`, but returns the whole range. It never throws synchronously. */
export function readBlob(
  context: BlobReadContext,
  blob: BlobRecord,
  range: ByteRange,
  findSuccessor?: FindSuccessor,
): MaybePromise<BlobBytes> {
  return new ShortRead(context, new ShardChoice(context, blob), range, findSuccessor).run();
}

class ShortRead {
  readonly #context: BlobReadContext;
  readonly #choice: ShardChoice;
  readonly #range: ByteRange;
  readonly #findSuccessor: FindSuccessor | undefined;
  #pieces: readonly SourcePlan[] = [];
  /** By position in `#pieces`. */
  readonly #arrived: (Uint8Array | undefined)[] = [];
  /** Defined while the read waits for its pieces. */
  #resolve: ((outcome: MaybePromise<BlobBytes>) => void) | undefined;
  #isLate = false;
  #timer: Timer | undefined;

  constructor(
    context: BlobReadContext,
    choice: ShardChoice,
    range: ByteRange,
    findSuccessor: FindSuccessor | undefined,
  ) {
    this.#context = context;
    this.#choice = choice;
    this.#range = range;
    this.#findSuccessor = findSuccessor;
  }

  run(): MaybePromise<BlobBytes> {
    const [choice, range, { shards, bodyTurns }] = [this.#choice, this.#range, this.#context];
    const plan = range.end - range.start <= SHORT_BYTES_MAX ? choice.plan(range) : undefined;
    const pieces = plan && piecesOf(choice.shape, plan, range);
    if (plan === undefined || pieces === undefined) return this.#stream(choice);
    this.#pieces = pieces;
    bodyTurns.begin(range.end - range.start);
    const reads = pieces.map(({ index, range: part }) =>
      shards.read(choice.nodeOf(index), choice.keyOf(index), part, this.#onLate),
    );
    if (reads.every((read) => read instanceof Uint8Array)) {
      this.#arrived.push(...reads);
      return this.#assemble(plan);
    }
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      for (const [at, read] of reads.entries()) this.#await(plan, at, read, reject);
    });
  }

  #await(
    plan: ReadPlan,
    at: number,
    read: MaybePromise<Uint8Array | undefined>,
    reject: (error: unknown) => void,
  ): void {
    const { index } = present(this.#pieces[at], 'a planned piece');
    const onAnswer = (bytes: Uint8Array | undefined): void => {
      if (this.#resolve === undefined) return;
      this.#arrived[at] = bytes;
      try {
        if (bytes === undefined) this.#fallBack(() => this.#choice.excludeAbsent(index));
        else if (this.#pieces.every((_, other) => this.#arrived[other] !== undefined))
          this.#settle(this.#assemble(plan));
      } catch (error) {
        reject(error);
      }
    };
    if (!(read instanceof Promise)) onAnswer(read);
    else read.then(onAnswer, (error: unknown) => this.#fallBack(() => this.#choice.exclude(index, error)));
  }

  /** The shards whose pieces have not arrived. */
  #waiting(): number[] {
    const waiting = this.#pieces.filter((_, at) => this.#arrived[at] === undefined);
    return [...new Set(waiting.map(({ index }) => index))];
  }

  #settle(outcome: MaybePromise<BlobBytes>): void {
    this.#resolve?.(outcome);
    this.#resolve = undefined;
    this.#timer?.cancel();
  }

  #fallBack(exclude: () => void): void {
    if (this.#resolve === undefined) return;
    exclude();
    this.#settle(this.#stream(this.#choice));
  }

  readonly #onLate = (): void => {
    if (this.#resolve === undefined || this.#isLate) return;
    this.#isLate = true;
    this.#hedgeOrWait(0);
  };

  /** `lateMs` is the time since the hedge delay ended. */
  #hedgeOrWait(lateMs: number): void {
    const [choice, late, { clock }] = [this.#choice, this.#waiting(), this.#context];
    const isUnusual = (index: number): boolean => {
      const pace = choice.paceOf(index);
      return lateMs === 0 ? !pace.isQueueing : pace.isUnusual(lateMs, clock.monotonicMs());
    };
    const isUseful = late.some(isUnusual) && choice.planWithout(this.#range, late) !== undefined;
    if (isUseful && choice.mayHedge(late, lateMs)) this.#hedge();
    else
      this.#timer = lagFree(clock).after(SHARD_READ_STALL_MS, () =>
        this.#hedgeOrWait(lateMs + SHARD_READ_STALL_MS),
      );
  }

  #hedge(): void {
    const second = this.#stream(this.#choice.without(this.#waiting())).then((outcome) => {
      if (outcome.kind === 'read') this.#settle(outcome);
    });
    settled(second, 'the late shards may still answer, and their failure starts another read');
  }

  #assemble({ kind, degradedShards }: ReadPlan): BlobBytes {
    const parts = this.#arrived.map((bytes) => present(bytes, 'a piece that has arrived'));
    const [first] = parts;
    if (kind === 'direct' && parts.length === 1 && first !== undefined)
      return { kind: 'read', bytes: first, degradedShards };
    const bytes = bodyBuffers.take(this.#range.end - this.#range.start);
    let filled = 0;
    for (const part of kind === 'direct' ? parts : this.#rebuilt()) {
      bytes.set(part, filled);
      filled += part.length;
    }
    assert(filled === bytes.length, 'the pieces make up the whole range');
    for (const part of parts) bodyBuffers.give(part);
    return { kind: 'read', bytes, degradedShards };
  }

  #rebuilt(): Iterable<Uint8Array> {
    const { shape } = this.#choice;
    const stripe = stripeAt(shape, stripesOf(shape, this.#range).first);
    const columns = columnsOf(stripe, rebuildShardRange(shape, this.#range));
    const cells = emptyCells(shape, stripe, columns);
    for (const [at, { index }] of this.#pieces.entries()) cells[index] = this.#arrived[at];
    return rebuiltCells(this.#context, shape, { stripe, columns, cells }, this.#range);
  }

  async #stream(choice: ShardChoice): Promise<BlobBytes> {
    const opened = await openChosen(this.#context, choice, this.#range, this.#findSuccessor);
    if (opened.kind === 'gone') return opened;
    const bytes = bodyBuffers.take(this.#range.end - this.#range.start);
    let filled = 0;
    for await (const portion of opened.bytes) {
      bytes.set(portion, filled);
      filled += portion.length;
    }
    assert(filled === bytes.length, 'a blob delivers the whole range');
    return { kind: 'read', bytes, degradedShards: opened.degradedShards };
  }
}

/** What to read, at most one cell at a time. Those of a direct plan are in the order of the range. */
function piecesOf(shape: BlobShape, plan: ReadPlan, range: ByteRange): readonly SourcePlan[] | undefined {
  if (shape.cellBytes > SHARD_COALESCE_BYTES) return undefined;
  const { first, last } = stripesOf(shape, range);
  if (first === last) return plan.sources;
  if (plan.kind === 'rebuild') return undefined;
  const pieces: SourcePlan[] = [];
  for (let number = first; number <= last; number += 1) {
    const stripe = stripeAt(shape, number);
    for (let cell = 0; cell < shape.k; cell += 1) {
      const { start, end } = cellColumns(stripe, cell, range);
      // With one data shard, any shard may stand in for it.
      const index = shape.k === 1 ? present(plan.sources[0], 'the planned copy').index : cell;
      if (start < end)
        pieces.push({ index, range: { start: stripe.shardStart + start, end: stripe.shardStart + end } });
    }
  }
  return pieces;
}
