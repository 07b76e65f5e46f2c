// What the repair journal says a node owes stays there until it is paid.

import { expect, test } from '@jest/globals';
import { RepairQueue } from '../../../../src/objects/maintenance/repair-queue.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { someBlob } from '../../../support/sample-records.ts';
import { until } from '../../../support/until.ts';

/** What becomes of one entry when repairing its shard ends like this. */
async function stateOf(repair: () => Promise<unknown>, redeliveries = 0): Promise<readonly unknown[]> {
  const blob = someBlob({ missing: [0] });
  const stopping = new AbortController();
  const fate = await new Promise<readonly unknown[]>((resolve) => {
    const debt = {
      entry: { v: 1, blob },
      redeliveries,
      done: () => resolve(['done']),
      later: (delayMs: number) => resolve(['later', delayMs]),
      alive: () => undefined,
    };
    const debts = [debt];
    const nextRepair = () => (debts.length > 0 ? Promise.resolve(debts.pop()) : new Promise(() => undefined));
    const context = {
      self: blob.nodes[0],
      clock: new TestClock(),
      logger: silentLogger,
      metadata: { nextRepair, blobs: { stateOf: () => 'unknown' } },
    };
    const drain = new RepairQueue(context as never, { repair } as never, stopping.signal);
    void drain.run(1);
  });
  stopping.abort();
  return fate;
}

test('an entry is removed when its shard is intact, and retried with backoff until then', async () => {
  const fails = () => Promise.reject(new Error('too few nodes are up'));
  expect(await stateOf(() => Promise.resolve('rebuilt'))).toEqual(['done']);
  expect(await stateOf(fails)).toEqual(['later', 2_000]);
  expect(await stateOf(fails, 3)).toEqual(['later', 16_000]);
  expect(await stateOf(fails, 1_000)).toEqual(['later', 300_000]);
});

test.each(['stops', 'hurries'])('a postponed entry loses its long delay when the node %s', async (event) => {
  const blob = someBlob({ missing: [0] });
  const stopping = new AbortController();
  const delays: number[] = [];
  const entries = [{ entry: { v: 1, blob }, redeliveries: 1_000, later: (ms: number) => delays.push(ms) }];
  const nextRepair = async () => entries.pop() ?? new Promise(() => undefined);
  const metadata = { nextRepair, blobs: { stateOf: () => 'unknown' } };
  const context = { self: blob.nodes[0], clock: new TestClock(), logger: silentLogger, metadata };
  const repair = () => Promise.reject(new Error('too few nodes are up'));
  const queue = new RepairQueue(context as never, { repair } as never, stopping.signal);
  const running = queue.run(1);
  await until(async () => delays.length > 0);
  if (event === 'hurries') queue.expedite();
  stopping.abort();
  await running;
  expect(delays).toEqual([300_000, 2_000]);
});
