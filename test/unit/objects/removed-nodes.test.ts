// Shards on a node that has left the ring count as missing, and the write floor applies again.

import { randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { ObjectBench } from '../../support/object-bench.ts';

function benchWithout(...removed: number[]): ObjectBench {
  const bench = new ObjectBench();
  Object.assign(bench.context.ring, { hasLeft: (node: number) => removed.includes(node) });
  return bench;
}

test('a write that still reaches the floor lists the shard as missing', async () => {
  const bench = benchWithout(3);
  const bytes = randomBytes(200_000);
  expect(await bench.put('key', bytes)).toMatchObject({ kind: 'stored', missingShards: 1 });
  const [{ nodes, missing }] = bench.record('key').blobs;
  expect(missing).toEqual([nodes.indexOf(3)]);
  expect((await bench.read('key')).equals(bytes)).toBe(true);
});

test('a write below the floor fails with a retryable error and commits nothing', async () => {
  const bench = benchWithout(2, 3);
  await expect(bench.put('key', randomBytes(200_000))).rejects.toMatchObject({
    code: 'shards-unavailable',
    retryable: true,
    message: expect.stringContaining('1 of 3 remain, and 2 are needed'),
  });
  expect(bench.record('key')).toBeUndefined();
});
