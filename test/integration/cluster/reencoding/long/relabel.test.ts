// A blob that differs from its wanted layout only in the kind of disk keeps its write id and its shards.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../../src/base/core/errors.ts';
import { ringWith, rulesWith } from '../../../../support/placement.ts';
import { NARROW, ReencodingBench } from '../../../../support/reencoding-bench.ts';
import { until } from '../../../../support/until.ts';
import { verifiableBytes } from '../../../../support/verifiable-bytes.ts';

const ON_SSD = { ...NARROW, diskKind: 'ssd' };
const body = verifiableBytes(3_000_000);
let bench: ReencodingBench;
let keep;
let source;

beforeEach(async () => {
  bench = await ReencodingBench.start();
  keep = jest.spyOn(bench.shards, 'keep').mockResolvedValue(true);
  await bench.put('key', body);
  [source] = await bench.blobs();
}, 60_000);
afterEach(() => bench.close());

test('only the shard on a node without the kind moves, and the copies of the object follow', async () => {
  await bench.copy('key', 'copy');
  const hardDisks = { id: source.nodes[1], kinds: { hdd: { disks: 1, capacityBytes: 1, since: 1 } } };
  bench.nodes[0].context.ring = ringWith(
    [1, 2, 3, 4, 5, 6, 7].map((id) => (id === hardDisks.id ? hardDisks : id)),
  );
  expect(await bench.pass(ON_SSD)).toEqual([]);
  const [blob, copy] = await bench.blobs();
  expect([blob, copy]).toEqual(Array(2).fill({ ...source, diskKind: 'ssd', nodes: blob.nodes }));
  expect(blob.nodes.map((node, at) => node === source.nodes[at])).toEqual([true, false, true]);
  expect(bench.shards.shardCount()).toBe(4);
  bench.shards.fault(source.nodes[0], { down: true });
  bench.shards.fault(hardDisks.id, { down: true });
  expect(body.equals(await bench.read('copy'))).toBe(true);
});

test('a record that changes its nodes meanwhile keeps them and its shards', async () => {
  const repaired = { ...source, nodes: source.nodes.toReversed() };
  const revise = () => bench.plane.blobs.revise(new Set([source.write]), () => repaired);
  expect(await bench.pass(ON_SSD, { shards: bench.intercept('keep', revise) })).toEqual([]);
  expect([await bench.blobs(), bench.shards.shardCount()]).toEqual([[repaired], 3]);
});

test.each([0, 3])('a node that freezes after %i answers costs no shard and no rewrite', async (answers) => {
  keep.mockRejectedValue(new PredastoreError('peer-stalled', 'frozen'));
  for (let left = answers; left > 0; left -= 1) keep.mockResolvedValueOnce(true);
  expect(await bench.pass(ON_SSD)).toMatchObject([{ code: 'peer-stalled' }]);
  expect([await bench.blobs(), bench.shards.shardCount()]).toEqual([[source], 3]);
});

test('a shard that leaves its kind of disk before the commit keeps the record from naming that kind', async () => {
  keep.mockResolvedValue(false);
  for (let left = source.nodes.length; left > 0; left -= 1) keep.mockResolvedValueOnce(true);
  expect(await bench.pass(ON_SSD)).toMatchObject([{ code: 'shards-unavailable' }]);
  expect([await bench.blobs(), bench.shards.shardCount()]).toEqual([[source], 3]);
});

test('a node of an earlier release causes a rewrite', async () => {
  keep.mockRejectedValue(new PredastoreError('peer-protocol', 'operation 8 is not known'));
  expect(await bench.pass(ON_SSD)).toEqual([]);
  expect(await bench.blobs()).toMatchObject([{ diskKind: 'ssd', origin: source.write }]);
});

test('a copy whose class asks for another layout keeps its shards to itself', async () => {
  await bench.copy('key', 'copy', { properties: { storageClass: 'GLACIER_IR' }, namesStorage: true });
  const layoutOf = (storageClass) => (storageClass === undefined ? ON_SSD : undefined);
  expect(await bench.pass(ON_SSD, { layoutOf })).toEqual([]);
  expect(await bench.blobs()).toMatchObject([source, { diskKind: 'ssd', origin: source.write }]);
});

test('a node that is down does not hold up a blob that has a shard on it', async () => {
  keep.mockRestore();
  bench.shards.fault(source.nodes[0], { down: true });
  expect(await bench.pass(ON_SSD)).toEqual([]);
  expect(await bench.blobs()).toMatchObject([{ diskKind: 'ssd', origin: source.write }]);
});

async function defineOnFullSsds() {
  bench.fullKinds.add('ssd');
  const observation = await bench.observe();
  observation.reports.get(1).disks[0].used_bytes = 99;
  const rules = { ...rulesWith(NARROW), storageClasses: [{ name: 'STANDARD', diskKind: 'ssd' }] };
  bench.setCode(NARROW, { rules });
  return bench.startReencoder(undefined, { observe: async () => observation });
}

test('a blob that has to be rewritten after all does not take the room that is left for clients', async () => {
  keep.mockResolvedValue(false);
  const reencoder = await defineOnFullSsds();
  await until(async () => reencoder.totals.failures + reencoder.totals.blobs > 0, 30_000);
  expect([await bench.blobs(), bench.shards.shardCount()]).toEqual([[source], 3]);
  expect(reencoder.progress.classes).toMatchObject([{ remaining_objects: 1, remaining_bytes: body.length }]);
  expect(reencoder.progress.problem).toMatch(/has to be rewritten\. Less than 10 % is free/);
}, 60_000);

test('full SSDs that hold all the data do not hold up the new definition', async () => {
  const reencoder = await defineOnFullSsds();
  await until(async () => reencoder.progress.state === 'done', 30_000);
  expect(await bench.blobs()).toEqual([{ ...source, diskKind: 'ssd' }]);
}, 60_000);
