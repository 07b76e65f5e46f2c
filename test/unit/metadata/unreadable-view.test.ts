// A view with a bad sector is found by ordinary reads, before a lookup in its memory map ends the process.
// It keeps its name until a verified view replaces it.

import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { openWhenReadable } from '../../../src/metadata/recovery/unreadable-view.ts';
import { ViewMaintenance } from '../../../src/metadata/view/view-maintenance.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { inspectView } from '../../../src/tools/cli/maintenance/view-report.ts';
import { BadSectors, lastTransactionsOf } from '../../support/bad-sectors.ts';
import { TestClock } from '../../support/test-clock.ts';

const FILE = 'view-10.lmdb';
const DAMAGED = expect.stringMatching(/^damaged-\d+-view-10\.lmdb$/);
let place;
let path;
let view;
let sectors;

const names = () => readdirSync(place.directory).sort();
const advance = (applied) => view.apply({ messages: [], applied, safe: applied });
const failRoot = (file = path, times) => sectors.fail(file, lastTransactionsOf(file).last.root, times);
const openInCluster = () => View.open({ ...place, findReplacement: async () => 'empty' });

beforeEach(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'unreadable-'));
  place = { directory, clock: new TestClock(), logger: silentLogger, followsCleanStop: true };
  path = join(directory, FILE);
  sectors = new BadSectors();
  view = await View.open(place);
  await view.adopt('stream');
  await advance(7);
  await view.close();
});

afterEach(async () => {
  jest.restoreAllMocks();
  await view.close();
  rmSync(place.directory, { recursive: true });
});

test('a single error at the start has no effect', async () => {
  failRoot(path, 1);
  view = await openInCluster();
  expect([view.position.applied, names()]).toEqual([7, [FILE]]);
});

describe.each([
  ['a bad sector', () => failRoot()],
  ['a corrupt meta page', () => writeFileSync(path, readFileSync(path).fill(0, 0, 4096))],
])('a view with %s', (_, damage) => {
  test('stays while a temporary one is filled, and the next start tries it again', async () => {
    const intact = readFileSync(path);
    damage();
    view = await openInCluster();
    await view.adopt('stream');
    await advance(3);
    expect([view.openingFailure.problem, view.isDurable]).toEqual([expect.stringContaining(path), false]);
    await view.close();
    expect((await inspectView(place.directory, silentLogger, { isDryRun: true })).unusable).toContain(path);
    expect(names()).toEqual([FILE]);
    sectors.heal();
    writeFileSync(path, intact);
    view = await openInCluster();
    expect([view.position.applied, view.openingFailure]).toEqual([7, undefined]);
  });

  test('is kept under another name when the temporary one is installed', async () => {
    damage();
    view = await openInCluster();
    await advance(8);
    await view.install();
    await advance(9);
    expect([view.path, view.isDurable]).toEqual([path, true]);
    await view.close();
    view = await openInCluster();
    expect([view.position.applied, names()]).toEqual([9, [DAMAGED, FILE]]);
  });
});

test('a view without a replacement stays, also when it is inspected', async () => {
  failRoot();
  await expect(View.open(place)).rejects.toThrow(/cannot read .*view-10.lmdb.*predastore recover/);
  expect(await inspectView(place.directory, silentLogger, { isDryRun: true })).toMatchObject({
    unreadable: { path },
  });
  expect(names()).toEqual([FILE]);
});

test('a start without a replacement says why it waits, and goes on when the error has passed', async () => {
  failRoot();
  const reasons = [];
  const clock = { monotonicMs: () => 0, sleep: async () => reasons.length === 3 && sectors.heal() };
  const wait = { connection: { nats: { isClosed: () => false } }, onWaiting: (why) => reasons.push(why) };
  view = await openWhenReadable({ ...place, clock, findReplacement: async () => 'none' }, wait);
  expect(reasons).toEqual(Array(3).fill(expect.stringContaining(`the disk cannot read ${path}`)));
  expect(view.position.applied).toBe(7);
});

test('a restored view takes the place of one with a bad sector', async () => {
  failRoot();
  const findReplacement = async (inside) => {
    const restored = await View.open(inside);
    await restored.adopt('restored');
    await restored.close();
    return 'written';
  };
  view = await View.open({ ...place, findReplacement });
  expect([view.stream, names()]).toEqual(['restored', [DAMAGED, FILE]]);
});

test('the view of an earlier version does not replace one that cannot be read', async () => {
  copyFileSync(path, join(place.directory, 'view-9.lmdb'));
  failRoot();
  await expect(View.open(place)).rejects.toThrow(/cannot read/);
  expect(names()).toEqual([FILE, 'view-9.lmdb']);
});

describe('a view that release 0.8.0 has moved aside for an empty one', () => {
  const asideAt = (ms) => join(place.directory, `damaged-${ms}-${FILE}`);
  async function moveAside(ms, { stream = 'stream', applied = 0 } = {}) {
    const hidden = join(place.directory, 'hidden');
    renameSync(path, hidden);
    view = await View.open(place);
    await view.adopt(stream);
    if (applied > 0) await advance(applied);
    await view.close();
    renameSync(hidden, asideAt(ms));
  }

  test.each(['stream', ''])('returns if the empty one follows "%s"', async (stream) => {
    await moveAside(1, { stream });
    view = await View.open(place);
    expect([view.position.applied, view.path, names()]).toEqual([7, path, [FILE]]);
  });

  test('is reported by an inspection, which renames nothing', async () => {
    await moveAside(1);
    const report = await inspectView(place.directory, silentLogger, { isDryRun: true });
    expect([report.applied, report.setAsideAs, report.unusable]).toEqual([7, asideAt(1), undefined]);
    expect(names()).toEqual([DAMAGED, FILE]);
  });

  test('returns rather than later files that are empty or corrupt', async () => {
    await moveAside(1);
    copyFileSync(path, asideAt(2));
    writeFileSync(asideAt(3), 'not a view');
    view = await View.open(place);
    expect(view.position.applied).toBe(7);
  });

  test('is tried again while it cannot be read', async () => {
    await moveAside(1);
    failRoot(asideAt(1));
    view = await openInCluster();
    expect(view.openingFailure.readError.path).toBe(path);
    await view.close();
    sectors.heal();
    view = await openInCluster();
    expect(view.position.applied).toBe(7);
  });

  test.each([
    ['has records', { applied: 2 }, 2],
    ['follows another stream', { stream: 'later' }, 0],
  ])('stays aside if the new one %s', async (_, other, applied) => {
    await moveAside(1, other);
    view = await View.open(place);
    expect([view.position.applied, names()]).toEqual([applied, [DAMAGED, FILE]]);
  });
});

test('the daily check has a view with a bad sector replaced, visits no page, and lets it serve meanwhile', async () => {
  view = await View.open(place);
  const visit = jest.spyOn(view, 'check');
  failRoot();
  await new ViewMaintenance({ ...place, view }).check(new AbortController().signal);
  expect(view.damage).toContain(`The disk cannot read ${view.path}`);
  expect(view.unusable).toBeUndefined();
  expect(visit).not.toHaveBeenCalled();
});
