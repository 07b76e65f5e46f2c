// A reader with a new cluster does not meet the history of the project: the manual names releases by their
// version, and keeps what only an upgraded cluster needs on the page about upgrades.

import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';

const PAGES = [
  'README.md',
  ...readdirSync('docs', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];
const FORMATS = 'docs/formats.md';
const HISTORY = ['docs/changelog.md', 'docs/advisories.md'];
const TROUBLESHOOTING = 'docs/reference/troubleshooting.md';
/** The abbreviated hash of a commit has both digits and letters. So has the name of one algorithm. */
const COMMIT = /(?<![\w-])(?!ed25519|\d{7}|[a-f]{7})[0-9a-f]{7}(?![\w-])/;

function linesWith(pattern: RegExp, pages: readonly string[]): string[] {
  return pages.flatMap((page) =>
    readFileSync(page, 'utf8')
      .split('\n')
      .filter((line) => pattern.test(line))
      .map((line) => `${page}: ${line}`),
  );
}

test('users meet "finalize" only in the upgrade page, the changelog and one remedy', () => {
  const exempt = ['docs/guide/upgrade.md', ...HISTORY, FORMATS, TROUBLESHOOTING];
  const pages = PAGES.filter((page) => !page.startsWith('docs/internals/') && !exempt.includes(page));
  expect(linesWith(/finaliz/i, pages)).toEqual([]);
  expect(linesWith(/finaliz/i, [TROUBLESHOOTING]).slice(1)).toEqual([]);
});

test('only the list of formats and the table of releases name commits', () => {
  const lines = linesWith(
    COMMIT,
    PAGES.filter((page) => page !== FORMATS),
  );
  const isRelease = (line: string): boolean => /^docs\/changelog\.md: \| \d+\.\d+\.\d+ /.test(line);
  expect(lines.filter(isRelease)).not.toEqual([]);
  expect(lines.filter((line) => !isRelease(line))).toEqual([]);
});
