import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { openLmdbTables } from '../../../../src/storage/segments/index/lmdb-tables.ts';
import { checkIndex } from '../../../../src/tools/cli/recover/file-checks.ts';

let disk;
beforeEach(() => void (disk = mkdtempSync(join(tmpdir(), 'index-check-'))));
afterEach(() => rmSync(disk, { recursive: true }));

test.each([
  ['shards', 'k'.repeat(18)],
  ['segments', 'k'.repeat(8)],
  ['about', 'sidecar marks'],
])('recover finds damage in the table "%s" of an index', async (table, key) => {
  await openLmdbTables(join(disk, 'index')).close();
  expect(await checkIndex(disk)).toEqual({});
  const tables = openLmdbTables(join(disk, 'index'));
  await tables.write(() => tables[table].put(Buffer.from(key), Buffer.alloc(24, 1)));
  await tables.close();
  expect(await checkIndex(disk)).toEqual({ problem: expect.any(String) });
});
