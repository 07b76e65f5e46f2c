// Replaces the global sources of time and randomness by those of the running simulated process.

import { promisify } from 'node:util';
import type { Timer } from '../../../../../src/base/platform/clock.ts';
import { webcrypto } from './crypto.ts';
import { runningProcess } from './running-process.ts';

/** Node.js fires a timer with a longer delay at once. */
const DELAY_MAX_MS = 2 ** 31 - 1;
/** A loop that only yields must let time pass, or it would wait for a timer for ever. */
const TURN_MS = 0.01;

class Timeout {
  readonly #process = runningProcess();
  readonly #delayMs: number;
  readonly #fire: () => void;
  #timer: Timer | undefined;

  constructor(action: () => void, delayMs: number, repeats = false) {
    this.#delayMs = delayMs;
    this.#fire = () => {
      if (repeats) this.refresh();
      action();
    };
    this.refresh();
  }

  refresh(): this {
    this.#timer?.cancel();
    this.#timer = this.#process.after(this.#delayMs, this.#fire);
    return this;
  }

  close(): void {
    this.#timer?.cancel();
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

const delayOf = (delayMs = 1): number => (delayMs >= 1 && delayMs <= DELAY_MAX_MS ? Math.trunc(delayMs) : 1);
const clear = (timeout?: Timeout): void => timeout?.close();

function setTimeout(action, delayMs?: number, ...values: unknown[]): Timeout {
  return new Timeout(() => action(...values), delayOf(delayMs));
}

export const sleep = (delayMs: number): Promise<void> => new Promise((done) => setTimeout(done, delayMs));

export function monotonicMs(): number {
  const process = runningProcess();
  return process.clock.monotonicMs() - process.monotonicStartMs;
}

function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController();
  const reason = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
  setTimeout(() => controller.abort(reason), delayMs);
  return controller.signal;
}

const { WebAssembly: wasm } = globalThis as never as Record<string, { Module; Instance }>;

const REPLACEMENTS: readonly (readonly [object, Record<string, unknown>])[] = [
  [
    globalThis,
    {
      setTimeout: Object.assign(setTimeout, { [promisify.custom]: sleep }),
      setInterval: (action, delayMs) => new Timeout(action, delayOf(delayMs), true),
      setImmediate: (action, ...values) => new Timeout(() => action(...values), TURN_MS),
      ...{ clearTimeout: clear, clearInterval: clear, clearImmediate: clear },
      crypto: webcrypto,
      fetch: undefined,
    },
  ],
  [Date, { now: () => runningProcess().nowMs() }],
  [Math, { random: () => runningProcess().chance.fraction() }],
  [performance, { now: monotonicMs }],
  [AbortSignal, { timeout: timeoutSignal }],
  [
    wasm!,
    {
      compile: async (bytes) => new wasm!.Module(bytes),
      instantiate: async (module, imports) => new wasm!.Instance(module, imports),
    },
  ],
];

/** Returns the function that restores the real globals. */
export function replaceGlobals(): () => void {
  const restores = REPLACEMENTS.flatMap(([holder, values]) =>
    Object.entries(values).map(([name, value]) => {
      const real = Object.getOwnPropertyDescriptor(holder, name);
      Object.defineProperty(holder, name, { value, configurable: true, writable: true });
      return () => (real ? Object.defineProperty(holder, name, real) : Reflect.deleteProperty(holder, name));
    }),
  );
  return () => restores.forEach((restore) => restore());
}
