// The requests of one HTTP/1.1 connection: their order, and what the end of the client's input means.
//
// Invariants:
//  1. A request starts only after the reply to the previous one was sent, so pipelined writes keep their
//     order (RFC 9112, 9.3.2).
//  2. The socket is not read while READ_AHEAD_REQUESTS wait, so the queue exceeds that by one read at most.
//  3. A client that has closed its sending half still gets its replies (RFC 9112, 9.6).

import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';

/** Each may hold a body of up to REQUEST_BUFFER_BYTES_MAX. */
const READ_AHEAD_REQUESTS = 4;
/** More than the number of object requests that fit into one socket read. */
const WAITING_REQUESTS_MAX = 2048;
/** Most replies begin sooner, so a half-closed client rarely sees a probe. */
const FIRST_PROBE_MS = 2_000;
const NEXT_PROBE_MS = 1_000;
/** The time in which a process that was paused or stalled reads the input that has arrived meanwhile. */
const TIMEOUT_GRACE_MS = 1_000;

export class Connection {
  readonly #socket: Socket;
  readonly #clock: Clock;
  #running: ServerResponse | undefined;
  #requests = 0;
  #waiting = 0;
  #isEnding = false;
  #probe: Timer | undefined;

  constructor(socket: Socket, clock: Clock) {
    this.#socket = socket;
    this.#clock = clock;
    socket.allowHalfOpen = true;
    socket.once('end', () => this.#probeAfter(FIRST_PROBE_MS));
    socket.once('close', () => this.#probe?.cancel());
    // Node.js resumes the socket after every request that it has parsed.
    socket.on('resume', () => {
      if (this.isHeld) this.#stopReading();
    });
  }

  /** Whether a request is being answered. */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** Whether we have stopped reading, so that a delay is not the client's fault. */
  get isHeld(): boolean {
    return this.#waiting >= READ_AHEAD_REQUESTS;
  }

  /** Calls the handler when it is this request's turn; never, if the connection ends first. */
  serve(request: IncomingMessage, response: ServerResponse, handler: RequestListener): void {
    this.#requests += 1;
    // Node.js gives a response the socket when all earlier responses are sent.
    if (response.socket !== null) {
      this.#start(request, response, handler);
      return;
    }
    this.#waiting += 1;
    if (this.#waiting > WAITING_REQUESTS_MAX) this.#socket.destroy();
    else if (this.#waiting === READ_AHEAD_REQUESTS) this.#hold();
    response.once('socket', () => {
      this.#waiting -= 1;
      if (this.#isEnding || this.#socket.destroyed) return;
      // The previous reply may have left its timeout behind.
      this.#socket.setTimeout(0);
      if (this.#waiting === READ_AHEAD_REQUESTS - 1) this.#socket.resume();
      this.#start(request, response, handler);
    });
  }

  /**
   * The timeouts of Node.js also count the time in which this process was stalled, and fire before it reads
   * what the client sent meanwhile. This calls `expire` only if no request turns up within a grace period.
   */
  confirmTimeout(expire: () => void): void {
    const requests = this.#requests;
    lagFree(this.#clock).after(TIMEOUT_GRACE_MS, () => {
      if (this.#requests === requests) expire();
    });
  }

  /** Handles the socket's timeout: between requests, or while the end of a reply waits for the client. */
  closeIfIdle(): void {
    const running = this.#running;
    this.confirmTimeout(() => {
      if (this.#running === running) this.#socket.destroy();
    });
  }

  /** Closes the connection after the reply that is under way. */
  end(): void {
    this.#isEnding = true;
    // A proxy that is not told would send its next upload here, and could not repeat it.
    if (this.#running?.headersSent === false) this.#running.shouldKeepAlive = false;
    if (!this.isBusy) this.#socket.destroy();
  }

  #start(request: IncomingMessage, response: ServerResponse, handler: RequestListener): void {
    this.#running = response;
    response.once('close', () => {
      if (this.#running !== response) return;
      this.#running = undefined;
      if (this.#isEnding) this.#socket.destroySoon();
    });
    handler(request, response);
  }

  #hold(): void {
    this.#socket.pause();
    // A socket that is not read does not report that its client has gone.
    this.#probeAfter(FIRST_PROBE_MS);
  }

  #stopReading(): void {
    // A `resume` event also starts the reads of a paused stream, and only a `pause` event stops them.
    if (this.#socket.isPaused()) this.#socket.emit('pause');
    else this.#socket.pause();
  }

  /**
   * A client that has gone sends the same FIN as one that waits for its reply. An interim response tells them
   * apart: a closed socket answers it with a reset, the next write fails, and the request is cancelled.
   */
  #probeAfter(delayMs: number): void {
    this.#probe?.cancel();
    if (!this.isBusy) return;
    this.#probe = this.#clock.after(delayMs, () => {
      if (!this.isHeld && !this.#socket.readableEnded) return;
      const response = this.#running;
      // HTTP/1.0 has no interim responses.
      if (response?.headersSent === false && response.req.httpVersionMinor > 0) response.writeContinue();
      this.#probeAfter(NEXT_PROBE_MS);
    });
  }
}
