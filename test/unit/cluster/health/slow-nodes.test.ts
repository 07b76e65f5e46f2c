// The findings name what is far slower than its peers, and nothing if all are equally slow.

import { expect, test } from '@jest/globals';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { PaceReport } from '../../../../src/cluster/health/pace-report.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';

const MIB = 1024 * 1024;
const IDS = [1, 2, 3];
const WHOLE = {
  ...{ state: 'Follower', ready: true, caught_up: true, ring_epoch: 1, repairs_owed: 0, shards_missing: 0 },
  ...{ lowest_parity: 1, metadata_replicas: 3, metadata_replicas_following: 3, metadata_nodes: IDS },
  unreachable_ports: [],
  cluster_version: 1,
};

function reportOf(pace, judgements = {}) {
  const shards = { judgement: (node) => judgements[node] ?? {} };
  return new PaceReport({ pace, shards, peers: () => IDS, metrics: noMetrics });
}

const disk = (ms, kind = 'ssd') => ({ disks: [{ disk: 1, state: 'active', kind, sync_ms: ms }] });
const metadataDisk = (syncMs, peerSyncMs) => reportOf({ isDiskSlow: true, syncMs, peerSyncMs }).fields();
const sees = (judgements) => reportOf({}, judgements).fields();
const rate = (mib, percent = 95) => ({ sendBytesPerSecond: mib * MIB, sendWaitingPercent: percent });

/** Takes the status fields of each node. */
function judge(fields) {
  const nodes = IDS.map((id) => ({ id, status: { ...WHOLE, ...fields[id - 1] } }));
  const members = IDS.map((node) => ({ node, state: 'active', domain: '', address: '' }));
  const health = healthOf({ nodes, membership: { epoch: 1, source: 'metadata', nodes: members } });
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  return health;
}

test.each([
  ['equally slow disks', [disk(101), disk(102), disk(130)]],
  ['equal disks under load', [disk(12), disk(12), disk(45)]],
  ['slow clients', [sees({ 2: rate(1, 0), 3: rate(1, 10) })]],
  ['a hard disk beside SSDs', [disk(1), disk(1), disk(60, 'hdd')]],
  ['a disk whose peers have no figure', [disk(), {}, disk(100)]],
  ['a metadata disk that has recovered', [{}, {}, metadataDisk(1, 1)]],
  ['a metadata disk without a recent figure', [{}, {}, metadataDisk(undefined, 1)]],
  ['full links', [sees({ 2: rate(1), 3: rate(0.7) })]],
  ['a link whose peers have no figure', [sees({ 3: rate(1) })]],
  ['the rate of a silent node', [sees({ 2: rate(10), 3: { ...rate(0.1), fault: 'silent' } })]],
])('nothing is reported for %s', (_name, fields) => {
  const health = judge(fields);
  expect(health).toMatchObject({ state: 'healthy', reasons: [] });
  expect(health.findings).toEqual([]);
});

const TOO_SLOW = sees({ 3: { fault: 'slow', reason: 'it serves 9 KiB/s' } });
const LAGGING = { ...reportOf({}).fields(12_000), metadata_replica_problem: 'it lags' };
const HEALTHY = { state: 'healthy', failures_tolerated: 1, caught_up: true };
const DEGRADED = { state: 'degraded', failures_tolerated: 0, caught_up: false };

test.each([
  [/^Disk 1 of node 3 .* 60 ms, against 2 ms/, [disk(1), disk(2), disk(60)], HEALTHY, 'advice'],
  [/metadata disk of node 3 .* 101 ms, against 1 ms/, [{}, {}, metadataDisk(100.4, 0)], HEALTHY, 'advice'],
  [/link to node 3 .* 1.0 MiB\/s from node 1/, [sees({ 2: rate(1, 5), 3: rate(1) })], HEALTHY, 'advice'],
  [/replica of node 3 is 12 s behind/, [{}, {}, LAGGING], DEGRADED, 'advice'],
  [/^Node 3 counts as failed.* 9 KiB\/s/, [TOO_SLOW, TOO_SLOW], DEGRADED, 'critical'],
])('a finding says %s', (text, fields, verdict, severity) => {
  const health = judge(fields);
  expect(health).toMatchObject({ ...verdict, slow_nodes: [3] });
  expect(health.reasons.filter((reason) => text.test(reason))).toHaveLength(1);
  expect(health.findings[0]).toMatchObject({ severity, nodes: [3] });
});

test('a lag near the limit does not make a replica count and stop counting in turn', () => {
  const pace = { isReplicaLagging: true };
  const report = reportOf(pace);
  const counts = [300, 4_900, 5_100, 4_900, 1_500, 900, 4_900].map((lagMs) => {
    pace.replicaLagMs = lagMs;
    return report.excessiveLagMs(false) === undefined;
  });
  expect(counts).toEqual([true, true, false, false, false, true, true]);
});
