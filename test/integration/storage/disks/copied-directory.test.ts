// What the stamp of a data directory shows after the real tools have copied or changed it.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { isCopy, stampAsOriginal } from '../../../../src/storage/data-directory/rollback-evidence.ts';

const base = mkdtempSync(join(tmpdir(), 'copied-'));
const hasBirthTimes = statSync(base).birthtimeMs > 0;
const START_OF_0_9 = 'touch -d "24 hours ago" view/last-start';
/** `backup` and `backup.tar` are from before the last start. */
const CASES = [
  ['a restart', 'true', false],
  ['a rename', 'mv view moved; mv moved view', false],
  ['a change of the modes', 'chmod -R g+rw view', !hasBirthTimes],
  ['a change of the owner', 'chown -R "$(id -u)" view', !hasBirthTimes],
  ['a start of 0.9.0', START_OF_0_9, false],
  ['a view that was replaced', 'rm view/last-start', false],
  ['an archive', 'rm -r view; tar -xf backup.tar', true],
  ['a copy without its times', 'rm -r view; cp -r backup view', true],
  ['a copy over the directory', 'cp -a backup/. view', true],
  ['a copy whose owner is corrected', 'tar -xf backup.tar; chown -R "$(id -u)" view', true],
];
const directoryOf = (name) => ({ view: join(base, name, 'view') });
const run = (name, script) => execFileSync('sh', ['-ec', script], { cwd: join(base, name) });

beforeAll(async () => {
  for (const [name] of CASES) {
    mkdirSync(directoryOf(name).view, { recursive: true });
    await stampAsOriginal(directoryOf(name));
    run(name, 'cp -a view backup; tar -cf backup.tar view');
  }
  // The times may differ by a second.
  await sleep(1_100);
  for (const [name] of CASES) await stampAsOriginal(directoryOf(name));
  await sleep(1_100);
});
afterAll(() => rmSync(base, { recursive: true }));

test.each(CASES)('after %s (%s), the directory is a copy: %s', async (name, script, expected) => {
  run(name, script);
  expect(await isCopy(directoryOf(name))).toBe(expected);
  await stampAsOriginal(directoryOf(name));
  expect(await isCopy(directoryOf(name))).toBe(false);
});
