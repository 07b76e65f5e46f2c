// Limits how many long uploads start at full speed while the node, not the clients, is the bottleneck.
//
// An upload whose node cannot keep up fills all of its buffers. Beyond what the buffer pool holds, every
// buffer is a fresh allocation, and sixty such uploads store half as many bytes per CPU second as twenty.
// Uploads that wait for their clients hold little, so the limit rises while the event loop has time to spare.
//
// An upload stops counting when it ends, turns out slow, or has run for thirty seconds, so that very long
// ones do not keep others out. The system account is counted separately and never waits for tenants.

import type { Clock } from '../../base/platform/clock.ts';
import { SYSTEM_ACCOUNT } from './shares.ts';
import { Turns } from './turns.ts';

const LIMIT_MIN = 20;
const TICK_MS = 250;
const COUNTED_TICKS = 120;
const BUSY_UTILIZATION = 0.85;
const CALM_UTILIZATION = 0.6;
/** New uploads need some time before they load the event loop. */
const CALM_TICKS = 2;
const INCREASE_FACTOR = 1.5;
const DECREASE_FACTOR = 0.7;

export interface UploadConcurrencyOptions {
  readonly clock: Clock;
  /** The fraction of the time since its last call in which the event loop was busy. */
  readonly utilization: () => number;
  /** Called when there may be room for another upload. */
  readonly onRoom: () => void;
}

export class UploadConcurrency {
  readonly #options: UploadConcurrencyOptions;
  readonly #system = new Turns(COUNTED_TICKS);
  readonly #tenants = new Turns(COUNTED_TICKS);
  #limit = LIMIT_MIN;
  #wasReached = false;
  #calmTicks = 0;
  /** The ticks run until no upload can count any more. */
  #ticksLeft = 0;

  constructor(options: UploadConcurrencyOptions) {
    this.#options = options;
  }

  /** Counts an upload if there is room, and returns the function that stops counting it. Call that once. */
  tryBegin(account: string): (() => void) | undefined {
    if (this.#ticksLeft === 0) {
      this.#limit = LIMIT_MIN;
      this.#calmTicks = 0;
      // Starts the first interval of measurement.
      this.#options.utilization();
      this.#options.clock.after(TICK_MS, this.#tick);
    }
    this.#ticksLeft = COUNTED_TICKS;
    const end = (account === SYSTEM_ACCOUNT ? this.#system : this.#tenants).tryBegin(this.#limit);
    this.#wasReached ||= end === undefined;
    return end;
  }

  readonly #tick = (): void => {
    const { clock, utilization, onRoom } = this.#options;
    this.#system.tick();
    this.#tenants.tick();
    this.#adapt(utilization());
    this.#wasReached = false;
    this.#ticksLeft -= 1;
    if (this.#ticksLeft > 0) clock.after(TICK_MS, this.#tick);
    onRoom();
  };

  #adapt(utilization: number): void {
    this.#calmTicks = this.#wasReached && utilization < CALM_UTILIZATION ? this.#calmTicks + 1 : 0;
    if (utilization > BUSY_UTILIZATION)
      this.#limit = Math.max(LIMIT_MIN, Math.floor(this.#limit * DECREASE_FACTOR));
    if (this.#calmTicks < CALM_TICKS) return;
    this.#calmTicks = 0;
    this.#limit = Math.ceil(this.#limit * INCREASE_FACTOR);
  }
}
