// Budgets that all nodes spend together, without a round trip for each request.
//
// Every node keeps a token bucket with the whole rate and a burst of one second. It deducts what it spends
// itself and what the other nodes report on `s3.rates.<node id>`, where only nodes may publish. A node that
// spends nothing sends nothing.
//
//   B1. Before they hear of each other, N nodes can each spend one burst. The excess becomes debt on all of
//       them, so the average still is the rate.
//   B2. A lost report is not repeated. Nodes that cannot hear each other each allow the whole rate.
//   B3. Reports that queued up, as for a paused node, are not deducted at once from a bucket that holds one
//       second.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerNotice, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { count, fields, is, list, text, type Check, type TypeOf } from '../../contracts/stored-fields.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock, Timer } from '../../base/platform/clock.ts';
import { TokenBuckets, type TokenBucket } from '../../base/platform/token-bucket.ts';

const REPORT_INTERVAL_MS = 50;
/**
 * A node that has spent this part of a burst reports early, but not more often than the next constant says.
 */
const EARLY_REPORT_FRACTION = 0.25;
const REPORT_GAP_MIN_MS = 5;
/** Keeps a report far below the largest NATS message. */
const REPORT_ENTRIES_MAX = 1000;
const DELAY_CHANGE_MAX_MS = 2_000;

const amount: Check<number> = is(Number.isSafeInteger);
const positive: Check<number> = is((value) => Number.isSafeInteger(value) && Number(value) > 0);
const report = fields({ atMs: count, spent: list(fields({ key: text, rate: positive, amount }, {})) }, {});
const RATES = new PeerNotice('s3.rates', json(report));

export interface Budget {
  /**
   * The same on every node. It includes the rate, so a changed limit starts without the debt of the old one.
   */
  readonly key: string;
  /** Per second. */
  readonly rate: number;
}

interface Spending extends Budget {
  amount: number;
}

export interface SharedBudgetsOptions {
  readonly connection: Pick<BusConnection, 'publish' | 'subscribe'>;
  readonly self: NodeId;
  readonly clock: Clock;
}

export class SharedBudgets {
  readonly #options: SharedBudgetsOptions;
  readonly #buckets: TokenBuckets;
  readonly #unreported = new Map<string, Spending>();
  /** By sender: the age of its reports on arrival, which includes the difference between the two clocks. */
  readonly #delaysMs = new Map<NodeId, number>();
  readonly #subscription: Subscription;
  #timer: Timer | undefined;
  #reportedMs = -Infinity;

  constructor(options: SharedBudgetsOptions) {
    this.#options = options;
    this.#buckets = new TokenBuckets(options.clock);
    this.#subscription = RATES.listen(options.connection, this.#receive.bind(this), options.self);
  }

  /** How long it takes until the balance reaches `tokens`, which may be negative. */
  waitMs(budget: Budget, tokens: number): number {
    return this.#bucketOf(budget).waitMs(tokens);
  }

  /** A negative amount is a refund. */
  spend(budget: Budget, amount: number): void {
    const { key, rate } = budget;
    const { clock } = this.#options;
    this.#bucketOf(budget).take(amount);
    const spending = this.#unreported.get(key) ?? { key, rate, amount: 0 };
    spending.amount += amount;
    this.#unreported.set(key, spending);
    const isUrgent = spending.amount >= rate * EARLY_REPORT_FRACTION;
    if (isUrgent && clock.monotonicMs() - this.#reportedMs >= REPORT_GAP_MIN_MS) this.#report();
    else this.#timer ??= clock.after(REPORT_INTERVAL_MS, () => this.#report());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#subscription.unsubscribe();
  }

  #bucketOf({ key, rate }: Budget): TokenBucket {
    return this.#buckets.get(key, { rate, burst: rate });
  }

  #report(): void {
    const { connection, self, clock } = this.#options;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#reportedMs = clock.monotonicMs();
    const all = [...this.#unreported.values()].filter(({ amount }) => amount !== 0);
    this.#unreported.clear();
    for (let at = 0; at < all.length; at += REPORT_ENTRIES_MAX) {
      const spent = all.slice(at, at + REPORT_ENTRIES_MAX);
      RATES.announce(connection, self, { atMs: Math.round(clock.nowMs()), spent });
    }
  }

  #receive(sender: NodeId, { atMs, spent }: TypeOf<typeof report>): void {
    const { clock } = this.#options;
    // The delay shrinks while a backlog is read (B3). Comparing delays needs no synchronized clocks.
    const delayMs = clock.nowMs() - atMs;
    const changeMs = delayMs - (this.#delaysMs.get(sender) ?? -Infinity);
    if (changeMs < -DELAY_CHANGE_MAX_MS) this.#buckets.clear();
    if (Math.abs(changeMs) > DELAY_CHANGE_MAX_MS) this.#delaysMs.set(sender, delayMs);
    for (const spending of spent) this.#bucketOf(spending).take(spending.amount);
  }
}
