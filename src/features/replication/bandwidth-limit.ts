// Limits the rate of all bodies that are sent to one site, except during its `full_speed` hours.

import type { DailyHours, SiteConfig } from '../../contracts/config/config.ts';
import type { OutgoingBody } from '../../base/core/body.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import type { Clock } from '../../base/platform/clock.ts';

/** The wall clock can jump, so a wait for the `full_speed` hours polls it. */
const POLL_MS = 30_000;

export class BandwidthLimit {
  readonly #clock: Clock;
  readonly #fullSpeed: DailyHours | undefined;
  /** Undefined if the rate is unlimited or 0. */
  readonly #limiter: Throttle | undefined;
  readonly #isRateZero: boolean;

  constructor({ bytesPerSecondMax, fullSpeed }: Partial<SiteConfig>, clock: Clock) {
    this.#clock = clock;
    this.#fullSpeed = fullSpeed;
    this.#isRateZero = bytesPerSecondMax === 0;
    this.#limiter = bytesPerSecondMax ? new Throttle(clock, bytesPerSecondMax) : undefined;
  }

  /** Whether no transfer may begin now. */
  get isSuspended(): boolean {
    return this.#isRateZero && !this.#isFullSpeed();
  }

  /** Resolves when a transfer may begin, or when `signal` fires. */
  async begin(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.isSuspended) await this.#clock.sleep(POLL_MS, signal);
  }

  /** With a rate of 0, a transfer that has begun finishes even after the `full_speed` hours. */
  throttle({ lengthBytes, bytes }: OutgoingBody): OutgoingBody {
    const source = bytes[Symbol.asyncIterator]();
    const iterator: AsyncIterator<Uint8Array> = {
      next: async () => {
        const step = await source.next();
        if (step.done !== true && !this.#isFullSpeed()) await this.#limiter?.take(step.value.length);
        return step;
      },
      return: async () => {
        await source.return?.();
        return { done: true, value: undefined };
      },
    };
    return { lengthBytes, bytes: { [Symbol.asyncIterator]: () => iterator } };
  }

  #isFullSpeed(): boolean {
    if (this.#fullSpeed === undefined) return false;
    const { start, end } = this.#fullSpeed;
    const now = new Date(this.#clock.nowMs());
    const minute = now.getHours() * 60 + now.getMinutes();
    return start < end ? minute >= start && minute < end : minute >= start || minute < end;
  }
}
