// Asks the person at the terminal before a command changes data.

import { createInterface } from 'node:readline/promises';
import { CommandError, EXIT, misuse } from '../command.ts';
import { escapedFor } from '../terminal.ts';

/** Resolves if the answer is yes. Without a terminal it refuses, because a script must pass `--yes`. */
export async function confirm(question: string): Promise<void> {
  const { stdin, stderr } = process;
  if (!stdin.isTTY)
    throw misuse(`${question} There is no terminal to ask: add --yes, or --dry-run to preview.`);
  const lines = createInterface({ input: stdin, output: stderr });
  const closed = new Promise<string>((resolve) => lines.once('close', () => resolve('')));
  const answer = await Promise.race([
    closed,
    lines.question(escapedFor(stderr, `${question} [y/N] `)),
  ]).finally(() => lines.close());
  if (!/^y(es)?$/i.test(answer.trim())) throw new CommandError(EXIT.failed, 'cancelled; nothing was changed');
}
