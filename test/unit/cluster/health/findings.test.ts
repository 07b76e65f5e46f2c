// Every kind of finding has the same severity in the health reply, the metric, the console, `status`, `check`,
// `doctor` and the manual. The commands and the monitor of a node are real, and only the replies are scripted.

import { readFileSync } from 'node:fs';
import { afterEach, expect, jest, test } from '@jest/globals';
import { DAY_MS, systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { FINDING_KINDS } from '../../../../src/cluster/health/findings.ts';
import { found } from '../../../../src/cluster/doctor/check.ts';
import { UNUSABLE } from '../../../../src/cluster/layout/edited-file.ts';
import { HealthMonitor } from '../../../../src/cluster/health/health-monitor.ts';
import { REPLICA_BEHIND } from '../../../../src/cluster/health/phrases.ts';
import { StatusCache } from '../../../../src/cluster/health/status-cache.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { check } from '../../../../src/tools/cli/commands/check.ts';
import { doctor } from '../../../../src/tools/cli/commands/doctor.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { status } from '../../../../src/tools/cli/commands/status.ts';
import { clusterOverviewOf } from '../../../../src/tools/console/cluster/cluster-overview.ts';
import { TestClock } from '../../../support/test-clock.ts';

const NOW_MS = new TestClock().nowMs();
const IDS = [1, 2, 3];
const inDays = (days) => new Date(NOW_MS + days * DAY_MS).toISOString();
const SPACE = { capacity_bytes: 100, used_bytes: 10, free_bytes: 90, room_bytes: 80 };
const LARGE = { capacity_bytes: 900, free_bytes: 890, room_bytes: 880 };
const DISK = { disk: 1, path: '/a', state: 'active', ...SPACE };
const SOUND = {
  ...{ state: 'Follower', ready: true, caught_up: true, data_shards: 2, parity_shards: 1, lowest_parity: 1 },
  ...{ metadata_replicas: 3, metadata_replicas_following: 3, repairs_owed: 0, shards_missing: 0, objects: 7 },
  ...{ unreachable_ports: [], version: '1.0.0', cluster_version: 1, disks: [DISK], ...SPACE },
  replication: { state: 'elsewhere', oldest: '' },
};
const WORK = { repair: { sweep_failed: 0 }, scrub: { damaged: 0, completed: '' } };
const CLASS = {
  name: 'STANDARD',
  data_shards: 2,
  parity_shards: 1,
  write_floor: 2,
  active_disks: 1,
  ...SPACE,
};
const PORT = { node: 2, service: 'shards', host: 'b', port: 9, protocol: 'udp', cause: 'silent' };

// A case changes the status of the `first` node or of `all`, the `work` of the first, or other replies.
const first = (fields) => ({ first: fields });
const disk = (fields) => first({ disks: [{ ...DISK, ...fields }] });
const site = (fields) => first({ replication: { ...SOUND.replication, state: 'copying', ...fields } });
const classes = (...list) => ({ all: { storage_classes: list.map((one) => ({ ...CLASS, ...one })) } });
const scrub = (fields) => ({ work: { scrub: { ...WORK.scrub, period_seconds: 30 * 86_400, ...fields } } });
const peer = (node, percent) => ({ node, send_bytes_per_second: 1e6, send_waiting_percent: percent });
const webhook = (days) => ({
  all: { webhooks: 1 },
  webhooks: [{ name: 'w', failure: '500', backlog: 1, dropped: 0, oldest_event: inDays(days) }],
});
const events = (report) => ({ all: { has_event_targets: true }, webhooks: [], events: report });
const dropping = (reason, failure) => ({
  all: { webhooks: 1 },
  webhooks: [{ name: 'w', failure, backlog: 0, dropped: 9, last_drop: inDays(0), last_drop_reason: reason }],
});

const ofMachine = (code) => [code, first({ machine_findings: [found(code, 'What.', 'How.')] })];

const CASES = Object.entries({
  critical: [
    ['node-down', first(null)],
    ['node-down', { gateways: [{ node: 4, host: 'd', connected: false }] }],
    ['node-not-ready', first({ state: 'Fenced', ready: false })],
    ['node-slow', first({ shard_peers: [{ node: 2, too_slow: 'it takes 1 B/s' }] })],
    ['port-blocked', first({ unreachable_ports: [{ ...PORT, confirmed: true }] })],
    ['overloaded', first({ pressure: 'memory is short' })],
    ['vault-unavailable', { all: { vault_problem: 'it is sealed' } }],
    ['kms-key-unreadable', first({ unreadable_kms_keys: ['a', 'b'] })],
    ['shared-nats-unavailable', first({ shared_nats_problem: 'the connection was lost' })],
    ['node-duplicated', first({ duplicated: true })],
    ['certificate-expired', first({ certificate_expires: inDays(-1) })],
    ...['key-file-unusable', 'file-unusable', 'certificate-unusable'].map(ofMachine),
    ['config-invalid', first({ config_conflicts: [UNUSABLE] })],
    ['objects-lost', first({ lost_objects: 1 })],
    ['objects-unavailable', first({ unavailable_objects: 1 })],
    ['parity-not-set', { all: { parity_shards: 0, lowest_parity: 0, code_choice: 'unknown' } }],
    ['too-few-nodes', first({ shards_unplaced: 1 })],
    ['replica-stopped', first({ metadata_replica_problem: 'its replica has stopped' })],
    ['disk-failed', disk({ state: 'failed', problem: '/a is empty. Mount it.' })],
    ['disk-refuses-writes', disk({ refusal: 'refuses writes. Raise the quota.' })],
    ['disk-held', disk({ held: 'it is ahead' })],
    ['mirror-failed', first({ metadata_mirrors: { state: 'failed', problem: 'EIO' } })],
    ['metadata-full', first({ metadata_limit_reached: 'disk' })],
    ['storage-full', { all: { full_disks: 1 } }],
    ['repair-lacks-room', first({ shards_without_room: 2 })],
    ['class-full', classes({ full_disks: 1 })],
    ['class-lacks-disks', classes({ active_disks: 0 })],
    ['task-failed', { work: { tasks: [{ name: 'repair', state: 'failed' }] } }],
  ],
  warning: [
    ofMachine('lifecycle-date-invalid'),
    ['certificate-expiring', first({ certificate_expires: inDays(9) })],
    ['view-damaged', first({ view_damaged: true })],
    ['clock-wrong', first({ clock_problem: 'it is ahead' })],
    [
      'deletions-held',
      first({ deletion_holds: [{ only_delays: true, summary: 'expiry', reason: 'Why.', remedy: 'How.' }] }),
    ],
    ['config-conflict', first({ config_conflicts: ['[rs] differs.'] })],
    [
      'config-conflict',
      { gateways: [{ node: 4, host: 'd', connected: true, config_conflicts: ['Restart.'] }] },
    ],
    ['spinifex-probe', first({ node_status_problem: 'the port is taken' })],
    ['external-replica-behind', first({ metadata_nodes: [], metadata_replicas_following: 2 })],
    ['no-parity', first({ lowest_parity: 0 })],
    ['metadata-nearly-full', first({ metadata_used_percent: 86 })],
    ['disk-nearly-full', disk({ free_bytes: 14 })],
    ['disk-nearly-full', disk({ free_bytes: 10, waiting_bytes: 40 })],
    ['class-overflowing', classes({}, { name: 'STANDARD_IA', full_disks: 1, overflow: 'STANDARD' })],
    ['repair-failing', { first: { caught_up: false }, work: { repair: { sweep_failed: 2 } } }],
    ['backup-failing', { work: { copies: { held: 'no space' } } }],
    ['task-failing', { work: { tasks: [{ name: 'a', state: 'waiting', failing_seconds: 3600 }] } }],
    ['scrub-overdue', scrub({ started: inDays(-61) })],
    ['scrub-overdue', scrub({ started: inDays(-61), completed: inDays(-70) })],
    [
      'schedule-failing',
      first({ failing_schedules: { count: 2, owner: 'operator', name: 'a', reason: 'No.' } }),
    ],
    [
      'bucket-log-failing',
      first({ failing_bucket_logs: { count: 1, bucket: 'a', target: 'b', reason: 'no' } }),
    ],
    ['access-log-failing', first({ access_log_problem: 'ENOENT' })],
    [
      'access-log-failing',
      { gateways: [{ node: 4, host: 'd', connected: true, access_log_problem: 'ENOENT' }] },
    ],
    ['reencoding-stalled', first({ reencoding: { state: 'waiting', problem: 'Add a disk.' } })],
    ['replication-failed', site({ failed_versions: 1 })],
    ['replication-paused', site({ state: 'paused' })],
    ['replication-paused', { first: { replication: undefined }, ofEarlierRelease: { state: 'paused' } }],
    ['replication-held', site({ held_buckets: 1 })],
    ['replication-behind', site({ oldest: inDays(-1) })],
    ['replication-excluded', site({ excluded: { 'sse-c': 1 } })],
    ['replication-excluded', site({ excluded: { 'replica-change': 1 } })],
    ['expiry-awaits-replication', { work: { lifecycle: { unreplicated: 2 } } }],
    ['webhook-held', { all: { webhooks: 1 }, webhooks: [{ name: 'w', held: true, backlog: 0, dropped: 0 }] }],
    ['webhook-behind', webhook(-1)],
    ['webhook-behind', dropping('overflow', '500')],
    ['webhook-unusable', events({ unusable_targets: [{ bucket: 'b', webhook: 'w', cause: 'no-webhook' }] })],
    ['events-behind', events({ unchecked_changes: 1, unchecked_seconds: 300 })],
    ['events-lost', events({ lost_events: [{ cause: 'truncated', count: 9, last: inDays(-30) }] })],
    ['events-lost', dropping('overflow')],
  ],
  unknown: [
    ['not-reported', { work: null }],
    ['not-reported', first({ replication: undefined })],
    ['not-reported', first({ webhooks: 1 })],
  ],
  advice: [
    ['weak-layout', { all: { critical_domains: ['rack'] }, domains: ['rack', 'rack', 'other'] }],
    ['lower-parity', first({ lowest_parity: 0, reencoding: { state: 'running' } })],
    ['space-unusable', first({ ...LARGE, disks: [{ ...DISK, ...LARGE }] })],
    [
      'keys-not-sealed',
      {
        all: { node_failures_tolerated: 0, metadata_mirrors: { state: 'current', separate: 1 } },
        isOneMachine: true,
      },
    ],
    ['drain-stalled', disk({ state: 'draining', problem: 'no room' })],
    ['link-slow', first({ shard_peers: [peer(2, 90), peer(3, 1)] })],
    ['disk-slow', first({ metadata_pace: { slow_disk: true, sync_ms: 90, peer_sync_ms: 1 } })],
    ['replica-slow', first({ metadata_replica_problem: 'it lags', metadata_pace: { replica_lag_ms: 9000 } })],
    ['no-native-core', first({ native_core_problem: 'it is missing' })],
    ...['unsafe-file-system', 'nats-server-old'].map(ofMachine),
    ['mixed-versions', first({ version: '1.1.0' })],
    ['upgrade-unfinished', { all: { cluster_version_max: 2 } }],
    ['webhook-failing', webhook(0)],
    [
      'class-lower-parity',
      {
        ...classes({}),
        first: {
          reencoding: {
            state: 'paused',
            classes: [{ storage_class: 'STANDARD', underprotected_objects: 1 }],
          },
        },
      },
    ],
    ['task-disabled', { work: { ...scrub({ started: inDays(-61) }).work, disabled: ['scrub', 'copies'] } }],
    ['shards-damaged', { work: { scrub: { damaged: 1, completed: '' } } }],
    ['scrub-late', { work: { scrub: { damaged: 0, completed: inDays(-61) } } }],
  ],
  info: [
    ['catching-up', first({ shards_missing: 9, repairs_owed: 9, shards_to_spread: 2 })],
    ['catching-up', first({ metadata_replica_problem: REPLICA_BEHIND })],
    ['unchecked', first({ shards_unchecked: 'it has just started' })],
    ['layout', first({ write_failures_tolerated: 0, shards_missing: 1 })],
  ],
}).flatMap(([severity, cases]) => cases.map(([code, fault]) => [code, severity, fault]));

/** The exit code of `check`, the result in `doctor`, and the colour of the console. */
const SHOWN = {
  critical: [2, 'failed', /bad/],
  warning: [1, 'warning', /careful/],
  unknown: [3, 'unknown', /careful/],
  advice: [0, 'warning', /good|careful/],
  info: [0, 'ok', /careful/],
};

function scriptedCluster(fault) {
  const { gateways, webhooks, domains = [], machine = [] } = fault;
  const nodes = IDS.map((node) => ({
    node,
    state: 'active',
    domain: domains[node - 1] ?? '',
    address: `host${fault.isOneMachine ? 1 : node}:9`,
  }));
  const membership = { source: 'configuration', epoch: 1, changed: '', nodes, gateways };
  const changed = (id, base, fields) => {
    if (id !== 1) return IDS.includes(id) ? base : undefined;
    return fields === null ? undefined : { ...base, ...fields };
  };
  const report = async (id, operation) =>
    ({
      AdminStatus: changed(id, { ...SOUND, ...fault.all }, fault.first),
      AdminMaintenance: changed(id, WORK, fault.work),
      AdminListWebhooks: webhooks && { webhooks, ...fault.events },
      AdminReplication: fault.ofEarlierRelease,
    })[operation];
  jest.spyOn(systemClock, 'nowMs').mockReturnValue(NOW_MS);
  jest.spyOn(systemClock, 'monotonicMs').mockReturnValue(0);
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue({
    report,
    members: async () => ({ ids: IDS, membership }),
    ask: async () => ({ kind: 'answer', result: { time_ms: NOW_MS, checks: machine } }),
    close: async () => undefined,
  });
  return { membership, report };
}

async function run(command, flags = {}) {
  const write = jest.spyOn(process.stdout, 'write').mockReturnValue(true);
  const code = await command({ flags: { nats: 'nats://127.0.0.1:1', 'nkey-file': 'unread', ...flags } });
  const text = write.mock.calls.map(([chunk]) => chunk).join('');
  write.mockRestore();
  return { code, text, json: flags.json && JSON.parse(text) };
}

async function askNode({ membership, report }, clock = new TestClock()) {
  const [metrics, statuses] = [createMetrics(), new StatusCache(report, clock)];
  const parts = { configured: IDS, membership: () => membership, statuses, clock, metrics };
  const monitor = new HealthMonitor({ ...parts, logger: silentLogger });
  const answers = { health: await monitor.health(), metrics: await metrics.render() };
  await monitor.stop();
  return answers;
}

afterEach(() => void jest.restoreAllMocks());

test('the table raises every declared code', () => {
  expect(new Set(CASES.map(([code]) => code))).toEqual(new Set(FINDING_KINDS.keys()));
});

test.each(CASES)('%s has the severity %s in every place', async (code, severity, fault) => {
  const [exitCode, result, tone] = SHOWN[severity];
  const { health, metrics } = await askNode(scriptedCluster(fault));
  const finding = health.findings.find((one) => one.code === code);
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  expect(finding).toMatchObject({ severity, message: expect.not.stringMatching(/\. |undefined/) });
  expect(finding.remedy === '').toBe(code === 'layout');
  if (severity === 'critical') expect(health.state).not.toBe('healthy');
  expect(metrics).toContain(
    `predastore_cluster_findings{code="${code}",severity="${severity}",node="${finding.nodes[0] ?? ''}"} 1`,
  );
  expect(clusterOverviewOf(health).findings).toContainEqual(finding);
  expect(clusterOverviewOf(health).tone).toMatch(tone);
  expect((await run(status, { json: true })).json.health).toEqual(health);
  expect((await run(status)).text.replace(/\s+/g, ' ')).toContain(
    `${severity} ${finding.message} [${code}] ${finding.remedy}`,
  );
  const checked = await run(check, { json: true });
  expect(checked.code).toBe(exitCode);
  expect(checked.json.problems.find((one) => one.code === code)?.state).toBe(exitCode ? severity : undefined);
  const { checks } = (await run(doctor, { json: true })).json;
  expect(checks).toContainEqual(expect.objectContaining({ code, severity, result, detail: finding.message }));
  const page = readFileSync('docs/reference/troubleshooting.md', 'utf8');
  expect(page.split(`### Severity \`${severity}\``)[1].split('\n#')[0]).toContain(`\`${code}\``);
});

test.each([
  ['webhook-behind', '500'],
  ['webhook-failing', undefined],
])('a drop raises %s as in release 0.8.0, beside events-lost', async (code, failure) => {
  const events = { lost_events: [{ cause: 'overflow', count: 9, last: inDays(0) }] };
  const { health } = await askNode(scriptedCluster({ ...dropping('overflow', failure), events }));
  expect(health.findings.map((one) => one.code).sort()).toEqual(['events-lost', code]);
});

test('events of an account that was removed from a webhook are not blamed on the receiver', async () => {
  const events = { lost_events: [{ cause: 'not-allowed', count: 9, last: inDays(0) }] };
  const { health } = await askNode(scriptedCluster({ ...dropping('not-allowed'), events }));
  expect(health.findings.find(({ code }) => code === 'webhook-failing')).toMatchObject({
    message: expect.stringContaining('an account that may no longer use it'),
    remedy: expect.stringContaining('allow it again'),
  });
});

test.each([
  ['a sound cluster', {}],
  ['a disk above its own watermark', disk({ free_bytes: 10, near_full_bytes: 5 })],
  ['space that is about to return', disk({ free_bytes: 10, waiting_bytes: 40, waiting_seconds: 60 })],
  ['a burst of events', events({ unchecked_changes: 50_000, unchecked_seconds: 60, lost_events: [] })],
  ['a drop that was acknowledged', { ...dropping('overflow'), events: { lost_events: [] } }],
  ['a drop that an operator asked for', dropping('discarded')],
  ['a node that has not begun a scrub', scrub({ started: '' })],
  ['a first scrub within its period', scrub({ started: inDays(-100), period_seconds: 90 * 86_400 })],
  ['a first scrub of release 0.8.0', scrub({ started: inDays(-100), period_seconds: undefined })],
  ['a task that has just begun to fail', { work: { tasks: [{ name: 'a', failing_seconds: 3599 }] } }],
  ['a short outage of another site', site({ oldest: inDays(0) })],
  ['the nodes of one machine', { all: { critical_domains: ['a'] }, domains: ['a', 'a', 'a'] }],
])('%s needs no action', async (_name, fault) => {
  const { health } = await askNode(scriptedCluster(fault));
  expect(clusterOverviewOf(health)).toMatchObject({ tone: 'good', findings: [] });
  expect((await run(check)).code).toBe(0);
  expect((await run(doctor)).text).toMatch(/^\d+ checks: 0 failed, 0 warnings, 0 unknown/);
  expect((await run(status)).text.split('\n').slice(0, 7)).toEqual([
    'Healthy: the cluster tolerates 1 node failure.',
    'Stored: 7 objects, in 30 B on the disks.',
    expect.stringMatching(/^Still fits: up to \d+ B\.$/),
    '',
    ...IDS.map((id) => `node ${id}  ready  7 objects`),
  ]);
});

test.each([
  ['files', 'failed', 2],
  ['iam', 'warning', 1, 'warning'],
  ['redundancy', 'warning', 0],
  ['clock', 'unknown', 0],
])(
  'a check of %s that is %s on every machine is printed once',
  async (name, result, exitCode, severity = undefined) => {
    scriptedCluster({ machine: [{ check: name, result, severity, detail: 'What.', remedy: 'How.' }] });
    expect((await run(doctor)).text.match(/.*What\./g)).toEqual([expect.stringContaining('nodes 1, 2, 3')]);
    expect((await run(check)).code).toBe(exitCode);
  },
);

test('a fault of a machine is listed once, and not after it was corrected', async () => {
  const [, fault] = ofMachine('key-file-unusable');
  scriptedCluster({ ...fault, machine: fault.first.machine_findings });
  expect((await run(doctor)).text.match(/What\./g)).toHaveLength(1);
  scriptedCluster({ ...fault, machine: [{ check: 'files', result: 'ok', detail: 'Private.' }] });
  expect([(await run(doctor)).code, (await run(check)).code]).toEqual([0, 0]);
});

test('a node whose S3 port cannot be reached degrades the cluster, but delays no restart', () => {
  const nodes = IDS.map((id) => ({ id, status: SOUND, ready: id !== 2, unseen: 'ECONNREFUSED' }));
  expect(healthOf({ ...scriptedCluster({}), nodes }, NOW_MS)).toMatchObject({
    ...{ state: 'degraded', caught_up: true, failures_tolerated: 1 },
    findings: [{ code: 'node-not-ready', nodes: [2], message: expect.stringContaining('ECONNREFUSED') }],
  });
});

test('full disks are not also called nearly full', async () => {
  const { health } = await askNode(
    scriptedCluster({ all: { full_disks: 1, disks: [{ ...DISK, free_bytes: 1 }] } }),
  );
  expect(health.findings.map(({ code }) => code)).toEqual(['storage-full']);
});

test('a report that never comes hides no other finding', async () => {
  const { membership, report } = scriptedCluster(first({ webhooks: 1, vault_problem: 'it is sealed' }));
  const hanging = (id, name) =>
    name === 'AdminListWebhooks' ? new Promise(() => undefined) : report(id, name);
  const clock = new TestClock();
  const answer = askNode({ membership, report: hanging }, clock);
  await clock.advance(12_000);
  expect((await answer).health.findings.map(({ code }) => code)).toEqual([
    'vault-unavailable',
    'not-reported',
  ]);
});

test('of very many long findings, the reply keeps the worst', async () => {
  const conflicts = Array.from({ length: 150 }, (_, at) => `${at} ${'x'.repeat(3000)}`);
  const fault = { first: { config_conflicts: conflicts }, work: { tasks: [{ name: 'a', state: 'failed' }] } };
  const { health } = await askNode(scriptedCluster(fault));
  expect([validateReply('AdminHealth', health), health.findings[0].code]).toEqual([undefined, 'task-failed']);
});
