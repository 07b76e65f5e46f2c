// What `rs set` refuses, and when re-encoding waits, given the reports of the nodes.

import { expect, test } from '@jest/globals';
import {
  isShortOfSsd,
  obstacleOf,
  obstacleToWidening,
  refusalOf,
  riskOfWidening,
  workersOf,
} from '../../../../src/cluster/reencoding/cluster-checks.ts';
import { WIDENING_WAITS } from '../../../../src/cluster/health/phrases.ts';
import { ringWith } from '../../../support/placement.ts';

const GIB = 2 ** 30;
const WIDE = { k: 4, m: 2 };

function node(id: number, status = {}, member = {}) {
  const space = { capacity_bytes: 100 * GIB, used_bytes: 30 * GIB, free_bytes: 70 * GIB, free_fraction: 0.7 };
  return {
    id,
    member: member && { id, weight: 1, state: 'active', since: 1, ...member },
    status: status && { ready: true, ...space, ...status },
  };
}

/** `last` and enough healthy nodes to make `count`. */
function cluster(last, count = 6) {
  const others = Array.from({ length: count - 1 }, (_, at) => node(at + 1));
  const nodes = [...others, last];
  return {
    ring: ringWith(nodes.flatMap(({ member }) => member ?? [])),
    reports: new Map(nodes.map(({ id, status }) => [id, status ?? undefined])),
    watermark: { full: 0.05, nearFull: 0.15 },
  };
}

const disk = (gib: number, free = gib) => ({
  state: 'active',
  capacity_bytes: gib * GIB,
  free_bytes: free * GIB,
});
const disks = (...states: string[]) => ({ disks: states.map((state) => ({ ...disk(50, 35), state })) });

test('a mirror is refused if its smaller disk cannot hold the objects, and waits while that is full', () => {
  const machine = (...both) => cluster(node(1, { disks: both }, { disks: 2 }), 1);
  const mirror = { k: 1, m: 1 };
  expect(refusalOf(machine(disk(10), disk(90)), mirror, 2)).toMatch(/60.00 GiB, but .* room for 20.00 GiB/);
  expect(refusalOf(machine(disk(40), disk(60)), mirror, 2)).toBeUndefined();
  expect(obstacleOf(machine(disk(10, 0.5), disk(90)), mirror)).toMatch(/is free on too many/);
});

test.each([
  ['six machines', cluster(node(6))],
  ['five machines, one with two disks', cluster(node(5, disks('active', 'active'), { disks: 2 }), 5)],
  ['a silent node that is not in the ring', cluster(node(7, null, null), 7)],
])('%s can take 4+2', (_name, observation) => {
  expect([refusalOf(observation, WIDE, 1), obstacleOf(observation, WIDE)]).toEqual([undefined, undefined]);
});

test.each([
  ['five machines', cluster(node(5), 5), /needs 6 machines or disks, but the cluster has 5 active/],
  ['a draining node', cluster(node(6, {}, { state: 'draining' })), /has 5 active/],
  ['a failed disk', cluster(node(5, disks('active', 'failed'), { disks: 2 }), 5), /has 5 active/],
  ['a silent node', cluster(node(7, null), 7), /node 7.*remove ID --force/],
  ['a node that is not ready', cluster(node(6, { ready: false })), /node 6/],
  ['unknown space', cluster(node(6, { capacity_bytes: undefined })), /Node 6 does not report/],
])('4+2 is refused with %s', (_name, observation, reason) => {
  expect(refusalOf(observation, WIDE, 1)).toMatch(reason);
});

test('a code as wide as the cluster needs the same room on a small node, whatever its weight', () => {
  const small = node(
    6,
    { capacity_bytes: 20 * GIB, used_bytes: 6 * GIB, free_bytes: 14 * GIB },
    { weight: 0.2 },
  );
  expect(refusalOf(cluster(small), WIDE, 1)).toMatch(/20.00 GiB more on node 6, which has 12.00 GiB/);
  expect(refusalOf(cluster(small), { k: 2, m: 1 }, 1)).toBeUndefined();
});

