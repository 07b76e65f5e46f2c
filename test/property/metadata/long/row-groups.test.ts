// A table of groups is an ordered map, proves that a key is absent, and fills its pages.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { decodeGroup, rowsOf } from '../../../../src/metadata/rows/row-group.ts';
import { checkView } from '../../../../src/metadata/view/view-check.ts';
import { BLANK_STATE } from '../../../../src/metadata/rows/view-state.ts';
import { ViewStore } from '../../../../src/metadata/rows/view-store.ts';
import fc from '../../../support/fast-check.ts';

const corrupt = expect.objectContaining({ code: 'metadata-corrupt' });
let directory;
let store;
let table;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-groups-'));
  store = await ViewStore.create(join(directory, 'rows.lmdb'), BLANK_STATE);
  table = store.tables.objects;
});
afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

const write = (changed, names = ['objects']) =>
  store.update((tables) => {
    for (const name of names) for (const [key, value] of changed) tables[name].set(key, value);
  });

async function damage() {
  const transaction = store.tables.root.useReadTransaction();
  return checkView(store.tables, transaction, new AbortController().signal).finally(() => transaction.done());
}

const shown = (rows, range) =>
  Array.from(
    rows.getRange({ ...range }),
    ({ key, value }) => `${key.toString('hex')} ${value.toString('latin1')}`,
  );

const keys = fc
  .tuple(fc.constantFrom(1, 1, 300), fc.array(fc.constantFrom(0, 0x61, 0x80, 0xff), { maxLength: 4 }))
  .map(([stem, rest]) => Buffer.concat([Buffer.alloc(stem, 'b'), Buffer.from(rest)]));
const values = fc
  .tuple(fc.constantFrom(8, 90, 90, 90, 400, 400, 400, 900, 900, 4_060, 70_000), fc.nat(255))
  .map(([length, byte]) => Buffer.alloc(length, byte));
const batches = fc.array(fc.tuple(keys, fc.option(values, { nil: undefined, freq: 3 })), {
  maxLength: 40,
  size: 'max',
});

test('row groups behave like an ordered map, and keep correct totals', async () => {
  const model = new Map();
  const steps = fc.tuple(batches, keys, keys, fc.integer({ min: 1, max: 30 }));
  for (const [changed, start, end, limit] of fc.sample(steps, { numRuns: 120, seed: 7 })) {
    await write(changed, ['objects', 'markers']);
    for (const [key, value] of changed) model.set(key.toString('hex'), value?.toString('latin1'));
    const rows = [...model].filter(([, value]) => value !== undefined).sort(([a], [b]) => (a < b ? -1 : 1));
    const later = rows.filter(([key]) => key >= start.toString('hex'));
    const lines = (some) => some.map((row) => row.join(' '));
    for (const each of [table, store.tables.markers]) {
      expect(shown(each, {})).toEqual(lines(rows));
      expect(shown(each, { start, limit })).toEqual(lines(later.slice(0, limit)));
      expect(shown(each, { start, end })).toEqual(lines(later.filter(([key]) => key < end.toString('hex'))));
      for (const key of [start, end, ...changed.map(([changedKey]) => changedKey)])
        expect(each.getBinary(key)?.toString('latin1')).toBe(model.get(key.toString('hex')));
    }
  }
  expect(await damage()).toBeUndefined();
  await write([...model.keys()].map((key) => [Buffer.from(key, 'hex'), undefined]));
  expect([table.totals, table.groups.getCount()]).toEqual([[0, 0], 1]);
}, 60_000);

const chunk = (volume, number) =>
  Buffer.from(`bucket\0vol-${volume}/chunks/chunk.${String(number).padStart(8, '0')}.bin`);

test('keys that grow in several places, and arrive out of order, fill their pages', async () => {
  const volumes = [1, 2, 3, 4];
  for (let number = 0; number < 1_600; number += 1)
    await write(volumes.map((volume) => [chunk(volume, number ^ 13), Buffer.alloc(88, 1)]));
  const { treeLeafPageCount, overflowPages } = table.groups.getStats();
  expect(((treeLeafPageCount + overflowPages) * 4_096) / 6_400).toBeLessThan(124);
});

test('a snapshot sees the groups as they were when it was taken', async () => {
  const rows = Array.from({ length: 200 }, (_, number) => [chunk(1, number), Buffer.alloc(90, 1)]);
  await write(rows);
  const start = chunk(1, 100);
  const before = shown(table, { start });
  const transaction = store.tables.root.useReadTransaction();
  await write(rows.slice(0, 100).map(([key]) => [key, undefined]));
  expect(shown(table, { start, transaction })).toEqual(before);
  transaction.done();
});

const manyRows = (byte) =>
  Array.from({ length: 200 }, (_, number) => [chunk(1, number), Buffer.alloc(90, byte)]);

test('a missing group is an error, and nothing of a transaction that meets it is written', async () => {
  await write(manyRows(1));
  const key = chunk(1, 100);
  await table.groups.remove(table.groupKeyOf(key));
  expect(() => table.getBinary(key)).toThrow(corrupt);
  expect(() => shown(table, {})).toThrow(corrupt);
  expect(table.getBinary(chunk(1, 0))).toBeDefined();
  await expect(write([[key, Buffer.alloc(90, 1)]], ['markers', 'objects'])).rejects.toEqual(corrupt);
  expect(store.tables.markers.getBinary(key)).toBeUndefined();
});

test('an intact but outdated group is found by the check', async () => {
  await write(manyRows(1));
  const first = table.groupKeyOf(chunk(1, 100));
  const outdated = table.groups.getBinary(first);
  await write(manyRows(2));
  await table.groups.put(first, outdated);
  expect(await damage()).toMatchObject({ isContained: false });
});

test('no bit of a group or of its key flips unnoticed', async () => {
  await write(manyRows(1).slice(0, 3));
  const [{ key, value }] = table.groups.getRange();
  const both = Buffer.concat([key, value]);
  for (let bit = 0; bit < 8 * both.length; bit += 1) {
    const flipped = Buffer.from(both);
    flipped[bit >> 3] ^= 1 << (bit & 7);
    const read = () =>
      rowsOf(
        decodeGroup(table.seed, flipped.toString('latin1', 0, key.length), flipped.subarray(key.length)),
      ).map((row) => table.verified(Buffer.from(row[0], 'latin1'), row));
    expect(read).toThrow(corrupt);
  }
  expect(() => decodeGroup(table.seed, '\0', Buffer.alloc(value.length))).toThrow(corrupt);
  expect(() => decodeGroup(store.tables.markers.seed, '\0', value)).toThrow(corrupt);
});
