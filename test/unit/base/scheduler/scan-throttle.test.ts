import { expect, test } from '@jest/globals';
import { Scheduler } from '../../../../src/base/scheduler/scheduler.ts';
import { TestClock } from '../../../support/test-clock.ts';

const STEP_MS = 50;

/** The share of the second half of `totalMs` that the steps of all scans have taken. */
async function shareOfScans({ scans, busy = 0, isWanted = false, hasClients = false }, totalMs: number) {
  const clock = new TestClock();
  const scheduler = new Scheduler({ clock, bytesPerSecond: () => 1, cpuUtilization: () => busy });
  scheduler.load = () => ({ smallRequestAgeMs: hasClients ? 0 : Infinity, isRebuildingElsewhere: false });
  const stopping = new AbortController();
  const steps = Array.from({ length: scans }, () => 0);
  const running = steps.map(async (_none, scan) => {
    const throttle = scheduler.scanThrottle(stopping.signal);
    if (isWanted) throttle.expedite();
    throttle.beginScan();
    while (!stopping.signal.aborted) {
      clock.skip(STEP_MS);
      if (clock.monotonicMs() > totalMs / 2) steps[scan] += 1;
      await throttle.rest();
    }
  });
  await clock.advance(totalMs - clock.monotonicMs());
  stopping.abort();
  await Promise.all(running);
  expect(Math.min(...steps)).toBeGreaterThan(0);
  return (steps.reduce((sum, count) => sum + count) * STEP_MS) / (totalMs / 2);
}

test.each([
  { share: 0.025, busy: 0.5 },
  { share: 0.005, busy: 0.9 },
  { share: 0.5, busy: 0.9, isWanted: true },
  { share: 0.25, isWanted: true, hasClients: true },
])('one long scan takes the same share as six together: %j', async ({ share, ...conditions }) => {
  for (const scans of [1, 6]) {
    const taken = await shareOfScans({ scans, ...conditions }, (400 * STEP_MS) / share);
    expect(taken / share).toBeCloseTo(1, 1);
  }
});
