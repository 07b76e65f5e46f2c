// Records the components of a process in startup order, and shuts them down in reverse order.
//
// Invariants:
//   1. A component is stopped before the components that it depends on.
//   2. Shutdown has a deadline, and a component that hangs or fails does not keep the others from stopping. A
//      component that detects its own hangs (`hasWatchdog`) is exempt, and its time does not count against
//      the deadline.

import { PredastoreError } from '../base/core/errors.ts';
import { within, type Clock, type TimeoutClock } from '../base/platform/clock.ts';
import type { Logger } from '../base/platform/log.ts';

/** From the end of the S3 requests to the end of every part that has no watchdog. */
export const DRAIN_LIMIT_MS = 30_000;

interface Part {
  readonly name: string;
  readonly stop: () => Promise<void> | void;
  readonly hasWatchdog: boolean;
}

export class RunningParts {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #parts: Part[] = [];
  /** The stops that were begun, including those that have missed the deadline. */
  readonly #stops: Promise<void>[] = [];
  #stopping: Promise<void> | undefined;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Starts a part and remembers how to stop it. */
  async start<T>(
    name: string,
    start: () => T | Promise<T>,
    stop?: (part: T) => Promise<void> | void,
    { hasWatchdog = false } = {},
  ): Promise<T> {
    if (this.#stopping !== undefined) throw new PredastoreError('store-closed', 'the process is stopping');
    const startedMs = this.#clock.monotonicMs();
    const part = await start();
    this.#logger.debug(`started ${name}`, { tookMs: Math.round(this.#clock.monotonicMs() - startedMs) });
    if (stop !== undefined) this.#parts.push({ name, stop: () => stop(part), hasWatchdog });
    return part;
  }

  /** Starts a part that has its own `stop`. `start` returns undefined if the node does not need the part. */
  run<T extends Partial<Pick<Part, 'stop'>> | undefined>(
    name: string,
    start: () => T | Promise<T>,
  ): Promise<T> {
    return this.start(name, start, (part) => part?.stop?.());
  }

  /** Stops everything within `limitMs`, plus the time of parts with a watchdog. Later calls wait for it. */
  stop(limitMs: number): Promise<void> {
    this.#stopping ??= this.#stopAll(limitMs);
    return this.#stopping;
  }

  /**
   * Like `stop`, but also waits for the parts that miss the deadline. Call it before the same process starts
   * the parts again, because a late one may still have its files open.
   */
  async stopCompletely(limitMs: number): Promise<void> {
    await this.stop(limitMs);
    await Promise.allSettled(this.#stops);
  }

  async #stopAll(limitMs: number): Promise<void> {
    // The service manager waits in real time, so the lag of the event loop counts here.
    const realTime: TimeoutClock = {
      monotonicMs: () => this.#clock.monotonicMs(),
      after: (delayMs, action) => this.#clock.after(delayMs, action),
    };
    let deadlineMs = this.#clock.monotonicMs() + limitMs;
    for (const { name, stop, hasWatchdog } of this.#parts.splice(0).reverse()) {
      const begunMs = this.#clock.monotonicMs();
      const leftMs = Math.max(1, deadlineMs - begunMs);
      const tooSlow = (): Error => new PredastoreError('cancelled', `${name} did not stop in time`);
      try {
        const stopped = Promise.resolve(stop());
        this.#stops.push(stopped);
        await (hasWatchdog ? stopped : within(realTime, leftMs, stopped, tooSlow));
        this.#logger.debug(`stopped ${name}`);
      } catch (error) {
        this.#logger.error(`stopping ${name} failed`, { error });
      }
      if (hasWatchdog) deadlineMs += this.#clock.monotonicMs() - begunMs;
    }
  }
}
