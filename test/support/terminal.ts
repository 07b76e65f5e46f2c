// Runs commands of the manual on a machine as in one terminal, with their examples replaced by real values.

import { join } from 'node:path';
import type { Machine, Outcome } from './machines.ts';

export class Terminal {
  readonly #machine: Machine;
  readonly #examples: Readonly<Record<string, string>>;

  constructor(machine: Machine, examples: Readonly<Record<string, string>>) {
    this.#machine = machine;
    this.#examples = examples;
  }

  /**
   * Runs `commands` until one fails. Exported variables last, as in one terminal. `typed` are lines of input.
   */
  try(commands: string, ...typed: readonly string[]): Promise<Outcome> {
    let script = commands;
    for (const [example, value] of Object.entries(this.#examples)) script = script.replaceAll(example, value);
    const lines = [
      `cd ${this.#machine.directory}; touch variables; . ./variables`,
      `trap 'export -p > ${join(this.#machine.directory, 'variables')}' EXIT`,
      script,
    ];
    return this.#machine.run(['bash', '-ec', lines.join('\n')], typed.map((line) => `${line}\n`).join(''));
  }

  /** Like `try`, but throws unless all commands succeed. Resolves with their output. */
  async run(commands: string, ...typed: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.try(commands, ...typed);
    if (code !== 0) throw new Error(`${commands} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }
}
