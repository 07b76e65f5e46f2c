// Only a bad sector in a page that the real LMDB uses counts against its file.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { open } from 'lmdb';
import { areInFreePages } from '../../../../src/base/platform/lmdb-pages.ts';
import { readIndex } from '../../../../src/storage/segments/index/read-index.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;
const TABLES = ['small', 'large', 'empty'];
const BLOCK_BYTES = 4096;
let directory;
beforeAll(() => void (directory = mkdtempSync(join(tmpdir(), 'lmdb-pages-'))));
afterAll(() => rmSync(directory, { recursive: true }));

function openTables(path, pageSize) {
  const root = open({ path, pageSize, noSync: true, overlappingSync: false, ...BINARY });
  return { root, tables: TABLES.map((name) => root.openDB({ name, ...BINARY })) };
}

/** Long keys make the trees deep, and large values take overflow pages. */
async function change({ root, tables }, chance, rounds) {
  for (let round = 0; round < rounds; round += 1)
    await root.childTransaction(() => {
      for (let count = 0; count < 40; count += 1) {
        const isLarge = chance.chance(0.05);
        const key = Buffer.from(String(chance.integer(0, isLarge ? 10 : 400)).padEnd(300));
        const table = tables[isLarge ? 1 : 0];
        if (chance.chance(0.2)) void table.remove(key);
        else void table.put(key, Buffer.alloc(chance.integer(1, isLarge ? 20_000 : 100), round));
      }
    });
}

const rowsOf = ({ tables }) =>
  tables.map((table) => [...table.getRange()].map(({ key, value }) => key + value.toString('base64')));

function fileOf(bytes, badPositions) {
  return {
    pread: async (into, at) => {
      if (badPositions.some((bad) => at <= bad && bad < at + into.length))
        throw Object.assign(new Error('EIO: injected'), { code: 'EIO' });
      return bytes.copy(into, 0, Math.min(at, bytes.length));
    },
    sizeBytes: async () => bytes.length,
    close: async () => undefined,
  };
}

async function createFile(name, pageSize) {
  const path = join(directory, `${name}.lmdb`);
  const store = openTables(path, pageSize);
  await change(store, new SeededChance(name), 20);
  const trees = [
    store.root.getStats().free,
    store.root.getStats(),
    ...store.tables.map((one) => one.getStats()),
  ];
  const usedPages = trees.reduce(
    (sum, tree) => sum + tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages,
    2,
  );
  const rows = rowsOf(store);
  await store.root.close();
  const bytes = readFileSync(path);
  const [used, free] = [[], []];
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES)
    ((await areInFreePages(fileOf(bytes, [at]), [at])) ? free : used).push(at);
  return { bytes, rows, used, free, usedPages };
}

test.each([4096, 16_384])(
  'with pages of %i bytes, LMDB needs exactly those that are not free',
  async (size) => {
    const { bytes, rows, used, free, usedPages } = await createFile(`pages-${size}`, size);
    expect(used.length * BLOCK_BYTES).toBe(usedPages * size);
    expect(free.length).toBeGreaterThan(10);
    for (const at of free) bytes.fill(0xff, at, at + BLOCK_BYTES);
    writeFileSync(join(directory, `copy-${size}.lmdb`), bytes);
    const copy = openTables(join(directory, `copy-${size}.lmdb`), size);
    expect(rowsOf(copy)).toEqual(rows);
    await change(copy, new SeededChance('further'), 5);
    await copy.root.close();
  },
);

test('no page counts as free if the trees are corrupt', async () => {
  const { bytes, used, free } = await createFile('corrupt', 4096);
  for (const at of used.slice(2)) bytes.fill(0xff, at + 20, at + BLOCK_BYTES);
  expect(await areInFreePages(fileOf(bytes, []), [free[0]])).toBe(false);
});

test('an index counts as unreadable only for a bad sector in a used page', async () => {
  const { bytes, used, free } = await createFile('index', 4096);
  const problemWith = (bad) => readIndex({ open: async () => fileOf(bytes, bad) }, '/disk');
  expect(await problemWith(free.slice(0, 3))).toBeUndefined();
  for (const at of [used[0], used[2], used.at(-1)])
    expect(await problemWith([free[0], at])).toBe('/disk/index/data.mdb cannot be read (EIO: injected)');
});
