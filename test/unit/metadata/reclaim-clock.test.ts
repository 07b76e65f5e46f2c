// A grace is a grace, whatever is done to the wall clock.

import { expect, test } from '@jest/globals';
import { ReclaimClock } from '../../../src/metadata/blobs/reclaim-queue.ts';
import { systemClock, type Clock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';

const GRACE_MS = 60_000;

function clocks() {
  const time = { wallMs: 1_000_000_000, monotonicMs: 5_000 };
  const clock: Clock = {
    ...systemClock,
    nowMs: () => time.wallMs,
    monotonicMs: () => time.monotonicMs,
  };
  const pass = (ms: number): void => {
    time.wallMs += ms;
    time.monotonicMs += ms;
  };
  const warned = [];
  const logger = { ...silentLogger, warn: (message, { byMs }) => warned.push([message, byMs]) };
  return { time, pass, warned, reclaim: new ReclaimClock(clock, logger) };
}

test('entries stamped a grace period ago are due, and later ones are not', () => {
  const { time, pass, reclaim } = clocks();
  pass(GRACE_MS);
  const stampedMs = time.wallMs;
  pass(GRACE_MS - 1);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBeLessThan(stampedMs);
  pass(1);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(stampedMs);
});

test('a clock that jumps forward, or runs while the machine sleeps, makes nothing due early', () => {
  const { time, pass, reclaim } = clocks();
  pass(2 * GRACE_MS);
  reclaim.graceCutoffMs(GRACE_MS);
  const stampedMs = time.wallMs;
  pass(1_000);
  time.wallMs += 86_400_000;
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(0);
  pass(GRACE_MS - 1);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(0);
  pass(1);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBeGreaterThan(stampedMs);
});

test('a clock that is set back makes nothing due early', () => {
  const { time, pass, reclaim } = clocks();
  pass(2 * GRACE_MS);
  const stampedMs = time.wallMs;
  time.wallMs -= 3_600_000;
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(0);
  pass(GRACE_MS);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBeLessThan(stampedMs);
});

test('after a start, a full grace period passes first, because the earlier clock is unknown', () => {
  const { pass, reclaim } = clocks();
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(0);
  pass(GRACE_MS);
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBeGreaterThan(0);
});

test('slow corrections of the clock are followed', () => {
  const { time, pass, reclaim } = clocks();
  for (let look = 0; look < 100; look += 1) {
    pass(5_000);
    time.wallMs += 50;
    reclaim.graceCutoffMs(GRACE_MS);
  }
  expect(reclaim.graceCutoffMs(GRACE_MS)).toBe(time.wallMs - GRACE_MS);
});

test('a clock jump is reported once, with its size', () => {
  const { time, pass, warned, reclaim } = clocks();
  for (const jumpMs of [0, -3_600_000, 0]) {
    pass(GRACE_MS);
    time.wallMs += jumpMs;
    reclaim.graceCutoffMs(GRACE_MS);
  }
  expect(warned).toEqual([[expect.stringContaining('clock of this machine has jumped'), -3_600_000]]);
});
