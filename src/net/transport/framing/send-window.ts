// Bounds the bytes of long messages that are in flight to one peer, over all channels. The rest waits in its
// streams, which send one slice each in turn. Short messages do not pass through here, and so find the
// buffers of the transport and of the link nearly empty.
//
// A slice is followed by a mark, which the peer answers with a receipt on arrival. A mark stands for all
// bytes since the previous one, also those of other channels, so a few receipts for each window suffice.
//
// Invariants:
//   S1. Receipts do not wait for a reader, so a slow client or disk holds no part of the window.
//   S2. After STUCK_MS without a receipt, every waiting sender sends a little.
//       Dead sockets therefore block no other.

import { KIB } from '../../../base/core/limits.ts';
import type { Clock, Timer } from '../../../base/platform/clock.ts';
import { WindowSize, type Mark } from './window-size.ts';

const SLICE_BYTES_MIN = 32 * KIB;
const SLICES = 4;
/** One packet, whose round trip does not depend on the rate. */
const PROBE_BYTES = KIB;
const STUCK_MS = 250;
const IDLE_MS = 1_000;
/** A mark that is overtaken by so much waits for a retransmission, and no longer counts as in flight. */
const OVERTAKEN_MS = 30;

interface Sender {
  /** The sender has its turn, and should call `allow` again. */
  resume(): void;
}

export class SendWindow {
  readonly #clock: Clock;
  readonly #size = new WindowSize();
  readonly #waiting = new Set<Sender>();
  /** The marks in flight, oldest first, and the bytes that each stands for. */
  readonly #marks = new Map<Mark, number>();
  #turn: Sender | undefined;
  #sentBytes = 0;
  #markedBytes = 0;
  #flightBytes = 0;
  #sentMs = -Infinity;
  /** While the window drains, its slices are probes, each of which waits until nothing is in flight. */
  #probesLeft = 0;
  #isStuck = false;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isQueued(sender: Sender): boolean {
    return this.#waiting.has(sender);
  }

  isInFlight(mark: Mark): boolean {
    return this.#marks.has(mark);
  }

  /** Returns how many bytes `sender` may send now. After 0 it is resumed in its turn. */
  allow(sender: Sender): number {
    if (this.#turn !== sender && (this.#waiting.size > 0 || this.#isFull)) {
      this.#waiting.add(sender);
      this.#size.wasReached = true;
      this.#timer ??= this.#clock.after(STUCK_MS, this.#serveAll);
      return 0;
    }
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sentMs > IDLE_MS) this.#size.restart({ position: this.#sentBytes, sentMs: nowMs });
    this.#sentMs = nowMs;
    this.#turn = undefined;
    return this.#sliceBytes;
  }

  /** Counts bytes that were allowed. If it returns a mark, the sender asks for a receipt. */
  sent(bytes: number): Mark | undefined {
    this.#sentBytes += bytes;
    this.#flightBytes += bytes;
    if (this.#sentBytes - this.#markedBytes < this.#sliceBytes) return undefined;
    const probesLeft = this.#probesLeft > 0 && !this.#isStuck ? (this.#probesLeft -= 1) : undefined;
    const mark = { probesLeft, position: this.#sentBytes, sentMs: this.#clock.monotonicMs() };
    this.#marks.set(mark, this.#sentBytes - this.#markedBytes);
    this.#markedBytes = this.#sentBytes;
    return mark;
  }

  arrived(mark: Mark): void {
    for (const [other, bytes] of this.#marks) {
      if (other !== mark && other.sentMs > mark.sentMs - OVERTAKEN_MS) continue;
      this.#marks.delete(other);
      this.#flightBytes -= bytes;
    }
    this.#size.measure(mark, this.#sentBytes, this.#clock.monotonicMs());
    if (this.#waiting.size > 0) this.#probesLeft ||= this.#size.dueProbes(this.#clock.nowMs());
    while (this.#waiting.size > 0 && !this.#isFull) this.#serveFirst();
    this.#restartTimer();
  }

  /** The sender has nothing to send any more. */
  leave(sender: Sender): void {
    if (this.#waiting.delete(sender) && this.#waiting.size === 0) this.#restartTimer();
  }

  get #isFull(): boolean {
    const limitBytes = this.#probesLeft > 0 ? 0 : this.#size.bytes;
    return this.#marks.size > 0 && this.#flightBytes >= limitBytes;
  }

  /** A power of two, so that slices keep their alignment to cells and frames. */
  get #sliceBytes(): number {
    if (this.#probesLeft > 0 || this.#isStuck) return PROBE_BYTES;
    return Math.max(SLICE_BYTES_MIN, 2 ** Math.floor(Math.log2(this.#size.bytes / SLICES)));
  }

  #serveFirst(): void {
    const [sender] = this.#waiting;
    if (sender === undefined) return;
    this.#waiting.delete(sender);
    this.#turn = sender;
    sender.resume();
    this.#turn = undefined;
  }

  #restartTimer(): void {
    this.#timer?.cancel();
    this.#timer = this.#waiting.size > 0 ? this.#clock.after(STUCK_MS, this.#serveAll) : undefined;
  }

  readonly #serveAll = (): void => {
    this.#isStuck = true;
    for (let left = this.#waiting.size; left > 0; left -= 1) this.#serveFirst();
    this.#isStuck = false;
    this.#restartTimer();
  };
}
