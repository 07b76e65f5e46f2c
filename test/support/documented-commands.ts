// The shell commands of a section of the documentation, so that tests run what the page says.

import { existsSync, readFileSync } from 'node:fs';

/** The text of a page, which may be named without its folder in docs/. */
export function pageText(page: string): string {
  const places = ['guide/', 'reference/'].map(
    (folder) => new URL(`../../docs/${folder}${page}`, import.meta.url),
  );
  const file = places.find((place) => existsSync(place)) ?? new URL(`../../docs/${page}`, import.meta.url);
  return readFileSync(file, 'utf8');
}

/** The `sh` blocks of a page, by the heading above them. The title's own have the heading ''. */
export function documentedSections(page: string): Map<string, string[]> {
  const text = pageText(page);
  const sections = `\n${text}`.split(/^#{2,} /m).map((section): [string, string[]] => {
    const blocks = [...section.matchAll(/```sh\n(.*?)```/gs)].map((match) => match[1]!);
    return [section.slice(0, section.indexOf('\n')), blocks];
  });
  return new Map(sections.filter(([, blocks]) => blocks.length > 0));
}

/** The `sh` blocks under a heading, up to the next heading. Throws unless there are exactly `count`. */
export function documentedCommands(page: string, heading: string, count: number): string[] {
  const blocks = documentedSections(page).get(heading) ?? [];
  if (blocks.length !== count)
    throw new Error(
      `"${heading}" in ${page} has ${blocks.length} blocks of commands, the test runs ${count}`,
    );
  return blocks;
}
