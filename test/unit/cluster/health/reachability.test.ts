// Nodes that others cannot reach count as failed, and the verdict blames as few as possible.

import { expect, test } from '@jest/globals';
import { readinessWithReach } from '../../../../src/cluster/peer-reach.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';

const shards = (node, more = {}) => ({
  ...{ node, service: 'shards', host: `10.0.0.${node}`, port: 9991, protocol: 'udp' },
  ...{ cause: 'silent', confirmed: true, ...more },
});
const routes = (node) => shards(node, { service: 'nats-routes', port: 6222, protocol: 'tcp' });

/** `seen` has the unreachable ports of each node: `down` if it is silent, `old` if it reports none. */
function verdict(seen, parity = 1) {
  const ids = seen.map((_, at) => at + 1);
  const members = ids.slice(0, 2 * parity + 1);
  const status = {
    ...{ state: 'Follower', ready: true, caught_up: true, ring_epoch: 2, repairs_owed: 0, shards_missing: 0 },
    ...{ parity_shards: parity, lowest_parity: parity, metadata_nodes: members, metadata_members: members },
    ...{ metadata_replicas: members.length, metadata_replicas_following: members.length },
  };
  const nodes = seen.map((ports, at) => ({
    id: at + 1,
    status:
      ports === 'down' ? undefined : { ...status, ...(ports !== 'old' && { unreachable_ports: ports }) },
  }));
  const ring = ids.map((node) => ({ node, state: 'active', domain: '' }));
  const health = healthOf({ nodes, membership: { epoch: 2, source: 'metadata', changed: '', nodes: ring } });
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  return health;
}

test('a node whose shard port is blocked counts as failed, with direction, port and remedy', () => {
  expect(verdict([[shards(3)], [shards(3)], []])).toMatchObject({
    state: 'degraded',
    caught_up: false,
    failures_tolerated: 0,
    unreachable_nodes: [3],
    blocked_ports: [1, 2].map((from) => ({ from, to: 3, port: 9991, protocol: 'udp' })),
    reasons: [
      'Node 3 counts as failed, because connections to or from it are blocked.',
      expect.stringMatching(/^Nodes 1, 2 cannot reach node 3 at 10.0.0.3:9991\/udp .* Allow UDP port 9991/),
    ],
  });
});

test.each([
  ['that reaches no peer', [[], [], [], [], [1, 2, 3, 4].map((id) => shards(id))], [5], 1],
  ['at the end of one blocked link', [[shards(4)], [], [], [], []], [4], 1],
  ['with a blocked route port', [[routes(2)], [], [routes(2)], [], []], [2], 1],
  ['of each of two separate links', [[shards(2)], [], [shards(4)], [], []], [2, 4], 0],
])('of five nodes, only the one %s is blamed', (_, seen, blamed, tolerated) => {
  expect(verdict(seen, 2)).toMatchObject({ unreachable_nodes: blamed, failures_tolerated: tolerated });
});

test('a node that is down is counted once, and its ports are not mentioned', () => {
  const health = verdict([[shards(5), routes(5)], [shards(5)], [], [], 'down'], 2);
  expect(health).toMatchObject({ failures_tolerated: 1 });
  expect(health.blocked_ports).toBeUndefined();
});

test('the blocked route port of a node that is silent on NATS is named', () => {
  expect(verdict([[routes(3)], [routes(3)], 'down']).reasons.join()).toContain('6222/tcp (NATS routes)');
});

test('a blocked shard port and a stopped node together exceed the parity', () => {
  expect(verdict([[shards(2), shards(3)], 'down', []]).state).toBe('unavailable');
});

test('nothing is promised while a probe is unanswered', () => {
  const health = verdict([[shards(3, { confirmed: false })], [], []]);
  expect(health).toMatchObject({ state: 'unknown', caught_up: false });
  expect(health.unreachable_nodes).toBeUndefined();
});

test('a node of an earlier release does not block its upgrade, and is observed by the others', () => {
  expect(verdict([[], 'old', 'old'])).toMatchObject({
    caught_up: true,
    reasons: [expect.stringContaining('Connections from nodes 2, 3 are not checked')],
  });
  expect(verdict([[shards(3)], 'old', 'old'])).toMatchObject({ caught_up: false, unreachable_nodes: [3] });
});

test('a node is ready while it reaches enough shards for a read', () => {
  const readiness = (unreachable, { writeFloor = 2, disks = 1 } = {}) => {
    const ring = { record: { nodes: [{ id: 1, disks }, { id: 2 }, { id: 3 }] } };
    const config = { erasure: { dataShards: 2, writeFloor } };
    return readinessWithReach(
      { config, ring, peers: { unreachableNodes: () => unreachable } },
      { ready: true },
    );
  };
  expect(readiness([3])).toEqual({ ready: true });
  expect(readiness([3], { writeFloor: 3 })).toEqual({
    ready: true,
    reason: expect.stringContaining('writes fail'),
  });
  expect(readiness([2, 3])).toEqual({ ready: false, reason: expect.stringContaining('nodes 2, 3') });
  expect(readiness([2, 3], { disks: 2 })).toEqual({ ready: true });
});
