// Reads a range of one blob. The reader opens the planned shards, streams them and reconstructs missing
// cells. It fails over to other shards when one fails or turns out to be corrupt during the read.
//
// Invariants:
//   R1. `openBlob` resolves only when every shard of its first plan is open.
//   R2. Each byte is delivered once and in order. After a failover, reading resumes at the next byte.
//   R3. Every download is cancelled when the reader stops, for whatever reason.
//   R4. When too few shards are left, the reader continues with the re-encoded or moved blob, if any.
//   R5. A late or slow shard stays open until its replacement has delivered bytes, and can be used again.

import { PredastoreError } from '../../base/core/errors.ts';
import { present } from '../../base/core/assert.ts';
import { bulkCoreFor } from '../../base/platform/bulk-work.ts';
import { lagFree, settledWithin } from '../../base/platform/clock.ts';
import { ShardSource } from './shard-source.ts';
import {
  cellAt,
  rebuildShardRange,
  runStripes,
  stripeAt,
  stripesOf,
  type BlobShape,
  type Stripe,
} from '../../storage/placement/stripes.ts';
import type { ReadPlan } from './read-plan.ts';
import { ReadSession } from './read-session.ts';
import { columnsOf, emptyCells, rebuiltCells, storedBytes } from './rebuilt-cells.ts';
import { rebuiltRun } from './rebuilt-run.ts';
import { ShardChoice } from './shard-choice.ts';
import type { BlobReadContext } from '../object-context.ts';
import { PORTION_BYTES, type Progress } from '../body-turns.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { chunksOf, type ByteRange, type Portion } from '../../base/core/body.ts';

/** A read looks for a faster node each time that it has waited this long for one shard in total. */
const REVIEW_MS = 500;
/** The time for which a read pauses while a faster node opens its shard. */
const SWITCH_MS = 1_000;

export interface OpenedBlob {
  readonly kind: 'open';
  /** Each chunk stays valid until the reader asks for the next one. */
  readonly bytes: AsyncGenerator<Uint8Array>;
  /** Used in place of `bytes`: the same, with many cells in one step. */
  readonly portions: AsyncGenerator<Portion>;
  readonly degradedShards: number;
  /** Cancels the downloads. Call it if the bytes are abandoned before their first chunk. */
  readonly close: () => void;
}

export type OpenOutcome =
  | OpenedBlob
  /** So many nodes lack their shard that the blob was probably replaced. */
  | { readonly kind: 'gone' };

/** Returns the newest blob that holds the same bytes. */
export type FindSuccessor = () => BlobRecord | undefined;

/** Opens a non-empty range of a blob. Throws `shards-unavailable` when fewer than K shards can be reached. */
export function openBlob(
  context: BlobReadContext,
  blob: BlobRecord,
  range: ByteRange,
  findSuccessor?: FindSuccessor,
): Promise<OpenOutcome> {
  return openChosen(context, new ShardChoice(context, blob), range, findSuccessor);
}

/** Like `openBlob`, without the shards that `choice` has excluded. */
export async function openChosen(
  context: BlobReadContext,
  choice: ShardChoice,
  range: ByteRange,
  findSuccessor: FindSuccessor | undefined,
): Promise<OpenOutcome> {
  const reading = new BlobReading(context, choice, findSuccessor);
  const moved = context.bodyTurns.begin(range.end - range.start);
  const session = await reading.open(range);
  if (session === 'gone') return { kind: 'gone' };
  const portions = reading.stream(session, range, moved);
  return {
    kind: 'open',
    bytes: chunksOf(portions),
    portions,
    degradedShards: session.plan.degradedShards,
    close: () => reading.close(),
  };
}

function hasSameShards(one: BlobRecord, other: BlobRecord): boolean {
  return one.write === other.write && one.nodes.every((node, index) => node === other.nodes[index]);
}

/** Yields the bytes of a range in order, or a shard or a job to wait for. */
type Run = Generator<Uint8Array[] | ShardSource | Promise<unknown>, void>;

