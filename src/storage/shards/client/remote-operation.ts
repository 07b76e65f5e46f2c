// The life cycle that all operations on a remote node share: admission, stream, idle timeout, reply status
// and metrics. remote-peer.ts implements the individual operations.
//
// Invariants:
//   O1. An operation ends exactly once, whatever the outcome. It then releases its admission, stops its
//       timeout, closes its stream and records its metrics.
//   O2. The circuit breaker counts any reply as a success, even an error reply, and a stall as a failure. A
//       broken stream counts as neither, because the connection reports its own loss.

import { PredastoreError, errorCodeOf, isPredastoreError, wrapError } from '../../../base/core/errors.ts';
import { SHARD_IDLE_TIMEOUT_MS } from '../../../base/core/limits.ts';
import { Exchange } from '../exchange.ts';
import { IdleTimeout } from '../idle-timeout.ts';
import {
  decodeErrorCode,
  decodeMessageLength,
  STATUS_ABSENT,
  STATUS_ERROR,
  STATUS_OK,
  type ShardOperation,
} from '../wire-format.ts';
import type { TransportStream } from '../../../net/transport/transport.ts';
import type { Admission } from './circuit-breaker.ts';
import type { NodeLink } from './node-link.ts';
import type { OperationRecorder } from './operation-metrics.ts';

/**
 * The close reason of a successful operation. It is never reported, because a stream that has ended is not
 * aborted.
 */
const FINISHED = new PredastoreError('cancelled', 'finished');

export class RemoteOperation {
  readonly kind: ShardOperation;
  readonly #link: NodeLink;
  readonly #record: OperationRecorder;
  readonly #admission: Admission;
  readonly #startedMs: number;
  #exchange: Exchange | undefined;
  #ended = false;

  /** Gets admission from `link`, or throws if it refuses. */
  constructor(kind: ShardOperation, link: NodeLink, record: OperationRecorder) {
    this.kind = kind;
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
  openAtOnce(): Exchange | undefined {
    const stream = this.#link.tryOpenStream();
    return stream && this.#startExchange(stream, true);
  }

  #startExchange(stream: TransportStream, watchReads: boolean): Exchange {
    const watch = new IdleTimeout({
      clock: this.#link.clock,
      limitMs: SHARD_IDLE_TIMEOUT_MS,
      activity: this.#link.activity,
      onStall: () => this.#stalled(stream),
    });
    const exchange = new Exchange(stream, watch, watchReads);
    this.#exchange = exchange;
    if (this.#ended)
      exchange.close(new PredastoreError('cancelled', 'cancelled while the stream was being opened'));
    return exchange;
  }

  /** Reads the status of a reply; throws what an error reply says. */
  async status(exchange: Exchange): Promise<'ok' | 'absent'> {
    const [status] = await exchange.take(1);
    switch (status) {
      case STATUS_OK:
        return 'ok';
      case STATUS_ABSENT:
        return 'absent';
      case STATUS_ERROR:
        throw await this.#refusal(exchange);
      default:
        throw new PredastoreError('peer-protocol', `node ${this.#link.node} answers with an unknown status`);
    }
  }

  /** The operation is complete. */
  succeed(outcome: 'ok' | 'absent'): void {
    if (this.#ended) return;
    this.#link.answered();
    this.#end(outcome, FINISHED);
  }

  /** The operation failed; returns the error to throw. */
  fail(error: unknown): PredastoreError {
    const reason = explain(this.#link.node, error);
    if (!this.#ended) this.#end(reason.code, reason);
    return reason;
  }

  async #refusal(exchange: Exchange): Promise<PredastoreError> {
    const [nameLength = 0] = await exchange.take(1);
    const code = decodeErrorCode(await exchange.take(nameLength));
    const messageLength = decodeMessageLength(await exchange.take(2));
    const message = Buffer.from(await exchange.take(messageLength)).toString('utf8');
    await exchange.expectEnd();
    this.#link.answered();
    return new PredastoreError(code, `node ${this.#link.node}: ${message}`);
  }

  #stalled(stream: TransportStream): void {
    stream.abort(new PredastoreError('peer-stalled', `node ${this.#link.node} makes no progress`));
    this.#link.stalled();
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
    return new PredastoreError(error.cause.code, `node ${node}: ${error.cause.message}`, error);
  }
  return wrapError('peer-unreachable', `node ${node}`, error);
}
