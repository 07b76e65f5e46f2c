// `predastore check` fails for what needs a person, and passes what the cluster repairs by itself.

import { readFileSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { REPLICA_BEHIND } from '../../../../src/cluster/health/phrases.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';
import { printCheckResult } from '../../../../src/tools/cli/check-result.ts';
import {
  doctorProblems,
  outageProblems,
  replicationProblems,
  statusProblems,
  taskProblems,
} from '../../../../src/tools/cli/commands/check-problems.ts';

const NOW_MS = Date.parse('2030-01-02T00:00:00Z');
const [YESTERDAY, JUST_NOW] = ['2030-01-01T00:00:00Z', '2030-01-01T23:59:00Z'];
const SOUND = {
  ...{ state: 'Follower', ready: true, caught_up: true, parity_shards: 1, lowest_parity: 1 },
  ...{ metadata_replicas: 3, metadata_replicas_following: 3, repairs_owed: 0, shards_missing: 0 },
  unreachable_ports: [],
};

/** The problems of three nodes, of which the first has the changes. */
function cluster(status, { node, health, webhooks } = {}) {
  const nodes = [1, 2, 3].map((id) => ({ id, ready: true, status: SOUND }));
  Object.assign(nodes[0], { status: { ...SOUND, ...status } }, node);
  const members = nodes.map(({ id }) => ({ node: id, state: 'active', domain: '', address: '' }));
  const seen = { nodes, membership: { source: 'configuration', epoch: 1, changed: '', nodes: members } };
  const facts = { ...seen, webhooks, health: { ...healthOf(seen), ...health } };
  return facts.health.state === 'unavailable' ? outageProblems(facts) : statusProblems(facts, NOW_MS);
}

const disk = (change, status) =>
  cluster({
    disks: [{ disk: 1, state: 'active', capacity_bytes: 100, free_bytes: 50, ...change }],
    ...status,
  });
const doctor = (check, result) => doctorProblems([{ check, result, detail: '' }]);
const tasks = (report) =>
  taskProblems({ id: 1, status: { caught_up: false } }, { repair: { sweep_failed: 0 }, ...report });
const site = (change) =>
  replicationProblems({ state: 'copying', oldest: '', problem: '', ...change }, NOW_MS);
const webhook = (oldest) => cluster({}, { webhooks: [{ failure: '500', dropped: 0, oldest_event: oldest }] });
const down = cluster({}, { node: { status: undefined, ready: false } });

const BY_ALERT = {
  NodeDown: down,
  NoFailureTolerated: down,
  RedundancyReduced: cluster({ metadata_replica_problem: 'its replica has stopped' }),
  ClassNeedsDisks: cluster({}, { health: { storage_classes: [{ state: 'lacks-disks' }] } }),
  PortBlocked: cluster({}, { health: { unreachable_nodes: [2] } }),
  ObjectsLost: cluster({ lost_objects: 1 }),
  MetadataFenced: cluster({ state: 'Fenced', ready: false }, { node: { ready: false } }),
  MetadataViewRotten: cluster({}, { node: { caveat: 'ready, but part of the metadata view is corrupt' } }),
  MetadataNearlyFull: cluster({ metadata_used_percent: 86 }),
  DiskNearlyFull: disk({ free_bytes: 14 }),
  DiskFailed: disk({ state: 'failed' }, { shards_missing: 9 }),
  ShardsOwed: tasks({ repair: { sweep_failed: 2 } }),
  CollectionHeld: disk({ held: 'it is ahead' }),
  DeletionsHeld: doctor('node', 'warning'),
  CopiesFailing: tasks({ copies: { held: 'no space' } }),
  SiteBehind: site({ oldest: YESTERDAY }),
  ReplicationFailed: site({ failed_versions: 1 }),
  ReplicationExcludes: site({ excluded: { 'sse-c': 1 } }),
  ReplicationPaused: site({ state: 'paused' }),
  VaultUnavailable: cluster({ vault_problem: 'sealed' }),
  CertificateEnds: doctor('certificates', 'warning'),
  RefusesWork: cluster({}, { node: { ready: false } }),
};
/** docs/guide/monitoring.md names these. */
const ONLY_PROMETHEUS =
  'Errors QuotaNearlyUsed ShardsDamaged MetadataViewsDiffer ScrubLate KeyErasurePending ReplicationStopped';

test('every alert rule has a counterpart, or is known to have none', () => {
  const alerts = readFileSync('config/prometheus-rules.yml', 'utf8').match(/(?<=alert: Predastore)\w+/g);
  expect([...alerts].sort()).toEqual([...Object.keys(BY_ALERT), ...ONLY_PROMETHEUS.split(' ')].sort());
});

test.each(
  Object.entries({
    ...BY_ALERT,
    'shards that no node can take': cluster({ shards_unplaced: 1 }),
    'deleted data that is held': disk({ free_bytes: 10, waiting_bytes: 40 }),
    'objects that stay without parity': cluster({ lowest_parity: 0 }),
    'an external replica that is down': cluster({ metadata_nodes: [], metadata_replicas_following: 2 }),
    'a wrong clock': cluster({ clock_problem: 'ahead' }),
    'an old event': webhook(YESTERDAY),
    'a task that has ended': tasks({ tasks: [{ state: 'failed' }] }),
    'a missing report': taskProblems({ id: 1 }, undefined),
    'a key that the next start cannot read': doctor('files', 'failed'),
  }),
)('it fails for %s', (_name, found) => expect(found).not.toEqual([]));

test.each(
  Object.entries({
    'a sound cluster': [...disk(), ...tasks(), ...site()],
    'a rebuild': cluster({ shards_missing: 9, repairs_owed: 9, shards_to_spread: 2 }),
    'a first sweep': cluster({ shards_unchecked: 'it has just started' }),
    'a replica that advances': cluster({ metadata_replica_problem: REPLICA_BEHIND }),
    'a disk above its own watermark': disk({ free_bytes: 10, near_full_bytes: 5 }),
    'space that is about to return': disk({ free_bytes: 10, waiting_bytes: 40, waiting_seconds: 60 }),
    're-encoding': cluster({ lowest_parity: 0, reencoding: { state: 'running' } }),
    'a short outage of a receiver': [...webhook(JUST_NOW), ...site({ oldest: JUST_NOW, problem: 'down' })],
    advice: [...doctor('redundancy', 'warning'), ...doctor('clock', 'unknown')],
  }),
)('it passes %s', (_name, found) => expect(found).toEqual([]));

test('the worst problem becomes one short line without performance data', () => {
  const write = jest.spyOn(process.stdout, 'write').mockReturnValue(true);
  const code = printCheckResult({}, [
    { state: 'unknown', text: 'silent' },
    { state: 'critical', text: `a\nb|c${'d'.repeat(5000)}` },
  ]);
  const printed = write.mock.calls.join('');
  write.mockRestore();
  expect([code, printed]).toEqual([2, expect.stringMatching(/^PREDASTORE CRITICAL - a b c.{1,900}\n$/)]);
});
