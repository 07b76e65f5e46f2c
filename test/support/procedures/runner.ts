// Runs a procedure of the guide twice, and a third time with an interruption, with writes before each run.
//
//   await runProcedure(store, {
//     name: 'Add a disk',
//     steps: (run) => commandsOn(site.first, block.replaceAll('disk2', `disk${run + 1}`)),
//   });
//
// The interruption kills one command and the node of its machine, as a power cut would. The node starts again
// if it was running, and the operator repeats the command. FUZZ_SEED chooses the command and the moment.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import type { Machine } from '../machines.ts';
import { SeededChance } from '../seeded-chance.ts';
import type { Store } from './store.ts';

const SEED = process.env['FUZZ_SEED'] ?? '1';
/** One command. It continues after a backslash, `&&` or `|`, and within single quotes. */
const COMMAND = /(?:\\\n|(?:&&|\|) *\n|#.*|'[^']*'|[^\n])+/g;
const ASSIGNMENT = /^(?:export |eval |\w+=(?:"[^"]*"|\$\(.*\)|\S*)$)/;

interface Command {
  readonly machine: Machine;
  readonly text: string;
}

/** A function is a step that the page gives as prose. It is never interrupted. */
export type Step = Command | (() => unknown);

export interface Procedure {
  readonly name: string;
  /** The steps of run 1, 2 or 3. All runs have the same number of commands. */
  steps(run: number): readonly Step[] | Promise<readonly Step[]>;
  /** After the interruption, the operator begins with the first step again. */
  readonly startsOver?: boolean;
  /** The steps that the page gives for an interruption, if it does not say to repeat the command. */
  resume?(): readonly Step[];
  /** A refusal which tells the operator that the interrupted command had already done its work. */
  readonly alreadyDone?: RegExp;
  /** Checks the result of a run, and declares the differences that the page announces. */
  after?(output: string, run: number): unknown;
  /** Without it, the description must be the expected one. With it, `check` may fail instead. */
  remedy?(checkOutput: string): unknown;
}

/** The commands of blocks of a page, each preceded by the variables that earlier lines have set. */
export function commandsOn(machine: Machine, ...blocks: readonly string[]): Step[] {
  const lines = (blocks.join('\n').match(COMMAND) ?? []).map((line) => line.trim()).filter(Boolean);
  const assignments: string[] = [];
  return lines.flatMap((line) => {
    if (!ASSIGNMENT.test(line)) return [{ machine, text: [...assignments, line].join('\n') }];
    assignments.push(line);
    return [];
  });
}

/** What a procedure must keep: a `Store`, or what a test of two sites has replicated. */
export interface Subject {
  /** Runs commands as the manual prints them, and throws if they fail. */
  run(machine: Machine, commands: string): Promise<string>;
  write(): Promise<void>;
  verify(): Promise<void>;
}

export function runProcedure(store: Store, procedure: Procedure): Promise<void> {
  const subject: Subject = {
    run: (machine, commands) => store.site.run(machine, commands),
    write: () => store.write(),
    verify: () => verify(store, procedure),
  };
  return runProcedureOn(subject, procedure);
}

export async function runProcedureOn(subject: Subject, procedure: Procedure): Promise<void> {
  let durationsMs: number[] = [];
  for (const run of [1, 2, 3]) {
    await subject.write();
    const steps = await procedure.steps(run);
    const operator = new Operator(subject, procedure);
    try {
      if (run < 3) await operator.follow(steps);
      else await operator.followWithInterruption(steps, durationsMs);
      await procedure.after?.(operator.output, run);
      await subject.verify();
    } catch (error) {
      const place = `"${procedure.name}", run ${run}${operator.interruption}`;
      throw new Error(`${place}: ${(error as Error).message}`, { cause: error });
    }
    ({ durationsMs } = operator);
  }
}

async function verify(store: Store, procedure: Procedure): Promise<void> {
  if (procedure.remedy !== undefined && Object.keys(await store.differences()).length > 0) {
    const { code, stdout, stderr } = await store.site.first.predastore('check');
    if (code !== 0) await procedure.remedy(stdout + stderr);
  }
  await store.expectAsDescribed();
}

class Operator {
  output = '';
  interruption = '';
  /** Of each command. */
  readonly durationsMs: number[] = [];
  readonly #subject: Subject;
  readonly #procedure: Procedure;

  constructor(subject: Subject, procedure: Procedure) {
    this.#subject = subject;
    this.#procedure = procedure;
  }

  async follow(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      const startMs = performance.now();
      if (typeof step === 'function') await step();
      else {
        this.output += await this.#subject.run(step.machine, step.text);
        this.durationsMs.push(performance.now() - startMs);
      }
    }
  }

  /** `durationsMs` are those of an earlier run, so that the moment lies within the command on any machine. */
  async followWithInterruption(steps: readonly Step[], durationsMs: readonly number[]): Promise<void> {
    const chance = new SeededChance(`${SEED} ${this.#procedure.name}`);
    const commands = steps.filter((step) => typeof step !== 'function');
    expect(commands).toHaveLength(durationsMs.length);
    const number = chance.integer(0, commands.length - 1);
    // A command spends the first half of its time on starting.
    const afterMs = Math.ceil(durationsMs[number]! * (0.5 + chance.fraction() / 2));
    const command = commands[number]!;
    const index = steps.indexOf(command);
    this.interruption = `, seed ${SEED}, with "${command.text}" interrupted after ${afterMs} ms`;
    await this.follow(steps.slice(0, index));
    await this.#interrupt(command, afterMs);
    if (this.#procedure.resume !== undefined) return this.follow(this.#procedure.resume());
    for (const step of steps.slice(this.#procedure.startsOver ? 0 : index))
      await this.follow([step]).catch((error: Error) => {
        const mayBeDone = steps.indexOf(step) <= index;
        if (!mayBeDone || this.#procedure.alreadyDone?.test(error.message) !== true) throw error;
      });
  }

  async #interrupt({ machine, text }: Command, afterMs: number): Promise<void> {
    const wasRunning = isSetUp(machine) && (await machine.pid()) !== undefined;
    const [, action] = /^systemctl (\w+)/m.exec(text) ?? [];
    if (action === undefined) {
      const quoted = `'${text.replaceAll("'", String.raw`'\''`)}\n'`;
      await this.#subject.run(machine, `timeout -s KILL ${afterMs / 1000} sh -ec ${quoted} || true`);
    } else if (action !== 'stop') {
      await machine.stop();
      await machine.launch();
      await sleep(afterMs / 2);
    }
    if (isSetUp(machine)) await machine.kill();
    if (wasRunning && action === undefined) await machine.start();
  }
}

/** False before a machine has joined. */
function isSetUp({ configDir }: Machine): boolean {
  return existsSync(join(configDir, 'environment'));
}
