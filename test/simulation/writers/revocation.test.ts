import { expect, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster } = await import('./cluster.ts');

test('a revocation overwrites only the guards that were written since the last one', async () => {
  const cluster = new Cluster(1_000_000);
  await cluster.start();
  const [writer, second, third] = cluster.nodes.map(({ metadata }) => metadata);
  const commit = (_, at) => writer.objects.remove({ bucketId: 'bucket', key: `${at}` }, '', 'any');
  const revoke = async (node) => {
    const before = cluster.stream.lastSequence;
    await node.buckets.enforce(before);
    await cluster.time.sleep(100);
    return cluster.stream.lastSequence - before;
  };
  const story = async () => {
    await Promise.all(Array.from({ length: 20 }, commit));
    const first = [await revoke(second), await revoke(third), await revoke(second)];
    await commit(undefined, 0);
    await cluster.time.sleep(100);
    return [...first, await revoke(second)];
  };
  const [first, ...later] = await cluster.run(story).finally(() => cluster.close());
  // The nodes have also written guards while they started.
  expect(first).toBeGreaterThanOrEqual(20);
  expect(later).toEqual([first, 0, 1]);
});

const write = (metadata, at) => metadata.objects.remove({ bucketId: 'bucket', key: `${at}` }, '', 'any');
const cancel = (metadata, at) => metadata.blobs.markOrphans([at.toString(16).padStart(32, '0')]);

test('the revocation of another node counts only if it came after the fact', async () => {
  const cluster = new Cluster(1_000_000);
  await cluster.start();
  const [writer, second, third] = cluster.nodes.map(({ metadata }) => metadata);
  const story = async () => {
    for (const node of [second, third]) await node.buckets.enforce((await write(writer, 0)).revision);
    const { revision } = await write(writer, 0);
    await second.buckets.enforce(revision);
    return cluster.stream.lastSequence - revision;
  };
  expect(await cluster.run(story).finally(() => cluster.close())).toBeGreaterThan(0);
});

test('a flood of cancellations on every node delays other commits by a few round trips', async () => {
  const cluster = new Cluster(1_000_000);
  await cluster.start();
  const { time, nodes } = cluster;
  const endMs = time.nowMs + 3_000;
  let calls = 0;
  const repeat = async (call, { metadata }) => {
    const times = [];
    while (time.nowMs < endMs) {
      const startMs = time.nowMs;
      await call(metadata, (calls += 1));
      times.push(time.nowMs - startMs);
      await time.sleep(30);
    }
    return times;
  };
  const timesOf = async (call, callers) =>
    (await Promise.all(callers.map((node) => repeat(call, node)))).flat();
  const story = () => Promise.all([timesOf(write, nodes), timesOf(cancel, Array(4).fill(nodes).flat())]);
  const [commits, flooding] = await cluster.run(story).finally(() => cluster.close());
  // In simulated time, an undisturbed commit takes 5 ms.
  const meanMs = commits.reduce((sum, ms) => sum + ms) / commits.length;
  expect(meanMs).toBeLessThan(15);
  expect(Math.max(...flooding)).toBeLessThan(2_500);
});
