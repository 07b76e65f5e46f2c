// After a start and before each check, the view is read in one pass, where there is memory for it.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { systemFiles } from '../../../src/base/platform/files.ts';
import { ViewMaintenance, warmView } from '../../../src/metadata/view/view-maintenance.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { TestClock } from '../../support/test-clock.ts';

const BYTES = 2_500_000;
let folder;
let options;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'warming-'));
  const path = join(folder, 'rows.lmdb');
  writeFileSync(path, Buffer.alloc(BYTES));
  options = { path, logger: silentLogger, signal: new AbortController().signal };
});

afterAll(() => rmSync(folder, { recursive: true }));

test('the whole view is read into the page cache', async () => expect(await warmView(options)).toBe(BYTES));

test('nothing is read if it would evict the rest of the page cache', async () => {
  expect(await warmView({ ...options, freeBytes: () => BYTES })).toBe(0);
  expect(await warmView({ ...options, freeBytes: () => 2 * BYTES })).toBe(BYTES);
});

test('warming stops if the view is unreadable or the node closes', async () => {
  expect(await warmView({ ...options, path: `${options.path}.gone` })).toBe(0);
  expect(await warmView({ ...options, signal: AbortSignal.abort() })).toBe(0);
});

test.each(['checkAtStart', 'check'])('%s reads the file before it visits the pages', async (method) => {
  const opened = jest.spyOn(systemFiles, 'open');
  const opensAtCheck = [];
  const check = async () => void opensAtCheck.push(opened.mock.calls.length);
  const view = { path: options.path, usedBytes: BYTES, check };
  await new ViewMaintenance({ view, clock: new TestClock(), logger: silentLogger })[method](options.signal);
  opened.mockRestore();
  expect(opensAtCheck).toEqual([1]);
});
