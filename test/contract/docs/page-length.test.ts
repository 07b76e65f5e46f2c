// A page of the manual is short enough to read in one go. Tables and generated lists are for looking
// things up, so they do not count.

import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';

const WORDS_MAX = 2500;
const PAGES = [
  'README.md',
  'CONTRIBUTING.md',
  ...readdirSync('docs', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

function wordsOf(page: string): number {
  const text = readFileSync(page, 'utf8')
    .replace(/written by npm run generate -->.*?<!-- end of/gs, '')
    .replace(/^ *\|.*$/gm, '');
  return text.split(/\s+/).filter((word) => /\w/.test(word)).length;
}

test(`no page has more than ${WORDS_MAX} words`, () => {
  const counts = PAGES.map((page) => ({ page, words: wordsOf(page) }));
  expect(counts.filter(({ words }) => words > WORDS_MAX)).toEqual([]);
});
