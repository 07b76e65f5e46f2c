// The health verdict never promises more than the nodes have observed.

import { describe, expect, test } from '@jest/globals';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { healthOf } from '../../../../src/cluster/health/verdict.ts';

const CHANGED = '2026-12-22T20:00:00.000Z';
const [BEFORE, AFTER] = ['2026-12-22T19:00:00.000Z', '2026-12-22T21:00:00.000Z'];
const EARLIER_STATUS = {
  state: 'Follower',
  ready: true,
  parity_shards: 1,
  metadata_replicas: 3,
  metadata_replicas_following: 3,
  repairs_owed: 0,
  caught_up: true,
};
const ADDED_FIELDS = {
  shards_missing: 0,
  lowest_parity: 1,
  ring_epoch: 2,
  metadata_nodes: [1, 2, 3],
  unreachable_ports: [],
};
const WIDE = { parity_shards: 2, lowest_parity: 2, metadata_replicas: 5, metadata_replicas_following: 5 };
const FIVE = [1, 2, 3, 4, 5];

const up = (id, changes = {}) => ({ id, status: { ...EARLIER_STATUS, ...ADDED_FIELDS, ...changes } });
const down = (id) => ({ id, status: undefined });
const earlier = (id, repair = {}) => ({
  id,
  status: EARLIER_STATUS,
  repair: {
    running: false,
    failures: 0,
    sweep_lost: 0,
    sweep_owed: 0,
    sweep_failed: 0,
    sweep_completed: AFTER,
    ...repair,
  },
});

function verdict(nodes, { outside = [], source = 'metadata', domains = {}, host = '' } = {}) {
  const members = nodes.map(({ id }) => ({
    node: id,
    state: outside.includes(id) ? 'outside' : 'active',
    domain: domains[id] ?? '',
    address: `${host || `192.0.2.${id}`}:${9990 + id}`,
  }));
  const health = healthOf({ nodes, membership: { epoch: 2, source, changed: CHANGED, nodes: members } });
  expect(validateReply('AdminHealth', health)).toBeUndefined();
  return health;
}

const brief = ({ state, failures_tolerated: tolerated, caught_up: caughtUp }) => [state, tolerated, caughtUp];

