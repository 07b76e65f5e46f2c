// The clock of tests. By default its time and its timers stand still until the test moves them.

import { nextTurn, systemClock, type Clock, type Timer } from '../../src/base/platform/clock.ts';

interface Alarm {
  readonly atMs: number;
  readonly action: () => void;
}

export interface TestClockOptions {
  /** Default 0. */
  readonly startMs?: number;
  /** Timers run in real time, for code that also waits for real disks or servers. */
  readonly hasRealTimers?: boolean;
  /** Timers and monotonic time run by themselves, this many times as fast as real time. The date is real. */
  readonly speed?: number;
}

export class TestClock implements Clock {
  #nowMs: number;
  readonly #hasRealTimers: boolean;
  readonly #speed: number | undefined;
  readonly #alarms = new Set<Alarm>();

  constructor({ startMs = 0, hasRealTimers = false, speed }: TestClockOptions = {}) {
    this.#nowMs = startMs;
    this.#hasRealTimers = hasRealTimers || speed !== undefined;
    this.#speed = speed;
  }

  /** Alarms that are set. */
  get pending(): number {
    return this.#alarms.size;
  }

  nowMs(): number {
    return this.#nowMs + (this.#speed === undefined ? 0 : systemClock.nowMs());
  }

  monotonicMs(): number {
    return this.#nowMs + (this.#speed === undefined ? 0 : systemClock.monotonicMs() * this.#speed);
  }

  after(delayMs: number, action: () => void): Timer {
    if (this.#hasRealTimers) return systemClock.after(delayMs / (this.#speed ?? 1), action);
    const alarm = { atMs: this.#nowMs + delayMs, action };
    this.#alarms.add(alarm);
    return { cancel: () => this.#alarms.delete(alarm) };
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    if (this.#hasRealTimers) return systemClock.sleep(delayMs / (this.#speed ?? 1), signal);
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        signal?.removeEventListener('abort', finish);
        resolve();
      };
      const timer = this.after(delayMs, finish);
      if (signal?.aborted === true) finish();
      else signal?.addEventListener('abort', finish, { once: true });
    });
  }

  /** Moves on without ringing an alarm, as time does while the event loop is blocked. */
  skip(byMs: number): void {
    this.#nowMs += byMs;
  }

  /** Moves on, ringing every alarm that falls due in its order, and lets what they started run. */
  async advance(byMs: number): Promise<void> {
    const untilMs = this.#nowMs + byMs;
    await settle();
    for (let alarm = this.#next(untilMs); alarm !== undefined; alarm = this.#next(untilMs)) {
      this.#nowMs = Math.max(this.#nowMs, alarm.atMs);
      this.#alarms.delete(alarm);
      alarm.action();
      await settle();
    }
    this.#nowMs = untilMs;
    await settle();
  }

  #next(untilMs: number): Alarm | undefined {
    let first: Alarm | undefined;
    for (const alarm of this.#alarms) {
      if (alarm.atMs <= untilMs && (first === undefined || alarm.atMs < first.atMs)) first = alarm;
    }
    return first;
  }
}

/**
 * For tests that are not about time. No timeout ends, however slow the machine is. A sleep ends after one turn
 * of the event loop, and only sleeps move the monotonic time. The date is real.
 */
export function clockWithoutTimeouts(): Clock {
  let sleptMs = 0;
  return {
    nowMs: () => systemClock.nowMs(),
    monotonicMs: () => sleptMs,
    after: () => ({ cancel: () => undefined }),
    sleep: (delayMs) => nextTurn().then(() => void (sleptMs += delayMs)),
  };
}

/** Lets promises and immediate I/O callbacks run. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}
