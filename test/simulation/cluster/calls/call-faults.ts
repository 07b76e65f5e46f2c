// Decides which single calls of the nodes fail or pause in one run.
//
// A seed enables a few fault points, and draws a rate for each. A rate alone would nearly always hit the
// frequent callers of a point. The statements of the product therefore report when they run (instrument.ts),
// and the less often one has run, the more likely it is that its next call gets a fault.

import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { SimTime } from '../../sim-time.ts';
import type { OsProcess } from '../os/os-process.ts';
import { CallerFailures, stackOf, type CallerRates } from './callers.ts';
import { FAULT_POINTS, type Effect } from './points.ts';

/** No fault begins later than this after `renew`, so that the cluster can become healthy. */
const ACTIVE_MS = 40_000;
/** A statement's calls follow it within this time. */
const AIM_MS = 15;
/** A `try` statement is this many times more likely to get a fault than another one. */
const TRY_WEIGHT = 5;
/** The verdict shows what a fault has left behind within this time. */
const NOTICED_MS = 4_000;
const SHORT_PAUSES_MS = [20, 200, 1_000, 4_000];
const NOT_PAUSING: readonly Effect[] = ['fails before its effect'];
const NAMED_FRAMES = 30;

/** A method of a fault point, and a function of the product that calls or awaits it, also indirectly. Default: any. */
export type NamedCall = readonly [call: string, caller?: string];

export interface CallFaultOptions {
  readonly time: SimTime;
  readonly chance: SeededChance;
  /** A pause of this length lets the cluster reclaim deleted objects and collect orphans. */
  readonly beyondGracesMs: number;
  readonly log: (source: string, line: string) => void;
}

/** Which of the next calls of a process get a fault. */
interface Aim {
  skipped: number;
  faults: number;
  readonly untilMs: number;
}

export class CallFaults {
  /** How many calls have had a fault. */
  count = 0;
  readonly #options: CallFaultOptions;
  readonly #rates = new Map<string, number>();
  /** The probability of a fault when a statement first runs. */
  readonly #statementRate: number;
  readonly #pauseShare: number;
  readonly #failsFiles: boolean;
  readonly #runs = new Map<number, number>();
  readonly #aims = new WeakMap<OsProcess, Aim>();
  readonly #pausesMs: readonly number[];
  /** The faults that the rate of each point may still cause. */
  readonly #left = new Map<string, number>();
  #callers: CallerFailures | undefined;
  #named: NamedCall[] = [];
  #fileFaultsLeft = 0;
  #stops = 0;
  #untilMs = -Infinity;
  #overMs = -Infinity;
  #delayMsOf: ((call: string) => number | undefined) | undefined;

