// A channel is a pooled QUIC stream or TLS socket that carries framed streams one after another. This module
// implements its flow control, frame ordering and shutdown. The adapters authenticate the peer.
//
// Channels are reused because opening one costs more than a small request. The streams of a channel are
// numbered and an ABORT carries the number, so that an ABORT that races with the end of its stream cannot
// abort the next one.
//
// Invariants:
//   L1. A channel carries one stream at a time. The next starts only when both directions of the last have
//       ended.
//   L2. `#credit` (bytes this end may send) and `#allowance` (bytes the peer may send) never exceed
//       TRANSPORT_CREDIT_BYTES. They belong to the channel and carry over from one stream to the next.
//   L3. On a protocol violation, the channel sends ABORT and closes the pipe.

import { assert } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { isPredastoreError, PredastoreError, wrapError } from '../../../base/core/errors.ts';
import {
  SHARD_PROGRESS_BYTES,
  TRANSPORT_ABORT_LINGER_MS,
  TRANSPORT_CREDIT_BYTES,
  TRANSPORT_FRAME_BYTES_MAX,
} from '../../../base/core/limits.ts';
import { lagFree, type Clock, type Timer } from '../../../base/platform/clock.ts';
import { FrameParser, type FrameHandler } from './frame-parser.ts';
import { FrameWriter } from './frame-writer.ts';
import * as frame from './frame.ts';
import { FramedStream, type StreamCarrier } from './framed-stream.ts';
import type { RawPipe, RawSink } from './raw-pipe.ts';
import { ChannelFlow, PeerFlow } from './channel-flow.ts';
import type { Direction } from '../../../base/core/link-load.ts';
import type { Progress } from '../transport.ts';

/** Consumed bytes are given back as credit in portions of this size. */
const GRANT_BYTES = TRANSPORT_CREDIT_BYTES / 4;
/** Within this time of the last grant the portion is twice as large, because each one wakes four threads. */
const FAST_GRANT_MS = 50;

/**
 * Why a channel ended: its `pipe` failed or was closed by the peer, this end `retired` it, or there was a
 * protocol `violation`.
 */
export type ChannelCloseReason = 'pipe' | 'retired' | 'violation';

export interface ChannelEvents {
  /**
   * A stream of the other end has begun (acceptor only). It is reported after the frames that arrived with
   * its first one, so that a small request is usually complete.
   */
  stream(stream: FramedStream): void;
  /** The peer's preface has arrived. */
  welcomed(): void;
  /** The acceptor has announced how many channels it takes (dialer only). */
  channelsAllowed?(count: number): void;
  /** The last stream is over; `open` may be called. */
  idle(channel: Channel): void;
  /** Called once; the channel is of no use any more. */
  gone(channel: Channel, error: Error, ending: ChannelCloseReason): void;
}

export interface ChannelOptions {
  readonly role: 'dialer' | 'acceptor';
  readonly clock: Clock;
  readonly events: ChannelEvents;
  /** Absent for a channel that shares its peer with no other. */
  readonly peerFlow?: PeerFlow;
}

export class Channel implements RawSink, FrameHandler, StreamCarrier {
  readonly flow: ChannelFlow;
  readonly #pipe: RawPipe;
  readonly #role: ChannelOptions['role'];
  readonly #clock: Clock;
  readonly #events: ChannelEvents;
  readonly #writer: FrameWriter;
  readonly #parser = new FrameParser(this);
  #state: 'open' | 'closing' | 'gone' = 'open';
  #linger: Timer | undefined;

  #credit = TRANSPORT_CREDIT_BYTES;
  #allowance = TRANSPORT_CREDIT_BYTES;
  #consumed = 0;
  #grantedMs = -Infinity;

  #stream: FramedStream | undefined;
  #unreported: FramedStream | undefined;
  /** Number of the current (or last) stream; counted from the first frame of each, so both ends agree. */
  #ordinal = 0;
  /** Whether a frame of the current stream has been sent or received. */
  #announced = false;
  #sending = false;
  #receiving = false;