describe('with RS(2,1) on three nodes', () => {
  test('one failure is tolerated while nothing is missing', () => {
    expect(verdict([up(1), up(2), up(3)])).toMatchObject({
      caught_up: true,
      failures_tolerated: 1,
      summary: 'Healthy: the cluster tolerates 1 node failure.',
      reasons: [],
    });
  });

  test.each([
    ['is down', down(3), 'Node 3 does not answer.'],
    [
      'cannot read its view',
      up(3, { ready: false, not_ready: 'It differs.' }),
      'Node 3 is not ready: It differs.',
    ],
    [
      'refills a disk',
      up(3, { shards_missing: 26, shards_unchecked: 'x' }),
      'Node 3 has at least 26 shards to rebuild.',
    ],
    ['owes a degraded write', up(3, { repairs_owed: 1 }), 'Node 3 has at least 1 shard to rebuild.'],
    [
      'has a replica that stores nothing',
      up(3, { metadata_replica_problem: 'it has stopped' }),
      expect.stringMatching(/^Node 3 does not count as a metadata member: it has stopped/),
    ],
    [
      'sees a replica lag',
      up(3, { metadata_replicas_following: 2 }),
      'Only 2 of 3 metadata replicas are up to date.',
    ],
    [
      'sees unplaced shards',
      up(3, { shards_unplaced: 2, lowest_parity: 0 }),
      expect.stringMatching(/Add a node/),
    ],
  ])('none is tolerated while a node %s', (_name, third, reason) => {
    const health = verdict([up(1), up(2), third]);
    expect(brief(health)).toEqual(['degraded', 0, false]);
    expect(health.reasons).toContainEqual(reason);
  });

  test.each([
    ['has not finished a sweep', { shards_unchecked: 'no repair sweep has finished since it started' }],
    ['has not seen the last ring', { ring_epoch: 1 }],
    ['knows a newer ring', { ring_epoch: 3 }],
    ['cannot read its journal', { repairs_owed: undefined }],
  ])('the number is not known while a node %s', (_name, changes) => {
    const health = verdict([up(1), up(2), up(3, changes)]);
    expect(brief(health)).toEqual(['unknown', undefined, false]);
    expect(health.reasons).toEqual([expect.stringMatching(/^Node 3 may lack shards: /)]);
  });

  test('the number is not known without the list of members', () => {
    const health = healthOf({ nodes: [up(1), up(2), up(3)], membership: undefined });
    expect(brief(health)).toEqual(['unknown', undefined, false]);
  });

  test.each([
    [[down(1), down(2), down(3)], /no node reports/],
    [[up(1), down(2), down(3)], /unreadable with 2 nodes down/],
    [[up(1, { state: 'Unavailable', ready: false }), down(2), down(3)], /no leader/],
    [[1, 2, 3].map((id) => up(id, { state: 'Fenced', ready: false })), /fenced/],
  ])('an outage is named (%#)', (nodes, summary) => {
    const health = verdict(nodes);
    expect(brief(health)).toEqual(['unavailable', 0, false]);
    expect(health.summary).toMatch(summary);
  });

  test('objects with an earlier RS setting determine the tolerance', () => {
    const health = verdict([up(1), up(2, { lowest_parity: 0 }), up(3)]);
    expect(brief(health)).toEqual(['healthy', 0, true]);
    expect(health.summary).toMatch(/tolerates no node failure/);
    expect(health.unprotected_objects).toBe(true);
    expect(verdict([up(1, { lowest_parity: 0, parity_shards: 0 })]).unprotected_objects).toBeUndefined();
    expect(health.reasons).toEqual([expect.stringMatching(/have 0 parity shards, although new ones get 1/)]);
  });

  test('a member outside the ring costs tolerance only while each node takes the ring from its file', () => {
    const nodes = [...[1, 2, 3].map((id) => up(id)), down(4)];
    expect(brief(verdict(nodes, { outside: [4] }))).toEqual(['degraded', 1, true]);
    expect(brief(verdict(nodes, { outside: [4], source: 'configuration' }))).toEqual(['degraded', 0, false]);
  });
});

describe('with RS(3,2) on five nodes', () => {
  test.each([
    ['has shards to rebuild', { shards_missing: 1 }],
    ['has a replica that stores nothing', { metadata_replica_problem: 'it has stopped' }],
  ])('a node that %s counts as failed, whatever else it may lack', (_name, fault) => {
    const wide = { ...WIDE, metadata_nodes: FIVE };
    const failing = up(5, { ...wide, ...fault, shards_unchecked: 'a recent write did not reach it' });
    const health = verdict([...[1, 2, 3, 4].map((id) => up(id, wide)), failing]);
    expect(brief(health)).toEqual(['degraded', 1, false]);
    expect(health.reasons).toContain('Node 5 may lack shards: a recent write did not reach it.');
  });

  test('each node that is down or lacks shards costs one failure', () => {
    const four = [1, 2, 3, 4].map((id) => up(id, WIDE));
    expect(brief(verdict([...four, up(5, WIDE)]))).toEqual(['healthy', 2, true]);
    expect(brief(verdict([...four, down(5)]))).toEqual(['degraded', 1, false]);
    const lacking = up(4, { ...WIDE, shards_missing: 1 });
    expect(brief(verdict([...four.slice(0, 3), lacking, down(5)]))).toEqual(['degraded', 0, false]);
  });

  test('a single node does not claim that its objects tolerate a node failure', () => {
    const alone = up(1, { metadata_replicas: 1, metadata_replicas_following: 1, metadata_nodes: [1] });
    expect(verdict([alone]).reasons.join(' ')).not.toContain('new objects tolerate');
  });

  test('three metadata replicas tolerate one failure, and none once one of their nodes is down', () => {
    const narrow = { parity_shards: 2, lowest_parity: 2 };
    const nodes = FIVE.map((id) => up(id, narrow));
    expect(verdict(nodes)).toMatchObject({
      failures_tolerated: 1,
      metadata_nodes: [1, 2, 3],
      reasons: ['The metadata has 3 replicas and tolerates 1 failure, although new objects tolerate 2.'],
    });
    expect(verdict(nodes.with(4, down(5))).failures_tolerated).toBe(1);
    // The others still report three following replicas.
    expect(verdict(nodes.with(0, down(1))).failures_tolerated).toBe(0);
  });

  test('missing shards may make any shared failure domain critical', () => {
    const nodes = FIVE.map((id) =>
      up(id, { ...WIDE, metadata_nodes: FIVE, shards_missing: Number(id === 5) }),
    );
    const reasonsWith = (domains) => verdict(nodes, { domains }).reasons.join();
    expect(reasonsWith({ 1: 'a', 2: 'a', 3: 'b', 4: 'b', 5: 'c' })).toContain('a whole failure domain');
    expect(reasonsWith({})).not.toContain('failure domain');
  });

  test('failure domains that the cluster cannot lose are named', () => {
    const nodes = FIVE.map((id) => up(id, { ...WIDE, metadata_nodes: FIVE, critical_domains: ['a'] }));
    expect(verdict(nodes, { domains: { 1: 'a', 2: 'a', 3: 'a', 4: 'b', 5: 'b' } }).reasons).toEqual([
      expect.stringContaining('Some objects become unreadable if all of failure domain a fails.'),
      expect.stringContaining(
        'The metadata loses its quorum if all of failure domain a fails (nodes 1, 2, 3).',
      ),
    ]);
  });
});

