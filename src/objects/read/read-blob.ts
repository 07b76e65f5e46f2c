// Reads a range of one blob. The reader opens the planned shards, streams them and reconstructs missing
// cells. It fails over to other shards when one fails, stalls or turns out to be corrupt during the read.
//
// Invariants:
//   R1. `openBlob` resolves only when every shard of its first plan is open.
//   R2. Each byte is delivered once and in order. After a failover, reading resumes at the next byte.
//   R3. Every download is cancelled when the reader stops, for whatever reason.
//   R4. When too few shards are left, the reader continues with the blob's re-encoded successor, if any.

import { PredastoreError } from '../../base/core/errors.ts';
import { SHARD_IDLE_TIMEOUT_MS } from '../../base/core/limits.ts';
import { present } from '../../base/core/assert.ts';
import { bulkCoreFor } from '../../base/platform/bulk-work.ts';
import { lagFree, settledWithin, type Clock } from '../../base/platform/clock.ts';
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
import type { ReadPlan, SourcePlan } from './read-plan.ts';
import { columnsOf, emptyCells, rebuiltCells, storedBytes } from './rebuilt-cells.ts';
import { rebuiltRun } from './rebuilt-run.ts';
import { ShardChoice } from './shard-choice.ts';
import type { BlobContext } from '../object-context.ts';
import { PORTION_BYTES, type Progress } from '../body-turns.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { chunksOf, type ByteRange, type Portion } from '../../base/core/body.ts';
import type { PeerLatency } from '../../storage/shards/client/peer-latency.ts';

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
  context: BlobContext,
  blob: BlobRecord,
  range: ByteRange,
  findSuccessor?: FindSuccessor,
): Promise<OpenOutcome> {
  return openChosen(context, new ShardChoice(context, blob), range, findSuccessor);
}

