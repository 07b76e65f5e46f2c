// Each storage class is judged from what the nodes observe, and the verdict is that of the weakest.

import { expect, test } from '@jest/globals';
import { classStatusesOf, weakestTolerance } from '../../../../src/cluster/health/class-report.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';
import { streamReplicas } from '../../../../src/cluster/nats-server/stream-replicas.ts';
import { readinessWithReach } from '../../../../src/cluster/peer-reach.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { protectionOf } from '../../../../src/objects/survey/blob-protection.ts';
import { Census } from '../../../../src/objects/survey/census.ts';
import { classCapacityLines } from '../../../../src/tools/cli/commands/class-capacity-text.ts';

const IDS = [1, 2, 3, 4, 5];
const SIZES = { ssd: 600, hdd: 6_000 };
const erasure = { dataShards: 3, parityShards: 2, writeFloor: 4, degradedWrites: true };
const STANDARD = { name: 'STANDARD', diskKind: 'ssd' };
const COLD = { name: 'STANDARD_IA', diskKind: 'hdd', code: { k: 4, m: 1 } };
const COPIES = { ...COLD, code: { k: 1, m: 1 } };
const KINDS = { ssd: { disks: 1, capacityBytes: 600 }, hdd: { disks: 1, capacityBytes: 6_000 } };
const ring = {
  epoch: 2,
  nodes: IDS.map((id) => ({ id, state: 'active', weight: 1, disks: 2, kinds: KINDS })),
};

/** `space` changes what a node reports of one kind of disk. */
function verdict({
  classes = [STANDARD, COLD],
  blobs = [],
  space = () => ({}),
  down = [],
  unreachable = [],
  reencoding = undefined,
} = {}) {
  const census = new Census();
  const members = new Map(ring.nodes.map((node) => [node.id, node]));
  for (const blob of blobs.map((fields) => ({ size: 1e6, cell: 65_536, ...fields })))
    census.addProtection(blob, protectionOf(blob, { members }, []));
  const seen = { config: { erasure, storageClasses: classes }, ring, protection: census.protection };
  const statusOf = (id) => {
    const reports = classStatusesOf(seen, ({ kind }) => ({
      ...{ capacity_bytes: SIZES[kind], used_bytes: 100, free_bytes: SIZES[kind] - 100, room_bytes: 400 },
      ...{ active_disks: 1, full_disks: 0, ...space(id, kind) },
    }));
    return {
      ...{
        state: 'Follower',
        ready: true,
        caught_up: true,
        repairs_owed: 0,
        shards_missing: 0,
        ring_epoch: 2,
      },
      ...{ metadata_replicas: 5, metadata_replicas_following: 5 },
      unreachable_ports: id === 1 ? unreachable : [],
      ...{ data_shards: 3, parity_shards: 2, capacity_bytes: 6_600, used_bytes: 200, free_bytes: 6_400 },
      reencoding,
      ...weakestTolerance(seen, seen.protection),
      ...(reports.length > 0 && { storage_classes: reports }),
    };
  };
  const health = healthOf({
    nodes: IDS.map((id) => ({ id, status: down.includes(id) ? undefined : statusOf(id) })),
    membership: {
      ...{ epoch: 2, source: 'metadata', changed: '' },
      nodes: IDS.map((node) => ({ node, state: 'active', domain: '', address: `192.0.2.${node}:9991` })),
    },
  });
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  return health;
}

const figures = (health, name) => health.storage_classes.map((one) => one[name]);
const fullOn = (wanted) => (id, kind) =>
  id === 1 && kind === wanted ? { room_bytes: 0, full_disks: 1 } : {};

test('a class does not claim the tolerance of its code for objects that are stored like a weaker class', () => {
  const moving = { storage_class: 'STANDARD', remaining_objects: 3, underprotected_objects: 2 };
  const health = verdict({
    reencoding: { remaining_objects: 3, classes: [{ ...moving, node_failures_tolerated: 1 }] },
  });
  expect(figures(health, 'failures_tolerated')).toEqual([1, 1]);
  expect(health.reasons).toContainEqual(expect.stringContaining('STANDARD has 2 objects with less parity'));
  expect(figures(verdict({ reencoding: { state: 'counting' } }), 'failures_tolerated')).toEqual([1, 1]);
  expect(figures(verdict({ reencoding: { remaining_objects: 0 } }), 'failures_tolerated')).toEqual([2, 1]);
});

