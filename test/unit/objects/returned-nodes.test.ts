// A node whose link has just returned still counts the others as down. GETs, uploads and copied parts have
// them probed again before they fail.

import { randomBytes } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { createMultipartStore } from '../../../src/objects/multipart/stored-uploads.ts';
import { openBlob } from '../../../src/objects/read/read-blob.ts';
import { createObjectStore } from '../../../src/objects/stored-objects.ts';
import { writeBlob } from '../../../src/objects/write/write-blob.ts';
import { wantedLayout } from '../../../src/storage/placement/wanted-layout.ts';
import { MemoryShards } from '../../support/memory-shards.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { ringWith, rulesWith } from '../../support/placement.ts';

const SMALL = randomBytes(20_000);
const LARGE = randomBytes(1_500_000);

/** A cluster with the objects `small` and `large`, and an open upload. Node 1 serves the requests. */
async function clusterOf(count, k, m, bucket = 'photos') {
  const bench = new ObjectBench(undefined, bucket);
  const nodes = Array.from({ length: count }, (_, index) => index + 1);
  const shards = new MemoryShards(count);
  const context = { ...bench.context, shards, ring: ringWith(nodes), rules: rulesWith({ k, m }) };
  const [objects, multipart] = [createObjectStore(context), createMultipartStore(context)];
  Object.assign(bench, { shards, context, objects, multipart });
  await bench.put('small', SMALL);
  await bench.put('large', LARGE);
  const upload = { ...bench.at('parts'), headers: {}, meta: {}, account: '123456789012' };
  const { uploadId } = await multipart.create({ ...upload, requestId: bench.requestId() });
  const part = () => ({ ...bench.at('parts'), uploadId, number: 1, requestId: bench.requestId() });
  const markDown = (some, faults = {}) =>
    some.forEach((node) => shards.fault(node, { down: true, ...faults }));
  return Object.assign(bench, { part, markDown, others: nodes.slice(1) });
}

const isStored = async (outcome) => (await outcome).kind === 'stored';

/** Each resolves with true if it has succeeded. */
const READS = {
  'a small GET': async (bench) => (await bench.read('small')).equals(SMALL),
  'a large GET': async (bench) => (await bench.read('large')).equals(LARGE),
  'a copied part': (bench) =>
    isStored(
      bench.multipart.uploadPartCopy(bench.part(), { ...bench.at('large'), conditions: {} }, bench.signal),
    ),
};
const WRITES = {
  'a small PUT': (bench) => isStored(bench.put('new', SMALL)),
  'a large PUT': (bench) => isStored(bench.put('new', LARGE)),
  'a part': (bench) => isStored(bench.multipart.uploadPart(bench.part(), bodyOf(LARGE), bench.signal)),
};

describe.each([
  [3, 2, 1],
  [5, 2, 1],
  [6, 4, 2],
])('%i nodes with the code %i+%i', (count, k, m) => {
  describe.each(Object.entries({ ...READS, ...WRITES }))('%s', (_, request) => {
    test('uses the nodes that a new probe finds', async () => {
      const bench = await clusterOf(count, k, m);
      bench.markDown(bench.others, { isBack: true });
      expect(await request(bench)).toBe(true);
    });

    test('fails after one wait if they stay away', async () => {
      const bench = await clusterOf(count, k, m);
      bench.markDown(bench.others);
      await expect(request(bench)).rejects.toMatchObject({ code: 'shards-unavailable' });
      expect(bench.shards.rechecks).toBe(1);
    });

    test('does not wait for a node that it can do without', async () => {
      const bench = await clusterOf(count, k, m);
      bench.markDown([3]);
      expect(await request(bench)).toBe(true);
      expect(bench.shards.rechecks).toBe(0);
    });
  });
});

test.each(Object.entries(READS))(
  '%s needs no local shard if the other nodes are back',
  async (_, request) => {
    const bench = await clusterOf(3, 2, 1);
    bench.shards.stored.get(1).clear();
    bench.markDown([2, 3], { isBack: true });
    expect(await request(bench)).toBe(true);
  },
);

test.each(Object.entries(READS))('%s needs no local disk if the other nodes are back', async (_, request) => {
  // The name of the bucket decides which shard is local, and thus the order of the failures.
  for (let round = 0; round < 10; round += 1) {
    const bench = await clusterOf(3, 2, 1, `bucket-${round}`);
    const get = bench.shards.get.bind(bench.shards);
    bench.shards.get = async (node, ...rest) => {
      if (node !== 1) return get(node, ...rest);
      await nextTurn();
      throw new PredastoreError('shard-corrupt', 'a checksum is wrong');
    };
    bench.markDown([2, 3], { isBack: true });
    expect(await request(bench)).toBe(true);
  }
});

test.each(Object.entries(WRITES))('%s goes to whichever node is back', async (_, request) => {
  for (const back of [2, 3, 4, 5]) {
    const bench = await clusterOf(5, 2, 1);
    bench.markDown(bench.others);
    bench.markDown([back], { isBack: true });
    expect(await request(bench)).toBe(true);
  }
});

test('the reads and writes of background work do not wait', async () => {
  const bench = await clusterOf(3, 2, 1);
  const { context, signal } = bench;
  bench.markDown([2, 3], { isBack: true });
  const reading = openBlob(context, bench.record('large').blobs[0], { start: 0, end: LARGE.length });
  await expect(reading).rejects.toMatchObject({ code: 'shards-unavailable' });
  await expect(bench.read('large', { isBackground: true })).rejects.toMatchObject({
    code: 'shards-unavailable',
  });
  const write = { bucket: 'b', key: 'k', layout: wantedLayout(context.rules), body: bodyOf(SMALL), signal };
  await expect(writeBlob(context, write, () => SMALL)).rejects.toMatchObject({ code: 'shards-unavailable' });
  expect(bench.shards.rechecks).toBe(0);
});
