// Counts the calls of a fault point for each of its callers, so that a rare caller gets its share of the faults.

import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { SimTime } from '../../sim-time.ts';
import type { Effect } from './points.ts';

/** For some fault points, the probability that the first call of a caller fails. Later calls fail less often. */
export type CallerRates = Readonly<Record<string, number>>;

const UNREADABLE_SHARE = 0.3;
const UNREADABLE_MS = 30;
/** The frames of the simulation's hooks, and about five of the product. */
const FRAMES = 10;

export function stackOf(frames: number): string {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = frames;
  const { stack } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return stack!;
}

export class Callers {
  readonly #calls = new Map<string, number>();

  /** How often the running code has made this call, including this time. */
  count(): number {
    const caller = String(stackOf(FRAMES).match(/programs\.cjs:\d+/g));
    const calls = (this.#calls.get(caller) ?? 0) + 1;
    this.#calls.set(caller, calls);
    return calls;
  }
}

export class CallerFailures {
  readonly #time: SimTime;
  readonly #chance: SeededChance;
  readonly #rates: CallerRates;
  readonly #callers = new Callers();
  readonly #readableFromMs = new Map<string, number>();

  constructor(time: SimTime, chance: SeededChance, rates: CallerRates) {
    this.#rates = rates;
    this.#time = time;
    this.#chance = chance;
  }

  draw(point: string, call: string): Effect | undefined {
    const [, write] = /^DiskSet\.read\w* (\w+)/.exec(call) ?? [];
    if (write !== undefined && 'read' in this.#rates)
      return this.#isUnreadable(write) ? 'fails before its effect' : undefined;
    const rate = this.#rates[point];
    if (rate === undefined) return undefined;
    const calls = this.#callers.count();
    if (point === 'commit' && calls === 2) return 'fails after its effect';
    if (!this.#chance.chance(rate / Math.sqrt(calls))) return undefined;
    return this.#chance.chance(0.6) ? 'fails after its effect' : 'fails before its effect';
  }

  /** Parity hides a single failure, so all shards of some blobs fail when they are first read. */
  #isUnreadable(write: string): boolean {
    const { nowMs } = this.#time;
    if (!this.#readableFromMs.has(write))
      this.#readableFromMs.set(write, this.#chance.chance(UNREADABLE_SHARE) ? nowMs + UNREADABLE_MS : 0);
    return nowMs < this.#readableFromMs.get(write)!;
  }
}
