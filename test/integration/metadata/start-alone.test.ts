// The marker of `predastore node start-alone` counts for one process, and only while it is recent.

import { existsSync } from 'node:fs';
import { rm, utimes, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { startAloneMarker, startAloneReader } from '../../../src/storage/data-directory/rollback-evidence.ts';
import { DAY_MS, systemClock } from '../../../src/base/platform/clock.ts';
import { temporaryDirectory } from '../../support/segment-stores.ts';

let directory, marker;
beforeEach(async () => {
  directory = { path: await temporaryDirectory() };
  marker = startAloneMarker(directory);
  await writeFile(marker, '');
});
afterEach(() => rm(directory.path, { recursive: true }));

test('a marker is valid only for the process that read it', async () => {
  const startsAlone = startAloneReader(directory, systemClock);
  expect([await startsAlone(), await startsAlone()]).toEqual([true, true]);
  expect(await startAloneReader(directory, systemClock)()).toBe(false);
});

test.each([-2, 365])(
  'a restored marker that is dated %d days from now is removed and ignored',
  async (days) => {
    const written = new Date(systemClock.nowMs() + days * DAY_MS);
    await utimes(marker, written, written);
    expect([await startAloneReader(directory, systemClock)(), existsSync(marker)]).toEqual([false, false]);
  },
);