describe('during a rolling upgrade', () => {
  test('nodes of the previous version are caught up once their sweep has found everything', () => {
    expect(brief(verdict([up(1), earlier(2), earlier(3, { running: true })]))).toEqual(['healthy', 1, true]);
    expect(brief(verdict([earlier(1), earlier(2), earlier(3)]))).toEqual(['unknown', undefined, true]);
  });

  test('nodes that report only their state do not block it', () => {
    const oldest = { ...earlier(3), status: { state: 'Follower' } };
    expect(verdict([up(1), earlier(2), oldest]).caught_up).toBe(true);
  });

  test.each([
    { sweep_completed: '' },
    { sweep_completed: BEFORE },
    { sweep_failed: 1 },
    { running: true, sweep_lost: 1 },
    { running: true, failures: 1 },
  ])('their own caught_up is not trusted with %j', (repair) => {
    expect(verdict([up(1), earlier(2), earlier(3, repair)]).caught_up).toBe(false);
  });
});

test('the verdict says when writes tolerate fewer failures than reads', () => {
  const nodes = FIVE.map((id) => up(id, { ...WIDE, metadata_nodes: FIVE, write_failures_tolerated: 1 }));
  expect(verdict(nodes)).toMatchObject({
    failures_tolerated: 2,
    reasons: ['With 2 nodes down, reads continue but writes fail (write_floor).'],
  });
});

