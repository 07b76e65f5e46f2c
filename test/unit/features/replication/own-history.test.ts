// A site that has gone back verifies its destinations, although it still has its notes on them.

import { afterEach, expect, test } from '@jest/globals';
import { ReplicationBench } from '../../../support/replication-bench.ts';

const bench = new ReplicationBench();
afterEach(() => bench.stop());

test('a cluster verifies its sites once after a change of history, and not after a restart', async () => {
  const sentAfter = async (change) => {
    await bench.stop();
    change();
    await bench.start();
    await bench.clock.advance(10_000);
    return bench.received.length;
  };
  bench.addBucket('good');
  await bench.start();
  await bench.put('good', 'key');
  await bench.clock.advance(10_000);
  expect(await sentAfter(() => undefined)).toBe(1);
  expect(await sentAfter(() => (bench.history = { id: 'first' }))).toBe(2);
  expect(await sentAfter(() => undefined)).toBe(2);
  expect(await sentAfter(() => (bench.history = { id: 'second' }))).toBe(3);
});
