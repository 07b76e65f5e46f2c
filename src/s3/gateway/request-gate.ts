// Holds new HTTP requests while the node starts, stops, restarts its components or moves to another NATS
// server, so that clients see a delay instead of an error.
//
// Invariants:
//   1. A connection has at most one request here (connection.ts), so the connection limit bounds the queue.
//   2. A held request whose client has gone is dropped. The client may have repeated it elsewhere.
//   3. No request is held for longer than HOLD_MAX_MS. After that, requests get 503 until the release.
//   4. A request that another node can serve instead is not held: that of a load balancer, and that of
//      Viperblock (gate-failover.ts).
//   5. The time here does not count towards the expiry of a signature, a session or a key (`heldMsOf`).

import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { settledWithin, type Clock, type Timer } from '../../base/platform/clock.ts';
import { movesToOtherGate, sendToOtherGate } from './gate-failover.ts';
import { minioProbeOf } from './minio/health-checks.ts';
import { TransientMap } from '../../base/core/transient.ts';

/** The AWS CLI gives up on a silent connection after 60 s. */
const HOLD_MAX_MS = 55_000;
const PROBE_URL = /^\/-\/(healthz|readyz(\?caught-up)?|metrics)$/;
const REFUSAL =
  '<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>ServiceUnavailable</Code>' +
  '<Message>This node is starting, stopping or waiting for its cluster.</Message></Error>';

interface HeldRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly sinceMs: number;
  readonly serve: () => Promise<void>;
  readonly resolve: (served: Promise<void> | undefined) => void;
}

const heldTimes = new WeakMap<IncomingMessage, number>();

/** How long a request has waited at a gate. It is a duration, because a start may correct the clock. */
export function heldMsOf(request: IncomingMessage): number {
  return heldTimes.get(request) ?? 0;
}

/** The gates of other threads, which hold and drain together with this one. */
export interface GateFollower {
  setHeld(isHeld: boolean): void;
  setFailover(isOn: boolean): void;
  drain(limitMs: number): Promise<boolean>;
}

export class RequestGate {
  follower: GateFollower | undefined;
  readonly #clock: Clock;
  readonly #hasOtherNode: (request: IncomingMessage) => boolean;
  readonly #held: HeldRequest[] = [];
  /** The responses of the S3 requests that are running, with their ends. */
  readonly #running = new TransientMap<ServerResponse, Promise<void>>();
  #failsOver = false;
  #holds = 0;
  #expiry: Timer | undefined;
  #hasExpired = false;
  #draining = drainingController();

  /** `hasOtherNode`: whether the sender of a request would pass it to a node that serves. */
  constructor(clock: Clock, hasOtherNode: (request: IncomingMessage) => boolean = () => false) {
    this.#clock = clock;
    this.#hasOtherNode = hasOtherNode;
  }

