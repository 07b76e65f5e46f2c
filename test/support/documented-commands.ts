// The shell commands of a section of the documentation, so that tests run what the page says.

import { readFileSync } from 'node:fs';

/** The `sh` blocks under a heading, up to the next heading. Throws unless there are exactly `count`. */
export function documentedCommands(page: string, heading: string, count: number): string[] {
  const text = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
  const section = text.split(/^#{2,} /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/```sh\n(.*?)```/gs)].map((match) => match[1]!);
  if (blocks.length !== count)
    throw new Error(
      `"${heading}" in docs/${page} has ${blocks.length} blocks of commands, the test runs ${count}`,
    );
  return blocks;
}
