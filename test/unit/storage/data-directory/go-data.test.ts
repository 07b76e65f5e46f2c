// A data directory of the Go version: never taken for an empty one.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../../src/storage/data-directory/data-directory.ts';
import { rejectGoData } from '../../../../src/storage/data-directory/go-data.ts';

let base: string;
beforeEach(async () => (base = await mkdtemp(join(tmpdir(), 'go-data-'))));
afterEach(async () => rm(base, { recursive: true }));

const start = (id = 1): Promise<void> => rejectGoData(base, dataDirectoryOf(base, nodeId(id)));
const files = async (directory: string, ...names: readonly string[]): Promise<void> => {
  await mkdir(join(base, directory), { recursive: true });
  for (const name of names) await writeFile(join(base, directory, name), '');
};

test.each([
  ['node-2', ['state.json', '00000001.seg', 'db']],
  ['node-3', ['raft.db']],
  ['distributed/nodes/node-1', ['anything']],
])('%s with %j is named, and so is the page that helps', async (directory, names) => {
  await files(directory, ...names);
  await expect(start()).rejects.toMatchObject({ code: 'invalid-config' });
  await expect(start()).rejects.toThrow(directory);
  await expect(start()).rejects.toThrow(/docs\/guide\/from-go-predastore\.md .* --beside-go-data/);
});

test('an empty directory, unrelated files and our own nodes are accepted', async () => {
  await expect(rejectGoData(join(base, 'absent'), dataDirectoryOf(base, nodeId(1)))).resolves.toBeUndefined();
  await files('node-2/segments', 'state', '1.seg');
  await files('node-3', 'state.json');
  await files('', 'README');
  await expect(start()).resolves.toBeUndefined();
});

test('a node that has run here before starts next to data of the Go version', async () => {
  await files('node-2', 'state.json', 'db');
  await files('node-1/segments', 'state');
  await expect(start(1)).resolves.toBeUndefined();
  await expect(start(4)).rejects.toThrow('node-2');
});
