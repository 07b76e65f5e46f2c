// Runs every row of "Messages of success" on real nodes against an empty selection, objects under a disabled KMS
// key, and lost objects. No command may claim more than holds, or damage a good copy. The tests build on each other.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { ROWS } from '../../support/success-messages/rows.ts';
import { Scenes, STATES, WAIT_MS } from '../../support/success-messages/scenes.ts';

jest.setTimeout(3 * WAIT_MS);
const scenes = new Scenes();

beforeAll(() => scenes.setUp());
afterAll(() => scenes.close());

test('the rows are those of the page', () => {
  const page = readFileSync('docs/internals/reliability.md', 'utf8');
  const [, table] = /## Messages of success.*?\| -[^\n]*\n(.*?)\n\n/s.exec(page);
  const rows = table.split('\n').map((line) => line.split('|')[1].trim());
  expect(Object.keys(ROWS).sort()).toEqual(rows.sort());
});

describe.each(STATES)('%s', (state) => {
  beforeAll(() => scenes.enter(state));

  test.each(Object.entries(ROWS))('%s', async (_row, checks) => {
    for (const check of checks) {
      const { code, stdout, stderr } = await check.run(scenes, state);
      expect(`${code}: ${stdout}${stderr}`).toMatch(check[state]);
    }
  });

  test('the good copies are intact', async () => {
    expect(await scenes.damagedCopies(state)).toEqual([]);
    if (state === 'sealed') expect(await scenes.unseal()).toBe(true);
  });
});