  constructor(pipe: RawPipe, options: ChannelOptions) {
    this.#pipe = pipe;
    this.flow = new ChannelFlow(this, options.peerFlow ?? new PeerFlow(options.clock), options.clock);
    this.#role = options.role;
    this.#clock = options.clock;
    this.#events = options.events;
    this.#writer = new FrameWriter(pipe, {
      room: () => this.resume(),
      failed: (error) => this.failed(error),
    });
  }

  /** Starts receiving. A dialer also sends its preface. */
  start(): void {
    if (this.#role === 'dialer') this.#control(Buffer.from(frame.PREFACE, 'latin1'));
    this.#pipe.start(this);
  }

  /** The next stream (dialer only); the channel must be idle. */
  open(): FramedStream {
    assert(this.#stream === undefined && this.#state === 'open', 'an idle channel carries the next stream');
    return this.#begin();
  }

  /** Sends a notice. The preface must have been sent. */
  notify(name: string, value: number): void {
    if (this.#state === 'open') this.#control(frame.notice(name, value));
  }

  resume(): void {
    this.#stream?.resume();
  }

  /** Whether a long request, or the reader of a streamed reply, waits for the peer (dialer only). */
  waitsTo(direction: Direction): boolean {
    const stream = this.#stream;
    if (stream === undefined) return false;
    if (direction === 'receive') return !this.flow.isLong && !this.#sending && stream.isReading;
    return this.flow.isLong && (this.#sending ? stream.isWriting : this.flow.hasUnacknowledged);
  }

  /** Closes an idle channel gracefully. */
  retire(): void {
    this.#close(new PredastoreError('peer-unreachable', 'the channel was closed'), 'retired');
  }

  /** Fails the current stream, if any, and destroys the pipe at once. */
  destroy(error: Error, ending: ChannelCloseReason = 'retired'): void {
    if (this.#state === 'gone') return;
    const wasOpen = this.#state === 'open';
    this.#state = 'gone';
    this.#linger?.cancel();
    this.#writer.stop();
    this.#pipe.destroy();
    this.#dropStream(error);
    if (wasOpen) this.#events.gone(this, error, ending);
  }

  // --- StreamCarrier: what the current stream asks for
  // -----------------------------------------------------------

  get progress(): Progress {
    return this.flow.progress;
  }

  get isQueued(): boolean {
    return this.flow.isQueued;
  }

  accept(bytes: Uint8Array, fin: boolean): number {
    if (!this.#sending || this.#state !== 'open') return 0;
    const allowed = this.flow.allow(this.#withinCredit(bytes), fin);
    const taken = allowed.length === 0 ? 0 : this.#writer.data(allowed, fin && allowed === bytes);
    const last = fin && taken === bytes.length;
    if (taken === 0 && !last) return 0;
    this.#announce();
    this.#credit -= taken;
    if (taken === 0) this.#control(frame.controlFrame(frame.FIN, 0));
    else this.flow.sent(taken);
    if (last) {
      this.#sending = false;
      this.#overWhenBothEnded();
    }
    return taken;
  }

  /** Cuts only at whole frames, so that the receiver's pieces keep their alignment to cells and fragments. */
  #withinCredit(bytes: Uint8Array): Uint8Array {
    if (bytes.length <= this.#credit) return bytes;
    return bytes.subarray(0, this.#credit - (this.#credit % TRANSPORT_FRAME_BYTES_MAX));
  }

  consumed(bytes: number): void {
    this.#consumed += bytes;
    if (this.#consumed < GRANT_BYTES || this.#state !== 'open') return;
    const nowMs = this.#clock.monotonicMs();
    if (this.#consumed < 2 * GRANT_BYTES && nowMs - this.#grantedMs < FAST_GRANT_MS) return;
    this.#grantedMs = nowMs;
    this.#allowance += this.#consumed;
    this.#control(frame.controlFrame(frame.WINDOW, this.#consumed));
    this.#consumed = 0;
  }

  abort(reason: Error): void {
    if (this.#state !== 'open') return;
    if (this.#announced) {
      this.#control(frame.abortFrame(this.#ordinal, reason));
    } else {
      // The peer has not heard of the stream, so it needs no ABORT.
      this.#receiving = false;
    }
    this.#sending = false;
    this.#overWhenBothEnded();
    if (this.#receiving) this.#lingerFor('the other end did not acknowledge an abort');
  }

  // --- FrameHandler: what the other end says
  // ---------------------------------------------------------------------

  preface(): void {
    if (this.#role === 'acceptor') this.#control(Buffer.from(frame.PREFACE, 'latin1'));
    this.#events.welcomed();
  }

  beginData(lengthBytes: number): void {
    if (lengthBytes > this.#allowance) {
      throw new PredastoreError('peer-protocol', `DATA of ${lengthBytes} bytes exceeds the credit given`);
    }
    this.#allowance -= lengthBytes;
    this.#expectReceiving('DATA');
  }

  data(bytes: Uint8Array): void {
    assert(this.#stream !== undefined, 'payload belongs to a stream');
    this.flow.received(bytes.length);
    bodyBuffers.share(bytes);
    this.#stream.deliver(bytes);
  }

  window(creditBytes: number): void {
    if (this.#credit + creditBytes > TRANSPORT_CREDIT_BYTES) {
      throw new PredastoreError('peer-protocol', 'WINDOW exceeds the maximum credit');
    }
    this.#credit += creditBytes;
    this.flow.acknowledgeAllBut(TRANSPORT_CREDIT_BYTES - this.#credit);
    this.resume();
  }

  fin(): void {
    const stream = this.#expectReceiving('FIN');
    this.#receiving = false;
    if (this.#role === 'dialer' && !this.#sending) this.flow.acknowledgeAllBut(0);
    stream.deliverEnd();
    this.#overWhenBothEnded();
  }

  aborted(reason: frame.AbortReason): void {
    if (reason.ordinal === frame.NOTICE_ORDINAL) {
      this.#noticed(reason.code, Number(reason.message));
      return;
    }
    if (reason.ordinal > this.#ordinal)
      throw new PredastoreError('peer-protocol', 'ABORT names a stream that has not started');
    const stream = this.#stream;
    const stale = reason.ordinal < this.#ordinal || stream === undefined || !this.#announced;
    if (stale) return;
    const error = frame.abortedByPeer(reason);
    this.#receiving = false;
    if (this.#sending) {
      this.#sending = false;
      this.#control(frame.abortFrame(this.#ordinal, error));
    }
    stream.fail(error);
    this.#overWhenBothEnded();
  }

  // --- RawSink: what the pipe reports
  // ----------------------------------------------------------------------------

  receive(bytes: Uint8Array): void {
    this.#parse(bytes, false);
  }

  receivePayload(payload: Uint8Array): void {
    this.#parse(payload, true);
  }

  #parse(bytes: Uint8Array, isPayload: boolean): void {
    if (this.#state !== 'open') return;
    const { receivedBytes } = this.progress;
    try {
      if (isPayload) this.#parser.pushPayload(bytes);
      else this.#parser.push(bytes);
      bodyBuffers.give(bytes);
    } catch (error) {
      this.#violated(wrapError('internal', 'a frame could not be handled', error));
    }
    if (this.#receiving && this.progress.receivedBytes > receivedBytes) this.flow.sendReceiptIfDue();
    this.#reportStream();
  }

  ended(): void {
    if (this.#state === 'closing') {
      this.destroy(new PredastoreError('peer-unreachable', 'the channel was closed'));
      return;
    }
    if (this.#state === 'gone') return;
    this.#close(new PredastoreError('peer-unreachable', 'the other end closed the connection'), 'pipe');
  }

  failed(error: unknown): void {
    this.destroy(wrapError('peer-unreachable', 'the connection failed', error), 'pipe');
  }

  // ----------------------------------------------------------------------------------------------------

  #begin(): FramedStream {
    this.#stream = new FramedStream(this);
    this.#announced = false;
    this.#sending = true;
    this.#receiving = true;
    return this.#stream;
  }

  /** Unknown notices are ignored, so that later releases can add some. */
  #noticed(name: string, value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) return;
    if (name === frame.RECEIPT_NOTICE) this.flow.takeReceipt(value);
    else if (name === frame.MARK_NOTICE) this.flow.takeMark();
    else if (name === frame.CHANNELS_NOTICE && value > 0) this.#events.channelsAllowed?.(value);
  }

  #announce(): void {
    if (this.#announced) return;
    this.#announced = true;
    this.#ordinal += 1;
  }

  /** The stream a frame belongs to; on an idle acceptor the frame begins one. */
  #expectReceiving(type: string): FramedStream {
    if (this.#stream === undefined && this.#role === 'acceptor' && this.#state === 'open') {
      this.#reportStream();
      this.#unreported = this.#begin();
      this.#announce();
    }
    if (this.#stream === undefined || !this.#receiving || !this.#announced) {
      throw new PredastoreError('peer-protocol', `${type} where none is allowed`);
    }
    return this.#stream;
  }

  #reportStream(): void {
    const stream = this.#unreported;
    this.#unreported = undefined;
    if (stream !== undefined) this.#events.stream(stream);
  }

  #overWhenBothEnded(): void {
    const stream = this.#stream;
    if (stream === undefined || this.#sending || this.#receiving) return;
    this.#stream = undefined;
    this.flow.endStream();
    this.#linger?.cancel();
    this.#linger = undefined;
    this.consumed(stream.detach());
    if (this.#state === 'open') this.#events.idle(this);
  }

  #control(bytes: Uint8Array): void {
    if (this.#writer.control(bytes)) return;
    this.destroy(new PredastoreError('peer-stalled', 'the peer stopped reading control frames'), 'violation');
  }

  #violated(error: PredastoreError): void {
    if (this.#state !== 'open') return;
    this.#control(frame.abortFrame(this.#ordinal, error));
    this.#close(error, 'violation');
  }

  /** Ends our direction, and waits a short time for the peer to end its own. */
  #close(error: Error, ending: ChannelCloseReason): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#writer.end();
    this.#lingerFor('the other end did not close a channel');
    this.#dropStream(error);
    this.#events.gone(this, error, ending);
  }

  #dropStream(error: Error): void {
    const stream = this.#stream;
    this.#stream = undefined;
    this.flow.endStream();
    stream?.fail(
      isPredastoreError(error) ? error : wrapError('peer-unreachable', 'the channel is gone', error),
    );
    stream?.detach();
  }

  /** The answer may be behind data on a slow link, so the wait goes on while the channel moves. */
  #lingerFor(what: string, leftBytes = TRANSPORT_CREDIT_BYTES): void {
    const movedBytes = (): number => this.progress.receivedBytes + this.progress.acknowledgedBytes;
    const before = movedBytes();
    this.#linger?.cancel();
    this.#linger = lagFree(this.#clock).after(TRANSPORT_ABORT_LINGER_MS, () => {
      if (movedBytes() - before >= SHARD_PROGRESS_BYTES && leftBytes > 0)
        this.#lingerFor(what, leftBytes - (movedBytes() - before));
      else this.destroy(new PredastoreError('peer-stalled', what));
    });
  }
}
