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
