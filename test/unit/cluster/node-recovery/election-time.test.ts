// Slow disks delay the advice to give up the NATS stores.

import { expect, test } from '@jest/globals';
import { electionMsMax, syncMsIn } from '../../../../src/cluster/node-recovery/election-time.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('the slowest disk of any node extends the wait for an election', async () => {
  const clock = new TestClock();
  const done = async () => undefined;
  const file = { pwrite: done, close: done, sizeBytes: done, datasync: () => clock.sleep(500) };
  const measuring = syncMsIn('view', { files: { unlink: done, open: async () => file }, clock });
  await clock.advance(500);
  expect(electionMsMax([{ syncMs: 1 }, { syncMs: await measuring }, {}])).toBe(80_000);
  expect(electionMsMax([{}])).toBe(30_000);
});
