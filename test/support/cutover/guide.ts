// Runs the commands of docs/guide/migrate-from-minio.md on a machine, with its examples replaced by real
// values.

import { join } from 'node:path';
import { documentedSections } from '../documented-commands.ts';
import type { Machine, Outcome } from '../machines.ts';

export class Guide {
  /** The blocks of commands that the test has not taken yet, by their heading. */
  readonly remaining = documentedSections('migrate-from-minio.md');
  readonly #machine: Machine;
  readonly #examples: Readonly<Record<string, string>>;

  constructor(machine: Machine, examples: Readonly<Record<string, string>>) {
    this.#machine = machine;
    this.#examples = examples;
  }

  /** The next block of commands under the heading. */
  take(heading: string): string {
    const block = this.remaining.get(heading)?.shift();
    if (block === undefined) throw new Error(`"${heading}" has no further block of commands`);
    if (this.remaining.get(heading)?.length === 0) this.remaining.delete(heading);
    return block;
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
