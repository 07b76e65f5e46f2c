// Only a page that holds data counts against a view.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { areInFreePages } from '../../../src/base/platform/lmdb-pages.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { canBeOpened } from '../../../src/metadata/view/view-file.ts';
import { ViewMaintenance } from '../../../src/metadata/view/view-maintenance.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { inspectView } from '../../../src/tools/cli/maintenance/view-report.ts';
import { BadSectors, lastTransactionsOf } from '../../support/bad-sectors.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';
import { TestClock } from '../../support/test-clock.ts';

const PAGE = 4096;
const { signal } = new AbortController();
let place;
let path;
let view;
let sectors;
let digest;
let sample;

/** Values of these sizes need leaves, branches, and overflow values of one and of several pages. */
function write(round) {
  return view.update((tables) => {
    for (let row = 0; row < 50; row += 1) {
      const key = Buffer.from(`key ${(row * 7 + round * 53) % 400}`);
      tables.holders.set(key, Buffer.alloc([300, 900, 3_000, 13_000][row % 23] ?? 500, round + row));
    }
    return { position: { applied: round, safe: round } };
  });
}

function newPlace() {
  place = {
    directory: mkdtempSync(join(memoryDirectory(), 'unreadable-')),
    clock: new TestClock(),
    logger: silentLogger,
  };
  path = join(place.directory, 'view-10.lmdb');
}

beforeAll(async () => {
  newPlace();
  view = await View.open(place);
  await view.adopt('stream');
  for (let round = 1; round <= 4; round += 1) await write(round);
  ({ digest } = view);
  await view.close();
  sample = readFileSync(path);
  rmSync(place.directory, { recursive: true });
});

beforeEach(() => {
  newPlace();
  writeFileSync(path, sample);
  sectors = new BadSectors();
});

afterEach(async () => {
  jest.restoreAllMocks();
  await view.close();
  rmSync(place.directory, { recursive: true });
});

async function expectIntact() {
  view = await View.open(place);
  await view.check(signal);
  expect([view.digest, view.damage, view.position.applied]).toEqual([digest, undefined, 4]);
  await write(5);
  await view.close();
  view = await View.open(place);
  await view.check(signal);
  expect([view.damage, view.position.applied]).toEqual([undefined, 5]);
  expect(readdirSync(place.directory)).toEqual(['view-10.lmdb']);
}

async function freePages() {
  const bytes = readFileSync(path);
  const file = { pread: async (into, at) => bytes.copy(into, 0, at) };
  const free = [];
  for (let page = 2; page < bytes.length / PAGE; page += 1)
    if (await areInFreePages(file, [page * PAGE])) free.push(page);
  return free;
}

test.each([1, 16])(
  'starts rewrite all free pages without a loss, if the cache reads %i at once',
  async (unit) => {
    sectors.cachedPages = unit;
    const free = await freePages();
    expect(free).toContain(lastTransactionsOf(path).before.root);
    for (let at = 0; at < free.length; at += 16) {
      for (const page of free.slice(at, at + 16)) sectors.fail(path, page);
      expect(await canBeOpened(path)).toBe(true);
    }
    const bytes = readFileSync(path);
    expect(free.filter((page) => bytes.subarray(page * PAGE, (page + 1) * PAGE).some(Boolean))).toEqual([]);
    await expectIntact();
  },
);

test('an unreadable page with data counts, and nothing is written', async () => {
  const bytes = readFileSync(path);
  const { last, before } = lastTransactionsOf(path);
  const free = await freePages();
  const used = Array.from({ length: bytes.length / PAGE }, (_, page) => page).filter(
    (page) => page > 1 && !free.includes(page),
  );
  for (const pages of [[last.meta], [0, 1], [last.root, before.root], [used[0]], [used.at(-1)]]) {
    sectors.heal();
    for (const page of pages) sectors.fail(path, page);
    await expect(canBeOpened(path)).rejects.toThrow(/cannot read/);
  }
  expect(readFileSync(path).equals(bytes)).toBe(true);
});

test('no page counts as free if a tree is corrupt', async () => {
  const bytes = readFileSync(path);
  const { last, before } = lastTransactionsOf(path);
  bytes.copy(bytes, last.root * PAGE, before.root * PAGE, (before.root + 1) * PAGE);
  writeFileSync(path, bytes);
  sectors.fail(path, before.root);
  await expect(canBeOpened(path)).rejects.toThrow(/cannot read/);
});

test('an unreadable free page does not stop a start on a disk that refuses to rewrite it', async () => {
  sectors.fail(path, lastTransactionsOf(path).before.root);
  sectors.failsWrites = true;
  await expectIntact();
});

test('an inspection calls a view with an unreadable free page intact', async () => {
  sectors.cachedPages = 16;
  sectors.fail(path, lastTransactionsOf(path).before.root);
  const { applied, damage, unusable } = await inspectView(place.directory, silentLogger, { isDryRun: false });
  expect([applied, damage, unusable]).toEqual([4, undefined, undefined]);
});

test('a running view with an unreadable free page passes its check, and can be copied', async () => {
  view = await View.open(place);
  sectors.fail(path, lastTransactionsOf(path).before.root);
  await new ViewMaintenance({ ...place, view }).check(signal);
  expect(view.damage).toBeUndefined();
  const { image } = await view.image();
  const copy = Buffer.alloc(image.bytes);
  for (let at = 0; at < copy.length; at += 10_000) await image.read(copy.subarray(at, at + 10_000), at);
  await image.close();
  await view.close();
  sectors.heal();
  writeFileSync(path, copy);
  await expectIntact();
});

test('an image does not skip a page that only a later transaction has freed', async () => {
  view = await View.open(place);
  const { image } = await view.image();
  sectors.fail(path, lastTransactionsOf(path).last.root);
  await write(5);
  await expect(image.read(Buffer.alloc(image.bytes), 0).finally(() => image.close())).rejects.toThrow('EIO');
});

test.each([0, 1])('a start repairs the older meta page after %i more transactions', async (more) => {
  view = await View.open(place);
  if (more > 0) await view.adopt('stream');
  await view.close();
  sectors.fail(path, lastTransactionsOf(path).before.meta);
  await expectIntact();
});
