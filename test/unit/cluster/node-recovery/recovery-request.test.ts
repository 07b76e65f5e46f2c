// The request that `predastore recover --apply` leaves for the next start.

import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../../src/storage/data-directory/data-directory.ts';
import {
  awaitedMembers,
  readRecoveryRequest,
  recoveryFile,
} from '../../../../src/cluster/node-recovery/recovery-request.ts';
import { temporaryDirectory } from '../../../support/segment-stores.ts';

let base, directory, file;

beforeEach(async () => {
  base = await temporaryDirectory();
  directory = dataDirectoryOf(base, nodeId(1));
  file = recoveryFile(directory, 'request');
  await cp(new URL('../../../golden/recovery/request-v1.json', import.meta.url), file);
});
afterEach(() => rm(base, { recursive: true }));

test('the golden sample of version 1 is read', async () => {
  expect(await readRecoveryRequest(directory)).toMatchObject({
    isRebuild: true,
    without: [3],
    backup: { isChosen: true },
  });
});

test('the request of an earlier release that names an outdated mirror is read', async () => {
  await cp(new URL('../../../golden/recovery/request-v1-outdated-mirror.json', import.meta.url), file);
  expect(await readRecoveryRequest(directory)).toMatchObject({ isPrepared: true });
});

test('the golden sample with scanned disks is read', async () => {
  await cp(new URL('../../../golden/recovery/request-v1-scan.json', import.meta.url), file);
  expect(await readRecoveryRequest(directory)).toMatchObject({ scan: { disks: [1, 2] } });
});

test.each([
  [[], [1, 2, 3, 4, 5]],
  [[6], [1, 2, 3, 4, 5]],
  [
    [2, 5],
    [1, 3, 4],
  ],
  [[2, 3, 5], undefined],
])('without the nodes %j, a recovery of five members awaits the votes of %j', async (without, ids) => {
  const request = { ...JSON.parse(await readFile(file, 'utf8')), without };
  await writeFile(file, JSON.stringify(request));
  const members = [1, 2, 3, 4, 5].map((id) => ({ id, storage: {} }));
  expect((await awaitedMembers(directory, members, request.writtenMs))?.map(({ id }) => id)).toEqual(ids);
});

test('another version is refused with the remedy', async () => {
  await writeFile(file, JSON.stringify({ ...JSON.parse(await readFile(file, 'utf8')), v: 2 }));
  await expect(readRecoveryRequest(directory)).rejects.toThrow('Run `predastore recover --apply` again');
});
