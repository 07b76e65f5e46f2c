// No read of an index or a view writes to the file system that holds it.

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { openRows } from '../../../../src/metadata/rows/view-tables.ts';
import {
  openLmdbTables,
  openLmdbTablesReadOnly,
} from '../../../../src/storage/segments/index/lmdb-tables.ts';

const KEY = Buffer.from('key');
let folder;

beforeEach(() => void (folder = fs.mkdtempSync(join(tmpdir(), 'lmdb-lock-'))));
afterEach(() => {
  jest.restoreAllMocks();
  fs.rmSync(folder, { recursive: true });
});

function lockOf(file) {
  const { dev, ino } = fs.statSync(file, { bigint: true });
  return `/dev/shm/predastore-locks-${process.geteuid()}/${dev}-${ino}`;
}

/** The files that this process has mapped for writing and shares with others. */
const writableMaps = () =>
  [...fs.readFileSync('/proc/self/maps', 'utf8').matchAll(/ rw-s .* (\/\S+)$/gm)].map(([, path]) => path);

test('the locks are in memory, and the directory has neither a lock nor a link', async () => {
  fs.writeFileSync(join(folder, 'lock.mdb'), '');
  const [index, view] = [openLmdbTables(folder), openRows(join(folder, 'view.lmdb'), ['state'])];
  const maps = writableMaps();
  await Promise.all([index.close(), view.root.close()]);
  expect(maps.filter((path) => path.startsWith(folder))).toEqual([]);
  expect(fs.readdirSync(folder).sort()).toEqual(['data.mdb', 'view.lmdb']);
  for (const name of fs.readdirSync(folder)) expect(maps).toContain(lockOf(join(folder, name)));
});

test('a copy of an open index has its own lock and its own rows', async () => {
  const original = openLmdbTables(join(folder, 'original'));
  fs.cpSync(join(folder, 'original'), join(folder, 'copy'), { recursive: true });
  const copy = openLmdbTables(join(folder, 'copy'));
  await original.transact(() => original.about.put(KEY, KEY));
  expect([original.about.has(KEY), copy.about.has(KEY)]).toEqual([true, false]);
  expect(writableMaps()).toContain(lockOf(join(folder, 'copy/data.mdb')));
  await Promise.all([original.close(), copy.close()]);
});

test('a reader uses the lock of the writer, which an earlier release keeps on the disk', async () => {
  const mapsOfReader = async () => {
    const reader = openLmdbTablesReadOnly(folder);
    const maps = writableMaps();
    await reader.close();
    return maps;
  };
  await openLmdbTables(folder).close();
  const lock = lockOf(join(folder, 'data.mdb'));
  fs.writeFileSync(join(folder, 'lock.mdb'), '');
  expect(await mapsOfReader()).toContain(lock);
  fs.rmSync(lock);
  expect(await mapsOfReader()).toContain(join(folder, 'lock.mdb'));
});

test('an opening removes old locks that no process holds', async () => {
  const used = openLmdbTables(join(folder, 'used'));
  await openLmdbTables(join(folder, 'unused')).close();
  const locks = ['used', 'unused'].map((name) => lockOf(join(folder, name, 'data.mdb')));
  for (const lock of locks) fs.utimesSync(lock, 0, 0);
  jest.spyOn(systemClock, 'monotonicMs').mockReturnValue(systemClock.monotonicMs() + 120_000);
  await openLmdbTables(join(folder, 'next')).close();
  expect(locks.map((lock) => fs.existsSync(lock))).toEqual([true, false]);
  await used.close();
});