test('growth that fits only into the reserve is refused', () => {
  expect(refusalOf(cluster(node(6)), WIDE, 2.9)).toBeUndefined();
  expect(refusalOf(cluster(node(6)), WIDE, 3.1)).toMatch(/reserve of 10 %/);
});

test('re-encoding waits for a node that neither further disks nor the nodes of another domain can replace', () => {
  const withMembers = (count, memberOf) => {
    const observation = cluster(node(count, null), count);
    return {
      ...observation,
      ring: ringWith([...observation.reports.keys()].map((id) => ({ id, ...memberOf(id) }))),
    };
  };
  expect(
    obstacleOf(
      withMembers(3, () => ({ disks: 4 })),
      WIDE,
    ),
  ).toMatch(/without node 3/);
  expect(
    obstacleOf(
      withMembers(9, (id) => ({ domain: `rack-${id % 3}` })),
      WIDE,
    ),
  ).toMatch(/without node 9/);
  expect(
    obstacleOf(
      withMembers(9, (id) => ({ domain: `host-${id}` })),
      WIDE,
    ),
  ).toBeUndefined();
});

test('re-encoding goes on without a spare node, and waits for a needed node and for space', () => {
  const withoutSpare = cluster(node(7, null), 7);
  expect([obstacleOf(withoutSpare, WIDE), workersOf(withoutSpare)]).toEqual([undefined, [1, 2, 3, 4, 5, 6]]);
  expect(obstacleOf(cluster(node(6, null)), WIDE)).toMatch(/only 5 can take shards/);
  expect(obstacleOf(cluster(node(6, { free_fraction: 0.09 })), WIDE)).toMatch(/10 % is free on node 6/);
});

test('a class waits only for the disks of its kind, and for each one that a blob needs', () => {
  const disk = (kind, free) => ({
    kind,
    state: 'active',
    capacity_bytes: 100,
    used_bytes: 0,
    free_bytes: free,
  });
  const only = node(
    1,
    { disks: [disk('ssd', 90), disk('ssd', 90), disk('hdd', 90), disk('hdd', 1)] },
    { kinds: { ssd: { disks: 2 }, hdd: { disks: 2 } } },
  );
  const obstacle = (diskKind, m) => obstacleOf(cluster(only, 1), { k: 1, m, diskKind });
  expect([obstacle('ssd', 1), obstacle('hdd', 1), obstacle('ssd', 2)]).toEqual([
    undefined,
    expect.stringContaining('is free on too many disks of the kind hdd'),
    expect.stringContaining('needs 3 disks of the kind ssd'),
  ]);
});

test.each([
  ['active', 'active', false],
  ['draining', 'active', true],
  ['active', 'draining', true],
])('beside a nearly full SSD that is %s, on a node that is %s, moves yield: %s', (state, ofNode, yields) => {
  const ssd = { kind: 'ssd', state, capacity_bytes: 100, free_bytes: 10 };
  const last = node(6, { disks: [ssd] }, { state: ofNode });
  expect(isShortOfSsd(cluster(last))).toBe(!yields);
});

test('widening uses the reserve that other work leaves, and waits for a node without asking for anything', () => {
  const withFree = (gib) => cluster(node(6, { free_fraction: gib / 100, disks: [disk(100, gib)] }));
  expect(obstacleOf(withFree(8), WIDE)).toMatch(/is free on node 6/);
  expect(obstacleToWidening(withFree(8), WIDE)).toBeUndefined();
  expect(obstacleToWidening(withFree(5.5), WIDE)).toMatch(/is free on too many/);
  expect(obstacleToWidening(cluster(node(6, null)), WIDE)).toBe(WIDENING_WAITS);
});

test.each([
  ['three machines', [{}, {}, {}], false],
  ['two machines', [{ disks: 2 }, { disks: 2 }], true],
  ['two racks', [{ domain: 'a' }, { domain: 'a' }, { domain: 'b' }], true],
])('widening 1+1 on %s needs rs set if it costs protection', (_name, members, isRisky) => {
  const ring = ringWith(members.map((member, at) => node(at + 1, {}, member).member));
  expect(riskOfWidening({ ring }, { k: 1, m: 1 }, { k: 2, m: 1 })?.includes('rs set 2+1') ?? false).toBe(
    isRisky,
  );
});
