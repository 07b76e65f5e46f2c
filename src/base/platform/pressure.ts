// Detects overload of this process from event-loop lag, memory, heap and file descriptors, for load shedding.
//
// This module only measures. The admission queues read the result and reject requests, except admin requests.
//
// Invariants:
//   1. A single stall is not overload, however long it is. The event loop must be late in every tick of
//      LOOP_WINDOW_MS, and in at least LATE_TICKS_MIN ticks.
//   2. Memory, heap and descriptor pressure end at a lower threshold than they begin at (hysteresis), so that
//      admission does not flap.

import { untilTickMs, type Timer } from './clock.ts';
import type { Runtime } from './runtime.ts';

/** The current resource usage. A limit of zero means that none is known. */
export interface ProcessReading {
  readonly memoryBytes: number;
  readonly memoryLimitBytes: number;
  readonly heapBytes: number;
  readonly heapLimitBytes: number;
  readonly descriptors: number;
  readonly descriptorsLimit: number;
}

export type PressureKind = 'event-loop' | 'memory' | 'heap' | 'descriptors';

/** Returns the reason why the process refuses work now, or undefined if it accepts work. */
export type PressureGauge = () => PressureKind | undefined;

export interface PressureOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly read: () => ProcessReading;
  /** Receives each reading, about once a second. */
  readonly onReading?: (reading: ProcessReading) => void;
}

const TICK_MS = 100;
/** Reading memory and descriptors costs some milliseconds where there are thousands. */
const READ_EVERY_MS = 1_000;
/** After this many ticks without a request, the watch wakes only for its readings. */
const IDLE_AFTER_TICKS = 20;
/** Above this lag of the event loop, accepting more clients would only increase the latency for all. */
const LOOP_LATE_MS = 500;
const LOOP_WINDOW_MS = 3_000;
const LATE_TICKS_MIN = 3;
const USED_HIGH = 0.9;
const USED_LOW = 0.85;

/** The first that applies is the reason. `event-loop` comes last, because it refuses the fewest callers. */
const KINDS: readonly PressureKind[] = ['memory', 'heap', 'descriptors', 'event-loop'];

export class PressureWatch {
  readonly #options: PressureOptions;
  readonly #pressed = new Set<PressureKind>();
  readonly #gauge;
  #timer: Timer | undefined;
  #expectedMs = 0;
  #onTimeMs = 0;
  #lateTicks = 0;
  #readMs = 0;
  #unaskedTicks = 0;

  constructor(options: PressureOptions) {
    this.#options = options;
    this.#gauge = options.metrics.gauge(
      'predastore_pressure',
      '1 while the node rejects requests with 503 SlowDown because this resource is exhausted',
      ['kind'],
    );
    for (const kind of KINDS) this.#gauge.set(0, { kind });
  }

  readonly reason: PressureGauge = () => {
    this.#unaskedTicks = 0;
    return this.#pressed.size === 0 ? undefined : KINDS.find((kind) => this.#pressed.has(kind));
  };

  start(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#onTimeMs = nowMs;
    this.#look();
    this.#tickLater(nowMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #tickLater(nowMs: number): void {
    this.#unaskedTicks += 1;
    const isIdle = this.#unaskedTicks > IDLE_AFTER_TICKS && this.#lateTicks === 0;
    const delayMs = isIdle ? untilTickMs(this.#options.clock, READ_EVERY_MS) : TICK_MS;
    this.#expectedMs = nowMs + delayMs;
    this.#timer = this.#options.clock.after(delayMs, () => this.#tick());
  }

  #tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#lateTicks = nowMs - this.#expectedMs < LOOP_LATE_MS ? 0 : this.#lateTicks + 1;
    if (this.#lateTicks === 0) this.#onTimeMs = nowMs;
    this.#set('event-loop', this.#lateTicks >= LATE_TICKS_MIN && nowMs - this.#onTimeMs >= LOOP_WINDOW_MS);
    if (nowMs - this.#readMs > READ_EVERY_MS - TICK_MS / 2) this.#look();
    this.#tickLater(nowMs);
  }

  #look(): void {
    this.#readMs = this.#options.clock.monotonicMs();
    const reading = this.#options.read();
    this.#options.onReading?.(reading);
    this.#judge('memory', reading.memoryBytes, reading.memoryLimitBytes);
    this.#judge('heap', reading.heapBytes, reading.heapLimitBytes);
    this.#judge('descriptors', reading.descriptors, reading.descriptorsLimit);
  }

  #judge(kind: PressureKind, used: number, limit: number): void {
    const mark = this.#pressed.has(kind) ? USED_LOW : USED_HIGH;
    this.#set(kind, limit > 0 && used >= limit * mark);
  }

  #set(kind: PressureKind, isPressed: boolean): void {
    if (this.#pressed.has(kind) === isPressed) return;
    const { logger } = this.#options;
    if (isPressed) this.#pressed.add(kind);
    else this.#pressed.delete(kind);
    this.#gauge.set(isPressed ? 1 : 0, { kind });
    if (isPressed)
      logger.error('under pressure: requests are refused', { kind, ...this.#options.read() }, ['kind']);
    else logger.warn('the pressure is over: requests are accepted again', { kind });
  }
}
