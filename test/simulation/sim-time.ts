// Simulated time: nothing happens but what was scheduled, in one order, which the seed decides.
//
// Invariants:
//   1. Between two events every promise that can go on has gone on: an event sees the whole effect of the one before.
//   2. Real time and the real event loop decide nothing.

import { createHash, type Hash } from 'node:crypto';
import { setImmediate } from 'node:timers';
import type { Timer } from '../../src/base/platform/clock.ts';

interface ScheduledEvent {
  readonly atMs: number;
  readonly order: number;
  action: (() => void) | undefined;
}

/** The wall clock of the simulated world starts here; only its differences matter. */
export const EPOCH_MS = Date.UTC(2026, 0, 1);

export class SimTime {
  nowMs = 0;
  /** Time that has passed on every clock without any event. All pending timers are late by it. */
  skippedMs = 0;
  steps = 0;
  /** Waits for real work of real code, where there is any. */
  settled: (() => Promise<void>) | undefined;
  readonly #heap: ScheduledEvent[] = [];
  readonly #trace: Hash = createHash('sha256');
  readonly #immediates = new Immediates();
  #order = 0;

  /** Adds to the trace by which two runs are compared. */
  note(text: string): void {
    this.#trace.update(`${this.nowMs} ${text}\n`);
  }

  traceDigest(): string {
    return this.#trace.copy().digest('hex');
  }

  after(delayMs: number, action: () => void): Timer {
    const event: ScheduledEvent = {
      atMs: this.nowMs + Math.max(0, delayMs),
      order: (this.#order += 1),
      action,
    };
    this.#push(event);
    return {
      cancel: () => {
        event.action = undefined;
      },
    };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** Runs until `isOver` or until nothing is left to happen before `untilMs`; `afterStep` may throw. */
  async run(untilMs: number, isOver: () => boolean, afterStep: () => void): Promise<void> {
    await this.#settle();
    while (!isOver()) {
      const event = this.#pop();
      if (event === undefined) return;
      if (event.atMs > untilMs) {
        this.#push(event);
        this.nowMs = untilMs;
        return;
      }
      const { action } = event;
      if (action === undefined) continue;
      this.nowMs = event.atMs;
      this.steps += 1;
      action();
      await this.#settle();
      afterStep();
    }
  }

  #settle(): Promise<void> {
    if (this.settled !== undefined) return this.settled();
    // Code that has the real `setImmediate` may wait for a whole turn of the loop.
    return globalThis.setImmediate === setImmediate ? endOfTurn() : this.#immediates.next();
  }

  #push(event: ScheduledEvent): void {
    const heap = this.#heap;
    let at = heap.push(event) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!before(event, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): ScheduledEvent | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child += 1;
      if (!before(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
    return first;
  }
}

function before(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

/** Every microtask runs before the next turn of the loop; nothing of the code under test waits for real I/O. */
async function endOfTurn(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

const IMMEDIATES_PER_TURN = 256;
let hasThrown = false;
process.on('uncaughtExceptionMonitor', () => (hasThrown = true));

/** Node.js also runs every tick and microtask between two immediates, which costs less than a turn of its loop. */
class Immediates {
  #queued = 0;
  #resume = (): void => undefined;

  next(): Promise<void> {
    if (this.#queued === 0)
      for (; this.#queued < IMMEDIATES_PER_TURN; this.#queued += 1) setImmediate(this.#fire);
    return new Promise((resolve) => (this.#resume = resolve));
  }

  readonly #fire = (): void => {
    const resume = this.#resume;
    this.#queued -= 1;
    if (!hasThrown) return resume();
    // After an uncaught exception, the next immediate runs before the remaining ticks.
    hasThrown = false;
    void this.next().then(resume);
  };
}

export function never(): Promise<never> {
  return new Promise(() => undefined);
}
