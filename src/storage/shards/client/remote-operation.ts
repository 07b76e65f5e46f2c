// The life cycle that all operations on a remote node share: admission, stream, judged waits, reply status
// and metrics. remote-peer.ts implements the individual operations.
//
// Invariants:
//   O1. An operation ends exactly once, whatever the outcome. It then releases its admission, ends its
//       wait, closes its stream and records its metrics.
//   O2. The circuit breaker counts any reply as a success, even an error reply, and a stall as a failure. A
//       broken stream counts as neither, because the connection reports its own loss.

import { isForHardDisks, type DiskChoice } from '../../../base/core/disk-kind.ts';
import { PredastoreError, errorCodeOf, isPredastoreError, wrapError } from '../../../base/core/errors.ts';
import { writeQueueOf, type DiskQueue } from '../disk-progress.ts';
import { Exchange } from '../exchange.ts';
import type { PeerWait, PeerWork } from './peer-wait.ts';
import {
  decodeError,
  ERROR_REPLY_BYTES_MAX,
  expectBytes,
  STATUS_ABSENT,
  STATUS_ERROR,
  STATUS_OK,
  type ShardOperation,
} from '../wire-format.ts';
import { ACCEPTED, type TransportStream } from '../../../net/transport/transport.ts';
import type { BreakerDecision } from './circuit-breaker.ts';
import type { NodeLink } from './node-link.ts';
import type { OperationRecorder } from './operation-metrics.ts';

/**
 * The close reason of a successful operation. It is never reported, because a stream that has ended is not
 * aborted.
 */
const FINISHED = new PredastoreError('cancelled', 'finished');

/** A request that is sent with one write, and whose reply is received as one message. */
export interface ShortCall<T> {
  readonly request: Uint8Array;
  /** Without the status. */
  readonly replyBytesMax: number;
  /** Gets the reply without its status, or `undefined` for the status `absent`. It may throw. */
  readonly decode: (reply: Uint8Array | undefined) => T;
}

/** The shard bytes that an operation transfers, if any. */
export interface ShardTransfer {
  readonly disks?: DiskChoice;
  readonly lengthBytes?: number;
}

export class RemoteOperation implements PeerWork {
  readonly queue: DiskQueue;
  readonly lengthBytes: number;
  readonly isForHardDisks: boolean;
  readonly kind: ShardOperation;
  readonly #link: NodeLink;
  readonly #record: OperationRecorder;
  readonly #admission: BreakerDecision;
  readonly #startedMs: number;
  #wait: PeerWait | undefined;
  #exchange: Exchange | undefined;
  #ended = false;

  /** Gets admission from `link`, or throws if it refuses. */
  constructor(kind: ShardOperation, link: NodeLink, record: OperationRecorder, transfer: ShardTransfer) {
    this.kind = kind;
    this.queue = kind === 'put' ? writeQueueOf(transfer.disks) : 'read';
    this.lengthBytes = transfer.lengthBytes ?? 0;
    this.isForHardDisks = isForHardDisks(transfer.disks);
    this.#link = link;
    this.#record = record;
    this.#startedMs = link.clock.monotonicMs();
    record.began();
    try {
      this.#admission = link.enter();
    } catch (error) {
      record.ended(kind, errorCodeOf(error), 0);
      throw error;
    }
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Makes sure that the node can be reached. */
  ready(): Promise<void> {
    return this.#link.ready();
  }

  async open(watchReads = true): Promise<Exchange> {
    return this.#startExchange(await this.#link.openStream(), watchReads);
  }

  /**
   * Opens a stream synchronously if one is available, so that the peer can work while the caller continues.
   */
  openAtOnce(watchReads = true): Exchange | undefined {
    const stream = this.#link.tryOpenStream();
    return stream && this.#startExchange(stream, watchReads);
  }

  /** Runs the whole operation. With an idle stream at hand, it creates no promise. */
  call<T>(call: ShortCall<T>, resolve: (result: T) => void, reject: (error: Error) => void): void {
    const stream = this.#link.tryOpenStream();
    if (stream !== undefined) this.#callOn(stream, call, resolve, reject);
    else
      this.#link.openStream().then(
        (opened) => this.#callOn(opened, call, resolve, reject),
        (error: unknown) => reject(this.fail(error)),
      );
  }

