// What the sweep takes of the thread, on a clock where reading a page takes 2 ms.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { RecordChanges } from '../../../../src/metadata/blobs/record-changes.ts';
import { RepairSweep } from '../../../../src/objects/maintenance/repair-sweep.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { someBlob } from '../../../support/sample-records.ts';
import { ringWith } from '../../../support/placement.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { withSurvey } from '../../../support/survey.ts';

const PAGE_MS = 2;

function sweepOver(pages, { isLost = () => false, repair = async () => undefined } = {}) {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs, sleep: async (ms) => void (nowMs += ms) };
  const degraded = someBlob({ nodes: [1, 2, 3], missing: [0] });
  const blobs = {
    count: pages,
    changes: new RecordChanges(),
    catchUp: async () => undefined,
    *pages() {
      for (let page = 0; page < pages; page += 1) {
        nowMs += PAGE_MS;
        yield [{ write: degraded.write, blobs: isLost(page) ? [degraded] : [] }];
      }
    },
  };
  const ring = ringWith(degraded.nodes, 0);
  const context = {
    self: 1,
    metadata: { blobs },
    ring,
    clock,
    scheduler: unlimitedScheduler(clock),
    metrics: noMetrics,
    logger: silentLogger,
  };
  const limits = { stopping: new AbortController().signal, workers: 1 };
  const sweep = new RepairSweep(withSurvey(context), { repair }, limits);
  const share = async () => {
    const startMs = nowMs;
    await sweep.pass();
    return (pages * PAGE_MS) / (nowMs - startMs);
  };
  const commit = (blob) => {
    blobs.changes.announce('key', { before: [], after: [blob], added: [blob], released: [] });
    blobs.changes.settle();
  };
  return { sweep, share, commit };
}

test('a small store is swept at once, and a large one slowly enough not to affect requests', async () => {
  expect(await sweepOver(200).share()).toBe(0.5);
  expect(await sweepOver(20_000).share()).toBeLessThan(0.03);
});

test('the sweep runs at full speed while it finds losses', async () => {
  expect(await sweepOver(20_000, { isLost: (page) => page % 100 === 0 }).share()).toBeGreaterThanOrEqual(0.5);
});

test('only a requested pass runs at full speed', async () => {
  const { sweep, share } = sweepOver(20_000);
  sweep.expedite();
  expect(await share()).toBe(0.5);
  expect(await share()).toBeLessThan(0.03);
});

test('a shard counts as missing from the sweep that finds it until one rebuilds it', async () => {
  const seen = [];
  let canRebuild = false;
  const repair = async () => {
    seen.push(sweep.report.missing);
    if (!canRebuild) throw new Error('too few shards');
  };
  const { sweep } = sweepOver(3, { isLost: (page) => page === 2, repair });
  await sweep.pass();
  expect(sweep.report).toMatchObject({ missing: 1, completedPass: 1 });
  canRebuild = true;
  const second = sweep.pass();
  expect(sweep.report).toMatchObject({ missing: 1, startedPass: 2, completedPass: 1 });
  await second;
  expect([seen, sweep.report.missing]).toEqual([[1, 1], 0]);
});

test('a move that reached only one of two records of a blob is finished', async () => {
  const left = someBlob({ nodes: [1, 2, 3] });
  const page = [{ write: left.write, blobs: [{ ...left, nodes: [4, 2, 3] }, left] }];
  const members = new Map([2, 3, 4].map((id) => [id, { state: 'active' }]));
  const context = {
    self: 4,
    metadata: { blobs: { count: 1, catchUp: async () => undefined, pages: () => [page] } },
    ring: Object.assign(ringWith([], 0), { members, order: () => [2, 3, 4] }),
    store: { stat: async () => ({}) },
    clock: { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined },
    scheduler: unlimitedScheduler(),
    metrics: noMetrics,
  };
  const adopted = [];
  const repairer = { adopt: async (_write, move) => adopted.push(move) };
  await new RepairSweep(withSurvey(context), repairer, {
    stopping: new AbortController().signal,
    workers: 1,
  }).pass();
  expect(adopted).toEqual([{ index: 0, from: 1, to: 4 }]);
});

test('a request that arrives while a pass starts makes the next pass run at full speed', async () => {
  const { sweep, share } = sweepOver(20_000);
  const first = share();
  sweep.expedite();
  await first;
  expect(await share()).toBe(0.5);
});

test('a blob of an earlier erasure code counts even if it is committed after the sweep', async () => {
  const { sweep, commit } = sweepOver(1);
  await sweep.pass();
  commit(someBlob({ nodes: [1, 2, 3] }));
  expect(sweep.report.protection.groups).toMatchObject([{ lowestParity: 1 }]);
  commit(someBlob({ k: 1, m: 0, nodes: [1] }));
  expect(sweep.report.protection.groups.at(-1)).toMatchObject({ lowestParity: 0, nodeFailures: 0 });
});

