// The rows of an import's journal keep opening, with and without the history in which they were written.

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { open } from 'lmdb';
import { Journal } from '../../../../src/tools/cli/store/import/journal.ts';

test('a stored row predates every history but its own', async () => {
  const rows = JSON.parse(await readFile('test/golden/import/journal-settings-v1.json', 'utf8'));
  const directory = await mkdtemp(join(tmpdir(), 'journal-'));
  const root = open({ path: directory, noSubdir: false });
  const table = root.openDB({ name: 'settings', encoding: 'json' });
  for (const [name, row] of Object.entries(rows)) await table.put(name, row);
  await root.close();
  const journal = await Journal.open(directory);
  try {
    const outdatedIn = (history) => {
      journal.follow(history);
      return ['policy', 'cors'].filter((name) => journal.predatesRecovery(journal.setting('photos', name)));
    };
    const histories = [undefined, rows['photos/policy'].history, 'later'];
    expect(histories.map(outdatedIn)).toEqual([[], ['cors'], ['policy', 'cors']]);
    expect(journal.setting('photos', 'policy').earlier).toEqual(['a']);
  } finally {
    await journal.close();
    await rm(directory, { recursive: true });
  }
});