/** Like `openBlob`, without the shards that `choice` has excluded. */
export async function openChosen(
  context: BlobContext,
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

/** Yields the bytes of a range in order, or a shard or a job to wait for. */
type Run = Generator<Uint8Array[] | ShardSource | Promise<unknown>, void>;

class BlobReading {
  readonly #context: BlobContext;
  readonly #findSuccessor: FindSuccessor | undefined;
  #choice: ShardChoice;
  /** The session that was opened last. */
  #session: Session | undefined;
  #isClosed = false;

  constructor(context: BlobContext, choice: ShardChoice, findSuccessor: FindSuccessor | undefined) {
    this.#context = context;
    this.#findSuccessor = findSuccessor;
    this.#choice = choice;
  }

  get #shape(): BlobShape {
    return this.#choice.shape;
  }

  /** Opens the shards of the best plan; shards that fail are excluded and the next plan is tried. */
  async open(range: ByteRange): Promise<Session | 'gone'> {
    for (;;) {
      const plan = this.#choice.plan(range);
      if (plan === undefined) {
        if (this.#takeSuccessor()) continue;
        return this.#choice.giveUp();
      }
      const session = await this.#openHedged(range, plan);
      this.#session = session;
      this.#requireOpen();
      if (session === undefined) continue;
      this.#choice.reportLost();
      return session;
    }
  }

  #takeSuccessor(): boolean {
    const successor = this.#findSuccessor?.();
    if (successor === undefined || successor.write === this.#choice.blob.write) return false;
    this.#choice = new ShardChoice(this.#context, successor);
    return true;
  }

  close(): void {
    this.#isClosed = true;
    this.#session?.sources.forEach((source) => source.cancel());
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

  /** Hedged read: opens a second plan if nodes of the first are slow. The first to be fully open wins. */
  async #openHedged(range: ByteRange, plan: ReadPlan): Promise<Session | undefined> {
    const first = this.#openPlan(plan);
    const late = await first.lateOnes();
    if (late.length === 0) return first.session;
    const other = this.#choice.hedge(range, late);
    if (other === undefined) return first.session;
    const second = this.#openPlan(other);
    const winner = await firstSession(first.session, second.session);
    for (const loser of [first, second]) {
      if (winner !== undefined) loser.giveUpUnless(winner);
    }
    return winner;
  }

  #openPlan(plan: ReadPlan): PlanOpening {
    const { clock } = this.#context;
    const spare = this.#choice.hasSpare(plan);
    return new PlanOpening(
      plan,
      plan.sources.map((source) => {
        const pace = this.#choice.paceOf(source.index);
        const stallMs = spare ? pace.stallMs : SHARD_IDLE_TIMEOUT_MS;
        return { index: source.index, pace, opening: this.#openSource(source, pace, stallMs) };
      }),
      clock,
    );
  }

  async *stream(first: Session, range: ByteRange, moved: Progress): AsyncGenerator<Portion> {
    let session = first;
    let position = range.start;
    try {
      while (position < range.end) {
        const rest = { start: position, end: range.end };
        const run =
          session.plan.kind === 'direct' ? this.#direct(session, rest) : this.#rebuild(session, rest);
        for (const step of run) {
          if (!Array.isArray(step)) {
            if (await this.#waitFor(step)) continue;
            break;
          }
          const bytes = step.reduce((sum, { length }) => sum + length, 0);
          position += bytes;
          yield step;
          const turn = moved(bytes);
          if (turn !== undefined) await turn;
        }
        if (position >= range.end) {
          session.sources.forEach((source) => source.finish());
          return;
        }
        session.sources.forEach((source) => source.cancel());
        const next = await this.open({ start: position, end: range.end });
        if (next === 'gone')
          throw new PredastoreError('shards-unavailable', 'the blob disappeared during the read');
        session = next;
      }
    } finally {
      session.sources.forEach((source) => source.cancel());
    }
  }

  /** Returns false if a shard failed, and excludes it from further plans. */
  #waitFor(source: ShardSource | Promise<unknown>): Promise<boolean> {
    if (!(source instanceof ShardSource)) return source.then(() => true);
    return source.refill().then(
      () => true,
      (error: unknown) => {
        this.#requireOpen();
        this.#choice.exclude(source.index, error);
        return false;
      },
    );
  }

  *#direct(session: Session, range: ByteRange): Run {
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

  *#rebuild(session: Session, range: ByteRange): Run {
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
    session: Session,
    stripe: Stripe,
    columns: ByteRange,
  ): Generator<ShardSource, (Uint8Array | undefined)[]> {
    const cells = emptyCells(this.#shape, stripe, columns);
    for (const source of session.sources)
      cells[source.index] = yield* source.exactly(storedBytes(this.#shape, stripe, columns, source.index));
    return cells;
  }

  async #openSource(plan: SourcePlan, pace: PeerLatency, stallMs: number): Promise<ShardSource | undefined> {
    const { clock, shards } = this.#context;
    // The answer to an abandoned plan may arrive after the reader has turned to a successor.
    const choice = this.#choice;
    const node = choice.nodeOf(plan.index);
    const startedMs = lagFree(clock).monotonicMs();
    try {
      const outcome = await shards.get(node, choice.keyOf(plan.index), plan.range);
      // Measured even if the read was abandoned, so that a slow node is known to be slow.
      pace.answered(lagFree(clock).monotonicMs() - startedMs, clock.monotonicMs());
      if (outcome.kind === 'found') return new ShardSource(plan.index, outcome.download, { clock, stallMs });
      if (choice === this.#choice) choice.excludeAbsent(plan.index);
    } catch (error) {
      if (choice === this.#choice) choice.exclude(plan.index, error);
    }
    return undefined;
  }
}

interface Session {
  readonly plan: ReadPlan;
  readonly sources: readonly ShardSource[];
}

interface OpeningSource {
  readonly index: number;
  readonly pace: PeerLatency;
  /** `undefined`: it cannot be opened. Never rejects. */
  readonly opening: Promise<ShardSource | undefined>;
}

/**
 * Opens the shards of one read plan.
 *
 * A session exists once every shard of the plan is open. If one fails to open, the others are
 * released. An abandoned shard is cancelled as soon as it opens, so no download runs without a reader.
 */
class PlanOpening {
  /** `undefined` when a shard of the plan could not be opened. */
  readonly session: Promise<Session | undefined>;
  readonly #sources: readonly OpeningSource[];
  readonly #clock: Clock;
  readonly #waiting: Set<number>;

  constructor(plan: ReadPlan, sources: readonly OpeningSource[], clock: Clock) {
    this.#sources = sources;
    this.#clock = clock;
    this.#waiting = new Set(sources.map(({ index }) => index));
    this.session = this.#open(plan);
  }

  /**
   * Waits until the plan is decided or its hedge delay has passed, and returns the shards that are not open
   * yet.
   */
  async lateOnes(): Promise<readonly number[]> {
    const delayMs = Math.max(0, ...this.#sources.map(({ pace }) => pace.hedgeDelayMs));
    await settledWithin(this.#clock, delayMs, this.session);
    return [...this.#waiting];
  }

  /** Releases all shards, unless this opening became the active session. */
  giveUpUnless(winner: Session): void {
    void this.session.then((session) => {
      if (session !== winner) session?.sources.forEach((source) => source.cancel());
    });
  }

  async #open(plan: ReadPlan): Promise<Session | undefined> {
    const opened = await Promise.all(
      this.#sources.map(async ({ index, opening }) => {
        const source = await opening;
        this.#waiting.delete(index);
        return source;
      }),
    );
    const sources = opened.filter((source) => source !== undefined);
    if (sources.length === plan.sources.length) return { plan, sources };
    sources.forEach((source) => source.cancel());
    return undefined;
  }
}

/** Returns the first of two sessions to open completely, or undefined if both fail. */
function firstSession(
  first: Promise<Session | undefined>,
  second: Promise<Session | undefined>,
): Promise<Session | undefined> {
  return new Promise((resolve) => {
    let left = 2;
    const settle = (session: Session | undefined): void => {
      left -= 1;
      if (session !== undefined || left === 0) resolve(session);
    };
    void first.then(settle);
    void second.then(settle);
  });
}
