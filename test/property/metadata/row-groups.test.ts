// A table of groups is an ordered map, whatever lay in it before, and fills its pages.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import fc from 'fast-check';
import { decodeGroup } from '../../../src/metadata/view/row-group.ts';
import { RowGroups } from '../../../src/metadata/view/row-groups.ts';
import { openRows, RowChanges, writeChanges } from '../../../src/metadata/view/view-tables.ts';

let directory;
let tables;
let table;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-groups-'));
  tables = openRows(join(directory, 'rows.lmdb'), ['groups', 'plain'], { noSync: true });
  table = new RowGroups(tables.groups);
});
beforeEach(() => tables.groups.clearAsync());
afterAll(async () => {
  await tables.root.close();
  await rm(directory, { recursive: true });
});

function changesOf(rows, changed) {
  const changes = new RowChanges(rows);
  for (const [key, value] of changed) changes.set(key, value);
  return changes;
}

const write = (changed, ...all) =>
  writeChanges(
    tables.root,
    all.map((rows) => changesOf(rows, changed)),
  );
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
  // With a revision, by which a single row is known.
  .map(([length, byte]) => Buffer.alloc(length, byte).fill(0, 2, 7).fill(1, 7, 8));
const batches = fc.array(fc.tuple(keys, fc.option(values, { nil: undefined, freq: 3 })), {
  maxLength: 40,
  size: 'max',
});

test('it answers as a plain table does, also over rows of an earlier version', async () => {
  const steps = fc.array(fc.tuple(batches, keys, keys, fc.integer({ min: 1, max: 30 })), { maxLength: 12 });
  const property = fc.asyncProperty(batches, steps, async (earlier, history) => {
    await Promise.all([tables.groups.clearAsync(), tables.plain.clearAsync()]);
    await write(earlier, tables.groups, tables.plain);
    for (const [changed, start, end, limit] of history) {
      await write(changed, table, tables.plain);
      for (const range of [{}, { start, limit }, { start, end }])
        expect(shown(table, range)).toEqual(shown(tables.plain, range));
      for (const key of [start, end, ...tables.plain.getKeys()])
        expect(table.getBinary(key)?.toString('latin1')).toBe(
          tables.plain.getBinary(key)?.toString('latin1'),
        );
    }
  });
  await fc.assert(property, { numRuns: 100, seed: 7 });
}, 60_000);

const chunk = (volume, number) =>
  Buffer.from(`bucket\0vol-${volume}/chunks/chunk.${String(number).padStart(8, '0')}.bin`);

test('keys that grow in several places, and arrive out of order, fill their pages', async () => {
  const volumes = [1, 2, 3, 4];
  for (let number = 0; number < 1_600; number += 1)
    await write(
      volumes.map((volume) => [chunk(volume, number ^ 13), Buffer.alloc(90, 1)]),
      table,
    );
  const { treeLeafPageCount, overflowPages } = tables.groups.getStats();
  expect(((treeLeafPageCount + overflowPages) * 4_096) / 6_400).toBeLessThan(120);
});

test('a snapshot sees the groups of its moment', async () => {
  const rows = Array.from({ length: 200 }, (_, number) => [chunk(1, number), Buffer.alloc(90, 1)]);
  await write(rows, table);
  const start = chunk(1, 100);
  const before = shown(table, { start });
  const transaction = tables.root.useReadTransaction();
  await write(
    rows.slice(0, 100).map(([key]) => [key, undefined]),
    table,
  );
  expect(shown(table, { start, transaction })).toEqual(before);
  transaction.done();
});

test('a group that rotted is an error, and nothing of a batch that meets it is written', async () => {
  const [one, other] = [chunk(1, 1), chunk(1, 2)];
  await write([[one, Buffer.alloc(90, 1)]], table);
  await write([[one, tables.groups.getBinary(one).subarray(0, 50)]], tables.groups);
  const corrupt = expect.objectContaining({ code: 'metadata-corrupt' });
  expect(() => table.getBinary(other)).toThrow(corrupt);
  await expect(write([[other, Buffer.alloc(90, 1)]], tables.plain, table)).rejects.toEqual(corrupt);
  expect(tables.plain.getBinary(other)).toBeUndefined();
});

test('no bit of the keys of a group, or of what tells them apart, flips unnoticed', async () => {
  await write(
    [1, 2, 3].map((number) => [chunk(1, number), Buffer.alloc(90, 1)]),
    table,
  );
  const [{ key, value }] = tables.groups.getRange();
  const both = Buffer.concat([key, value]);
  for (let bit = 0; bit < 8 * (both.length - 3 * 90); bit += 1) {
    const flipped = Buffer.from(both);
    flipped[bit >> 3] ^= 1 << (bit & 7);
    expect(() =>
      decodeGroup(flipped.toString('latin1', 0, key.length), flipped.subarray(key.length)),
    ).toThrow('rotted');
  }
  expect(() => decodeGroup(key.toString('latin1'), Buffer.alloc(value.length))).toThrow('rotted');
});