describe('with several disks', () => {
  const alone = {
    ...{ metadata_replicas: 1, metadata_replicas_following: 1, metadata_nodes: [1] },
    sealed_config: { separate: 2 },
  };

  test('shards that share a node protect against the failure of a disk, not of the node', () => {
    const shared = {
      ...WIDE,
      metadata_replicas: 3,
      metadata_replicas_following: 3,
      node_failures_tolerated: 0,
    };
    const health = verdict([up(1, shared), up(2, shared), up(3, shared)]);
    expect(brief(health)).toEqual(['healthy', 0, true]);
    expect(health.summary).toMatch(/^Healthy: /);
    expect(health.reasons).toContainEqual(expect.stringContaining('2 failed disks but 0 failed nodes'));
  });

  test.each([
    [undefined, 'the metadata is on one disk only'],
    // The nodes may all mirror to the same disk.
    [{ state: 'current', separate: 1 }, 'the metadata survives only 1 failed disk'],
    [{ state: 'current', separate: 2 }, 'objects survive 2 failed disks'],
  ])('the nodes of one machine are one copy of the metadata, with the mirrors %j', (mirrors, sentence) => {
    const status = { ...WIDE, ...alone, node_failures_tolerated: 0, metadata_mirrors: mirrors };
    const nodes = [1, 2, 3].map((id) => up(id, status));
    expect(verdict(nodes, { host: '2001:db8::1' }).reasons.join(' ')).toContain(sentence);
  });

  test.each([
    [undefined, 'the metadata is on one disk only', 'healthy', true],
    [{ state: 'current', separate: 0 }, 'the metadata is on one disk only', 'healthy', true],
    [{ state: 'writing', separate: 0 }, 'not up to date yet', 'degraded', false],
    [
      { state: 'failed', separate: 0, problem: 'full' },
      'cannot mirror its metadata (full)',
      'degraded',
      true,
    ],
    [{ state: 'current', separate: 1 }, 'objects survive 1 failed disk', 'healthy', true],
  ])('a single machine with the mirrors %j: %s', (mirrors, sentence, state, isCaughtUp) => {
    const health = verdict([up(1, { ...alone, node_failures_tolerated: 0, metadata_mirrors: mirrors })]);
    const reasons = health.reasons.join(' ');
    expect(reasons).toContain(sentence);
    expect(reasons.includes('objects survive')).toBe(mirrors?.separate === 1);
    expect(brief(health)).toEqual([state, 0, isCaughtUp]);
  });

  test.each([
    [undefined, 'too few disks have a sealed copy of the encryption key. With your own copy', true],
    [{ separate: 0, problem: 'the secret is weak' }, 'encryption key (the secret is weak)', true],
    [{ separate: 0, writing: true }, 'has not sealed its keys', false],
    [{ separate: 1 }, "Keep the administrator's secret off this machine", true],
  ])('a single machine with the sealed copies %j: %s', (sealed, sentence, isCaughtUp) => {
    const mirrored = { node_failures_tolerated: 0, metadata_mirrors: { state: 'current', separate: 1 } };
    const health = verdict([up(1, { ...alone, ...mirrored, sealed_config: sealed })]);
    const reasons = health.reasons.join(' ');
    expect(reasons).toContain(sentence);
    expect(reasons.includes('objects survive')).toBe(sealed?.separate === 1);
    expect(health.caught_up).toBe(isCaughtUp);
  });

  test.each([{ disks: [{ disk: 2, state: 'active', held: 'it is ahead' }] }, { foreign_shards: true }])(
    'shards of another history are not healthy: %j',
    (status) => {
      const health = verdict([up(1, { ...alone, ...status })]);
      expect([health.state, health.caught_up]).toEqual(['degraded', true]);
      expect(health.reasons[0]).toContain('predastore recover');
    },
  );

  test.each([
    [{ shards_missing: 18, shards_without_room: 18 }, 'the next failed disk can lose objects'],
    [{ repairs_owed: 1 }, 'the next failed disk can lose objects'],
    [{ shards_unchecked: 'disk 2 has failed' }, 'not known yet how many disks may fail'],
    [
      { disk_failures_tolerated: 0 },
      'fewer disks than shards of an object, so objects survive 0 failed disks',
    ],
  ])('the layout is not taken for the stored objects with %j', (report, sentence) => {
    const mirrored = { node_failures_tolerated: 0, metadata_mirrors: { state: 'current', separate: 1 } };
    const reasons = verdict([up(1, { ...alone, ...mirrored, ...report })]).reasons.join(' ');
    expect(reasons).not.toContain('survive 1');
    expect(reasons).toContain(sentence);
  });

  test('directories on one file system are not said to survive the failure of a disk', () => {
    const disks = [{ capacity_bytes: 100 }, { capacity_bytes: 100 }];
    const status = { ...alone, node_failures_tolerated: 0, capacity_bytes: 100, disks };
    const reasons = verdict([up(1, status)]).reasons.join(' ');
    expect(reasons).toContain('Disks of node 1 share a file system');
    expect(reasons).not.toContain('survive');
  });

  test('a failed disk is reported after its shards were rebuilt, and delays no restart', () => {
    const health = verdict([up(1), up(2), up(3, { disks: [{ disk: 2, state: 'failed' }] })]);
    expect(brief(health)).toEqual(['degraded', 1, true]);
    expect(health.reasons).toEqual([expect.stringContaining('Disk 2 of node 3 has failed.')]);
  });

  test.each([
    ['equal nodes', [300, 300, 300], 600],
    ['one node that is too large to fill', [3000, 300, 300], 600],
    ['a large node among many', [600, 300, 300, 300, 300], 1200],
    ['one machine', [900], 600],
  ])('the usable capacity of %s at RS(2,1)', (_name, sizes, usable) => {
    const space = (bytes) => ({
      ...alone,
      data_shards: 2,
      capacity_bytes: bytes,
      used_bytes: 1,
      free_bytes: 2,
    });
    const { capacity } = verdict(sizes.map((bytes, at) => up(at + 1, space(bytes))));
    expect(capacity).toMatchObject({ usable_bytes: usable, used_bytes: sizes.length });
  });

  test.each([
    ['equal nodes', [100, 100, 100], 200],
    ['one node that is nearly full', [100, 100, 10], 20],
    ['one node that is full', [100, 100, 0], 0],
    ['a node of an earlier release', [100, 100, undefined], undefined],
  ])('how much more fits with %s at RS(2,1)', (_name, rooms, available) => {
    const space = { ...alone, data_shards: 2, capacity_bytes: 300 };
    const { capacity } = verdict(rooms.map((bytes, at) => up(at + 1, { ...space, room_bytes: bytes })));
    expect(capacity.available_bytes).toBe(available);
  });

  test.each([
    [0, undefined],
    [1, 450],
  ])('with %i buckets of full copies, their usable capacity is %s', (buckets, usable) => {
    const space = { ...alone, data_shards: 2, capacity_bytes: 300, full_copy_buckets: buckets };
    const { capacity } = verdict([1, 2, 3].map((id) => up(id, space)));
    expect([capacity.usable_bytes, capacity.usable_full_copy_bytes]).toEqual([600, usable]);
  });
});

