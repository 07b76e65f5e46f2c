import { expect, test } from '@jest/globals';
import { ScanThrottle } from '../../../../src/objects/maintenance/scan-throttle.ts';

test.each([
  { busy: 0.5, isWanted: false, restMs: 390 },
  { busy: 0.9, isWanted: false, restMs: 1_990 },
  { busy: 0.9, isWanted: true, restMs: 10 },
])('after 10 ms of a long walk: %j', async ({ busy, isWanted, restMs }) => {
  let [nowMs, sleptMs] = [0, 0];
  const clock = { monotonicMs: () => nowMs, sleep: async (ms) => (sleptMs = ms) };
  const share = new ScanThrottle({ clock, cpuUtilization: () => busy }, new AbortController().signal);
  share.beginScan();
  if (isWanted) share.expedite();
  for (nowMs = 10; nowMs < 2_000; nowMs += 10) await share.rest();
  expect(sleptMs).toBe(restMs);
});
