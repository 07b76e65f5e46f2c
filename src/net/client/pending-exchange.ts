// Tracks one request until its reply arrives, and exposes the reply as a promise.
//
// Invariants:
//   P1. Heartbeats never reach the caller. A subject without subscribers fails with ServiceUnavailable, and
//       an aborted call fails with `cancelled`.
//   P2. The request is sent to the fallback subject only if NATS has delivered it to no node.

import { errorOf, PredastoreError } from '../../base/core/errors.ts';
import { isNoResponders } from '../bus/body/body-stream.ts';
import { UNPACED_BYTES_MAX } from '../bus/body/send-paths.ts';
import { HEADER } from '../bus/rpc/envelope.ts';
import type { BusHeaders, BusMessage, ReplyInbox, ReplyListener } from '../bus/rpc/reply-inbox.ts';
import { isS3Error, S3Error } from '../../contracts/s3-errors.ts';

/** Adds the headers of a signature over payload and headers. */
export type Sign = (payload: Uint8Array | string, headers: BusHeaders) => Promise<void>;

export interface ExchangeOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called last, when payload and headers are complete. */
  readonly sign?: Sign | undefined;
  readonly silenceTimeoutMs?: number | undefined;
  readonly onHeartbeat?: ((msg: BusMessage) => void) | undefined;
  /** Returns another subject for a request that has reached no node. It may change the headers. */
  readonly fallback?: (() => string) | undefined;
  /** Calls `send` in the turn of a large request, like `SendPaths.send`. The timeout begins only then. */
  readonly pace?: ((bytes: number, send: () => void) => () => void) | undefined;
}

const NO_SUBSCRIBER = 'no node is subscribed';

export function hasReachedNoNode(error: unknown): boolean {
  return isS3Error(error) && error.cause instanceof PredastoreError && error.cause.message === NO_SUBSCRIBER;
}

export class PendingExchange implements ReplyListener {
  readonly headers: BusHeaders;
  /** A number that grows while the node takes the body of the request. */
  progress: () => number = () => 0;
  readonly silenceTimeoutMs: number | undefined;
  readonly #inbox: ReplyInbox;
  readonly #onHeartbeat: ExchangeOptions['onHeartbeat'];
  readonly #signal: AbortSignal | undefined;
  readonly #sign: Sign | undefined;
  readonly #onAbort: (() => void) | undefined;
  readonly #pace: ExchangeOptions['pace'];
  #leavePath: (() => void) | undefined;
  #subject: string;
  #fallback: ExchangeOptions['fallback'];
  #payload: Uint8Array | string = '';
  #failure: Error | undefined;
  #id: string | undefined;
  #answer: { resolve(msg: BusMessage): void; reject(error: Error): void } | undefined;
  #abandon: ((error: Error) => void) | undefined;

  constructor(inbox: ReplyInbox, subject: string, headers: BusHeaders, options: ExchangeOptions) {
    const { signal, sign } = options;
    this.#inbox = inbox;
    this.#subject = subject;
    this.headers = headers;
    this.silenceTimeoutMs = options.silenceTimeoutMs;
    this.#signal = signal;
    this.#sign = sign;
    this.#onHeartbeat = options.onHeartbeat;
    this.#fallback = options.fallback;
    this.#pace = options.pace;
    if (signal === undefined) return;
    this.#onAbort = () => this.onFailure(gaveUp());
    signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  /** Sends the request, and resolves with the first message that is not a heartbeat. */
  async send(payload: Uint8Array | string): Promise<BusMessage> {
    if (this.#sign !== undefined) await this.#sign(payload, this.headers);
    return this.#send(payload);
  }

  #send(payload: Uint8Array | string): Promise<BusMessage> {
    if (this.#signal?.aborted === true) return Promise.reject(gaveUp());
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#answer = { resolve, reject };
      this.#payload = payload;
      if (this.#pace === undefined || payload.length <= UNPACED_BYTES_MAX) this.#publish();
      else this.#leavePath = this.#pace(payload.length, () => this.#publish());
    });
  }

  /** `abandon` is called, once at most, when the caller gives up after the first answer. */
  onAbandon(abandon: (error: Error) => void): void {
    this.#abandon = abandon;
    if (this.#signal?.aborted === true) abandon(gaveUp());
    else if (this.#failure !== undefined) abandon(this.#failure);
  }

  onMessage(msg: BusMessage): void {
    if (isNoResponders(msg)) {
      if (this.#fallBack()) return;
      const detail = { headers: { 'Retry-After': '1' } };
      const cause = new PredastoreError('peer-unreachable', NO_SUBSCRIBER);
      this.onFailure(new S3Error('ServiceUnavailable', 'No node answers this operation now.', detail, cause));
      return;
    }
    if (msg.data.length === 0 && msg.headers?.has(HEADER.alive) === true) {
      this.#onHeartbeat?.(msg);
      return;
    }
    const answer = this.#answer;
    this.#answer = undefined;
    this.#forget();
    answer?.resolve(msg);
  }

  onRefusedPublish(subject: string): void {
    if (subject === this.#subject && this.headers.has(HEADER.probe))
      this.onFailure(new PredastoreError('peer-rejected', `NATS permissions refuse ${subject}`));
  }

  #fallBack(): boolean {
    const fallback = this.#fallback;
    if (fallback === undefined) return false;
    this.#fallback = undefined;
    this.#subject = fallback();
    this.#forget();
    this.#publish();
    return true;
  }

  #publish(): void {
    if (this.#failure !== undefined) return;
    try {
      this.#id = this.#inbox.send(this.#subject, this.#payload, this.headers, this);
    } catch (error) {
      this.onFailure(errorOf(error));
    }
  }

  onFailure(error: Error): void {
    this.#failure ??= error;
    this.#forget();
    this.#answer?.reject(error);
    this.#answer = undefined;
    this.#abandon?.(error);
    this.#abandon = undefined;
  }

  /** Stops listening for messages of this request. */
  end(): void {
    this.#leavePath?.();
    this.#forget();
    this.#abandon = undefined;
    if (this.#onAbort !== undefined) this.#signal?.removeEventListener('abort', this.#onAbort);
  }

  #forget(): void {
    if (this.#id === undefined) return;
    this.#inbox.forget(this.#id);
    this.#id = undefined;
  }
}

function gaveUp(): PredastoreError {
  return new PredastoreError('cancelled', 'the caller gave up');
}
