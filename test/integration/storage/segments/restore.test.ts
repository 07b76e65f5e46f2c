// A data directory that goes back in time: a backup, a clone, or a snapshot with the memory of the process.

import { cp, readFile, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { openLmdbTables } from '../../../../src/storage/segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../../../src/storage/segments/index/rebuild-index.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { Chance } from '../../../simulation/chance.ts';
import {
  FAST_DISK,
  MASTER_KEY,
  bytesOf,
  hashOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  store,
} from '../../../support/segment-stores.ts';

const SECRET = 'written after the backup. ';
/** An inline shard, and one of several windows. */
const LENGTHS = [4096, 600_000];

/** Writes shards and records full of `fill`, and returns the files of all segments. */
async function writeAll(directory, fill, options = {}) {
  const shards = await openStore(directory, options);
  for (const [at, lengthBytes] of LENGTHS.entries()) {
    const key = keyOf(10 + at);
    const writer = await shards.append({ key, objectHash: hashOf(key), lengthBytes });
    await writer.write(Buffer.alloc(lengthBytes, fill));
    await writer.commit(Buffer.alloc(200, fill));
  }
  expect(await load(shards, keyOf(1))).toEqual(bytesOf(keyOf(1), 100));
  await shards.close();
  const names = (await readdir(join(directory, 'segments'))).sort();
  return Promise.all(names.map((name) => readFile(join(directory, 'segments', name))));
}

function withBackup(work) {
  return inTemporaryDirectory(async (parent) => {
    const [directory, backup] = [join(parent, 'store'), join(parent, 'backup')];
    const shards = await openStore(directory);
    await store(shards, keyOf(1), 100);
    await shards.close();
    await cp(directory, backup, { recursive: true });
    await work(directory, backup);
  }, FAST_DISK);
}

/** With a repeated key and nonce, the XOR of two ciphertexts is the XOR of their plaintexts. */
function revealsSecret(files, otherFiles) {
  expect(otherFiles.map(({ length }) => length)).toEqual(files.map(({ length }) => length));
  return files.some((file, at) => file.map((byte, offset) => byte ^ otherFiles[at][offset]).includes(SECRET));
}

test('a restored backup starts, and repeats no nonce of what was written after the backup', () =>
  withBackup(async (directory, backup) => {
    const lost = await writeAll(directory, SECRET);
    await rm(directory, { recursive: true });
    await cp(backup, directory, { recursive: true });
    expect(revealsSecret(lost, await writeAll(directory, 0))).toBe(false);
  }));

test('the state file of another store is refused by a start and by a rebuild, and no file is removed', () =>
  withBackup(async (directory, backup) => {
    await writeAll(directory, SECRET);
    await rm(backup, { recursive: true });
    await (await openStore(backup)).close();
    await cp(join(backup, 'state'), join(directory, 'state'));
    const refusal = { code: 'store-damaged', message: expect.stringContaining('belongs to store') };
    await expect(openStore(directory)).rejects.toMatchObject(refusal);
    const parts = { files: systemFiles, openIndexTables: openLmdbTables, logger: silentLogger };
    await expect(rebuildIndex({ directory, masterKey: MASTER_KEY, ...parts })).rejects.toMatchObject(refusal);
    expect((await readdir(join(directory, 'segments'))).length).toBeGreaterThanOrEqual(4);
  }));

test('two copies whose random generators have the same state repeat no nonce', () =>
  withBackup(async (directory, clone) => {
    const first = await writeAll(directory, SECRET, { random: new Chance(1) });
    const second = await writeAll(clone, 0, { random: new Chance(1) });
    const saltOf = (files) => files.at(-1).subarray(112, 128);
    expect(saltOf(second)).toEqual(saltOf(first));
    expect(revealsSecret(first, second)).toBe(false);
  }));

test.each([[['state']], [['index']], [['state', 'index']]])(
  'a node whose %j was rolled back starts and keeps its newer shards',
  (names) =>
    withBackup(async (directory, backup) => {
      await writeAll(directory, SECRET);
      for (const name of names) await cp(join(backup, name), join(directory, name), { recursive: true });
      const node = await DiskNode.create();
      await cp(directory, node.path(1), { recursive: true });
      await node.start();
      const shards = node.store;
      await store(shards, keyOf(2), 100);
      for (const number of [1, 2, 10, 11]) expect((await shards.verify(keyOf(number))).kind).toBe('whole');
      await node.close();
    }),
);
