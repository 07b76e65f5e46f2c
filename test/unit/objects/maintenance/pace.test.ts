// Shared work keeps to its rate, however many workers share it, and a worker that is told to stop does not
// wait.

import { expect, test } from '@jest/globals';
import { Throttle } from '../../../../src/base/platform/throttle.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** Lets the time pass that `work` waits for, and returns how much that was. */
async function durationMs(clock: TestClock, work: () => Promise<unknown>): Promise<number> {
  const beganMs = clock.nowMs();
  const [endedMs] = await Promise.all([work().then(() => clock.nowMs()), clock.advance(3_600_000)]);
  return endedMs - beganMs;
}

test('four workers together move no more than the rate', async () => {
  const clock = new TestClock();
  const pace = new Throttle(clock, 1_000_000);
  let moved = 0;
  const worker = async (): Promise<void> => {
    for (let n = 0; n < 25; n += 1) {
      await pace.take(10_000);
      moved += 10_000;
    }
  };
  const tookMs = await durationMs(clock, () => Promise.all([worker(), worker(), worker(), worker()]));
  expect(moved).toBe(1_000_000);
  // A second of bytes less the burst that was saved up and the last piece, which causes no wait.
  expect(tookMs).toBeGreaterThanOrEqual(700);
  expect(tookMs).toBeLessThanOrEqual(1_000);
});

test('idle time does not accumulate credit', async () => {
  const clock = new TestClock();
  const pace = new Throttle(clock, 1_000);
  clock.skip(3_600_000);
  const tookMs = await durationMs(clock, () => pace.take(1_000).then(() => pace.take(1_000)));
  expect(tookMs).toBeGreaterThanOrEqual(700);
});

test('a worker that is told to stop does not wait for its turn', async () => {
  const clock = new TestClock();
  const pace = new Throttle(clock, 1);
  await pace.take(1_000_000);
  await pace.take(1, AbortSignal.abort());
  expect(clock.nowMs()).toBe(0);
});
