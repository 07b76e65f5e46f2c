// Limits what the messages of one NATS connection may cost the process, by pausing its socket.
//
// NATS has no flow control towards a subscriber, and the client library reads whatever arrives. While the
// socket is paused, the messages wait in the server, which disconnects a subscriber that falls too far
// behind.
//
// Invariants:
//   P1. Over time, reading and dispatching messages takes at most BUSY_SHARE of the event loop.
//   P2. Nothing is read while more than UNSENT_BYTES_MAX wait to be sent, so replies cannot pile up.

import type { Socket } from 'node:net';
import type { TimeoutClock } from '../../base/platform/clock.ts';

const BUSY_SHARE = 0.25;
/** Bursts that take less are never delayed. */
const CREDIT_MAX_MS = 25;
/** A garbage collection or a busy machine can make one read seem to take very long. */
const PAUSE_MAX_MS = 100;
const UNSENT_BYTES_MAX = 8 * 1024 * 1024;
const UNSENT_POLL_MS = 5;

export interface PacedSocket extends Pick<Socket, 'writableLength' | 'destroyed'> {
  pause(): void;
  resume(): void;
}

export class ReadPacer {
  readonly #socket: PacedSocket;
  readonly #clock: TimeoutClock;
  #creditMs = CREDIT_MAX_MS;
  #creditedMs: number;
  #startedMs = 0;
  #isPaused = false;

  constructor(socket: PacedSocket, clock: TimeoutClock) {
    this.#socket = socket;
    this.#clock = clock;
    this.#creditedMs = clock.monotonicMs();
  }

  get isBacklogged(): boolean {
    return this.#socket.writableLength > UNSENT_BYTES_MAX;
  }

  /** Call it before the bytes of one read are handled, and `end` afterwards. */
  begin(): void {
    this.#startedMs = this.#clock.monotonicMs();
  }

  end(): void {
    const nowMs = this.#clock.monotonicMs();
    const earnedMs = (nowMs - this.#creditedMs) * BUSY_SHARE;
    const creditMs = Math.min(CREDIT_MAX_MS, this.#creditMs + earnedMs) - (nowMs - this.#startedMs);
    this.#creditMs = Math.max(creditMs, -PAUSE_MAX_MS * BUSY_SHARE);
    this.#creditedMs = nowMs;
    if (this.#isPaused || (this.#creditMs >= 0 && !this.isBacklogged)) return;
    this.#isPaused = true;
    this.#socket.pause();
    this.#resumeAfter(Math.max(1, -this.#creditMs / BUSY_SHARE));
  }

  #resumeAfter(delayMs: number): void {
    this.#clock.after(delayMs, () => {
      if (this.#socket.destroyed) return;
      this.#isPaused = this.isBacklogged;
      if (this.#isPaused) this.#resumeAfter(UNSENT_POLL_MS);
      else this.#socket.resume();
    });
  }
}
