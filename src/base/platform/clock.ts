// The Clock interface, through which other modules read the time and set timers so that tests can substitute
// it. This module also has the system clock, a clock that excludes event-loop lag, and timeout helpers.

import { TransientSet } from '../core/transient.ts';

export const DAY_MS = 86_400_000;

export interface Timer {
  /** Cancels the timer. Does nothing if it has already fired. */
  cancel(): void;
}

export interface Clock {
  /** Milliseconds since 1970, may jump when the host's clock is set. For time stamps only. */
  nowMs(): number;
  /** Milliseconds from an arbitrary origin, never goes backwards. For durations and deadlines. */
  monotonicMs(): number;
  /** Calls `action` once after `delayMs`. A timer does not keep the process alive. */
  after(delayMs: number, action: () => void): Timer;
  /** Resolves after `delayMs`, or at once when `signal` fires (it does not reject: look at the signal). */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
  /** Use `lagFree(clock)`. Absent in clocks whose time does not pass while the process works. */
  readonly withoutLag?: TimeoutClock;
}

/** The subset of a clock that timeouts need. */
export type TimeoutClock = Pick<Clock, 'monotonicMs' | 'after'>;

/**
 * Returns the clock for every timeout and latency that judges a peer, a NATS server or a client. It stops
 * while this process's event loop lags, because the answer may have arrived and be waiting unread.
 *
 * Its readings are comparable only with each other. Leases, grace periods and other deadlines that safety
 * depends on must use `clock` itself.
 */
export function lagFree(clock: TimeoutClock & Pick<Clock, 'withoutLag'>): TimeoutClock {
  return clock.withoutLag ?? clock;
}

const LAG_TICK_MS = 25;
/**
 * The most that the time between two ticks counts for. A timeout of T ms therefore ends after T / 50 late
 * turns.
 */
const LAG_FREE_STEP_MS_MAX = 2 * LAG_TICK_MS;

interface Timeout extends Timer {
  readonly dueMs: number;
  readonly action: () => void;
}

/**
 * Finds the lag of the event loop with a repeating timer, which runs only while the clock is in use. Timeouts
 * that are nearly due share a second timer. Most are cancelled in time, which only changes a set.
 */
/** @internal */
export class LagFreeClock implements TimeoutClock {
  readonly #base: TimeoutClock;
  #lagMs = 0;
  /** The time of the last tick on the base clock. Undefined while the repeating timer is off. */
  #tickedMs: number | undefined;
  #wasRead = false;
  readonly #pending = new TransientSet<Timeout>();
  #timer: Timer | undefined;
  #firesMs = Infinity;

  constructor(base: TimeoutClock) {
    this.#base = base;
  }

  monotonicMs(): number {
    const nowMs = this.#base.monotonicMs();
    this.#wasRead = true;
    const tickedMs = this.#tickedMs ?? this.#scheduleTick(nowMs);
    return Math.min(nowMs, tickedMs + LAG_FREE_STEP_MS_MAX) - this.#lagMs;
  }

  after(delayMs: number, action: () => void): Timer {
    const nowMs = this.monotonicMs();
    const timeout: Timeout = { dueMs: nowMs + delayMs, action, cancel: () => this.#pending.delete(timeout) };
    this.#pending.add(timeout);
    this.#fireBy(timeout.dueMs, nowMs);
    return timeout;
  }

  /** Sets the timer if `dueMs` may come before the next tick. */
  #fireBy(dueMs: number, nowMs: number): void {
    if (dueMs >= this.#firesMs || dueMs - nowMs > LAG_FREE_STEP_MS_MAX) return;
    this.#timer?.cancel();
    this.#firesMs = dueMs;
    this.#timer = this.#base.after(Math.max(0, Math.ceil(dueMs - nowMs)), () => {
      this.#firesMs = Infinity;
      this.#expire(this.monotonicMs());
    });
  }

  #expire(nowMs: number): void {
    for (const timeout of this.#pending) {
      if (timeout.dueMs > nowMs) this.#fireBy(timeout.dueMs, nowMs);
      // Timers run before the sockets are polled, so an answer that has arrived gets its turn first.
      else afterTurn(() => this.#pending.delete(timeout) && timeout.action());
    }
  }

  #scheduleTick(nowMs: number): number {
    this.#tickedMs = nowMs;
    this.#base.after(LAG_TICK_MS, () => {
      const tickMs = this.#base.monotonicMs();
      this.#lagMs += Math.max(0, tickMs - nowMs - LAG_FREE_STEP_MS_MAX);
      this.#expire(tickMs - this.#lagMs);
      if (this.#wasRead || this.#pending.size > 0) this.#scheduleTick(tickMs);
      else this.#tickedMs = undefined;
      this.#wasRead = false;
    });
    return nowMs;
  }
}

const systemTimers: TimeoutClock = {
  monotonicMs: () => performance.now(),

  after(delayMs: number, action: () => void): Timer {
    const handle = setTimeout(action, delayMs);
    handle.unref();
    return { cancel: () => clearTimeout(handle) };
  },
};

/** A plain object, so that a copy with one replaced function still has the others. */
export const systemClock: Clock = {
  ...systemTimers,
  withoutLag: new LagFreeClock(systemTimers),
  nowMs: () => Date.now(),

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) {
        resolve();
        return;
      }
      const finish = (): void => {
        clearTimeout(handle);
        signal?.removeEventListener('abort', finish);
        resolve();
      };
      const handle = setTimeout(finish, delayMs);
      signal?.addEventListener('abort', finish, { once: true });
    });
  },
};

/** Another object for the same time and timers. A second node of a process lists its tasks under it. */
export function aliasOf(clock: Clock): Clock {
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, action) => clock.after(delayMs, action),
    sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    withoutLag: lagFree(clock),
  };
}

/** A timer may fire this much before its time, and must not be due again at once. */
const EARLY_MS_MAX = 2;

/**
 * The delay until the next multiple of `periodMs`. Periodic checks that use it wake the process together. On
 * an idle node, a wake-up costs more CPU time than the checks do.
 */
export function untilTickMs(clock: Pick<Clock, 'monotonicMs'>, periodMs: number): number {
  return Math.ceil(periodMs + EARLY_MS_MAX - ((clock.monotonicMs() + EARLY_MS_MAX) % periodMs));
}

/**
 * Rejects with `makeError()` when `work` has not settled after `limitMs`, not counting the lag of the event
 * loop. The work itself goes on: pair it with a signal.
 */
export function within<T>(
  clock: TimeoutClock,
  limitMs: number,
  work: Promise<T>,
  makeError: () => Error,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = lagFree(clock).after(limitMs, () => reject(makeError()));
    work.then(
      (value) => {
        timer.cancel();
        resolve(value);
      },
      (error: unknown) => {
        timer.cancel();
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as `work` has it
        reject(error);
      },
    );
  });
}

/** Resolves when `work` has settled, or after `limitMs` as `within` counts it. Leaves no timer behind. */
export function settledWithin(clock: Clock, limitMs: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = lagFree(clock).after(limitMs, resolve);
    const finish = (): void => {
      timer.cancel();
      resolve();
    };
    work.then(finish, finish);
  });
}

/**
 * Calls `action` at the end of the current turn of the event loop, after all input that has arrived was
 * handled. Work that is deferred until then can be batched without added latency.
 */
export function afterTurn(action: () => void): void {
  setImmediate(action);
}

/** Yields to the event loop, so that other pending work runs. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => afterTurn(resolve));
}
