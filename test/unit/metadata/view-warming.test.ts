// After a start the view is read once, where there is memory for it.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { warmView } from '../../../src/metadata/view/view-maintenance.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';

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
