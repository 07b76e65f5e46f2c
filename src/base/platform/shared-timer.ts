// Timeouts that are nearly always cancelled, on one timer. Setting or cancelling one changes only a set,
// whereas a timer of Node.js for each request would also make the event loop reschedule itself.

import { lagFree, type TimeoutClock, type Timer } from './clock.ts';

/** The timer outlives the last timeout by at most this long, so that an idle process soon stops waking up. */
const DELAY_MS_MAX = 250;

interface Timeout extends Timer {
  readonly dueMs: number;
  readonly action: () => void;
}

/** Like `lagFree`, it does not count the lag of the event loop. */
export class SharedTimer implements TimeoutClock {
  readonly #clock: TimeoutClock;
  readonly #pending = new Set<Timeout>();
  #timer: Timer | undefined;
  #firesMs = Infinity;

  constructor(clock: TimeoutClock) {
    this.#clock = lagFree(clock);
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  after(delayMs: number, action: () => void): Timer {
    const nowMs = this.#clock.monotonicMs();
    const timeout: Timeout = { dueMs: nowMs + delayMs, action, cancel: () => this.#pending.delete(timeout) };
    this.#pending.add(timeout);
    this.#fireBy(timeout.dueMs, nowMs);
    return timeout;
  }

  #fireBy(dueMs: number, nowMs: number): void {
    if (dueMs >= this.#firesMs) return;
    const delayMs = Math.min(DELAY_MS_MAX, Math.max(1, Math.ceil(dueMs - nowMs)));
    this.#timer?.cancel();
    this.#firesMs = Math.min(dueMs, nowMs + delayMs);
    this.#timer = this.#clock.after(delayMs, this.#fire);
  }

  readonly #fire = (): void => {
    const nowMs = this.#clock.monotonicMs();
    const due: Timeout[] = [];
    let nextMs = Infinity;
    for (const timeout of this.#pending) {
      if (timeout.dueMs <= nowMs) due.push(timeout);
      else nextMs = Math.min(nextMs, timeout.dueMs);
    }
    this.#timer = undefined;
    this.#firesMs = Infinity;
    this.#fireBy(nextMs, nowMs);
    // An action may cancel another timeout that is due.
    for (const timeout of due) if (this.#pending.delete(timeout)) timeout.action();
  };
}