  get state(): 'open' | 'holding' | 'refusing' {
    if (this.#holds === 0) return 'open';
    return this.#hasExpired ? 'refusing' : 'holding';
  }

  get failsOver(): boolean {
    return this.#failsOver;
  }

  /**
   * While it is on, Viperblock is sent to another gate. Its running requests lose their connections, which
   * cancels them, unless their replies have begun.
   */
  setFailover(isOn: boolean): void {
    if (isOn === this.#failsOver) return;
    this.#failsOver = isOn;
    this.follower?.setFailover(isOn);
    if (!isOn) return;
    const open = [...this.#running.keys(), ...this.#held.map(({ response }) => response)];
    for (const { req: request, headersSent } of open)
      if (!headersSent && movesToOtherGate(request)) request.socket.destroy();
  }

  /** Whether no S3 request is running on this thread. */
  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  /** Fires when the requests that are running now should end, so that long polls do not delay a drain. */
  get draining(): AbortSignal {
    return this.#draining.signal;
  }

  /** Calls `serve` now, or after the release. Probes are never held. */
  pass(request: IncomingMessage, response: ServerResponse, serve: () => Promise<void>): Promise<void> {
    if (this.#failsOver && movesToOtherGate(request)) {
      sendToOtherGate(response);
      return Promise.resolve();
    }
    if (this.#holds === 0 || isProbe(request)) return this.#run(request, response, serve);
    if (this.#hasOtherNode(request)) {
      // By default, nginx tries its next server after a closed connection, but not after a 503.
      request.socket.destroy();
      return Promise.resolve();
    }
    // A machine that joins tries the other nodes.
    if (this.#hasExpired || request.url?.startsWith('/-/join/') === true) {
      refuseAsWaiting(response);
      return Promise.resolve();
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') cancelAtEndOfInput(request, response);
    const sinceMs = this.#clock.monotonicMs();
    return new Promise((resolve) => this.#held.push({ request, response, sinceMs, serve, resolve }));
  }

  /**
   * Holds new requests until every returned function has been called. Clients may have waited `queuedMs`
   * already.
   */
  hold(queuedMs = 0): () => void {
    this.#holds += 1;
    this.#endLongPolls();
    this.follower?.setHeld(true);
    this.#expiry ??= this.#clock.after(HOLD_MAX_MS - queuedMs, () => this.refuse());
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#holds -= 1;
      if (this.#holds === 0) this.#open();
    };
  }

  /** Resolves with whether the S3 requests that are running now ended within `limitMs`. */
  async drain(limitMs: number): Promise<boolean> {
    this.#endLongPolls();
    const running = [...this.#running];
    const ends = Promise.allSettled(running.map(([, end]) => end));
    const [isFollowerDrained] = await Promise.all([
      this.follower?.drain(limitMs),
      settledWithin(this.#clock, limitMs, ends),
    ]);
    return isFollowerDrained !== false && !running.some(([response]) => this.#running.has(response));
  }

  /** Closes the connections of the S3 requests that are running on this thread. */
  cutRunning(): void {
    for (const { req: request } of this.#running.keys()) request.socket.destroy();
  }

  /** Answers 503 instead of holding, because the node stops or has waited for too long. */
  refuse(): void {
    this.#hasExpired = this.#holds > 0;
    this.#endLongPolls();
    for (const { response, resolve } of this.#held.splice(0)) {
      refuseAsWaiting(response);
      resolve(undefined);
    }
  }

  /** An admin call is not counted, because it may be the one that waits for the drain. */
  #run(request: IncomingMessage, response: ServerResponse, serve: () => Promise<void>): Promise<void> {
    if (request.url?.startsWith('/-/') === true) return serve();
    const end = serve();
    const forget = (): boolean => this.#running.delete(response);
    this.#running.set(response, end);
    void end.then(forget, forget);
    return end;
  }

  #endLongPolls(): void {
    this.#draining.abort();
    this.#draining = drainingController();
  }

  #open(): void {
    this.follower?.setHeld(false);
    this.#expiry?.cancel();
    this.#expiry = undefined;
    this.#hasExpired = false;
    for (const { request, response, sinceMs, serve, resolve } of this.#held.splice(0)) {
      heldTimes.set(request, Math.ceil(this.#clock.monotonicMs() - sinceMs));
      resolve(request.socket.destroyed ? undefined : this.#run(request, response, serve));
    }
  }
}

/**
 * The end of the input may mean a client that still waits for its reply (connection.ts). A write that was
 * held is not given that benefit, because it could replace a later one. After a long body, the end shows only
 * when the write has read that body, which is still before its commit.
 */
function cancelAtEndOfInput({ socket }: IncomingMessage, response: ServerResponse): void {
  const cancel = (): void => void socket.destroy();
  socket.once('end', cancel);
  response.once('close', () => socket.off('end', cancel));
}

function isProbe(request: IncomingMessage): boolean {
  return PROBE_URL.test(request.url ?? '') || minioProbeOf(request) !== undefined;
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
