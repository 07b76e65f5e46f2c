// Which nodes become metadata members, and what is refused.

import { fileURLToPath } from 'node:url';
import { describe, expect, test } from '@jest/globals';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import {
  automaticPlan,
  isAutomatic,
  planAdd,
  planMove,
  planRemove,
  withoutMember,
  withPlan,
} from '../../../src/cluster/members/member-plan.ts';

const GOLDEN = { path: fileURLToPath(new URL('../../golden/metadata-members', import.meta.url)) };
const MOVING = { adding: [4], removing: [1], since: '' };

/** Nodes 1 to `count`, of which the first `members` have a server. */
function cluster(count, members, { stopped = [], draining = [], domains = '', hosts = {}, ...state } = {}) {
  const nodes = Array.from({ length: count }, (_, index) => ({
    id: index + 1,
    host: hosts[index + 1] ?? `host-${index + 1}`,
    domain: domains[index],
    isMember: index < members,
    ring: draining.includes(index + 1) ? 'draining' : 'active',
    isRunning: !stopped.includes(index + 1),
  }));
  return { nodes, state: { excluded: [], departures: 0, ...state } };
}

test.each([
  ['two machines keep one member', cluster(2, 1), undefined],
  ['three make three', cluster(3, 1), { add: [2, 3], remove: [] }],
  ['five grow to three first', cluster(5, 1), { add: [2, 3], remove: [] }],
  ['four keep three', cluster(4, 3), undefined],
  ['five make five', cluster(5, 3), { add: [4, 5], remove: [] }],
  ['seven keep five', cluster(7, 5), undefined],
  ['a stopped machine is not promoted', cluster(4, 1, { stopped: [2] }), { add: [3, 4], remove: [] }],
  ['nor one that an operator has relieved', cluster(5, 3, { excluded: [4] }), undefined],
  ['nor a second node of a host', cluster(3, 1, { hosts: { 3: 'host-2' } }), undefined],
  ['nothing begins while a member is down', cluster(5, 3, { stopped: [2] }), undefined],
  ['or during a change', cluster(6, 4, { change: MOVING }), undefined],
  ['new members are in other domains', cluster(5, 1, { domains: 'aabbc' }), { add: [3, 5], remove: [] }],
  ['a member leaves a crowded domain', cluster(4, 3, { domains: 'aabc' }), { add: [4], remove: [2] }],
  ['unless that gains nothing', cluster(4, 3, { domains: 'aabb' }), undefined],
  ['a draining member is replaced', cluster(6, 5, { draining: [1] }), { add: [6], remove: [1] }],
  ['and stays while no machine is spare', cluster(3, 3, { draining: [1] }), undefined],
])('automatically: %s', (_what, situation, plan) => {
  expect(automaticPlan(situation)).toEqual(plan);
});

describe('by command', () => {
  test('add completes the pair', () => {
    expect(planAdd(cluster(6, 3), [6]).add).toEqual([6, 4]);
  });

  test('remove takes a spare machine, or else shrinks from five to three, a stopped member first', () => {
    expect(planRemove(cluster(6, 5), 2, false)).toMatchObject({ add: [6], remove: [2] });
    expect(planRemove(cluster(5, 5), 2, false)).toMatchObject({ add: [], remove: [2, 5] });
    expect(planRemove(cluster(5, 5, { stopped: [2, 3] }), 2, true)).toMatchObject({ remove: [2, 3] });
  });

  test('removing the lost target of a move keeps its source', () => {
    const situation = cluster(4, 4, { change: MOVING, stopped: [4] });
    expect(planRemove(situation, 4, true)).toMatchObject({ add: [], remove: [4], keep: 1 });
  });

  test.each([
    [() => planRemove(cluster(3, 3), 1, true), /one of three.*Add a machine/],
    [() => planRemove(cluster(4, 3), 4, false), /not a metadata member/],
    [() => planRemove(cluster(4, 3, { stopped: [1] }), 1, false), /not running.*--force/],
    [() => planRemove(cluster(5, 4, { change: MOVING }), 2, true), /are changing/],
    [() => planMove(cluster(2, 1), [1, 2], false), /three metadata members/],
    [() => planMove(cluster(4, 3), [1, 2], false), /member already/],
    [() => planMove(cluster(4, 3), [1, 9], false), /there is no node 9/],
    [() => planMove(cluster(4, 3, { stopped: [4] }), [1, 4], false), /not running/],
    [() => planAdd(cluster(4, 3), [4]), /in pairs/],
    [() => planAdd(cluster(5, 3), [4, 4]), /named twice/],
    [() => planAdd(cluster(7, 5), [6, 7]), /five metadata members/],
  ])('refusal %#', (plan, message) => {
    expect(plan).toThrow(message);
  });
});

describe('the stored form', () => {
  const record = readLayoutCopy(GOLDEN, { file: 'cluster.toml' });
  const ports = new Map([[1, { port: 4222, clusterPort: 6222 }]]);

  test('of a move in its last step is completed', () => {
    expect(isAutomatic(record)).toBe(true);
    const after = withoutMember(record, 1);
    expect(after.machines.map(({ nats }) => nats !== undefined)).toEqual([false, true, true, true]);
    expect(after.metadata).toMatchObject({ departures: 2, change: { adding: [4], removing: [] } });
    expect(withoutMember(after, 1)).toBe(after);
  });

  test('gives a member that returns a new incarnation, and no longer excludes it', () => {
    const after = withPlan(
      withoutMember(record, 1),
      { add: [1], remove: [2] },
      { ports, stream: '', now: '' },
    );
    expect(after.machines[0].nats).toEqual({ port: 4222, clusterPort: 6222, incarnation: 2 });
    expect(after.metadata.excluded).toEqual([]);
  });
});

test('the refusal to remove a member names the move to a node that gave up its role earlier', () => {
  const situation = cluster(4, 3, { excluded: [4] });
  expect(() => planRemove(situation, 2, false)).toThrow('predastore metadata move 2 4 --wait');
  expect(planMove(situation, [2, 4], false)).toMatchObject({ add: [4], remove: [2] });
});
