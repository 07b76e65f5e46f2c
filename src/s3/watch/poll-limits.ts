// Counts the polls that run on this node, and refuses those above the limits.

import { S3Error } from '../../contracts/s3-errors.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../../base/platform/metrics.ts';

/** Below the connection limit of a listener, so that watchers cannot take every connection. */
const POLLS_PER_NODE_MAX = 8_000;
const POLLS_PER_ACCOUNT_MAX = 2_000;

export class PollLimits {
  readonly #byAccount = new Map<string, number>();
  readonly #running: GaugeMetric;
  readonly #refused: CounterMetric;
  #total = 0;

  constructor(metrics: Metrics) {
    this.#running = metrics.gauge('predastore_watch_polls', 'Polls of the change feed that are running');
    this.#refused = metrics.counter(
      'predastore_watch_refused_total',
      'Polls that were refused because a node or an account has too many',
      ['limit'],
    );
    this.#running.set(0);
    for (const limit of ['node', 'account']) this.#refused.add(0, { limit });
  }

  get total(): number {
    return this.#total;
  }

  /** Throws SlowDown above a limit. Otherwise the caller must call `leave`. */
  enter(account: string): void {
    if ((this.#byAccount.get(account) ?? 0) >= POLLS_PER_ACCOUNT_MAX)
      throw this.#refuse('account', `An account can have ${POLLS_PER_ACCOUNT_MAX} watchers on each node.`);
    if (this.#total >= POLLS_PER_NODE_MAX)
      throw this.#refuse('node', `A node serves ${POLLS_PER_NODE_MAX} watchers at most.`);
    this.#count(account, 1);
  }

  leave(account: string): void {
    this.#count(account, -1);
  }

  #count(account: string, change: number): void {
    const count = (this.#byAccount.get(account) ?? 0) + change;
    if (count === 0) this.#byAccount.delete(account);
    else this.#byAccount.set(account, count);
    this.#total += change;
    this.#running.set(this.#total);
  }

  #refuse(limit: 'node' | 'account', rule: string): S3Error {
    this.#refused.add(1, { limit });
    const remedy = 'Watch a shorter prefix with fewer watchers, or use another node.';
    return new S3Error('SlowDown', `${rule} ${remedy}`, { headers: { 'Retry-After': '5' } });
  }
}
