// The cluster counts as caught up only from observations that were made after the last change of its layout.

import { describe, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { layoutLagOf } from '../../../../src/cluster/health/layout-lag.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';
import { CapacityPublisher } from '../../../../src/cluster/layout/capacity-publisher.ts';
import { RepairSweep } from '../../../../src/objects/maintenance/repair-sweep.ts';
import { moved } from '../../../../src/storage/placement/shard-moves.ts';
import { someBlob } from '../../../support/sample-records.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { Pool } from '../../../../src/storage/placement/pool.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { withSurvey } from '../../../support/survey.ts';

const EPOCH = 5;
const WHOLE = {
  ...{ state: 'Follower', ready: true, caught_up: true, ring_epoch: EPOCH, repairs_owed: 0 },
  ...{ lowest_parity: 1, metadata_replicas: 3, metadata_replicas_following: 3, unreachable_ports: [] },
};

/** The real sweeps of several nodes over one record. `domains` has the failure domain of each node. */
function clusterWith(blob, domains) {
  const ids = Object.keys(domains).map(Number);
  const nodes = ids.map((id) => ({ id, weight: 1, state: 'active', since: 0, domain: domains[id] }));
  const ring = new Pool({ v: 1, epoch: EPOCH, nodes, changed: '' });
  const record = { blob };
  const pages = () => [[{ write: blob.write, blobs: [record.blob] }]];
  const parts = {
    ...{ ring, metrics: noMetrics, logger: silentLogger, store: { stat: async () => ({}) } },
    metadata: { blobs: { count: 1, catchUp: async () => undefined, pages } },
    clock: { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined },
    scheduler: unlimitedScheduler(),
  };
  const commit = (move) => void (record.blob = moved(record.blob, move, ring));
  const repairer = { adopt: async (_write, move) => commit(move) };
  const limits = { stopping: new AbortController().signal, workers: 1 };
  const sweeps = new Map(
    ids.map((self) => [self, new RepairSweep(withSurvey({ ...parts, self }), repairer, limits)]),
  );
  const observe = (id) => {
    const { missing, crowded, protection } = sweeps.get(id).report;
    const found = { shards_missing: missing, shards_to_spread: crowded };
    return { id, status: { ...WHOLE, ...found, shards_to_restore: protection.toRestore } };
  };
  const members = ids.map((node) => ({ node, state: 'active', domain: '', address: '' }));
  const membership = { epoch: EPOCH, source: 'metadata', changed: '', nodes: members };
  return {
    record,
    commit,
    health: () => healthOf({ membership, nodes: ids.map(observe) }),
    sweep: async (...some) => {
      for (const id of some) await sweeps.get(id).pass();
    },
  };
}

describe('a move that began before the change hands a shard to a node that has swept already', () => {
  test.each([
    ['of a removed node', { 1: 'a', 3: 'b', 4: 'c' }, 3],
    ['of a crowded failure domain', { 1: 'a', 2: 'a', 3: 'b', 4: 'b', 5: 'c' }, 3],
  ])('the cluster waits for a shard %s', async (_name, domains, from) => {
    const ids = Object.keys(domains).map(Number);
    const newest = ids.at(-1);
    const cluster = clusterWith(someBlob({ nodes: [1, 2, 3], size: 1_000_000, epoch: 3 }), domains);
    // The shard is due on the newest node, so the others find nothing to do.
    await cluster.sweep(...ids.slice(0, -1));
    cluster.commit({ index: 2, from, to: newest });
    await cluster.sweep(newest);
    expect(cluster.record.blob.nodes).toEqual([1, 2, newest]);
    expect(cluster.health()).toMatchObject({ caught_up: false, state: 'unknown' });

    await cluster.sweep(...ids);
    expect(new Set(cluster.record.blob.nodes.map((id) => domains[id]))).toEqual(new Set('abc'));
    // One sweep that finds nothing is enough.
    await cluster.sweep(1);
    expect(cluster.health()).toMatchObject({ caught_up: true, failures_tolerated: 1 });
  });
});

describe('the reports of a node do not count', () => {
  const BEHIND = { appliedRevision: 7, lastRevision: 8 };
  const CURRENT = { appliedRevision: 8, lastRevision: 8 };
  const sourcesWith = (catchUp, arePublished = () => true) => ({
    metadata: { blobs: { catchUp }, pace: {} },
    disks: { arePublished },
    clock: new TestClock(),
  });

  test('while its view lacks changes that the stream has', async () => {
    const stuck = sourcesWith(() => new Promise(() => undefined));
    const lag = layoutLagOf(BEHIND, stuck);
    await stuck.clock.advance(2_000);
    expect(await lag).toMatch(/has not applied the latest changes/);
    expect(await layoutLagOf(CURRENT, stuck)).toBeUndefined();
    const failing = sourcesWith(() => Promise.reject(new Error('no leader')));
    expect(await layoutLagOf(BEHIND, failing)).toMatch(/has not applied the latest changes/);
    const following = sourcesWith(async () => undefined);
    expect(await layoutLagOf(BEHIND, following)).toBeUndefined();
  });

  test.each([
    ['its own slow disk', { syncMs: 500 }, false],
    ['the slow disks of the members', { syncMs: 1, peerSyncMs: 500 }, false],
    ['nothing', { syncMs: 1, peerSyncMs: 1 }, true],
    ['a disk that has made it unready', { syncMs: 500, problem: 'It cannot keep up.' }, true],
  ])('unless a late view is worth the wait: %s', async (_cause, pace, isLate) => {
    const sources = sourcesWith(() => sources.clock.sleep(4_000));
    sources.metadata.pace = pace;
    const lag = layoutLagOf(BEHIND, sources);
    await sources.clock.advance(4_000);
    expect((await lag) !== undefined).toBe(isLate);
  });

  test('until the ring has its disks', async () => {
    const clock = new TestClock();
    const publisher = new CapacityPublisher({ self: 1 }, { clock, logger: silentLogger });
    const ring = { record: { v: 1, epoch: 1, nodes: [], changed: '' }, revision: 1 };
    let update = async () => undefined;
    await publisher.start({ update: () => update(), readRing: async () => ring, list: () => [] });
    const sources = sourcesWith(undefined, () => publisher.isPublished);
    expect(await layoutLagOf(CURRENT, sources)).toBeUndefined();

    update = () => Promise.reject(new Error('no leader'));
    const attempt = publisher.publishCapacity({ capacityBytes: 1_000, disks: 2 });
    expect(await layoutLagOf(CURRENT, sources)).toMatch(/change of its disks/);
    await attempt;
    expect(await layoutLagOf(CURRENT, sources)).toMatch(/change of its disks/);

    update = async () => undefined;
    await clock.advance(2_000);
    await publisher.stop();
    expect(await layoutLagOf(CURRENT, sources)).toBeUndefined();
  });
});