describe('while the metadata members change', () => {
  const moving = { metadata_members: [1, 2, 3, 4], metadata_changing: true };

  test('the cluster has not caught up', () => {
    const health = verdict([1, 2, 3, 4].map((id) => up(id, moving)));
    expect(brief(health)).toEqual(['degraded', 1, false]);
    expect(health.reasons).toContain('The metadata members are changing.');
  });

  test('a stopped server counts for the quorum even if it has neither a replica nor shards', () => {
    const nodes = [up(1, moving), up(2, moving), up(3, moving), down(4)];
    expect(verdict(nodes, { outside: [4] }).failures_tolerated).toBe(0);
  });
});

test('a silent node comes with the command that it may need', () => {
  const advice = (members, nodes) => verdict([up(1, { metadata_members: members }), ...nodes]).reasons.join();
  expect(advice([1, 2, 3], [up(2), down(3)])).toContain('"predastore metadata remove 3 --force"');
  expect(advice([1, 2, 3], [up(2), down(3)])).toContain('"predastore node replace 3 --force"');
  expect(advice([1], [down(2)])).toMatch(/wait for node 2, or for "predastore node start-alone"/);
  expect(advice([1, 2, 3], [up(2), up(3), down(4)])).not.toContain('predastore');
});

test('members that are down and members whose replicas store nothing add up', () => {
  const wide = {
    ...WIDE,
    parity_shards: 3,
    lowest_parity: 3,
    metadata_nodes: FIVE,
    metadata_replicas_following: 4,
  };
  const nodes = [up(1, wide), up(2, wide), up(3, wide), up(4, { ...wide, metadata_replica_problem: 'x' })];
  expect(brief(verdict([...nodes, down(5)]))).toEqual(['degraded', 0, false]);
});

test('the cluster is unavailable when the commits of every node fail', () => {
  const failing = (id) => up(id, { ready: false, commit_problem: 'timed out' });
  expect(verdict([up(1), up(2), failing(3)]).state).toBe('degraded');
  expect(verdict([1, 2, 3].map(failing)).state).toBe('unavailable');
});

