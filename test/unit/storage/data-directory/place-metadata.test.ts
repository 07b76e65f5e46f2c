// --metadata-path: a node does not lose its metadata to a forgotten flag or an unmounted disk.

import { cp, mkdir, readdir, readFile, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import {
  claimDataDirectory,
  dataDirectoryOf,
} from '../../../../src/storage/data-directory/data-directory.ts';
import {
  readMetadataLabel,
  readPointer,
  writeMetadataLabel,
  writePointer,
} from '../../../../src/storage/data-directory/metadata-location.ts';
import { placeMetadata } from '../../../../src/storage/data-directory/place-metadata.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { temporaryDirectory } from '../../../support/segment-stores.ts';

const GOLDEN = fileURLToPath(new URL('../../../golden/disks', import.meta.url));
let base: string;
const at = (name: string) => join(base, name);
const directory = () => dataDirectoryOf(base, nodeId(1));
const start = (name?: string) =>
  placeMetadata({ basePath: base, ...(name && { metadataPath: at(name) }) }, nodeId(1), systemRandom);

beforeEach(async () => {
  base = await temporaryDirectory();
  await mkdir(at('fast'));
});
afterEach(() => rm(base, { recursive: true }));

test('the path is remembered, and nothing starts or is created while its disk is unmounted', async () => {
  await expect(start('absent')).rejects.toThrow('does not exist');
  await start('fast');
  await start();
  expect(directory()).toMatchObject({ nats: at('fast/node-1/nats'), view: at('fast/node-1/view') });
  await rename(at('fast'), at('away'));
  await mkdir(at('fast'));
  for (const attempt of [() => start(), () => start('fast'), () => claimDataDirectory(directory())])
    await expect(attempt()).rejects.toThrow('Mount its disk');
  expect(await readdir(at('fast'))).toEqual([]);
});

test('existing metadata has to be moved first, also to a second path', async () => {
  for (const name of ['nats', 'segments']) await mkdir(at(`node-1/${name}`), { recursive: true });
  await expect(start('fast')).rejects.toThrow(`mv ${at('node-1/nats')} ${at('fast/node-1')}`);
  await rename(at('node-1/nats'), at('nats'));
  await expect(start('fast')).rejects.toThrow('node-1 does not exist');
  await mkdir(at('fast/node-1'));
  await start('fast');
  await expect(start('faster')).rejects.toThrow(`is in ${at('fast/node-1')}`);
  await expect(start('.')).rejects.toThrow('Move its nats and view there');
  await rename(at('fast'), at('faster'));
  await start('faster');
  expect(directory().metadata).toBe(at('faster/node-1'));
});

test('the golden pointer and label of version 1 are read and written unchanged', async () => {
  await writePointer(base, readPointer(GOLDEN)!);
  await writeMetadataLabel(base, readMetadataLabel(GOLDEN)!);
  for (const name of ['metadata-path.json', 'metadata-label.json'])
    expect(await readFile(at(name), 'utf8')).toBe(await readFile(join(GOLDEN, name), 'utf8'));
});

test('a copy of the metadata is refused while the original exists, but a second name for it is not', async () => {
  await start('fast');
  await cp(at('fast'), at('copy'), { recursive: true });
  await expect(start('copy')).rejects.toThrow('incomplete or out of date');
  expect(directory().metadata).toBe(at('fast/node-1'));
  await symlink(at('fast'), at('link'));
  await start('link');
  await rename(at('fast'), at('aside'));
  await start('copy');
  expect(directory().metadata).toBe(at('copy/node-1'));
});

test('after an interrupted first move, the operator is not told to move the rest over the copy', async () => {
  for (const name of ['node-1/nats', 'fast/node-1/nats']) await mkdir(at(name), { recursive: true });
  await expect(start('fast')).rejects.toThrow('Delete neither');
});
