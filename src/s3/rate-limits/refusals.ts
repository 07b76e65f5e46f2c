// Builds, counts and logs the refusals of all rate limits. The metric names no tenant, because its page needs
// no login; the log does.

import { S3Error } from '../../contracts/s3-errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { CounterMetric, Metrics } from '../../base/platform/metrics.ts';

const LOG_INTERVAL_MS = 60_000;
const LOGGED_PER_INTERVAL_MAX = 100;

export interface ExceededLimit {
  /** `gateway` is `[ratelimit]` of the configuration. */
  readonly scope: 'account' | 'bucket' | 'gateway';
  readonly unit: 'requests' | 'bytes';
  /** The account or the bucket. */
  readonly name: string;
}

export class Refusals {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #refused: CounterMetric;
  readonly #logged = new Set<string>();
  #loggedSinceMs = -Infinity;

  constructor({ clock, logger, metrics }: { clock: Clock; logger: Logger; metrics: Metrics }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#refused = metrics.counter(
      'predastore_rate_limited_total',
      'Requests that a rate limit refused, by scope (account, bucket, gateway) and unit (requests, bytes)',
      ['scope', 'unit'],
    );
  }

  /** The error for a request that would be admitted in `waitMs`. */
  refuse({ scope, unit, name }: ExceededLimit, waitMs: number): S3Error {
    this.#refused.add(1, { scope, unit });
    if (this.#isNew(`${scope} ${unit} ${name}`))
      this.#logger.info('a rate limit is refusing requests', { scope, unit, limited: name });
    const message = `Please reduce your request rate. The ${scope}'s limit on ${unit} per second is exceeded.`;
    const headers = { 'Retry-After': String(Math.floor(waitMs / 1000) + 1) };
    return new S3Error('SlowDown', message, { headers });
  }

  #isNew(key: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#loggedSinceMs >= LOG_INTERVAL_MS) {
      this.#logged.clear();
      this.#loggedSinceMs = nowMs;
    }
    if (this.#logged.has(key) || this.#logged.size >= LOGGED_PER_INTERVAL_MAX) return false;
    this.#logged.add(key);
    return true;
  }
}
