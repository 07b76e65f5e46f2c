// How fast bodies go to a site: all of them together at the rate of its configuration, or at full speed in its hours.

import type { DailyHours, SiteConfig } from '../config/config.ts';
import type { OutgoingBody } from '../core/body.ts';
import { Pace } from '../maintenance/pace.ts';
import type { Clock } from '../platform/clock.ts';

/** Clocks are set, and zones change them: the hour is looked at again. */
const LOOK_AGAIN_MS = 30_000;

export class SitePace {
  readonly #clock: Clock;
  readonly #fullSpeed: DailyHours | undefined;
  /** Undefined: there is no limit, or nothing goes outside of the hours. */
  readonly #pace: Pace | undefined;
  readonly #rests: boolean;

  constructor({ bytesPerSecondMax, fullSpeed }: Partial<SiteConfig>, clock: Clock) {
    this.#clock = clock;
    this.#fullSpeed = fullSpeed;
    this.#rests = bytesPerSecondMax === 0;
    this.#pace = bytesPerSecondMax ? new Pace(clock, bytesPerSecondMax) : undefined;
  }

  /** Whether nothing new goes there now. */
  get isResting(): boolean {
    return this.#rests && !this.#isFullSpeed();
  }

  /** Resolves when something may begin, or when `signal` fires. */
  async begin(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.isResting) await this.#clock.sleep(LOOK_AGAIN_MS, signal);
  }

  /** What has begun goes on when the hours end. */
  paced({ lengthBytes, bytes }: OutgoingBody): OutgoingBody {
    const source = bytes[Symbol.asyncIterator]();
    const iterator: AsyncIterator<Uint8Array> = {
      next: async () => {
        const step = await source.next();
        if (step.done !== true && !this.#isFullSpeed()) await this.#pace?.take(step.value.length);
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