test('a crowded shard counts as without room for as long as a full disk refuses it', async () => {
  const blob = someBlob({ nodes: [1, 2, 3], epoch: 1 });
  const members = new Map(
    [...'aabc'].map((domain, at) => [at + 1, { id: at + 1, state: 'active', domain, since: 0 }]),
  );
  const page = [{ write: blob.write, blobs: [blob] }];
  const context = {
    self: 4,
    metadata: { blobs: { count: 1, catchUp: async () => undefined, pages: () => [page] } },
    ring: Object.assign(ringWith([]), { members, order: () => [1, 2, 3, 4] }),
    clock: { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined },
    scheduler: unlimitedScheduler(),
    metrics: noMetrics,
    logger: silentLogger,
  };
  let code;
  const adopt = () => Promise.reject(new PredastoreError(code, 'refused'));
  const sweep = new RepairSweep(
    withSurvey(context),
    { adopt },
    { stopping: new AbortController().signal, workers: 1 },
  );
  const counts = [];
  for (code of ['store-full', 'store-full', 'shards-unavailable']) {
    await sweep.pass();
    counts.push(sweep.report.withoutRoom);
  }
  expect([sweep.report.crowded, counts]).toEqual([1, [1, 1, 0]]);
});

/** Node 4 lacks its shard of the blobs with parity 1 and 2, and takes over a shard of node 1, which drains. */
function mixedSweep(fails = (_kind) => false, returns = (_write) => false) {
  const kinds = ['drain', 'parity 2', 'parity 1'];
  const nodesOf = { drain: [1, 2, 3], 'parity 2': [4, 2, 3, 5], 'parity 1': [4, 2, 3] };
  const left = new Map(
    Array.from({ length: 900 }, (_none, at) => {
      const [write, kind] = [String(at).padStart(32, '0'), kinds[at % 3]];
      const blob = someBlob({ write, k: 2, m: nodesOf[kind].length - 2, nodes: nodesOf[kind], size: 1e6 });
      return [write, { kind, blob }];
    }),
  );
  const members = new Map([1, 2, 3, 4, 5].map((id) => [id, { id, state: id === 1 ? 'draining' : 'active' }]));
  const pages = () => [...left].map(([write, { blob }]) => [{ write, blobs: [blob] }]);
  const clock = { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined };
  const outstanding = [];
  const gauge = (name) => ({
    set: (value) => name === 'predastore_repair_outstanding_shards' && outstanding.push(value),
  });
  const metrics = { gauge };
  const context = {
    ...{ self: 4, clock, scheduler: unlimitedScheduler(clock), metrics, logger: silentLogger },
    metadata: { blobs: { count: left.size, catchUp: async () => undefined, pages } },
    ring: Object.assign(ringWith([], 0), { members, order: () => [4, 2, 3, 5] }),
    store: { stat: async () => undefined },
  };
  const done = [];
  const finish = async (write) => {
    const { kind } = left.get(write);
    if (fails(kind)) throw new PredastoreError('shards-unavailable', 'refused');
    done.push(kind);
    if (!returns(write)) left.delete(write);
    return 'rebuilt';
  };
  const repairer = { repair: ({ write }) => finish(write), adopt: finish };
  const sweep = new RepairSweep(withSurvey(context), repairer, {
    stopping: new AbortController().signal,
    workers: 2,
  });
  return { sweep, done, outstanding, scheduler: context.scheduler };
}

test('the least protected blobs are rebuilt first, and a drain comes after all rebuilds', async () => {
  const { sweep, done } = mixedSweep();
  await sweep.pass();
  // Each sweep starts a few repairs before its first success.
  const thirds = [0, 300, 600].map((start) => [...new Set(done.slice(start + 10, start + 290))]);
  expect([done.length, thirds]).toEqual([900, [['parity 1'], ['parity 2'], ['drain']]]);
});

test('rebuilds that fail hold up neither the other rebuilds nor a drain', async () => {
  const { sweep, done, scheduler } = mixedSweep((kind) => kind === 'parity 1');
  await sweep.pass();
  expect([done.length, sweep.report.missing]).toEqual([600, 300]);
  expect(scheduler.entries).toMatchObject([{ kind: 'rebuild', shards: 300, obstacle: expect.any(String) }]);
});

test('deferred shards count as outstanding', async () => {
  const { sweep, outstanding } = mixedSweep();
  await sweep.pass();
  expect(outstanding.map((shards) => Math.round(shards / 300))).toEqual([2, 1, 0]);
});

test('urgent work that keeps coming does not repeat the sweep without end', async () => {
  const returns = (write) => Number(write) === 2 && sweep.report.startedPass < 20;
  const { sweep } = mixedSweep(undefined, returns);
  await sweep.pass();
  expect(sweep.report.completedPass).toBe(2);
  expect(sweep.report.missing).toBeGreaterThan(0);
});
