// How many large bodies go to a site at once: as many as its line finishes soon. Eight at a time over a thin line would each take eight
// times as long, and a line that drops now and then would finish none of them.

import type { Clock } from '../platform/clock.ts';

const AT_ONCE_MAX = 8;
const SOON_MS = 5_000;
const LATE_MS = 20_000;

export class TransferGate {
  readonly #clock: Clock;
  readonly #line: (() => void)[] = [];
  #atOnce = 1;
  #busy = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sends when there is room, in the order of asking. */
  async pass<T>(send: () => Promise<T>): Promise<T> {
    if (this.#busy >= this.#atOnce) await new Promise<void>((resolve) => this.#line.push(resolve));
    else this.#busy += 1;
    const begunMs = this.#clock.monotonicMs();
    let tookMs = Infinity;
    try {
      const answer = await send();
      tookMs = this.#clock.monotonicMs() - begunMs;
      return answer;
    } finally {
      if (tookMs <= SOON_MS) this.#atOnce = Math.min(AT_ONCE_MAX, this.#atOnce + 1);
      if (tookMs >= LATE_MS) this.#atOnce = Math.max(1, Math.floor(this.#atOnce / 2));
      this.#busy -= 1;
      while (this.#busy < this.#atOnce && this.#line.length > 0) {
        this.#busy += 1;
        this.#line.shift()?.();
      }
    }
  }
}
