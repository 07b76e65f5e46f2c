// The text of `predastore status` for states that are slow to bring about in a real cluster.

import { expect, test } from '@jest/globals';
import { statusLines } from '../../../../src/tools/cli/commands/status-text.ts';

const GIB = 1024 ** 3;
const HEALTHY = {
  state: 'healthy',
  caught_up: true,
  summary: 'Healthy: the cluster tolerates 1 node failure.',
  reasons: [],
  metadata_nodes: [1],
  metadata_servers: ['one'],
};

function node(id, reply, more = {}) {
  const status = reply && { cluster_version: 4, ...reply };
  return { id, ready: true, condition: 'ready', host: `10.0.0.${id}`, status, ...more };
}

function linesOf(nodes, health = {}, members = []) {
  const membership = { nodes: members };
  return statusLines({ nodes, health: { ...HEALTHY, ...health }, membership, hasConfig: true }, true);
}

test('each node has its place and disks below its line', () => {
  const disk = { state: 'active', capacity_bytes: 100 * GIB, used_bytes: GIB, free_bytes: 90 * GIB };
  const disks = [
    { ...disk, disk: 1, path: '/a' },
    { ...disk, disk: 2, path: '/b', state: 'failed', capacity_bytes: 0, problem: 'EIO' },
  ];
  const status = { version: '1.2.3', commit: 'abc1234', disks };
  const lines = linesOf([node(2, status)], {}, [{ node: 2, state: 'active', domain: 'rack-b' }]);
  expect(lines.slice(lines.indexOf('node 2  ready') + 1).slice(0, 3)).toEqual([
    '  address 10.0.0.2  version 1.2.3  commit abc1234  domain rack-b  metadata role none',
    '  disk 1  /a  active  1.0 GiB used, 90.0 GiB free of 100 GiB',
    '  disk 2  /b  FAILED  EIO',
  ]);
});

test('an earlier release has no commit', () => {
  const lines = linesOf([node(1, { version: '0.1.0', cluster_version: undefined })]);
  expect(lines).toContain('  address 10.0.0.1  version 0.1.0  commit unknown  metadata role replica');
});

test('capacity says when it leaves out a node, and a node that is down keeps its address', () => {
  const capacity = {
    raw_bytes: 3 * GIB,
    usable_bytes: 2 * GIB,
    used_bytes: 0,
    free_bytes: GIB,
    available_bytes: GIB / 2,
    nodes_reporting: 1,
  };
  const nodes = [
    node(1, undefined, { ready: false, condition: 'down' }),
    node(2, { data_shards: 2, parity_shards: 1 }),
  ];
  expect(linesOf(nodes, { state: 'degraded', capacity })).toEqual(
    expect.arrayContaining([
      'Stored: 0 objects, in 0 B on the disks of the 1 node that answered.',
      'Capacity: 3.0 GiB raw, 2.0 GiB usable with RS 2+1, 0 B used, 1.0 GiB free.',
      'Still fits: up to 512 MiB.',
      '  address 10.0.0.1  metadata role replica',
    ]),
  );
});

test('rebalancing and drains are shown only while they last', () => {
  const members = [{ node: 1, state: 'draining', domain: '' }];
  expect(linesOf([node(1, {})], { shards_to_move: 12 }, members).slice(1, 3)).toEqual([
    'Rebalancing: 12 shards to move.',
    expect.stringMatching(/^Draining: node 1\./),
  ]);
  expect(linesOf([node(1, {})])[1]).toBe('');
});

test('re-encoding is shown until every node has finished', () => {
  const done = node(1, { reencoding: { state: 'done' } });
  const reencoding = {
    state: 'waiting',
    remaining_objects: 5,
    remaining_bytes: GIB,
    problem: 'Node 3 is down.',
  };
  const running = node(2, { reencoding: { state: 'running' } });
  expect(linesOf([done, running, node(4, { reencoding })]).slice(1, 2)).toEqual([
    expect.stringMatching(/^Re-encoding: waiting, 5 objects \(1\.0 GiB\) left\./),
  ]);
  expect(linesOf([done]).join()).not.toContain('Re-encoding');
});

test('the shared NATS system is reported only for nodes that serve it', () => {
  const lost = { shared_nats_up: false, shared_nats_problem: 'the connection was lost' };
  const lines = linesOf([node(1, { shared_nats_up: true }), node(2, lost), node(3, {})]);
  expect(lines.filter((line) => line.includes('shared NATS'))).toEqual([
    'The shared NATS system is served by node 1.',
  ]);
});

test('deleted data is shown with the time at which it becomes free', () => {
  const disk = {
    ...{
      disk: 1,
      path: '/a',
      state: 'active',
      capacity_bytes: 20 * GIB,
      used_bytes: 15 * GIB,
      free_bytes: 0,
    },
    ...{ live_bytes: 5 * GIB, waiting_bytes: 4 * GIB, waiting_seconds: 300, reserved_bytes: 0 },
    ...{ dead_bytes: 6 * GIB, due_bytes: 3 * GIB, due_seconds: 20, stuck_bytes: GIB },
  };
  const lines = linesOf([node(1, { disks: [disk] })], {
    capacity: { raw_bytes: 0, usable_bytes: 0, used_bytes: 0, free_bytes: 0 },
  });
  expect(lines.filter((line) => line.includes('deleted data'))).toEqual([
    expect.stringMatching(/4.0 GiB .* reclaim grace, which ends in about 5 min/),
    expect.stringMatching(/3.0 GiB .* compaction .* in about 20 s/),
    expect.stringMatching(/2.0 GiB .* when the space is needed/),
    expect.stringMatching(/1.0 GiB .* cannot be freed/),
  ]);
  expect(lines.join()).toContain('(5.0 GiB live, 4.0 GiB waiting, 6.0 GiB dead)');
});

test('a development cluster shows its faults, but no advice on its speed', () => {
  const findings = ['no-native-core', 'webhook-failing'].map((code) => ({
    code,
    severity: 'advice',
    remedy: '',
  }));
  const codesWith = (pid) =>
    statusLines({ nodes: [node(1, {}, { pid })], health: { ...HEALTHY, findings } }, false)
      .join()
      .match(/\[.+?\]/g);
  expect(codesWith(7)).toEqual(['[webhook-failing]']);
  expect(codesWith(undefined)).toHaveLength(2);
});
