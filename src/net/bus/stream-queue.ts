// Limits the concurrent requests to one stream of a single NATS server.
//
// That server syncs each message before it takes the next, and answers only when it has stored all that were
// waiting. On a slow disk, many concurrent requests would therefore time out together, and their repetitions
// would wait behind them. They wait here instead, and the timeout of each begins when it is sent. The servers
// of a cluster share their syncs, so their requests are not limited.

import { Limiter } from '../../base/platform/limiter.ts';
import type { BusConnection } from './connection.ts';

/** With syncs of 100 ms, so many take less than half of METADATA_REQUEST_TIMEOUT_MS. */
const REQUESTS_AT_ONCE = 8;
const TURN_TIMEOUT_MS = 30_000;

export class StreamQueue {
  readonly #connection: BusConnection;
  readonly #turns: Limiter;

  /** The callers limit the number of their requests. */
  constructor(connection: BusConnection) {
    this.#connection = connection;
    this.#turns = new Limiter(REQUESTS_AT_ONCE, Infinity, {
      clock: connection.clock,
      waitMaxMs: TURN_TIMEOUT_MS,
    });
  }

  /** Rejects with `overloaded`, and sends nothing, if the request gets no turn in time. */
  run<T>(request: () => Promise<T>): Promise<T> {
    return this.#connection.nats.info?.cluster === undefined ? this.#turns.run(request) : request();
  }
}
