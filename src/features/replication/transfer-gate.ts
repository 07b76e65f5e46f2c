// Limits how many large bodies are sent to a site at once. The limit grows while transfers finish quickly,
// and is halved when one is slow or its connection fails. On a slow link that drops now and then, eight
// parallel transfers would each take eight times as long and none would finish.

import type { Clock } from '../../base/platform/clock.ts';
import { isConnectionFailure } from './copy-failure.ts';

const AT_ONCE_MAX = 8;
const FAST_MS = 5_000;
const SLOW_MS = 20_000;

export class TransferGate {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #limit = 1;
  #busy = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `send` when a slot is free, in arrival order. */
  async pass<T>(send: () => Promise<T>): Promise<T> {
    if (this.#busy >= this.#limit) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#busy += 1;
    const begunMs = this.#clock.monotonicMs();
    try {
      const answer = await send();
      this.#adjust(this.#clock.monotonicMs() - begunMs);
      return answer;
    } catch (error) {
      // An unreadable object says nothing about the link.
      if (isConnectionFailure(error)) this.#adjust(Infinity);
      throw error;
    } finally {
      this.#busy -= 1;
      while (this.#busy < this.#limit && this.#waiting.length > 0) {
        this.#busy += 1;
        this.#waiting.shift()?.();
      }
    }
  }

  #adjust(tookMs: number): void {
    if (tookMs <= FAST_MS) this.#limit = Math.min(AT_ONCE_MAX, this.#limit + 1);
    if (tookMs >= SLOW_MS) this.#limit = Math.max(1, Math.floor(this.#limit / 2));
  }
}
