// `predastore recover` loses no change of a view whose read error passes, and its plan writes no page.

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { dataDirectoryOf } from '../../../../src/storage/data-directory/data-directory.ts';
import { inspectView } from '../../../../src/tools/cli/maintenance/view-report.ts';
import { BadSectors, lastTransactionsOf } from '../../../support/bad-sectors.ts';
import { TestClock } from '../../../support/test-clock.ts';

const clock = new TestClock();
jest.unstable_mockModule('../../../../src/cluster/disks/mirror/restore-mirror.ts', () => ({
  inspectMirror: async () => ({ stream: 'stream', applied: 5, writtenMs: 0, unreadBytes: 0 }),
  restoreMirror: ({ directory: made }) => writeView(made, 5),
}));
const { reviewView } = await import('../../../../src/cluster/node-recovery/review-view.ts');

let base;
let directory;
let path;
let sectors;

async function writeView(place, applied) {
  const view = await View.open({ directory: place, clock, logger });
  await view.adopt('stream');
  await view.apply({ messages: [], applied, safe: applied });
  await view.close();
}

async function recover({ applies = true, disks = [], options = {} } = {}) {
  await clock.advance(1_000);
  const checks = { view: (place) => inspectView(place, logger, { isDryRun: !applies }) };
  const lists = { found: [], steps: [], losses: [] };
  const review = { directory, options, checks, keys: {}, runtime: { clock, logger }, ...lists };
  const { source } = await reviewView(review, { all: disks, descriptions: [] }, { isAlone: true });
  for (const step of applies ? review.steps : []) await step.run();
  return { source, found: review.found.join(), losses: review.losses.join() };
}

async function positionAtStart() {
  const view = await View.open({ directory: directory.view, clock, logger });
  await view.close();
  return view.position.applied;
}

beforeEach(async () => {
  base = mkdtempSync(join(tmpdir(), 'recover-'));
  directory = dataDirectoryOf(base, 1);
  path = join(directory.view, 'view-10.lmdb');
  sectors = new BadSectors();
  await writeView(directory.view, 7);
});

afterEach(() => {
  jest.restoreAllMocks();
  rmSync(base, { recursive: true });
});

describe.each([
  ['no mirror', [], 0],
  ['an older mirror', [{ id: 2, path: 'disk' }], 5],
])('after a recovery beside an unreadable view and %s', (_, disks, replacedUpTo) => {
  let losses;
  let ino;
  beforeEach(async () => {
    ({ ino } = statSync(path));
    sectors.fail(path, lastTransactionsOf(path).last.root);
    ({ losses } = await recover({ disks }));
  });

  test('the start uses that view if the error has passed', async () => {
    sectors.heal();
    expect(await positionAtStart()).toBe(7);
  });

  test('a later recovery finds that view, also after one that met the error again', async () => {
    await recover({ disks });
    sectors.heal();
    const { source, found } = await recover({ disks });
    expect([source, found]).toEqual(['view', expect.stringContaining('a view up to change 7')]);
  });

  test('the start does not wait for that view, and the file stays under one name', async () => {
    expect(await positionAtStart()).toBe(replacedUpTo);
    const inodes = readdirSync(base, { recursive: true }).map((name) => statSync(join(base, name)).ino);
    expect(inodes.filter((one) => one === ino)).toHaveLength(1);
    expect(losses).toContain('revoked access keys');
  });

  test('--replace-view gives that view up permanently', async () => {
    await recover({ disks, options: { replacesView: true } });
    sectors.heal();
    expect(await positionAtStart()).toBe(replacedUpTo);
  });
});

describe('with an unreadable page that holds no data', () => {
  beforeEach(() => sectors.fail(path, lastTransactionsOf(path).before.root));

  test('a plan uses the view, and writes nothing', async () => {
    const bytes = readFileSync(path);
    expect((await recover({ applies: false })).source).toBe('view');
    expect(readFileSync(path).equals(bytes)).toBe(true);
  });

  test('a plan that cannot read around the page says so, and --apply uses the view', async () => {
    sectors.cachedPages = 16;
    const bytes = readFileSync(path);
    await expect(recover({ applies: false })).rejects.toThrow(/holds no data.*Start the node/);
    expect(readFileSync(path).equals(bytes)).toBe(true);
    expect((await recover()).source).toBe('view');
  });
});