  constructor(options: CallFaultOptions) {
    const { chance, log } = (this.#options = options);
    for (const [point, { effects }] of Object.entries(FAULT_POINTS))
      if (effects.length > 0 && chance.chance(0.2)) this.#rates.set(point, chance.pick([0.01, 0.05, 0.25]));
    this.#statementRate = chance.pick([0, 0.01, 0.04, 0.04, 0.12]);
    this.#pauseShare = chance.pick([0, 0.1, 0.3]);
    this.#pausesMs = chance.chance(0.4) ? [1_000, options.beyondGracesMs] : SHORT_PAUSES_MS;
    this.#failsFiles = chance.chance(0.3);
    const rates = { ...Object.fromEntries(this.#rates), statements: this.#statementRate };
    log('simulation', `calls fail at the rates ${JSON.stringify(rates)}`);
  }

  /** Lets calls fail from now on, for a limited time. */
  renew(): void {
    const { time, chance } = this.#options;
    this.#untilMs = time.nowMs + ACTIVE_MS;
    for (const point of this.#rates.keys()) this.#left.set(point, chance.pick([3, 10, 30]));
    this.#fileFaultsLeft = this.#failsFiles ? chance.pick([2, 8]) : 0;
  }

  /** Calls `renew` once `event` has happened, unless `stop` comes first. */
  async renewAfter(event: Promise<unknown>): Promise<void> {
    const stops = this.#stops;
    await event;
    if (this.#stops === stops) this.renew();
  }

  /** Until `stop`, nearly every caller of these points meets a failure. */
  failEachCaller(rates: CallerRates): void {
    this.#callers = new CallerFailures(this.#options.time, this.#options.chance, rates);
  }

  /** Each of these calls fails at most once during `work`, before its effect. */
  async failing(calls: readonly NamedCall[], work: () => unknown): Promise<void> {
    this.#named = [...calls];
    await work();
    for (const [call, caller = 'the cluster'] of this.#named.splice(0))
      this.#options.log('simulation', `${caller} has not called ${call}`);
  }

  /** Whether `failing` makes this call fail. */
  isNamed(process: OsProcess, call: string): boolean {
    if (!this.#named.some(([name]) => name === call) || process.argv[0] !== 's3d') return false;
    const stack = stackOf(NAMED_FRAMES);
    const at = this.#named.findIndex(([name, caller = '']) => name === call && stack.includes(`${caller} (`));
    if (at !== -1)
      this.#note(process, `${call} fails in ${this.#named.splice(at, 1)[0]![1] ?? 'its first caller'}`);
    return at !== -1;
  }

  /** From now on, each call for which the function returns a time pauses so long before it begins. */
  delay(delayMsOf: ((call: string) => number | undefined) | undefined): void {
    this.#delayMsOf = delayMsOf;
  }

  /** Undefined: `delay` has not chosen this call. */
  delayOf(process: OsProcess, call: string): Promise<void> | undefined {
    const delayMs = this.#delayMsOf?.(call);
    if (delayMs === undefined) return undefined;
    this.#options.log(process.machine.name, `delay: ${call} waits ${Math.round(delayMs)} ms`);
    return new Promise((resolve) => process.after(delayMs, resolve));
  }

  /** Ends the faults. Returns true if it had to wait for the consequences of the last ones. */
  async stop(): Promise<boolean> {
    const { time } = this.#options;
    const waits = time.nowMs < this.#overMs;
    this.#stops += 1;
    this.#untilMs = -Infinity;
    this.#callers = undefined;
    while (time.nowMs < this.#overMs) await time.sleep(this.#overMs - time.nowMs + 1);
    return waits;
  }

  noteStatement(process: OsProcess, statement: number, isTry: boolean): void {
    if (!this.#affects(process)) return;
    const { time, chance } = this.#options;
    const runs = (this.#runs.get(statement) ?? 0) + 1;
    this.#runs.set(statement, runs);
    if (!chance.chance(((isTry ? TRY_WEIGHT : 1) * this.#statementRate) / runs ** 1.3)) return;
    const [skipped, faults] = [chance.pick([0, 0, 0, 0, 1, 2]), chance.pick([1, 1, 1, 2, 4])];
    this.#aims.set(process, { skipped, faults, untilMs: time.nowMs + AIM_MS });
  }

  /** What happens to this call of a point. Undefined: it runs as usual. */
  draw(process: OsProcess, point: string, call: string): Effect | undefined {
    if (this.#callers !== undefined) {
      const failure = this.#callers.draw(point, call);
      if (failure !== undefined) this.#note(process, `${call} ${failure}`);
      return failure;
    }
    if (!this.#affects(process) || !(this.#isAimedAt(process) || this.#isDrawn(point))) return undefined;
    const { chance } = this.#options;
    const pauses = chance.chance(this.#pauseShare);
    const effects = FAULT_POINTS[point]!.effects.filter((one) => one.startsWith('pauses') === pauses);
    const effect = chance.pick(effects.length > 0 ? effects : NOT_PAUSING);
    this.#note(process, `${call} ${effect}`);
    return effect;
  }

  /** Whether this system call fails with EIO. */
  failsOnDisk(process: OsProcess, call: () => string): boolean {
    if (!this.#affects(process) || !this.#isAimedAt(process) || this.#fileFaultsLeft === 0) return false;
    this.#fileFaultsLeft -= 1;
    this.#note(process, `${call()} fails`);
    return true;
  }

  /** Resolves in the process, after a moment or after the graces. */
  pause(process: OsProcess): Promise<void> {
    const pauseMs = this.#options.chance.pick(this.#pausesMs);
    this.#lasts(pauseMs);
    return new Promise((resolve) => process.after(pauseMs, resolve));
  }

  #lasts(durationMs: number): void {
    this.#overMs = Math.max(this.#overMs, this.#options.time.nowMs + durationMs + NOTICED_MS);
  }

  #affects(process: OsProcess): boolean {
    return this.#options.time.nowMs < this.#untilMs && process.argv[0] === 's3d' && process.isAlive;
  }

  #isAimedAt(process: OsProcess): boolean {
    const aim = this.#aims.get(process);
    if (aim === undefined || aim.untilMs < this.#options.time.nowMs) return false;
    return (aim.skipped -= 1) < 0 && (aim.faults -= 1) >= 0;
  }

  #isDrawn(point: string): boolean {
    const left = this.#left.get(point) ?? 0;
    if (left === 0 || !this.#options.chance.chance(this.#rates.get(point)!)) return false;
    this.#left.set(point, left - 1);
    return true;
  }

  #note({ machine }: OsProcess, text: string): void {
    this.count += 1;
    this.#lasts(0);
    this.#options.log(machine.name, `fault: ${text}`);
  }
}
