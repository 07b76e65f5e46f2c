// The file of the access log on a disk that is nearly full.

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { spaceAccountsOf } from '../../../../src/base/platform/space-account.ts';
import { JsonLines } from '../../../../src/features/access-log/json-lines.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;
const RECORD = { endedMs: 0, operation: 'ListBuckets', bucket: '', key: '', userAgent: 'x'.repeat(1000) };
let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'json-lines-'));
});

afterEach(async () => {
  jest.restoreAllMocks();
  await rm(directory, { recursive: true });
});

test.each([
  ["a disk of the node stops at the metadata's room until space is free", true, 2],
  ['another disk uses all of it', false, 0],
])('a log on %s', async (_, isShared, lost) => {
  const disk = { totalBytes: 1000 * MIB, availableBytes: 25 * MIB + 1500 };
  jest.spyOn(systemFiles, 'statfs').mockImplementation(async () => ({ ...disk }));
  jest.spyOn(systemFiles, 'identityOf').mockResolvedValue('1:1');
  const parts = { clock: new TestClock(), logger: silentLogger };
  const spaceAccounts = spaceAccountsOf(parts);
  if (isShared) await spaceAccounts.of(systemFiles, directory);
  let dropped = 0;
  const metrics = { counter: () => ({ add: (lines) => (dropped += lines) }) };
  const path = join(directory, 'access.log');
  const log = new JsonLines({ ...parts, path, metrics, spaceAccounts });
  await parts.clock.advance(1);
  for (let line = 0; line < 3; line += 1) {
    log.add(RECORD);
    await parts.clock.advance(1000);
  }
  expect(log.problem).toBe(isShared ? 'its disk is nearly full' : undefined);
  disk.availableBytes = 500 * MIB;
  await parts.clock.advance(5000);
  log.add(RECORD);
  await log.stop();
  await parts.clock.advance(31_000);
  expect(log.problem).toBeUndefined();
  const lines = (await readFile(path, 'utf8')).trim().split('\n');
  expect([lines.length, dropped]).toEqual([4 - lost, lost]);
});