describe('full storage', () => {
  const disk = (state) => ({
    disk: 1,
    path: '/d',
    state,
    capacity_bytes: 9,
    used_bytes: 0,
    free_bytes: 0,
    shards: 0,
  });
  const withDisks = (id, full, states = ['active']) =>
    up(id, { data_shards: 2, disks: states.map(disk), ...(full > 0 && { full_disks: full }) });

  test.each([
    [{ metadata_limit_reached: 'disk' }, 'Free space on the disks that hold the metadata'],
    [{ metadata_limit_reached: 'memory' }, 'add memory'],
    [{ metadata_limit_reached: 'server' }, 'max_file_store_bytes'],
    [{ metadata_used_percent: 100 }, 'check the free space and the storage limits'],
  ])('metadata with %j degrades the cluster, but does not delay a restart', (report, remedy) => {
    const health = verdict([1, 2, 3].map((id) => up(id, report)));
    expect(brief(health)).toEqual(['degraded', 1, true]);
    expect(health.findings[0].code).toBe('metadata-full');
    expect(health.reasons).toEqual([expect.stringContaining(remedy)]);
  });

  test('disks degrade the cluster once a new object does not fit with all its shards', () => {
    const nodes = [withDisks(1, 0), withDisks(2, 1), withDisks(3, 0)];
    expect(brief(verdict(nodes))).toEqual(['degraded', 1, true]);
    expect(verdict(nodes).reasons).toEqual([expect.stringContaining('"predastore disk add PATH --node 2"')]);
    expect(brief(verdict([...nodes, withDisks(4, 0)]))).toEqual(['healthy', 1, true]);
    expect(verdict([nodes[0], withDisks(2, 1, ['active', 'active']), nodes[2]]).state).toBe('healthy');
  });

  const IN_GRACE = { waiting_bytes: 60, waiting_seconds: 420 };
  test.each([
    [[{ dead_bytes: 100 }], 'Wait: compaction', false],
    [[{ ...IN_GRACE, dead_bytes: 40 }], 'make room in about 7 min.', false],
    [[1, 2].map(() => ({ ...IN_GRACE, file_system: 'a' })), 'make room in about 7 min.', false],
    [[{ ...IN_GRACE, dead_bytes: 40 }, {}], 'on 1 of 2 full disks', true],
    [[{ ...IN_GRACE, dead_bytes: 40, stuck_bytes: 1 }], 'Old versions, snapshots', true],
    [[{ waiting_bytes: 500 }], 'Deleting objects makes no room until', false],
    [[{ shortfall_bytes: undefined }], 'Free space', true],
    [[{}], 'Unfinished uploads', true],
    [[{ capacity_bytes: 900, free_bytes: 0, used_bytes: 0 }], 'watermark.full_fraction', false],
    [
      [1, 2].map(() => ({ capacity_bytes: 900, free_bytes: 0, file_system: 'a' })),
      'other files take 500 B',
      true,
    ],
  ])('the advice for disks that lack 100 bytes and have %j', (reports, advice, asksToDelete) => {
    const disks = reports.map((report) => ({
      ...disk('active'),
      shortfall_bytes: 100,
      used_bytes: 200,
      ...report,
    }));
    const [reason] = verdict([up(1, { disks, full_disks: disks.length })]).reasons;
    expect(reason).toContain(advice);
    expect(reason.includes('delete objects')).toBe(asksToDelete);
  });

  test('if another program has filled the disk, that is the first finding, and none blames NATS', () => {
    const disks = [
      { ...disk('active'), capacity_bytes: 900, free_bytes: 0, used_bytes: 0, shortfall_bytes: 100 },
    ];
    const { findings } = verdict([up(1, { disks, full_disks: 1, metadata_limit_reached: 'disk' })]);
    expect(findings[0]).toMatchObject({
      code: 'storage-full',
      remedy: expect.stringContaining('other files take'),
    });
    expect(findings[1]).toMatchObject({ code: 'metadata-full', remedy: expect.not.stringContaining('NATS') });
  });

  test('a disk that refuses writes is not healthy, although it has room', () => {
    const { state, reasons } = verdict([up(1, { disks: [{ ...disk('active'), refusal: 'refuses.' }] })]);
    expect([state, reasons[0]]).toEqual(['degraded', expect.stringContaining('Disk 1 of node 1 refuses.')]);
  });

  test('it is named beside a failed disk, and after the reasons that delay a restart', () => {
    const { reasons } = verdict([withDisks(1, 2, ['active', 'active', 'failed'])]);
    expect(reasons).toContainEqual(expect.stringContaining('Disks of node 1 are full'));
    expect(verdict([withDisks(1, 1), withDisks(2, 0), down(3)]).reasons[0]).toBe('Node 3 does not answer.');
  });
});

