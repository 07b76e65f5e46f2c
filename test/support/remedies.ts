// Follows the remedy that a message prints, as an operator would: it copies the command from the output, runs
// it in a shell, and sees the message go.
//
//   await followRemedy(machine, 'status', 'shows the next step', async ({ run }) => {
//     await run('predastore upgrade status');
//   });
//
// The third argument is a string literal with words of the message, as they stand in the source.
// test/contract/remedies.test.ts reads it to find the messages that have no such test.

import type { TestCluster } from './cluster.ts';
import type { Machine, Outcome } from './machines.ts';
import { untilValue } from './until.ts';

const LIMIT_MS = 120_000;

/** A machine, or anything else that runs a shell line with `predastore` on its PATH. */
export type Terminal = Pick<Machine, 'run'>;

interface RunOptions {
  /** What the operator supplies: the value of each placeholder, such as `{ PATH: '/mnt/b' }`. */
  readonly values?: Readonly<Record<string, string>>;
  /** Further arguments, for a message that names only the command. */
  readonly append?: string;
  /** For a message that sends the operator to another machine. */
  readonly on?: Terminal;
  /** The expected exit code; default 0. `any` is for a report whose code depends on the test machine. */
  readonly code?: number | 'any';
}

export interface PrintedRemedy {
  /** The line that has the words, and the lines that are indented below it. */
  readonly message: string;
  /** The first quoted command of the message that begins with `start`. Throws if there is none. */
  command(start: string): string;
  /** Runs that command, and resolves with all that it printed. */
  run(start: string, options?: RunOptions): Promise<string>;
}

/**
 * Waits until `predastore <report>` prints `words`, lets `follow` apply the remedy, and waits until it no
 * longer prints them. `report` may be a function that returns the text instead.
 */
export async function followRemedy(
  terminal: Terminal,
  report: string | (() => Promise<string>),
  words: string,
  follow: (remedy: PrintedRemedy) => Promise<unknown>,
): Promise<void> {
  const look =
    typeof report === 'string' ? async () => textOf(await shell(terminal, `predastore ${report}`)) : report;
  const message = messageWith(words, await untilValue(look, (text) => text.includes(words), LIMIT_MS));
  let hasTakenCommand = false;
  const command = (start: string): string => {
    const quoted = [...message.matchAll(/"([^"]+)"|`([^`]+)`/g)].map((match) => match[1] ?? match[2] ?? '');
    const found = quoted.find((text) => text.startsWith(start));
    if (found === undefined) throw new Error(`The message does not name "${start}": ${message}`);
    hasTakenCommand = true;
    return found;
  };
  const run = async (start: string, options: RunOptions = {}): Promise<string> => {
    const { values = {}, append = '', on = terminal, code = 0 } = options;
    const filled = command(start).replace(/[^ ]+/g, (word) => values[word] ?? word);
    const outcome = await shell(on, `${filled} ${append}`);
    if (code !== 'any' && outcome.code !== code)
      throw new Error(`"${filled}" exited with ${outcome.code}: ${textOf(outcome)}`);
    return textOf(outcome);
  };
  await follow({ message, command, run });
  if (!hasTakenCommand) throw new Error(`The test took no command from the message: ${message}`);
  // A report that reaches no node lacks the message too.
  const isGone = (text: string): boolean => !text.includes(words) && !text.includes('no node reports');
  await untilValue(look, isGone, LIMIT_MS);
}

/** For a message that names `recover` without --apply: it prints the plan, which names the next step. */
export async function recoverAfterPlan({ run }: PrintedRemedy, ...machines: Machine[]): Promise<void> {
  await Promise.all(machines.map((machine) => machine.stop()));
  await Promise.all(
    machines.map(async (on) => {
      const plan = await run('predastore recover', { on });
      const [, append] = /Repeat the command with (\S+)\./.exec(plan) ?? [];
      if (append === undefined) throw new Error(`The plan names no next step: ${plan}`);
      await run('predastore recover', { on, append });
    }),
  );
  await Promise.all(machines.map((machine) => machine.start()));
}

/** A shell on a node of the cluster. */
export function terminalOf(cluster: TestCluster, node = 1): Terminal {
  return {
    run: async (command) => {
      const { code, text } = await cluster.shell(node, command.at(-1)!);
      return { code, stdout: text, stderr: '' };
    },
  };
}

/** Stands in for the service manager, which test machines lack. */
export function systemctlOf(machine: Machine): Terminal {
  return {
    run: async (command) => {
      const [, action] = /^systemctl (start|restart) predastore *$/.exec(command.at(-1)!) ?? [];
      if (action === undefined) return { code: 1, stdout: '', stderr: 'unknown action or unit' };
      if (action === 'restart') await machine.stop();
      await machine.start();
      return { code: 0, stdout: '', stderr: '' };
    },
  };
}

function shell(terminal: Terminal, line: string): Promise<Outcome> {
  return terminal.run(['sh', '-c', line]);
}

function textOf({ stdout, stderr }: Outcome): string {
  return `${stdout}${stderr}`;
}

function messageWith(words: string, text: string): string {
  const lines = text.split('\n');
  const [first = '', ...later] = lines.slice(lines.findIndex((line) => line.includes(words)));
  const end = later.findIndex((line) => line.search(/\S/) <= first.search(/\S/));
  return [first, ...later.slice(0, end === -1 ? undefined : end)].join('\n');
}
