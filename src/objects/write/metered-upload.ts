// Measures how long an upload waits for its client, and adapts its memory reservation to that.
//
// An upload is admitted with the memory for full speed. If its client turns out slow, it keeps only one
// stripe and gives up its request slot. Time in which the node itself is busy never counts against the
// client.

import type { BodyAdmission, Reservation } from '../../base/core/body-admission.ts';
import type { IncomingBody } from '../../base/core/body.ts';
import { lagFree, type TimeoutClock, type Timer } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import { slowUploadBytes, uploadBytes } from '../transfer-memory.ts';
import type { BlobContext } from '../object-context.ts';
import type { BlobLayout } from '../../storage/placement/blob-layout.ts';

/** A client is slow if the upload waits SLOW_MS for this many bytes, and fast again below FAST_MS. */
const MEASURED_BYTES = 256 * 1024;
const SLOW_MS = 250;
const FAST_MS = 125;

type Step = IteratorResult<Uint8Array>;

const EMPTY_STEP: Step = { done: false, value: new Uint8Array(0) };

/** The bytes of the body. An empty chunk wakes the reader when `isSlow` becomes true. */
export class MeteredUpload implements AsyncIterableIterator<Uint8Array> {
  /** While this is true the reader must hold no more than one stripe. */
  isSlow = false;
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #clock: TimeoutClock;
  readonly #admission: BodyAdmission;
  readonly #reservation: Reservation;
  #leftBytes: number;
  readonly #slowBytes: number;
  /** The read of the source that is under way. It outlives a `next` that was answered with an empty chunk. */
  #reading: Promise<Step> | undefined;
  #wake: ((step: Step) => void) | undefined;
  #timer: Timer | undefined;
  #waitingSinceMs = 0;
  #waitedMs = 0;
  #receivedBytes = 0;
  /** The client of a slow upload has become fast. */
  #hasResumed = false;

  constructor(
    context: BlobContext,
    { body, layout }: { readonly body: IncomingBody; readonly layout: BlobLayout },
    admission: BodyAdmission,
    reservation: Reservation,
  ) {
    this.#source = body.bytes[Symbol.asyncIterator]();
    this.#clock = lagFree(context.clock);
    this.#admission = admission;
    this.#reservation = reservation;
    this.#leftBytes = body.lengthBytes;
    this.#slowBytes = slowUploadBytes(body.lengthBytes, layout.k);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Step> {
    const reading = (this.#reading ??= this.#source.next());
    this.#waitingSinceMs = this.#clock.monotonicMs();
    this.#timer ??= this.#watch(Math.max(1, SLOW_MS - this.#waitedMs));
    return new Promise((resolve, reject) => {
      this.#wake = resolve;
      reading.then((step) => {
        if (this.#wake !== resolve) return;
        this.#received(step);
        resolve(step);
      }, reject);
    });
  }

  async return(): Promise<Step> {
    const closing = Promise.resolve(this.#source.return?.());
    if (this.#reading === undefined) await closing;
    else settled(closing, 'a generator returns only after its pending read, which waits for the client');
    return { done: true, value: undefined };
  }

  /**
   * Waits until the next stripes may be sent. A client that has become fast is held back until there is
   * memory.
   */
  async beforeSending(bytes: number): Promise<void> {
    if (this.#hasResumed) this.isSlow = !(await this.#reservation.grow(uploadBytes(this.#leftBytes + bytes)));
    this.#hasResumed = false;
    if (!this.isSlow) await this.#admission.beforeMoving(bytes);
  }

  /** Call it when the body has ended or failed. */
  stop(): void {
    this.#timer?.cancel();
  }

  #received(step: Step): void {
    this.#reading = undefined;
    this.#wake = undefined;
    if (step.done === true) return;
    this.#waitedMs += this.#clock.monotonicMs() - this.#waitingSinceMs;
    this.#receivedBytes += step.value.length;
    this.#leftBytes -= step.value.length;
    if (this.#receivedBytes < MEASURED_BYTES) return;
    this.#hasResumed = this.isSlow && this.#waitedMs < FAST_MS && this.#leftBytes > MEASURED_BYTES;
    this.#waitedMs = 0;
    this.#receivedBytes = 0;
  }

  /** One timer serves the whole body. It stops while the reservation is at its minimum. */
  #watch(delayMs: number): Timer | undefined {
    if (this.#reservation.bytes <= this.#slowBytes) return undefined;
    return this.#clock.after(delayMs, () => {
      const wake = this.#wake;
      const waitedMs = this.#waitedMs + this.#clock.monotonicMs() - this.#waitingSinceMs;
      this.#timer = undefined;
      if (wake === undefined) return;
      if (waitedMs < SLOW_MS) this.#timer = this.#watch(SLOW_MS - waitedMs);
      else this.#slowDown(wake);
    });
  }

  #slowDown(wake: (step: Step) => void): void {
    this.isSlow = true;
    this.#wake = undefined;
    this.#waitedMs = 0;
    this.#receivedBytes = 0;
    this.#reservation.shrink(this.#slowBytes);
    this.#admission.yieldSlot();
    wake(EMPTY_STEP);
  }
}
