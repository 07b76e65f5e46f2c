import { mkdir, mkdtemp, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TimeFile } from '../../../../src/cluster/time/time-file.ts';
import { dataDirectoryOf } from '../../../../src/storage/data-directory/data-directory.ts';

const provenMs = 1_700_000_000_000;
const SAVED = { provenMs, gaps: [{ endMs: 1_699_000_000_000, lengthMs: 60_000, plausibleMs: 60_000 }] };
const GOLDEN = new URL('../../../golden/trusted-time/trusted-time-v1.json', import.meta.url);
let base, directory, path, file;

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'time-file-'));
  directory = dataDirectoryOf(base, 1);
  await mkdir(directory.view, { recursive: true });
  path = join(directory.path, 'trusted-time');
  file = new TimeFile(directory, silentLogger);
});
afterEach(() => rm(base, { recursive: true }));

test('version 1 is written and read as in the golden sample', async () => {
  await file.write(SAVED);
  expect(await readFile(path, 'utf8')).toBe(await readFile(GOLDEN, 'utf8'));
  expect(await file.read()).toMatchObject(SAVED);
});

test('an empty file from below cluster version 5 still has the proven time', async () => {
  await writeFile(path, '');
  await utimes(path, new Date(provenMs), new Date(provenMs));
  expect([await readFile(path, 'utf8'), await file.read()]).toEqual(['', { provenMs, gaps: [] }]);
});

test('a changed digit does not advance the time', async () => {
  await writeFile(path, (await readFile(GOLDEN, 'utf8')).replace('17000', '19000'));
  await utimes(path, new Date(provenMs), new Date(provenMs));
  expect(await file.read()).toEqual({ provenMs, gaps: [] });
});

test('the first start after an upgrade continues from the time at which the node last ran', async () => {
  expect(await file.read()).toBeUndefined();
  const view = join(directory.view, 'view-10.lmdb');
  await writeFile(view, '');
  await utimes(view, new Date(provenMs), new Date(provenMs));
  expect(await file.read()).toEqual({ provenMs, gaps: [] });
});
