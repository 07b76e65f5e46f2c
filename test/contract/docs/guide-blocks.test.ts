// Every block of shell commands in the guide is run by a test, or has a reason why it cannot be.
// test/support/guide-blocks.ts says how to add an entry.

import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { pageText } from '../../support/documented-commands.ts';
import { covers, guideBlocks, guideEntries, guidePages, nameOf } from '../../support/guide-blocks.ts';

const ENTRIES = guideEntries();
const BLOCKS = guideBlocks();

test('every block has exactly one entry', () => {
  const faults = BLOCKS.flatMap((block) => {
    const count = ENTRIES.filter((entry) => covers(entry, block)).length;
    return count === 1 ? [] : [`${nameOf(block)} has ${count} entries`];
  });
  expect(faults).toEqual([]);
});

test('every entry names a block', () => {
  expect(ENTRIES.filter((entry) => !BLOCKS.some((block) => covers(entry, block)))).toEqual([]);
});

test('every entry names a file that reads its page, or gives a reason', () => {
  const faulty = ENTRIES.filter(({ page, test: file, reason = '' }) =>
    file === undefined
      ? reason.trim() === ''
      : !existsSync(file) || !readFileSync(file, 'utf8').includes(page),
  );
  expect(faulty).toEqual([]);
});

test('no block is missed because of a repeated heading or another name for the shell', () => {
  const missed = guidePages().filter((page) => {
    const fences = pageText(page).match(/^ *```(sh|bash|shell|console)\b/gm) ?? [];
    return fences.length !== BLOCKS.filter((block) => block.page === page).length;
  });
  expect(missed).toEqual([]);
});
