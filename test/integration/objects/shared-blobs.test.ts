// New references to existing blobs acknowledge no new bytes, so the write floor does not apply to them.

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { ShardLosses } from '../../support/shard-losses.ts';
import { RestoreBench } from '../../support/restore-bench.ts';
import { rulesWith } from '../../support/placement.ts';

jest.setTimeout(60_000);

const LARGE = 'x'.repeat(300_000);
let bench: RestoreBench;

beforeAll(async () => {
  bench = await RestoreBench.start();
});
afterEach(() => removeNodes([]));
afterAll(() => bench.base.stores.close());

/** Also raises the write floor to all three shards. */
function removeNodes(removed: readonly number[]): void {
  for (const { context } of bench.base.stores.nodes) {
    Object.assign(context.ring, { hasLeft: (node: number) => removed.includes(node) });
    context.rules = rulesWith({ k: 2, m: 1, floor: removed.length === 0 ? 2 : 3 });
  }
}

async function nodesOf(bucket: string, key: string): Promise<readonly number[]> {
  const { plane } = bench.base.stores;
  const bucketId = (await plane.buckets.get(bucket)).record.id;
  return (await plane.objects.get({ bucketId, key })).record.blobs[0].nodes;
}

test('a readable object below the write floor can be copied and restored', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  await bench.ask('CopyObject', { Bucket, Key: 'twin', CopySource: `${Bucket}/key` });
  const Snapshot = await bench.snapshot(Bucket);
  const nodes = await nodesOf(Bucket, 'key');
  await bench.put(Bucket, 'key', 'later');
  removeNodes(nodes.slice(0, 1));
  expect(await bench.restore({ Bucket, Snapshot })).toMatchObject({ restored: ['key'] });
  await bench.ask('CopyObject', { Bucket, Key: 'copy', CopySource: `${Bucket}/twin` });
  expect(await bench.contentOf(Bucket)).toEqual({ key: LARGE, twin: LARGE, copy: LARGE });
});

test('an object that was on removed nodes is neither forked, restored nor copied', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  await bench.ask('CopyObject', { Bucket, Key: 'twin', CopySource: `${Bucket}/key` });
  const Snapshot = await bench.snapshot(Bucket);
  const nodes = await nodesOf(Bucket, 'key');
  await bench.put(Bucket, 'key', 'later');
  removeNodes(nodes.slice(0, 2));
  const { probes } = new ShardLosses(bench.base.stores.nodes[0].context);
  for (const node of nodes.slice(0, 2)) probes.members.delete(node);
  expect(await bench.fork({ Bucket: 'rescue', SourceBucket: Bucket, Snapshot })).toMatchObject({
    Objects: 0,
    Lost: 2,
  });
  expect(await bench.restore({ Bucket, Snapshot })).toMatchObject({ errors: { key: 'ServiceUnavailable' } });
  const copy = bench.ask('CopyObject', { Bucket, Key: 'copy', CopySource: `${Bucket}/twin` });
  await expect(copy).rejects.toThrow('1 of 3 remain');
});
