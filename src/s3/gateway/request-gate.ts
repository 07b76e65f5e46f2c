// Holds new HTTP requests while the node restarts its components or moves to another NATS server, so that
// clients see a delay instead of an error.
//
// Invariants:
//   1. A connection has at most one request here (connection.ts), so the connection limit bounds the queue.
//   2. A held request whose client has gone is dropped. The client may have repeated it elsewhere.
//   3. No request is held for longer than HOLD_MAX_MS. After that, requests get 503 until the release.

import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { settledWithin, type Clock, type Timer } from '../../base/platform/clock.ts';

/** The AWS CLI gives up on a silent connection after 60 s. */
const HOLD_MAX_MS = 55_000;
const PROBE_URL = /^\/-\/(healthz|readyz(\?caught-up)?|metrics)$/;
const REFUSAL =
  '<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>ServiceUnavailable</Code>' +
  '<Message>This node is waiting for its metadata members.</Message></Error>';

interface HeldRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly serve: () => Promise<void>;
  readonly resolve: (served: Promise<void> | undefined) => void;
}

/** The gates of other threads, which hold and drain together with this one. */
export interface GateFollower {
  setHeld(isHeld: boolean): void;
  drain(limitMs: number): Promise<boolean>;
}

export class RequestGate {
  follower: GateFollower | undefined;
  readonly #clock: Clock;
  readonly #held: HeldRequest[] = [];
  readonly #whenIdle = new Set<() => void>();
  #holds = 0;
  #running = 0;
  #expiry: Timer | undefined;
  #hasExpired = false;
  #draining = drainingController();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get state(): 'open' | 'holding' | 'refusing' {
    if (this.#holds === 0) return 'open';
    return this.#hasExpired ? 'refusing' : 'holding';
  }

  /** Whether no S3 request is running on this thread. */
  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Fires when the requests that are running now should end, so that long polls do not delay a drain. */
  get draining(): AbortSignal {
    return this.#draining.signal;
  }

  /** Calls `serve` now, or after the release. Probes are never held. */
  pass(request: IncomingMessage, response: ServerResponse, serve: () => Promise<void>): Promise<void> {
    if (this.#holds === 0 || PROBE_URL.test(request.url ?? '')) return this.#run(request, serve);
    if (!this.#hasExpired)
      return new Promise((resolve) => this.#held.push({ request, response, serve, resolve }));
    refuseAsWaiting(response);
    return Promise.resolve();
  }

  /** Holds new requests until every returned function has been called. */
  hold(): () => void {
    this.#holds += 1;
    this.#endLongPolls();
    this.follower?.setHeld(true);
    this.#expiry ??= this.#clock.after(HOLD_MAX_MS, () => this.#expire());
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#holds -= 1;
      if (this.#holds === 0) this.#open();
    };
  }

  /** Resolves with whether the running S3 requests ended within `limitMs`. */
  async drain(limitMs: number): Promise<boolean> {
    const ended = await Promise.all([this.#drainOwn(limitMs), this.follower?.drain(limitMs)]);
    return !ended.includes(false);
  }

  async #drainOwn(limitMs: number): Promise<boolean> {
    if (this.#running === 0) return true;
    let waiter = (): void => undefined;
    const idle = new Promise<void>((resolve) => this.#whenIdle.add((waiter = resolve)));
    await settledWithin(this.#clock, limitMs, idle);
    this.#whenIdle.delete(waiter);
    return this.#running === 0;
  }

  /** Answers the held requests with 503, because the node stops or has waited for too long. */
  refuseHeld(): void {
    this.#endLongPolls();
    for (const { response, resolve } of this.#held.splice(0)) {
      refuseAsWaiting(response);
      resolve(undefined);
    }
  }

  /** An admin call is not counted, because it may be the one that waits for the drain. */
  #run({ url }: IncomingMessage, serve: () => Promise<void>): Promise<void> {
    if (url?.startsWith('/-/') === true) return serve();
    this.#running += 1;
    return serve().then(this.#onEnd, this.#onFailure);
  }

  readonly #onEnd = (): void => {
    this.#running -= 1;
    if (this.#running === 0) for (const waiter of this.#whenIdle) waiter();
  };

  readonly #onFailure = (error: unknown): never => {
    this.#onEnd();
    throw error;
  };

  #endLongPolls(): void {
    this.#draining.abort();
    this.#draining = drainingController();
  }

  #expire(): void {
    this.#hasExpired = true;
    this.refuseHeld();
  }

  #open(): void {
    this.follower?.setHeld(false);
    this.#expiry?.cancel();
    this.#expiry = undefined;
    this.#hasExpired = false;
    for (const { request, serve, resolve } of this.#held.splice(0))
      resolve(request.socket.destroyed ? undefined : this.#run(request, serve));
  }
}

function drainingController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

export function refuseAsWaiting(response: ServerResponse): void {
  const headers = {
    'Content-Type': 'application/xml',
    'Content-Length': REFUSAL.length,
    'Retry-After': '1',
    Connection: 'close',
  };
  response.writeHead(503, headers).end(REFUSAL);
}
