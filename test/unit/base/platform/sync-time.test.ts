// The sync time of a disk ignores queues and outliers, and is absent without recent samples.

import { expect, test } from '@jest/globals';
import { SyncTime, timeSync } from '../../../../src/base/platform/sync-time.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('the wait for a thread is not counted', async () => {
  const clock = new TestClock();
  const timing = timeSync({ sizeBytes: () => clock.sleep(300), datasync: () => clock.sleep(320) }, clock);
  await clock.advance(320);
  expect(await timing).toBe(20);
});

test('the figure follows the third sample that differs, and expires', () => {
  const clock = new TestClock();
  const time = new SyncTime(clock);
  const after = (...samplesMs) => {
    for (const ms of samplesMs) time.add(ms);
    return [time.ms, time.isUnsettled];
  };
  expect(after(1, 1)).toEqual([undefined, true]);
  expect(after(1, 1, 1)).toEqual([1, false]);
  expect(after(100, 100)).toEqual([1, true]);
  expect(after(100)).toEqual([100, false]);
  clock.skip(90_000);
  expect(after()).toEqual([undefined, false]);
  expect(after(1)).toEqual([undefined, true]);
});