const FULL_DISK = { disk: 1, state: 'active', file_system: 'a', used_bytes: 90, room_bytes: 10 };

test.each([
  ['two machines', {}, {}, ['degraded', false, /about to get the erasure code 1\+1/]],
  [
    'two full machines',
    { disks: [FULL_DISK] },
    {},
    ['degraded', true, /no parity.* it holds 180 B.*rs set 1\+0/],
  ],
  ['two machines whose operator has chosen it', { code_choice: 'operator' }, {}, ['healthy', true, /^$/]],
  ['two nodes of one machine', {}, { host: '[::1]' }, ['healthy', true, /^$/]],
  ['a machine beside one that holds no shards', {}, { outside: [2] }, ['healthy', true, /^$/]],
])('the verdict on the code 1+0 on %s', (_name, report, layout, [state, isCaughtUp, reason]) => {
  const unprotected = { parity_shards: 0, lowest_parity: 0, code_choice: 'automatic', ...report };
  const health = verdict([up(1, unprotected), up(2, unprotected)], layout);
  expect([health.state, health.caught_up]).toEqual([state, isCaughtUp]);
  expect(health.reasons.join()).toMatch(reason);
});

test('a frozen node is told from a stopped one', () => {
  const remedyOf = (node) => verdict([up(1), up(2), node]).findings[0].remedy;
  expect(remedyOf({ ...down(3), isFrozen: true })).toMatch(/^Its S3 port accepts connections/);
  expect(remedyOf(down(3))).not.toContain('frozen');
});

test('a field says that the metadata has no leader', () => {
  const flagWith = (state) => verdict([up(1, { state }), down(2), down(3)]).no_metadata_leader;
  expect(['Unavailable', 'Fenced', 'Follower'].map(flagWith)).toEqual([true, undefined, undefined]);
});

describe('before the unreadable objects are counted', () => {
  const lacking = (id, lost, changes = {}, found = { sweep_owed: 9 }) => ({
    ...up(id, { shards_missing: 9, ...changes }),
    work: { repair: { sweep_lost: lost, sweep_failed: 0, ...found }, scrub: { damaged: 0, completed: '' } },
  });
  const moving = (id, ofRemoved) => lacking(id, 0, {}, { sweep_owed: 0, sweep_of_removed: ofRemoved });
  const MAY = /^Unavailable: some objects may be unreadable/;

  test.each([
    ['a node is down during a rebuild', [up(1), lacking(2, 9), up(3), down(4)], MAY],
    ['a node is down while another catches up', [up(1), lacking(2, 0), up(3), down(4)], MAY],
    ['a node is down while a removed one is rebuilt', [up(1), moving(2, 9), up(3), down(4)], MAY],
    ['a new node takes over from one that is down', [up(1), moving(2, 0), up(3), down(4)], /^Degraded/],
    ['two nodes rebuild a disk', [up(1), lacking(2, 9), lacking(3, 9)], MAY],
    ['one node rebuilds a disk', [up(1), lacking(2, 9), up(3)], /^Degraded/],
    ['all nodes rebuild a removed one', [1, 2, 3].map((id) => lacking(id, 0)), /^Degraded/],
    [
      'a node restarts',
      [up(1), up(2, { shards_unchecked: 'x', repairs_owed: 1 }), up(3), down(4)],
      /^Degraded/,
    ],
    ['shards wait for room', [up(1), lacking(2, 9, { shards_without_room: 9 }), up(3), down(4)], /^Degraded/],
    ['the count has ended', [up(1), lacking(2, 9, { lost_objects: 2 }), up(3), down(4)], /^Data lost/],
  ])('%s', (_case, nodes, summary) => {
    expect(verdict(nodes).summary).toMatch(summary);
  });
});