test('without definitions, nothing mentions classes', () => {
  const health = verdict({ classes: [] });
  expect(health).toMatchObject({ failures_tolerated: 2, capacity: { usable_bytes: 19_800 } });
  expect(JSON.stringify(health)).not.toMatch(/class/);
});

test('each class has the capacity of its disks and code, and the weakest gives the verdict', () => {
  const health = verdict();
  expect(health).toMatchObject({
    summary: 'Healthy: the cluster tolerates 1 node failure.',
    capacity: { raw_bytes: 33_000, usable_bytes: 1_800 },
    storage_classes: [
      { state: 'ok', failures_tolerated: 2, write_failures_tolerated: 1, capacity: { usable_bytes: 1_800 } },
      { state: 'ok', failures_tolerated: 1, capacity: { usable_bytes: 24_000, available_bytes: 1_600 } },
    ],
  });
  expect(health.reasons).toContain('The verdict is that of the weakest storage class: STANDARD_IA.');
  expect(health.reasons.join()).not.toMatch(/Some stored objects/);
});

test('a node that is down counts for every class, and is not mistaken for missing or full disks', () => {
  const health = verdict({ down: [5] });
  expect(health.failures_tolerated).toBe(0);
  expect(figures(health, 'failures_tolerated')).toEqual([1, 0]);
  expect(figures(health, 'write_failures_tolerated')).toEqual([0, 0]);
  expect(figures(health, 'state')).toEqual(['nodes-down', 'nodes-down']);
  expect(figures(verdict({ classes: [STANDARD, COPIES], down: [5] }), 'state')).toEqual(['nodes-down', 'ok']);
});

test('a node that is full or unreachable counts as failed for writes', () => {
  const port = { service: 'shards', protocol: 'udp', host: '192.0.2.5', port: 9991, cause: 'silent' };
  const blocked = verdict({ unreachable: [{ node: 5, ...port, confirmed: true }] });
  for (const health of [blocked, verdict({ space: fullOn('ssd') })])
    expect(health.storage_classes[0].write_failures_tolerated).toBe(0);
  expect(blocked.storage_classes[0].failures_tolerated).toBe(1);
  expect(verdict({ space: fullOn('hdd') }).storage_classes[0].write_failures_tolerated).toBe(1);
});

test('a pending class promises no more than its objects have where they are', () => {
  const blobs = [{ k: 4, m: 1, diskKind: 'hdd', nodes: IDS }];
  const reads = (standard) => figures(verdict({ classes: [standard, COLD], blobs }), 'failures_tolerated');
  expect([reads(STANDARD), reads({ ...STANDARD, pending: true })]).toEqual([
    [2, 1],
    [1, 1],
  ]);
});

test('a stored blob lowers its own class, or every class if it fits none', () => {
  const crowded = { k: 3, m: 2, diskKind: 'ssd', nodes: [1, 1, 1, 2, 3] };
  expect(figures(verdict({ blobs: [crowded] }), 'failures_tolerated')).toEqual([0, 1]);
  const earlier = verdict({ blobs: [{ k: 1, m: 0, nodes: [1] }] });
  expect(figures(earlier, 'failures_tolerated')).toEqual([0, 0]);
  expect(earlier.unprotected_objects).toBe(true);
});

test('classes with the same disks and parity are told apart by their code', () => {
  const classes = [STANDARD, COLD, { ...COPIES, name: 'GLACIER_IR' }];
  const blobs = [{ k: 4, m: 1, diskKind: 'hdd', nodes: [1, 1, 2, 3, 4] }];
  expect(figures(verdict({ classes, blobs }), 'failures_tolerated')).toEqual([2, 0, 1]);
});

