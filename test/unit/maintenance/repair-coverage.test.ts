// A node calls its shards checked only after a sweep that began after the last event that may have cost it some.

import { afterEach, expect, test } from '@jest/globals';
import { SweepCoverage } from '../../../src/maintenance/repair-coverage.ts';
import { silentLogger } from '../../../src/platform/log.ts';
import { ManualClock } from '../../support/manual-clock.ts';

let coverage;
afterEach(() => coverage.stop());

function startCoverage({ isRepairEnabled = true } = {}) {
  const clock = new ManualClock();
  const report = { running: false, startedPass: 0, completedPass: 0, missing: 0, walkMs: 0 };
  const node = {
    clock,
    requests: 0,
    pausedMs: 0,
    obstacle: undefined,
    begin: () => Object.assign(report, { running: true, startedPass: report.startedPass + 1 }),
    end: (changes = {}) =>
      Object.assign(report, { running: false, completedPass: report.startedPass }, changes),
    sweep: (changes = {}) => node.begin() && node.end(changes),
    wait: async (seconds) => {
      for (let step = 0; step < seconds * 2; step += 1) await clock.advance(500);
    },
  };
  coverage = new SweepCoverage({
    isRepairEnabled,
    report: () => report,
    requestSweep: () => (node.requests += 1),
    obstacle: () => node.obstacle,
    clock: { monotonicMs: () => clock.monotonicMs() + node.pausedMs, sleep: clock.sleep.bind(clock) },
    logger: silentLogger,
  });
  return node;
}

test('one sweep is requested at the start, and no other while nothing happens', async () => {
  const node = startCoverage();
  expect(coverage.gap).toMatch(/since it started/);
  node.sweep();
  await node.wait(60);
  expect([coverage.gap, node.requests]).toEqual([undefined, 1]);
});

test('a sweep that was running at a membership change does not count', () => {
  const node = startCoverage();
  node.begin();
  coverage.invalidate('the last membership change');
  node.end();
  expect(coverage.gap).toMatch(/since the last membership change/);
  node.sweep();
  expect(coverage.gap).toBeUndefined();
});

test('a pause is noticed by the first request after it', () => {
  const node = startCoverage();
  node.sweep();
  node.pausedMs = 30_000;
  expect([coverage.gap, node.requests]).toEqual([expect.stringMatching(/since it was paused/), 2]);
});

test('a sweep over a view that could not be read does not count', async () => {
  const node = startCoverage();
  node.obstacle = 'it cannot read its view';
  node.sweep();
  expect(coverage.gap).toBe('it cannot read its view');
  node.obstacle = undefined;
  await node.wait(1);
  expect(coverage.gap).toMatch(/since it regained access/);
  node.sweep();
  expect(coverage.gap).toBeUndefined();
});

test('shards that could not be rebuilt are retried with backoff, and rarely where a walk is long', async () => {
  const node = startCoverage();
  node.sweep({ missing: 1 });
  await node.wait(70);
  expect(node.requests).toBe(1 + 6);
  coverage.invalidate('node 2 started');
  node.sweep({ missing: 1, walkMs: 15 * 60_000 });
  await node.wait(70);
  expect(node.requests).toBe(1 + 6 + 1);
});

test('with repair disabled the shards are never called checked', () => {
  startCoverage({ isRepairEnabled: false });
  expect(coverage.gap).toMatch(/repair is disabled/);
});
