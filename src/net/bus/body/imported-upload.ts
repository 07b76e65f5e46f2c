// Adapts the receiver of an upload to a sender in another NATS account, which imports `s3.>` as a service.
//
// NATS replaces the reply subject of each such message and adds a header to it. The node cannot publish to
// the sender's own subjects, and can only answer the messages that it receives.
//
// Invariants:
//   I1. Each message gets at most one answer. A final reply waits for a message that it can answer.
//   I2. Chunks are numbered as they arrive. The end record reveals a lost one before anything is committed.

import type { Msg, MsgHdrs } from '@nats-io/transport-node';
import type { PredastoreError } from '../../../base/core/errors.ts';
import type { TimeoutClock } from '../../../base/platform/clock.ts';
import { HEADER } from '../rpc/envelope.ts';
import { pieceOf, type LinkedStream } from './body-stream.ts';
import type { BulkLink, ReceiverLink } from './bulk-link.ts';
import type { ChunkPiece } from './chunk-filter.ts';

/** How long a final reply waits. A sender pings twice a second. */
const LINGER_MS = 5_000;

interface Answer {
  readonly payload: Uint8Array | string;
  readonly options: { headers?: MsgHdrs };
}

/** It carries one stream. */
export class ImportedUpload implements ReceiverLink, LinkedStream {
  readonly clock: TimeoutClock;
  readonly #link: BulkLink;
  readonly #ack: string;
  #subject = '';
  #receiver: LinkedStream | undefined;
  /** The reply subjects of the chunks after `#acknowledged`. */
  readonly #chunks: string[] = [];
  #acknowledged = 0;
  #ping: string | undefined;
  #end: string | undefined;
  #final: Answer | undefined;
  #closedMs: number | undefined;

  constructor(link: BulkLink, ack: string) {
    this.clock = link.clock;
    this.#link = link;
    this.#ack = ack;
  }

  add(receiver: LinkedStream): string {
    this.#receiver = receiver;
    this.#subject = this.#link.add(this);
    return this.#subject;
  }

  remove(): void {
    this.#receiver = undefined;
    this.#closedMs ??= this.clock.monotonicMs();
  }

  /** A probe cannot be sent, and an abort is followed by a final reply with the same error. */
  publish(subject: string, payload: Uint8Array | string, options: Answer['options'] = {}): void {
    const tail = subject.slice(this.#ack.length + 1);
    if (tail === 'f') {
      this.#final = { payload, options };
      this.#sendFinal();
    } else if (tail === 'p') {
      this.#answer(this.#ping, { payload, options });
      this.#ping = undefined;
      this.#acknowledge(Number(payload));
    } else {
      this.#acknowledge(Number(tail));
    }
  }

  #acknowledge(chunk: number): void {
    for (; this.#acknowledged < chunk; this.#acknowledged += 1)
      this.#answer(this.#chunks.shift(), { payload: '', options: {} });
  }

  onMessage(msg: Msg, tail: string | undefined): void {
    if (tail !== undefined) return;
    const kind = msg.headers?.get(HEADER.stream) ?? '';
    if (kind === '') {
      this.onPiece(pieceOf(msg, msg.reply ?? ''));
      return;
    }
    if (kind === 'ping') this.#ping = msg.reply;
    if (kind === 'end') this.#end = msg.reply;
    this.#receiver?.onMessage(msg, undefined);
    if (kind === 'abort') this.#link.remove(this.#subject);
    else this.#sendFinal();
  }

  onPiece(piece: ChunkPiece): void {
    // After the receiver has closed, one subject is enough for the final reply.
    if (piece.isFirst && (this.#receiver !== undefined || this.#chunks.length === 0))
      this.#chunks.push(piece.reply);
    this.#receiver?.onPiece({ ...piece, reply: `${this.#ack}.${this.#acknowledged + this.#chunks.length}` });
    this.#sendFinal();
  }

  onTick(nowMs: number): void {
    this.#receiver?.onTick(nowMs);
    if (this.#closedMs !== undefined && nowMs - this.#closedMs >= LINGER_MS) this.#link.remove(this.#subject);
  }

  onLost(error: PredastoreError): void {
    this.#receiver?.onLost(error);
    this.#link.remove(this.#subject);
  }

  #sendFinal(): void {
    const reply = this.#end ?? this.#ping ?? this.#chunks.at(-1);
    if (this.#final === undefined || reply === undefined) return;
    this.#answer(reply, this.#final);
    this.#final = undefined;
    this.#link.remove(this.#subject);
  }

  #answer(reply: string | undefined, { payload, options }: Answer): void {
    if (this.#link.isPeerSubject(this.#subject, reply)) this.#link.publish(reply, payload, options);
  }
}
