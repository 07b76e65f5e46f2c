// Runs the scenario of one seed in a world of its own, and reports how it ended.

import { SeededChance } from '../../support/seeded-chance.ts';
import { SimTime } from '../sim-time.ts';
import type { Loader } from './os/node/bundle.ts';
import { replaceGlobals } from './os/node/globals.ts';
import { runningProcess } from './os/node/running-process.ts';
import type { Choices } from './plan.ts';
import { printedCommandProblem } from './printed-commands.ts';
import type * as Programs from './programs/index.ts';
import { Scenario } from './scenario.ts';
import { Violation } from './violation.ts';

/** A failed assertion of the product, or a gap in the simulation, which the product may have caught. */
const FATAL =
  /AssertionFailure|(Type|Reference)Error|Cannot read properties|is not (a function|iterable)|simulat(ion|ed \S+) does not implement/;

export interface RunOptions extends Choices {
  readonly load: Loader<typeof Programs>;
  /** Receives the log lines of all processes, and the steps of the scenario. */
  readonly print: (line: string) => void;
}

export interface RunResult {
  readonly seed: string;
  readonly shape: string;
  readonly situation: string;
  /** Absent: every invariant held. */
  readonly failure?: string;
  /** Equal for two runs only if they had the same history. */
  readonly digest: string;
  readonly simulatedSeconds: number;
  readonly cpuSeconds: number;
  readonly events: number;
  /** How often each operation, fault, command and remedy ran. */
  readonly counts: Readonly<Record<string, number>>;
}

export async function runSeed(options: RunOptions): Promise<RunResult> {
  const { seed, load, print } = options;
  const time = new SimTime();
  const startUsage = process.cpuUsage();
  let ending: { error?: unknown } | undefined;
  const fail = (error: unknown): void => void (ending ??= { error });
  const log = (source: string, line: string): void => {
    // Stack traces differ between releases of Node.js.
    time.note(`${source} ${line.replaceAll(/(\\n|\n) +at .*/g, '')}`);
    print(`${(time.nowMs / 1000).toFixed(3)} ${source} ${line}`);
    if (FATAL.test(line)) fail(new Violation(`${source} has logged: ${line}`));
    const problem = printedCommandProblem(line);
    if (problem !== undefined) fail(new Violation(problem));
  };
  // What a killed process still does in its last event has no effect.
  const onCrash = (error: unknown): void =>
    void ((error instanceof Violation || runningProcess().isAlive) && fail(error));
  const scenario = new Scenario({ time, chance: new SeededChance(seed), load, log }, options);
  const restoreGlobals = replaceGlobals();
  process.on('uncaughtException', onCrash).on('unhandledRejection', onCrash);
  try {
    scenario.run().then(() => (ending ??= {}), fail);
    await time.run(
      Infinity,
      () => ending !== undefined,
      () => scenario.checks.afterStep(),
    );
    fail(new Error('nothing is left to happen, but the scenario has not ended'));
  } catch (error) {
    fail(error);
  } finally {
    process.off('uncaughtException', onCrash).off('unhandledRejection', onCrash);
    restoreGlobals();
  }
  const { user, system } = process.cpuUsage(startUsage);
  return {
    ...{
      seed,
      shape: scenario.plan.shapeName,
      situation: scenario.plan.main.name,
      digest: time.traceDigest().slice(0, 16),
      events: time.steps,
    },
    ...(ending !== undefined && 'error' in ending && { failure: describe(ending.error) }),
    simulatedSeconds: Math.round(time.nowMs / 1000),
    cpuSeconds: Math.round((user + system) / 1e5) / 10,
    counts: scenario.counts,
  };
}

function describe(error: unknown): string {
  if (error instanceof Violation) return error.message;
  return error instanceof Error ? error.stack! : String(error);
}
