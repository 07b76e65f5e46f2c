// Limits the concurrent requests to one stream of a single NATS server.
//
// That server syncs each message before it takes the next, and answers only when it has stored all that were
// waiting. On a slow disk, many concurrent requests would therefore time out together, and their repetitions
// would wait behind them. They wait here instead, and the timeout of each begins when it is sent. The servers
// of a cluster share their syncs, so their requests are not limited.

import { PredastoreError } from '../../base/core/errors.ts';
import type { BusConnection } from './connection.ts';

/** With syncs of 100 ms, `min` requests take less than half of METADATA_REQUEST_TIMEOUT_MS. */
const AT_ONCE = { min: 8, max: 256 };
/** Within those bounds, the server gets as many requests at once as have ended in this time. */
const RECENT_MS = 400;
const TURN_TIMEOUT_MS = 30_000;

export class StreamQueue {
  readonly #connection: BusConnection;
  /** The callers limit the number of their requests. */
  readonly #waiting: (() => void)[] = [];
  /** When the recent requests ended, in ascending order. */
  readonly #endedMs: number[] = [];
  #running = 0;

  constructor(connection: BusConnection) {
    this.#connection = connection;
  }

  /** Rejects with `overloaded`, and sends nothing, if the request gets its turn too late. */
  async run<T>(request: () => Promise<T>, turnTimeoutMs = TURN_TIMEOUT_MS): Promise<T> {
    const { nats, clock } = this.#connection;
    if (nats.info?.cluster !== undefined) return request();
    const deadlineMs = clock.monotonicMs() + turnTimeoutMs;
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.#admit();
    });
    try {
      if (clock.monotonicMs() > deadlineMs)
        throw new PredastoreError('overloaded', 'too many requests wait for the NATS server');
      return await request().finally(() => this.#endedMs.push(clock.monotonicMs()));
    } finally {
      this.#running -= 1;
      this.#admit();
    }
  }

  #admit(): void {
    const ended = this.#endedMs;
    const sinceMs = this.#connection.clock.monotonicMs() - RECENT_MS;
    while (ended.length > AT_ONCE.max || (ended[0] ?? Infinity) < sinceMs) ended.shift();
    const room = Math.max(AT_ONCE.min, ended.length) - this.#running;
    for (const start of this.#waiting.splice(0, Math.max(0, room))) {
      this.#running += 1;
      start();
    }
  }
}
