// Finds the `nats` commands in the code blocks of the manual, each with the lines that set up its key.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';

export interface ManualCommand {
  readonly page: string;
  /** The last `predastore client-key` line before the command on its page. */
  readonly keyLine: string;
  /** Without its comment. */
  readonly command: string;
}

export function natsCommandsOfManual(): readonly ManualCommand[] {
  const pages = readdirSync(join(PROJECT_DIRECTORY, 'docs'), { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.md'),
  );
  return ['README.md', ...pages.map((name) => `docs/${name}`)].flatMap((page) => [...commandsOf(page)]);
}

function* commandsOf(page: string): Generator<ManualCommand> {
  let keyLine = '';
  for (const line of codeLinesOf(readFileSync(join(PROJECT_DIRECTORY, page), 'utf8'))) {
    if (line.includes('predastore client-key')) keyLine = line;
    if (line.startsWith('nats ')) yield { page, keyLine, command: line };
  }
}

function codeLinesOf(text: string): string[] {
  const parts = text.replaceAll(/\\\n\s*/g, '').split('```');
  const lines = parts.flatMap((part, index) =>
    part.split('\n').filter((line) => index % 2 === 1 || line.startsWith('    ')),
  );
  return lines.map((line) => line.replace(/\s+# .*/, '').trim());
}
