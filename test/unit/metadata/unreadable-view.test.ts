// A view with a bad sector is found by ordinary reads, before a lookup in its memory map ends the process.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemFiles } from '../../../src/base/platform/files.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { ViewMaintenance } from '../../../src/metadata/view/view-maintenance.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { inspectView } from '../../../src/tools/cli/maintenance/view-report.ts';
import { TestClock } from '../../support/test-clock.ts';

const BAD_OFFSET = 3 * 4096;
let place;
let view;

beforeEach(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'unreadable-'));
  place = { directory, clock: new TestClock(), logger: silentLogger, followsCleanStop: true };
  view = await View.open(place);
  await view.adopt('stream');
});

afterEach(async () => {
  jest.restoreAllMocks();
  await view.close();
  rmSync(place.directory, { recursive: true });
});

function failReads(times) {
  const open = systemFiles.open.bind(systemFiles);
  jest.spyOn(systemFiles, 'open').mockImplementation(async (path, mode) => {
    const file = await open(path, mode);
    const pread = file.pread.bind(file);
    file.pread = async (into, at) => {
      if (at <= BAD_OFFSET && BAD_OFFSET < at + into.length && times-- > 0)
        throw Object.assign(new Error('EIO: injected'), { code: 'EIO' });
      return pread(into, at);
    };
    return file;
  });
}

test.each([
  ['a bad sector moves aside a view that can be filled again', Infinity, '', 1],
  ['a single error does not', 1, 'stream', 0],
])('at the start, %s', async (_, times, stream, aside) => {
  await view.close();
  failReads(times);
  view = await View.open({ ...place, findReplacement: async () => 'empty' });
  const damaged = readdirSync(place.directory).filter((name) => name.startsWith('damaged-'));
  expect([view.stream, damaged.length]).toEqual([stream, aside]);
});

test('a view without a replacement stays, also when it is inspected, and opens once the error has passed', async () => {
  await view.close();
  failReads(4);
  await expect(View.open(place)).rejects.toThrow(/cannot read .*view-10.lmdb.*predastore recover/);
  expect((await inspectView(place.directory, 1)).unusable).toContain('the disk cannot read');
  view = await View.open(place);
  expect([view.stream, readdirSync(place.directory)]).toEqual(['stream', ['view-10.lmdb']]);
});

test('a restored view takes the place of one with a bad sector', async () => {
  await view.close();
  failReads(2);
  const findReplacement = async (inside) => {
    const restored = await View.open(inside);
    await restored.adopt('restored');
    await restored.close();
    return 'written';
  };
  view = await View.open({ ...place, findReplacement });
  expect(view.stream).toBe('restored');
  expect(readdirSync(place.directory).sort()).toEqual([expect.stringMatching(/^damaged-/), 'view-10.lmdb']);
});

test('the daily check has a view with a bad sector replaced, visits no page, and lets it serve meanwhile', async () => {
  const visit = jest.spyOn(view, 'check');
  failReads(Infinity);
  await new ViewMaintenance({ ...place, view }).check(new AbortController().signal);
  expect(view.damage).toContain(`The disk cannot read ${view.path}`);
  expect(view.unusable).toBeUndefined();
  expect(visit).not.toHaveBeenCalled();
});
