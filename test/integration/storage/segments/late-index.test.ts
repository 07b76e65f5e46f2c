// New shards are acknowledged before the index has them. test/simulation/segments cuts the power at every step of that.

import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { openLmdbTables } from '../../../../src/storage/segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../../../src/storage/segments/index/rebuild-index.ts';
import { liveRows } from '../../../../src/storage/segments/store-inspection.ts';
import { TestClock } from '../../../support/test-clock.ts';
import {
  MASTER_KEY,
  bytesOf,
  hashOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  recordOf,
  store,
  storedBytesOf,
} from '../../../support/segment-stores.ts';

/** A store whose first shard, number 0, has given its sidecar a mark. */
function withStore(options, work) {
  return inTemporaryDirectory(async (parent) => {
    const directory = join(parent, 'store');
    const index = { writes: 0, isFull: false };
    const openIndexTables = (path) => {
      const tables = openLmdbTables(path);
      const write = tables.write.bind(tables);
      tables.write = (change) => {
        index.writes += 1;
        return index.isFull
          ? Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }))
          : write(change);
      };
      return tables;
    };
    const clock = new TestClock();
    const shards = await openStore(directory, { clock, openIndexTables, ...options });
    await store(shards, keyOf(0), 100);
    index.writes = 0;
    let copies = 0;
    /** What a kill would leave now. */
    const killed = async () => {
      const copy = join(parent, String((copies += 1)));
      await cp(directory, copy, { recursive: true });
      return copy;
    };
    try {
      await work({ shards, index, clock, killed });
    } finally {
      await shards.close();
    }
  });
}

async function numbersIn(directory, options) {
  const shards = await openStore(directory, options);
  const keys = await shards.keys(undefined, 1000);
  for (const key of keys) expect(await load(shards, key)).toEqual(bytesOf(key, 100));
  expect((await shards.status()).shards).toBe(keys.length);
  await shards.close();
  return keys.map(({ writeId }) => parseInt(writeId, 16));
}

async function storeAll(shards, numbers) {
  for (const number of numbers) await store(shards, keyOf(number), 100);
}

test('shards that arrive one by one share one index transaction five seconds later', () =>
  withStore({}, async ({ shards, index, clock, killed }) => {
    await storeAll(shards, [1, 2, 3]);
    expect(index.writes).toBe(0);
    expect(await numbersIn(await killed())).toEqual([0, 1, 2, 3]);
    await clock.advance(5000);
    await shards.delete([keyOf(9)]);
    expect(index.writes).toBe(1);
  }));

test('listings include unindexed shards in key order, page by page', () =>
  withStore({}, async ({ shards }) => {
    await storeAll(shards, [2, 4, 9]);
    await shards.delete([keyOf(9)]);
    await storeAll(shards, [5, 1, 3]);
    await store(shards, keyOf(3, 10), 100);
    await store(shards, keyOf(3, 2), 100);
    const all = [keyOf(0), keyOf(1), keyOf(2), keyOf(3), keyOf(3, 2), keyOf(3, 10), keyOf(4), keyOf(5)];
    for (let at = 0; at <= all.length; at += 1) {
      expect(await shards.keys(all[at - 1], 3)).toEqual(all.slice(at, at + 3));
      expect((await shards.list(all[at - 1], 3)).map(({ key }) => key)).toEqual(all.slice(at, at + 3));
    }
  }));

test('the last shard of a full segment survives a crash after the previous transaction cleared the mark', () =>
  withStore(
    { segmentBytesMax: 4096 + 2 * storedBytesOf(100) + 200, lateness: { msMax: 1000, rowsMax: 1 } },
    async ({ shards, killed }) => {
      await storeAll(shards, [1]);
      const begin = (number) =>
        shards.append({ key: keyOf(number), objectHash: Buffer.alloc(32), lengthBytes: 100 });
      const last = await begin(2);
      await (await begin(3)).abort();
      await last.write(bytesOf(keyOf(2), 100));
      await last.commit(Buffer.from('{}'));
      expect(await numbersIn(await killed())).toEqual([0, 1, 2]);
    },
  ));