  #callOn<T>(
    stream: TransportStream,
    call: ShortCall<T>,
    resolve: (result: T) => void,
    reject: (error: Error) => void,
  ): void {
    const watch = this.#watch(stream);
    const failed = (error: unknown): void => {
      watch.close();
      reject(this.fail(error));
    };
    watch.begin();
    const sending = stream.end(call.request);
    // The receiver learns of a failure of the stream too.
    if (sending !== ACCEPTED) sending.catch(() => undefined);
    stream.readMessage(Math.max(1 + call.replyBytesMax, ERROR_REPLY_BYTES_MAX), {
      progressed: (lengthBytes) => {
        watch.end(lengthBytes);
        watch.begin();
      },
      received: (message) => {
        watch.close();
        try {
          const reply = this.#replyIn(message);
          const result = call.decode(reply);
          this.succeed(reply === undefined ? 'absent' : 'ok');
          resolve(result);
        } catch (error) {
          // A node may refuse a request before it has taken all of it.
          if (sending !== ACCEPTED) stream.abort(FINISHED);
          failed(error);
        }
      },
      failed,
    });
  }

  #replyIn(message: Uint8Array): Uint8Array | undefined {
    const rest = message.subarray(1);
    if (message[0] === STATUS_ERROR) throw this.#refusal(rest);
    if (message.length === 0) expectBytes(message, 1);
    if (this.#statusOf(message[0]) === 'ok') return rest;
    expectBytes(rest, 0);
    return undefined;
  }

  #watch(stream: TransportStream): PeerWait {
    this.#wait = this.#link.judge.watch(this, (reason) => stream.abort(reason), stream);
    return this.#wait;
  }

  #startExchange(stream: TransportStream, watchReads: boolean): Exchange {
    const watch = this.#watch(stream);
    const exchange = new Exchange(stream, watch, watchReads);
    this.#exchange = exchange;
    if (this.#ended)
      exchange.close(new PredastoreError('cancelled', 'cancelled while the stream was being opened'));
    return exchange;
  }

  /** Reads the status of a reply; throws what an error reply says. */
  async status(exchange: Exchange): Promise<'ok' | 'absent'> {
    const [status] = await exchange.take(1);
    if (status === STATUS_ERROR) throw this.#refusal(await exchange.takeRest(ERROR_REPLY_BYTES_MAX));
    return this.#statusOf(status);
  }

  #statusOf(status: number | undefined): 'ok' | 'absent' {
    if (status === STATUS_OK) return 'ok';
    if (status === STATUS_ABSENT) return 'absent';
    throw new PredastoreError('peer-protocol', `node ${this.#link.node} answers with an unknown status`);
  }

  /** The operation is complete. */
  succeed(outcome: 'ok' | 'absent'): void {
    if (this.#ended) return;
    this.#link.answered(this.kind);
    if (outcome === 'ok' && this.#wait !== undefined) this.#link.judge.succeeded(this.#wait);
    this.#end(outcome, FINISHED);
  }

  /** The operation failed; returns the error to throw. */
  fail(error: unknown): PredastoreError {
    const reason = explain(this.#link.node, error);
    if (!this.#ended) this.#end(reason.code, reason);
    return reason;
  }

  #refusal(reply: Uint8Array): PredastoreError {
    const { code, message } = decodeError(reply);
    this.#link.answered(this.kind);
    return new PredastoreError(code, `node ${this.#link.node}: ${message}`);
  }

  #end(outcome: string, reason: Error): void {
    this.#ended = true;
    this.#exchange?.close(reason);
    this.#link.leave(this.#admission);
    this.#record.ended(this.kind, outcome, this.#link.clock.monotonicMs() - this.#startedMs);
  }
}

/** Prefers the reason that the peer sent with its abort to the generic `stream-aborted`. */
function explain(node: number, error: unknown): PredastoreError {
  if (isPredastoreError(error) && error.code === 'stream-aborted' && isPredastoreError(error.cause)) {
    // The node has given up waiting for us, so it is not the one that stalled.
    const code = error.cause.code === 'peer-stalled' ? 'overloaded' : error.cause.code;
    return new PredastoreError(code, `node ${node}: ${error.cause.message}`, error);
  }
  return wrapError('peer-unreachable', `node ${node}`, error);
}
