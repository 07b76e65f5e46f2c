// What one channel knows of its bytes on the network. It counts progress, exchanges marks and receipts with
// the other end, and passes long messages through the send window of the peer (send-window.ts).

import { KIB } from '../../../base/core/limits.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { Progress } from '../transport.ts';
import { MARK_NOTICE, RECEIPT_NOTICE } from './frame.ts';
import { SendWindow } from './send-window.ts';
import type { Mark } from './window-size.ts';

/** A message of up to two cells and a record does not wait for the window. */
const SHORT_MESSAGE_BYTES = 144 * KIB;
/** Nor does the end of a longer one, which is usually the record of a shard. */
const SHORT_END_BYTES = 4 * KIB;
/** While the bytes of a stream arrive, their sender hears of them this often, even without marks. */
const RECEIPT_MS = 250;

/** What the channels of one connection share. An acceptor has one for each peer. */
export class PeerFlow {
  readonly progress: Progress = { receivedBytes: 0, acknowledgedBytes: 0 };
  readonly window: SendWindow;

  constructor(clock: Clock) {
    this.window = new SendWindow(clock);
  }
}

interface FlowChannel {
  notify(name: string, value: number): void;
  resume(): void;
}

export class ChannelFlow {
  readonly progress: Progress = { receivedBytes: 0, acknowledgedBytes: 0 };
  /** Earlier releases do not answer marks, so only credit limits what they are sent. */
  answersMarks = false;
  readonly #channel: FlowChannel;
  readonly #peer: PeerFlow;
  readonly #clock: Clock;
  /** Unanswered marks, with the bytes that this channel had sent before each. */
  readonly #marks: { readonly mark: Mark; readonly sentBytes: number }[] = [];
  #sentBytes = 0;
  #messageBytes = 0;
  #isLong = false;
  /** When the first bytes after the stream's last receipt arrived. */
  #receiptMs: number | undefined;

  constructor(channel: FlowChannel, peer: PeerFlow, clock: Clock) {
    this.#channel = channel;
    this.#peer = peer;
    this.#clock = clock;
  }

  get isQueued(): boolean {
    return this.#peer.window.isQueued(this.#channel);
  }

  /** Whether this end of the current stream sends a long message. */
  get isLong(): boolean {
    return this.#isLong;
  }

  get hasUnacknowledged(): boolean {
    return this.#sentBytes > this.progress.acknowledgedBytes;
  }

  endStream(): void {
    if (this.#isLong) this.#peer.window.leave(this.#channel);
    this.#messageBytes = 0;
    this.#isLong = false;
    this.#receiptMs = undefined;
  }

  /** The part of `bytes` that may be sent now. If it is empty, the channel is resumed later. */
  allow(bytes: Uint8Array, fin: boolean): Uint8Array {
    this.#isLong ||= this.#messageBytes + bytes.length > SHORT_MESSAGE_BYTES;
    if (!this.#isLong || !this.answersMarks || bytes.length <= (fin ? SHORT_END_BYTES : 0)) return bytes;
    const { window } = this.#peer;
    // More bytes behind an overtaken mark would pile up in the pipe, and then leave it at once.
    const isBehind = this.#marks[0] !== undefined && !window.isInFlight(this.#marks[0].mark);
    const allowedBytes = isBehind ? 0 : window.allow(this.#channel);
    return bytes.length <= allowedBytes ? bytes : bytes.subarray(0, allowedBytes);
  }

  sent(bytes: number): void {
    this.#sentBytes += bytes;
    this.#messageBytes += bytes;
    const mark = this.#isLong && this.answersMarks ? this.#peer.window.sent(bytes) : undefined;
    if (mark === undefined) return;
    this.#marks.push({ mark, sentBytes: this.#sentBytes });
    this.#channel.notify(MARK_NOTICE, 0);
  }

  received(bytes: number): void {
    this.progress.receivedBytes += bytes;
    this.#peer.progress.receivedBytes += bytes;
  }

  sendReceiptIfDue(): void {
    if (!this.answersMarks) return;
    const nowMs = this.#clock.monotonicMs();
    this.#receiptMs ??= nowMs;
    if (nowMs - this.#receiptMs >= RECEIPT_MS) this.#sendReceipt();
  }

  takeMark(): void {
    this.answersMarks = true;
    this.#sendReceipt();
  }

  #sendReceipt(): void {
    this.#receiptMs = undefined;
    this.#channel.notify(RECEIPT_NOTICE, this.progress.receivedBytes);
  }

  takeReceipt(receivedBytes: number): void {
    this.answersMarks = true;
    this.acknowledgeAllBut(Math.max(0, this.#sentBytes - receivedBytes));
    this.#channel.resume();
  }

  /** The peer has everything that was sent on the channel, except perhaps for the last `openBytes`. */
  acknowledgeAllBut(openBytes: number): void {
    const totalBytes = this.#sentBytes - openBytes;
    const bytes = totalBytes - this.progress.acknowledgedBytes;
    if (bytes <= 0) return;
    this.progress.acknowledgedBytes = totalBytes;
    this.#peer.progress.acknowledgedBytes += bytes;
    for (let first = this.#marks[0]; first && first.sentBytes <= totalBytes; first = this.#marks[0]) {
      this.#marks.shift();
      this.#peer.window.arrived(first.mark);
    }
  }
}