test('an unwritable index loses nothing, accepts a bounded number of further shards, and catches up', () =>
  withStore({ lateness: { msMax: 1000, rowsMax: 2 } }, async ({ shards, index, clock, killed }) => {
    index.isFull = true;
    await storeAll(shards, [1, 2]);
    await clock.advance(1000);
    await expect(storeAll(shards, [3])).rejects.toMatchObject({ code: 'store-full' });
    await expect(shards.delete([keyOf(1)])).rejects.toMatchObject({ code: 'store-full' });
    expect(await shards.keys(undefined, 9)).toEqual([0, 1, 2].map((number) => keyOf(number)));
    expect(await numbersIn(await killed())).toEqual(expect.arrayContaining([0, 1, 2]));
    index.isFull = false;
    await storeAll(shards, [4]);
    await shards.delete([keyOf(1)]);
    expect(await numbersIn(await killed())).toEqual([0, 2, 4]);
  }));

test('a start syncs the rows that it recovers, because a killed process may not have synced them', () =>
  withStore({}, async ({ shards, killed }) => {
    await storeAll(shards, [1]);
    const open = async (path, mode) => {
      const file = await systemFiles.open(path, mode);
      if (path.endsWith('.idx'))
        file.datasync = () => Promise.reject(Object.assign(new Error('bad'), { code: 'EIO' }));
      return file;
    };
    const copy = await killed();
    await expect(openStore(copy, { files: { ...systemFiles, open } })).rejects.toMatchObject({
      code: 'store-failed',
    });
    expect(await numbersIn(copy)).toEqual([0, 1]);
  }));

test('rebuilding lost metadata from a killed node finds its last shards', () =>
  withStore({}, async ({ shards, killed }) => {
    await storeAll(shards, [1, 2]);
    const options = { masterKey: MASTER_KEY, files: systemFiles, openIndexTables: openLmdbTables };
    const keys = [];
    for await (const { key } of liveRows({ ...options, directory: await killed() })) keys.push(key);
    expect(keys).toEqual([0, 1, 2].map((number) => keyOf(number)));
  }));

test('corrupt marks refuse the start, and a new index has every shard', () =>
  withStore({}, async ({ shards, killed }) => {
    await storeAll(shards, [1, 2]);
    const directory = await killed();
    const tables = openLmdbTables(join(directory, 'index'));
    const name = Buffer.from('sidecar marks');
    const row = tables.about.get(name);
    const marks = Buffer.from(row.subarray(0, row.length));
    marks[marks.length - 7] ^= 1;
    await tables.write(() => tables.about.put(name, marks));
    await tables.close();
    await expect(openStore(directory)).rejects.toMatchObject({ code: 'store-damaged' });
    const parts = { files: systemFiles, openIndexTables: openLmdbTables, logger: silentLogger };
    await rebuildIndex({ ...parts, directory, masterKey: MASTER_KEY });
    expect(await numbersIn(directory)).toEqual([0, 1, 2]);
  }));

test('a store that is closed has all shards in its index, also after a full segment met a full disk', () =>
  withStore({ segmentBytesMax: 4096 + 2 * storedBytesOf(100) }, async ({ shards, index, clock, killed }) => {
    await storeAll(shards, [1]);
    await (await shards.append({ key: keyOf(2), objectHash: Buffer.alloc(32), lengthBytes: 100 })).abort();
    index.isFull = true;
    await clock.advance(5000);
    index.isFull = false;
    await shards.close();
    const tables = openLmdbTables(join(await killed(), 'index'));
    expect([...tables.shards.keys(undefined)]).toHaveLength(2);
    await tables.close();
  }));

test('a rebuilt shard waits for the index only if it replaces a row', () =>
  withStore({}, async ({ shards, index, killed }) => {
    const rebuild = async (key) => {
      const writer = await shards.append({ key, objectHash: hashOf(key), lengthBytes: 100, replaces: true });
      await writer.write(bytesOf(key, 100));
      await writer.commit(recordOf(key));
    };
    await rebuild(keyOf(0));
    expect(index.writes).toBe(1);
    await rebuild(keyOf(1));
    expect(index.writes).toBe(1);
    expect(await numbersIn(await killed())).toEqual([0, 1]);
  }));
