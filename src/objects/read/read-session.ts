// The downloads of one read plan.
//
// Invariants:
//   E1. If one shard fails, the others are released.
//   E2. A shard of a cancelled session is cancelled as soon as it opens, so no download lacks a reader.
//   E3. Only an error excludes a shard. The shard client bounds every wait.

import { errorCodeOf } from '../../base/core/errors.ts';
import type { BlobReadContext } from '../object-context.ts';
import type { ReadPlan, SourcePlan } from './read-plan.ts';
import type { ShardChoice } from './shard-choice.ts';
import { ShardSource } from './shard-source.ts';
import { ShardWait } from './shard-wait.ts';

export class ReadSession {
  readonly plan: ReadPlan;
  /** Complete once the session is `ready`. */
  readonly sources: ShardSource[] = [];
  state: 'waiting' | 'ready' | 'ended' = 'waiting';
  /** Resolves when the current wait is over. It never rejects. */
  waited: Promise<void>;
  readonly #context: BlobReadContext;
  readonly #choice: ShardChoice;
  /** In the order of the plan. */
  readonly #waits: ShardWait[] = [];

  /** A hedge is ready only with the first bytes of every shard, because opening one may touch no disk. */
  constructor(context: BlobReadContext, choice: ShardChoice, plan: ReadPlan, role: 'first' | 'hedge') {
    this.#context = context;
    this.#choice = choice;
    this.plan = plan;
    const opening = plan.sources.map((source) => this.#open(source, role === 'hedge'));
    this.waited = Promise.all(opening).then((opened) =>
      opened.includes(false) ? this.cancel() : this.#becomeReady(),
    );
  }

  /** The time after which its shards may be late. */
  get delayMs(): number {
    return Math.max(...this.#waits.map(({ delayMs }) => delayMs));
  }

  lateShards(): number[] {
    return this.plan.sources.filter((_, at) => this.#waits[at]?.isLate === true).map(({ index }) => index);
  }

  refill(source: ShardSource): void {
    this.state = 'waiting';
    this.waited = source.refill().then(this.#becomeReady, (error: unknown) => {
      if (this.state !== 'ended') this.#choice.exclude(source.index, error);
      this.cancel();
    });
  }

  cancel(): void {
    this.state = 'ended';
    for (const wait of this.#waits) wait.end();
    for (const source of this.sources) source.cancel();
  }

  readonly #becomeReady = (): void => {
    if (this.state === 'waiting') this.state = 'ready';
  };

  async #open({ index, range }: SourcePlan, isHedge: boolean): Promise<boolean> {
    const [choice, { clock, shards }] = [this.#choice, this.#context];
    const wait = new ShardWait(clock, choice.paceOf(index), range.end - range.start);
    this.#waits.push(wait);
    wait.begin();
    try {
      const outcome = await shards.get(choice.nodeOf(index), choice.keyOf(index), range);
      wait.answered();
      wait.end();
      if (outcome.kind === 'absent') {
        choice.excludeAbsent(index);
        return false;
      }
      const source = new ShardSource(index, outcome.download, wait);
      this.sources.push(source);
      if (this.state === 'ended') source.cancel();
      else if (isHedge) await source.refill();
      return true;
    } catch (error) {
      wait.end();
      if (this.state === 'ended' && errorCodeOf(error) !== 'shard-corrupt') return false;
      if (isHedge) choice.excludeFromHedges(index, error);
      else choice.exclude(index, error);
      return false;
    }
  }
}