class BlobReading {
  readonly #context: BlobReadContext;
  readonly #findSuccessor: FindSuccessor | undefined;
  #choice: ShardChoice;
  /** The session that is being read or opened, and its hedges. */
  #sessions: ReadSession[] = [];
  /** The shards that were late at one position. Hedges leave them out, or two could alternate for ever. */
  #late: { readonly position: number; readonly shards: readonly number[] } | undefined;
  #reviewMs = REVIEW_MS;
  #isClosed = false;

  constructor(context: BlobReadContext, choice: ShardChoice, findSuccessor: FindSuccessor | undefined) {
    this.#context = context;
    this.#findSuccessor = findSuccessor;
    this.#choice = choice;
  }

  get #shape(): BlobShape {
    return this.#choice.shape;
  }

  /** Opens the shards of the best plan; shards that fail are excluded and the next plan is tried. */
  async open(range: ByteRange): Promise<ReadSession | 'gone'> {
    for (;;) {
      const plan = this.#choice.plan(range);
      if (plan === undefined) {
        if (this.#takeSuccessor()) continue;
        return this.#choice.giveUp();
      }
      const first = new ReadSession(this.#context, this.#choice, plan, 'first');
      this.#sessions = [first];
      const session = await this.#firstReady(first, range, first.delayMs);
      if (session === undefined) continue;
      this.#choice.reportLost();
      return session;
    }
  }

  #takeSuccessor(): boolean {
    const successor = this.#findSuccessor?.();
    if (successor === undefined || hasSameShards(successor, this.#choice.blob)) return false;
    this.#choice = new ShardChoice(this.#context, successor);
    this.#late = undefined;
    return true;
  }

  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions) session.cancel();
  }

  /**
   * A read can be closed while it waits for a shard. That is no failure of the shard, and no other one is
   * opened.
   */
  #requireOpen(): void {
    if (!this.#isClosed) return;
    this.close();
    throw new PredastoreError('cancelled', 'the read was closed');
  }

  /** Waits for `first`, and hedges it if it is late. Undefined if it fails, and all its hedges too. */
  async #firstReady(first: ReadSession, range: ByteRange, delayMs: number): Promise<ReadSession | undefined> {
    const { clock } = this.#context;
    await settledWithin(clock, delayMs, first.waited);
    if (first.state === 'ready') return first;
    const startedMs = lagFree(clock).monotonicMs() - delayMs;
    for (;;) {
      this.#requireOpen();
      const ready = this.#sessions.find(({ state }) => state === 'ready');
      if (ready !== undefined) return this.#keepOnly(ready);
      this.#sessions = this.#sessions.filter(({ state }) => state === 'waiting');
      if (this.#sessions.length === 0) return undefined;
      const waitedMs = lagFree(clock).monotonicMs() - startedMs;
      this.#hedgeIfLate(range, waitedMs);
      const anyOver = Promise.race(this.#sessions.map(({ waited }) => waited));
      await settledWithin(clock, Math.max(delayMs, waitedMs / 4), anyOver);
    }
  }

  #hedgeIfLate(range: ByteRange, waitedMs: number): void {
    const bySession = this.#sessions.map((session) => session.lateShards());
    if (bySession.some(({ length }) => length === 0)) return;
    const late = [...new Set(bySession.flat())];
    const shards = this.#late?.position === range.start ? [...this.#late.shards, ...late] : late;
    const plan = this.#choice.planWithout(range, shards);
    if (plan === undefined || !this.#choice.mayHedge(late, waitedMs)) return;
    this.#late = { position: range.start, shards };
    this.#hedge(plan);
  }

  #hedge(plan: ReadPlan): ReadSession {
    const session = new ReadSession(this.#context, this.#choice, plan, 'hedge');
    this.#sessions.push(session);
    return session;
  }

  #keepOnly(winner: ReadSession): ReadSession {
    for (const session of this.#sessions) if (session !== winner) session.cancel();
    this.#sessions = [winner];
    return winner;
  }

  /** Returns the session that delivers `rest`: this one, another, or none after a failure. */
  #refill(session: ReadSession, source: ShardSource, rest: ByteRange): Promise<ReadSession | undefined> {
    this.#requireOpen();
    if (source.wait.totalMs >= this.#reviewMs) {
      source.wait.totalMs = 0;
      const faster = this.#choice.fasterPlan(rest, session.plan, source.index);
      if (faster !== undefined)
        return this.#switchTo(faster).then((other) => other ?? this.#refill(session, source, rest));
    }
    session.refill(source);
    return this.#firstReady(session, rest, source.wait.delayMs);
  }

  async #switchTo(plan: ReadPlan): Promise<ReadSession | undefined> {
    // Each attempt drops bytes that were read ahead, so they become rarer.
    this.#reviewMs *= 2;
    const other = this.#hedge(plan);
    await settledWithin(this.#context.clock, SWITCH_MS, other.waited);
    if (other.state === 'ready') return this.#keepOnly(other);
    other.cancel();
    return undefined;
  }

  async *stream(first: ReadSession, range: ByteRange, moved: Progress): AsyncGenerator<Portion> {
    let session = first;
    let rest = range;
    try {
      for (;;) {
        let next: ReadSession | undefined = session;
        for (const step of this.#run(session, rest)) {
          if (step instanceof ShardSource) next = await this.#refill(session, step, rest);
          else if (!Array.isArray(step)) await step;
          else {
            const bytes = step.reduce((sum, { length }) => sum + length, 0);
            rest = { start: rest.start + bytes, end: rest.end };
            yield step;
            const turn = moved(bytes);
            if (turn !== undefined) await turn;
          }
          if (next !== session) break;
        }
        if (rest.start >= rest.end) break;
        session = next ?? (await this.#reopen(rest));
      }
      session.sources.forEach((source) => source.finish());
    } finally {
      this.close();
    }
  }

  async #reopen(rest: ByteRange): Promise<ReadSession> {
    const session = await this.open(rest);
    if (session !== 'gone') return session;
    throw new PredastoreError('shards-unavailable', 'the blob disappeared during the read');
  }

  #run(session: ReadSession, range: ByteRange): Run {
    return session.plan.kind === 'direct' ? this.#direct(session, range) : this.#rebuild(session, range);
  }

  *#direct(session: ReadSession, range: ByteRange): Run {
    const shape = this.#shape;
    // With one data shard, any shard may stand in for it.
    const byIndex = new Map(session.sources.map((source) => [shape.k === 1 ? 0 : source.index, source]));
    let parts: Uint8Array[] = [];
    for (let at = range.start, yielded = at; at < range.end;) {
      const { index, end } = cellAt(shape, at);
      const source = present(byIndex.get(index), 'source of a planned shard');
      // A refill ends the validity of the source's earlier parts.
      if (parts.length > 0 && (source.isDry || at - yielded >= PORTION_BYTES)) {
        yield parts;
        parts = [];
        yielded = at;
      }
      if (source.isDry) yield source;
      const part = source.some(Math.min(end, range.end) - at);
      parts.push(part);
      at += part.length;
    }
    yield parts;
  }

  *#rebuild(session: ReadSession, range: ByteRange): Run {
    const { first, last } = stripesOf(this.#shape, range);
    const rebuilt = rebuildShardRange(this.#shape, range);
    let number = first;
    // A range of several stripes reads whole cells.
    while (first < last) {
      const shape = this.#shape;
      const stripes = Math.min(runStripes(shape, number), last + 1 - number);
      const core = bulkCoreFor(stripes * shape.k * shape.cellBytes);
      if (core === null) break;
      const code = this.#context.erasureCode(shape.k, shape.m);
      yield* rebuiltRun(core, { shape, code, sources: session.sources, first: number, stripes }, range);
      number += stripes;
    }
    for (; number <= last; number += 1) {
      const stripe = stripeAt(this.#shape, number);
      const columns = columnsOf(stripe, rebuilt);
      const cells = yield* this.#gather(session, stripe, columns);
      for (const cell of rebuiltCells(this.#context, this.#shape, { stripe, columns, cells }, range))
        yield [cell];
    }
  }

  /** The same columns of every source; cells that hold nothing there are known zeros. */
  *#gather(
    session: ReadSession,
    stripe: Stripe,
    columns: ByteRange,
  ): Generator<ShardSource, (Uint8Array | undefined)[]> {
    const cells = emptyCells(this.#shape, stripe, columns);
    for (const source of session.sources)
      cells[source.index] = yield* source.exactly(storedBytes(this.#shape, stripe, columns, source.index));
    return cells;
  }
}
