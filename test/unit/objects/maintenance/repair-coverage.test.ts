// A node calls its shards checked only after a sweep that began after the last event that may have cost it some.

import { afterEach, expect, test } from '@jest/globals';
import { lateWriteWatcher } from '../../../../src/objects/maintenance/late-writes.ts';
import { SweepCoverage } from '../../../../src/objects/maintenance/repair-coverage.ts';
import { encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../../../src/metadata/subjects.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { someBlob, someObject } from '../../../support/sample-records.ts';
import { inTemporaryDirectory } from '../../../support/segment-stores.ts';

let coverage;
afterEach(() => coverage.stop());

function startCoverage({ isRepairEnabled = true } = {}) {
  const clock = new TestClock();
  const report = {
    running: false,
    startedPass: 0,
    completedPass: 0,
    missing: 0,
    crowded: 0,
    blobs: 0,
    walkMs: 0,
  };
  const node = {
    clock,
    requests: 0,
    pausedMs: 0,
    journalled: 0,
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
    journalled: async () => node.journalled,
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
  node.sweep({ missing: 1, blobs: 10_000_000, walkMs: 15 * 60_000 });
  await node.wait(70);
  expect(node.requests).toBe(1 + 6 + 1);
});

test('a disk that stalled during a short sweep does not delay the retry', async () => {
  const node = startCoverage();
  node.sweep({ missing: 1, blobs: 40, walkMs: 30_000 });
  await node.wait(5);
  expect(node.requests).toBe(1 + 1);
});

test('sweeps repeat while shards await a move to any node, and stop when none does', async () => {
  const node = startCoverage();
  for (const toMove of [30, 20, 10, 0]) {
    node.sweep({ protection: { toMove } });
    await node.wait(2);
  }
  await node.wait(60);
  expect([coverage.gap, node.requests]).toEqual([undefined, 1 + 3]);
});

test('a sweep that spreads shards after many failures is soon followed by one that confirms it', async () => {
  const node = startCoverage();
  for (let failures = 0; failures < 8; failures += 1) {
    node.sweep({ crowded: 3, protection: { toMove: 3 } });
    await node.wait(2 ** failures + 1);
  }
  const { requests } = node;
  node.sweep({ crowded: 0, protection: { toMove: 3 } });
  await node.wait(2);
  expect(node.requests).toBe(requests + 1);
});

/** Node 1 has finished a sweep under a ring from which node 4 was removed. `put` commits a record of one blob. */
const afterSweep = (run) => () =>
  inTemporaryDirectory(async (directory) => {
    const node = startCoverage();
    node.sweep();
    const view = await View.open({ directory, clock: systemClock, logger: silentLogger });
    const ring = { epoch: 2, members: new Map([1, 2, 3].map((id) => [id, {}])) };
    view.changes.watch(lateWriteWatcher({ self: 1, ring, coverage }));
    const put = (key, blob) => {
      const sequence = view.position.applied + 1;
      const payload = encodeObject(someObject({ blobs: [blob] }));
      const messages = [{ subject: objectSubject('b', key), payload, sequence }];
      return view.apply({ messages, applied: sequence, safe: sequence });
    };
    await run(node, put, view).finally(() => view.close());
  });

test(
  'a sweep of a view that was replaced does not count',
  afterSweep(async (node, _put, view) => {
    await view.reset();
    expect([coverage.gap, node.requests]).toEqual([expect.stringMatching(/was replaced/), 2]);
  }),
);

test(
  'a degraded write is unknown until it is repaired or replaced, and needs no sweep while the journal has it',
  afterSweep(async (node, put) => {
    await put('of another node', someBlob({ missing: [2] }));
    expect(coverage.gap).toBeUndefined();
    const blob = someBlob();
    node.journalled = 2;
    await put('repaired', { ...blob, missing: [0] });
    await put('replaced', someBlob({ missing: [0] }));
    await node.wait(60);
    await put('repaired', blob);
    expect(coverage.gap).toBe('a recent write did not reach it');
    await put('replaced', someBlob());
    expect([coverage.gap, node.requests]).toEqual([undefined, 1]);
  }),
);

test(
  'a degraded write that the journal lacks causes a sweep within seconds',
  afterSweep(async (node, put) => {
    await put('key', someBlob({ missing: [0] }));
    await node.wait(4);
    expect([coverage.gap, node.requests]).toEqual([expect.stringMatching(/since a write did not reach/), 2]);
  }),
);

test(
  'a write that commits on a removed node causes a sweep, and a copy of it no second one',
  afterSweep(async (node, put) => {
    await put('on members', someBlob({ epoch: 1 }));
    expect(coverage.gap).toBeUndefined();
    const blob = someBlob({ epoch: 1, nodes: [4, 2, 3] });
    await put('late', blob);
    await put('copy', blob);
    expect([coverage.gap, node.requests]).toEqual([expect.stringMatching(/on a removed node/), 2]);
  }),
);

test(
  'a move that commits on a removed node causes a sweep, and other changes of the record no second one',
  afterSweep(async (node, put) => {
    const blob = someBlob({ epoch: 1 });
    await put('key', blob);
    await put('key', { ...blob, nodes: [4, 2, 3] });
    await put('key', { ...blob, nodes: [4, 1, 3] });
    expect([coverage.gap, node.requests]).toEqual([expect.stringMatching(/on a removed node/), 2]);
  }),
);

test('with repair disabled the shards are never called checked', () => {
  startCoverage({ isRepairEnabled: false });
  expect(coverage.gap).toMatch(/repair is disabled/);
});
