// The sending end of a body stream. body-stream.ts describes the protocol.
//
// Invariants:
//   S1. At most one window of chunks is unacknowledged, which applies backpressure to the source.
//   S2. If the stream ends before the source does, the sender releases the source (`return()`).
//   S3. A receiver that disconnects, goes silent or stops consuming fails the stream after a timeout. Timing
//       out a slow source is the receiver's job, so the sender flushes a partial chunk within a second.
//   S4. A paced chunk waits for its turn on the path to the receiver (send-path.ts).

import type { Msg } from '@nats-io/transport-node';

import type { DigestClaim } from '../../../base/core/body.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import {
  CALL_ALIVE_INTERVAL_MS,
  STREAM_PROGRESS_TIMEOUT_MS,
  STREAM_SILENCE_TIMEOUT_MS,
} from '../../../base/core/limits.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { settled } from '../../../base/platform/task.ts';
import type { BulkLink } from './bulk-link.ts';
import {
  GONE_GRACE_MS,
  PROBE_AFTER_MS,
  agreeShape,
  isImportedReply,
  isNoResponders,
  readAbort,
  type LinkedStream,
  type WindowShape,
} from './body-stream.ts';
import type { PathMark, PathSender, SendPath } from './send-path.ts';
import type { EndRecord } from '../../../contracts/messages.ts';
import { HEADER, errorPayload, parseObject, singleHeader, textOf, wireClaims } from '../rpc/envelope.ts';

export interface OutgoingStream {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
  /** Read after the last byte. */
  readonly claims?: () => readonly DigestClaim[];
}

interface SenderOptions {
  readonly shape?: WindowShape;
  readonly login?: string | undefined;
  /** False for a receiver that may rely on whole chunks and a whole window, or may not answer pings. */
  readonly isPaced?: boolean;
  /** A stream that replaces an inline body takes the path of such bodies, and so measures it. */
  readonly path?: SendPath | undefined;
}

export class BodySender implements LinkedStream, PathSender {
  /** Base of the subjects on which the receiver answers. */
  readonly ack: string;
  onSent: ((bytes: number) => void) | undefined;
  readonly #pathTo: (to: string) => SendPath | undefined;
  readonly #link: BulkLink;
  readonly #body: OutgoingStream;
  readonly #starter: 'receiver' | 'owner';
  #shape: WindowShape;
  /** Data subject of the receiver, once known. */
  #to: string | undefined;
  #path: SendPath | undefined;
  /** The pings that are not yet confirmed, each with its number and that of the chunk before it. */
  readonly #pings: { readonly ping: number; readonly chunk: number; readonly mark: PathMark }[] = [];
  #pingsSent = 0;
  #pingsAnswered = 0;
  #finalReply: Msg | undefined;
  #failure: Error | undefined;
  /** The receiver has aborted or ended the stream, so it needs no abort message. */
  #receiverKnows = false;
  #gone = false;

  #sent = 0;
  #acked = 0;
  #bytesSent = 0;
  /** The next chunk. Every byte is copied, because a source may reuse its memory. */
  #buffer: Buffer | undefined;
  #partialBytes = 0;

  #readingSource = false;
  #wake: (() => void) | undefined;
  #interrupt: ((reason: Error) => void) | undefined;
  #lastSignMs: number;
  #progressMs: number;

  /**
   * `starter` says who starts the stream: the receiver, within a timeout, or the owner of this sender. The
   * receiver may reduce `shape`. `login` is the receiver, if it is one.
   */
  constructor(
    link: BulkLink,
    body: OutgoingStream,
    starter: 'receiver' | 'owner',
    { shape = link.shape, login, isPaced = true, path }: SenderOptions = {},
  ) {
    this.#link = link;
    this.#body = body;
    this.#starter = starter;
    this.#shape = shape;
    this.#pathTo = (to) => path ?? (isPaced ? link.paths.to(to) : undefined);
    this.#lastSignMs = link.clock.monotonicMs();
    this.#progressMs = this.#lastSignMs;
    this.ack = link.add(this, login);
  }