test('the verdict names the classes whose writes fail first', () => {
  const { reasons } = verdict({ classes: [STANDARD, { ...COLD, code: { k: 1, m: 2 } }] });
  expect(reasons).toContain('With 2 nodes down, reads continue but writes to STANDARD fail (write_floor).');
});

test('a class that is defined without parity does not keep a restart waiting', () => {
  const classes = [STANDARD, { ...COLD, code: { k: 1, m: 0 } }];
  const health = verdict({ classes, blobs: [{ k: 1, m: 0, diskKind: 'hdd', nodes: [1] }] });
  expect(health).toMatchObject({ failures_tolerated: 0, caught_up: true });
  expect(health.unprotected_objects).toBeUndefined();
});

test('a full class is named with the remedy, and overflows only into one that has room', () => {
  expect(verdict({ space: fullOn('ssd') }).reasons.join()).toMatch(/STANDARD is full: .*--kind ssd/);
  const classes = [{ ...STANDARD, overflow: COLD.name }, COLD];
  const health = verdict({ classes, space: fullOn('ssd') });
  expect(figures(health, 'state')).toEqual(['overflowing', 'ok']);
  expect(health.reasons.join()).toMatch(/stored like STANDARD_IA/);
  expect(health.state).toBe('healthy');
  expect(verdict({ space: fullOn('ssd') })).toMatchObject({ state: 'degraded', caught_up: true });
  const space = (id, kind) => fullOn(kind)(id, kind);
  expect(figures(verdict({ classes, space }), 'state')).toEqual(['full', 'full']);
});

test('a full class also overflows into one whose nodes are down, as its writers do', () => {
  const classes = [{ ...STANDARD, overflow: COLD.name }, COLD];
  const health = verdict({ classes, space: fullOn('ssd'), down: [5] });
  expect(figures(health, 'state')).toEqual(['overflowing', 'nodes-down']);
});

test('a class that lacks disks degrades the cluster', () => {
  const health = verdict({ space: (id, kind) => (id === 2 && kind === 'hdd' ? { active_disks: 0 } : {}) });
  expect(health).toMatchObject({ state: 'degraded', caught_up: true });
  expect(health.reasons.join()).toMatch(/STANDARD_IA lacks disks: its code 4\+1 needs 5 working hdd disks/);
  expect(health.reasons.join()).toContain('"predastore disk set DISK --kind hdd"');
});

test('classes on one kind of disk say that they share it', () => {
  const { storage_classes: classes } = verdict({
    classes: [STANDARD, COLD, { ...COLD, name: 'GLACIER_IR' }],
  });
  expect(classCapacityLines(classes).filter((line) => line.includes('share'))).toEqual([
    '  GLACIER_IR and STANDARD_IA share disks, so their space does not add up.',
  ]);
});

test('a node stays ready while it can read some class, unless it is cut off from all others', () => {
  const config = { erasure, storageClasses: [STANDARD, COPIES] };
  const without = (...away) =>
    readinessWithReach(
      { config, ring: { record: ring }, peers: { unreachableNodes: () => away } },
      { ready: true },
    );
  expect(without(5)).toEqual({ ready: true });
  const ready = (words) => ({ ready: true, reason: expect.stringContaining(`; ${words} fail`) });
  expect(without(4, 5)).toEqual(ready('writes to STANDARD'));
  expect(without(3, 4, 5)).toEqual(ready('reads and writes of STANDARD'));
  expect(without(2, 3, 4, 5)).toEqual({ ready: false, reason: expect.stringContaining('1 of the 3') });
});

test('the metadata gets the replicas that the class with the most parity needs', () => {
  const nats = { urls: IDS.map((id) => `nats://192.0.2.${id}`) };
  const config = { nats, erasure: { ...erasure, parityShards: 1 } };
  expect(streamReplicas(config)).toBe(3);
  expect(streamReplicas({ ...config, storageClasses: [{ ...COLD, code: { k: 3, m: 2 } }] })).toBe(5);
});