  get acknowledgedChunks(): number {
    return this.#acked;
  }

  /** Starts sending to a receiver that has granted the stream. */
  start(to: string, shape: { chunk: unknown; window: unknown }): void {
    if (!this.#link.isPeerSubject(this.ack, to))
      throw new PredastoreError('peer-protocol', 'the data subject of the body stream is not allowed');
    this.#shape = agreeShape(this.#shape, shape.chunk, shape.window);
    this.#to = to;
    this.#path = this.#pathTo(to);
    this.#path?.join();
    this.#noteLife();
    this.#wake?.();
  }

  /** Sends the body once the stream has started, and resolves with the receiver's final reply. */
  async run(): Promise<Msg> {
    const iterator = this.#body.bytes[Symbol.asyncIterator]();
    try {
      await this.#until(() => this.#to !== undefined);
      await this.#sendAll(iterator);
      return await this.#end();
    } catch (error) {
      settled(
        Promise.resolve(iterator.return?.()),
        'the source is told to stop; the stream has ended already',
      );
      if (error instanceof EarlyFinalReply) return error.msg;
      this.#notifyReceiver(error);
      throw error;
    } finally {
      this.#link.remove(this.ack);
      this.#path?.leave(this, this.#pings.at(-1)?.mark);
    }
  }

  /** Releases the source of a body that is not wanted. Call it instead of `run`. */
  async discard(): Promise<void> {
    this.#link.remove(this.ack);
    await this.#body.bytes[Symbol.asyncIterator]().return?.();
  }

  /** Aborts the stream and notifies the receiver. `run` rejects with `error`. */
  abort(error: Error): void {
    this.#fail(error);
  }

  onLost(error: PredastoreError): void {
    this.#fail(error);
  }

  onPiece(): void {
    // A receiver has no reason to send bytes.
  }

  onMessage(msg: Msg, tail: string | undefined): void {
    if (isNoResponders(msg)) {
      this.#receiverGone();
      return;
    }
    this.#lastSignMs = this.#link.clock.monotonicMs();
    // A node in another NATS account sends an early error as the answer to a chunk or a ping.
    switch (msg.headers?.has(HEADER.errorCode) === true ? 'f' : tail) {
      case 'x':
        this.#receiverKnows = true;
        this.#fail(readAbort(msg));
        return;
      case 'f':
        this.#takeFinalReply(msg);
        return;
      case 'p':
        this.#pingsAnswered += 1;
        this.#acknowledge(Number(textOf(msg.data)));
        return;
      case '0':
        this.#startAsked(msg);
        return;
      case 'q': // being here is the answer
      case undefined:
        return;
      default:
        this.#acknowledge(Number(tail));
        return;
    }
  }

  onTick(nowMs: number): void {
    if (this.#failure !== undefined || this.#finalReply !== undefined) return;
    // The owner times out a request that is queued at the node, because it receives the heartbeats.
    if (this.#to === undefined && this.#starter === 'owner') return;
    if (this.#readingSource) {
      this.#whileSourceWaits(nowMs);
      return;
    }
    const silentMs = nowMs - this.#lastSignMs;
    if (silentMs >= STREAM_SILENCE_TIMEOUT_MS) {
      this.#fail(new PredastoreError('peer-stalled', `receiver silent for ${Math.round(silentMs)} ms`));
    } else if (nowMs - this.#progressMs >= STREAM_PROGRESS_TIMEOUT_MS) {
      this.#fail(new PredastoreError('peer-stalled', 'the receiver stopped consuming the body'));
    } else if (silentMs >= PROBE_AFTER_MS / 2) {
      this.sendPing();
    }
  }

  /** A node that waits for its peers says so, because its caller would take the body for stalled. */
  #whileSourceWaits(nowMs: number): void {
    if (this.#partialBytes > 0) this.#trySend();
    if (this.#starter === 'owner' || nowMs - this.#lastSignMs < CALL_ALIVE_INTERVAL_MS) return;
    if (nowMs - this.#progressMs >= STREAM_PROGRESS_TIMEOUT_MS) return;
    this.#pingsSent += 1;
    this.#control('ping', 'waiting', 'p');
  }

  sendPing(): void {
    if (this.#to === undefined) return;
    this.#pingsSent += 1;
    if (this.#path !== undefined)
      this.#pings.push({ ping: this.#pingsSent, chunk: this.#sent, mark: this.#path.mark() });
    this.#link.sendPing(this.#to, `${this.ack}.p`);
  }

  async #sendAll(iterator: AsyncIterator<Uint8Array>): Promise<void> {
    for (;;) {
      const step = await this.#readSource(iterator);
      if (step.done === true) break;
      await this.#append(step.value);
      if (this.#bytesSent + this.#partialBytes > this.#body.lengthBytes) {
        throw new PredastoreError('body-too-long', `body goes on past ${this.#body.lengthBytes} bytes`);
      }
    }
    if (this.#partialBytes > 0 && !this.#trySend()) await this.#until(() => this.#partialBytes === 0);
    if (this.#bytesSent !== this.#body.lengthBytes) {
      const message = `body ended after ${this.#bytesSent} of ${this.#body.lengthBytes} bytes`;
      throw new PredastoreError('body-incomplete', message);
    }
  }

  /** Reads the next piece of the source. A failure of the stream interrupts the wait. */
  async #readSource(iterator: AsyncIterator<Uint8Array>): Promise<IteratorResult<Uint8Array>> {
    this.#throwIfOver();
    this.#readingSource = true;
    try {
      return await new Promise((resolve, reject) => {
        this.#interrupt = reject;
        iterator.next().then(resolve, reject);
      });
    } finally {
      this.#readingSource = false;
      this.#interrupt = undefined;
      this.#noteLife();
    }
  }

  async #append(piece: Uint8Array): Promise<void> {
    let rest = piece;
    while (rest.length > 0) {
      if (this.#partialBytes === 0 && !this.#hasCredit()) await this.#until(() => this.#hasCredit());
      const chunkBytes = Math.min(this.#shape.chunkBytes, this.#path?.chunkBytes ?? Infinity);
      const taken = rest.subarray(0, Math.max(0, chunkBytes - this.#partialBytes));
      this.#fillBuffer().set(taken, this.#partialBytes);
      this.#partialBytes += taken.length;
      rest = rest.subarray(taken.length);
      if (this.#partialBytes >= chunkBytes && !this.#trySend())
        await this.#until(() => this.#partialBytes === 0);
    }
  }

  #fillBuffer(): Buffer {
    return (this.#buffer ??= bodyBuffers.take(this.#shape.chunkBytes));
  }

  /** False if the chunk has to wait for its turn. */
  #trySend(): boolean {
    if (this.#path === undefined) this.sendChunk();
    else this.#path.request(this);
    return this.#partialBytes === 0;
  }

  sendChunk(): number {
    const chunk = this.#fillBuffer().subarray(0, this.#partialBytes);
    this.#buffer = undefined;
    this.#partialBytes = 0;
    this.#publishChunk(chunk);
    this.#wake?.();
    return chunk.length;
  }

  #publishChunk(chunk: Uint8Array): void {
    if (this.#to === undefined) return;
    this.#sent += 1;
    this.#bytesSent += chunk.length;
    this.onSent?.(chunk.length);
    if (isImportedReply(this.#to))
      this.#link.publish(this.#to, chunk, { headers: singleHeader(HEADER.chunk, String(this.#sent)) });
    else this.#link.sendChunk(this.#to, `${this.ack}.${this.#sent}`, chunk);
  }

  async #end(): Promise<Msg> {
    const claims = this.#body.claims?.() ?? [];
    const record: EndRecord = {
      chunks: this.#sent,
      bytes: this.#bytesSent,
      ...(claims.length === 0 ? {} : { claims: wireClaims(claims) }),
    };
    this.#control('end', JSON.stringify(record), 'f');
    await this.#until(() => this.#finalReply !== undefined);
    if (this.#finalReply === undefined)
      throw new PredastoreError('internal', 'the body stream ended without a final reply');
    return this.#finalReply;
  }

  #control(kind: 'ping' | 'end' | 'abort', payload: Uint8Array | string, tail: string | undefined): void {
    if (this.#to === undefined) return;
    const reply = tail === undefined ? {} : { reply: `${this.ack}.${tail}` };
    this.#link.publish(this.#to, payload, { headers: singleHeader(HEADER.stream, kind), ...reply });
  }

  #startAsked(msg: Msg): void {
    if (this.#to !== undefined || !this.#link.isPeerSubject(this.ack, msg.reply)) return;
    const requested = msg.data.length === 0 ? undefined : parseObject(textOf(msg.data));
    this.start(msg.reply, { chunk: requested?.['chunk'], window: requested?.['window'] });
  }

  #hasCredit(): boolean {
    return this.#sent - this.#acked < this.#shape.windowChunks;
  }

  #acknowledge(chunk: number): void {
    if (!Number.isInteger(chunk) || chunk > this.#sent) {
      this.#fail(new PredastoreError('peer-protocol', 'receiver acknowledged what was never sent'));
      return;
    }
    this.#confirmPings(chunk);
    if (chunk <= this.#acked) return;
    this.#acked = chunk;
    this.#progressMs = this.#lastSignMs;
    this.#wake?.();
  }

  /** For a receiver that ignores pings, the acknowledgement of a chunk confirms the ping behind it. */
  #confirmPings(consumed: number): void {
    for (let first = this.#pings[0]; first !== undefined; first = this.#pings[0]) {
      if (this.#pingsAnswered > 0 ? first.ping > this.#pingsAnswered : first.chunk > consumed) return;
      this.#pings.shift();
      this.#path?.confirm(first.mark);
    }
  }

  /** Restarts the silence and progress timeouts. */
  #noteLife(): void {
    this.#lastSignMs = this.#link.clock.monotonicMs();
    this.#progressMs = this.#lastSignMs;
  }

  async #until(isTrue: () => boolean): Promise<void> {
    for (;;) {
      if (this.#failure === undefined && isTrue()) return;
      this.#throwIfOver();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Stops the transfer after a failure, or when the receiver rejected the body with an early final reply. */
  #throwIfOver(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#finalReply !== undefined) throw new EarlyFinalReply(this.#finalReply);
  }

  #takeFinalReply(msg: Msg): void {
    this.#receiverKnows = true;
    this.#finalReply ??= msg;
    this.#interrupt?.(new EarlyFinalReply(this.#finalReply));
    this.#wake?.();
  }

  #receiverGone(): void {
    if (this.#gone) return;
    this.#gone = true;
    this.#link.clock.after(GONE_GRACE_MS, () =>
      this.#fail(new PredastoreError('peer-unreachable', 'the receiver of a body is gone')),
    );
  }

  #fail(error: Error): void {
    if (this.#failure !== undefined || this.#finalReply !== undefined) return;
    this.#failure = error;
    this.#interrupt?.(error);
    this.#wake?.();
  }

  #notifyReceiver(error: unknown): void {
    if (this.#receiverKnows) return;
    this.#control('abort', errorPayload(s3ErrorOf(error)), undefined);
  }
}

/** Not a failure of the stream: the receiver answered before it had the whole body. */
class EarlyFinalReply extends Error {
  override readonly name = 'EarlyFinalReply';
  readonly msg: Msg;

  constructor(msg: Msg) {
    super('the receiver answered before the end of the body');
    this.msg = msg;
  }
}
