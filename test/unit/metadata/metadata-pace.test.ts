// Nodes compare their disks, replicas and views, and only one that is far behind the others stops serving.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { MetadataPace } from '../../../src/metadata/log/pace/metadata-pace.ts';
import { slowServersOf } from '../../../src/net/bus/jetstream/slow-servers.ts';
import { TestClock } from '../../support/test-clock.ts';

/** The stream gains an entry every 10 ms, and server s1 leads it. */
function cluster(...syncTimesMs) {
  const clock = new TestClock({ startMs: 100_000 });
  const nodes = syncTimesMs.map((syncMs, index) => ({
    ...{ id: index + 1, syncMs, turnMs: 0, replicaMs: 0, viewMs: 0, syncs: 0 },
    roster: { isAsked: true },
    isUsable: true,
    stopping: new AbortController(),
  }));
  const world = { clock, nodes, leader: 's1', listeners: [], idleFromMs: Infinity };
  for (const node of nodes) start(node, world);
  const each = (read) => nodes.map(({ pace }) => read(pace));
  return Object.assign(world, { each, serving: () => each(({ problem }) => problem === undefined) });
}

function start(node, world) {
  const { clock, nodes, listeners } = world;
  const end = (agoMs = 0) => Math.floor(Math.min(clock.monotonicMs() - agoMs, world.idleFromMs) / 10);
  const state = () => ({
    leader: world.leader,
    servers: nodes.map(({ id }) => `s${id}`),
    lags: new Map(nodes.slice(1).map(({ id, replicaMs }) => [`s${id}`, end() - end(replicaMs)])),
  });
  let lastState = state();
  const connection = {
    subscribe: (_subject, { onMessage }) => (listeners.push(onMessage), { unsubscribe: () => undefined }),
    publish: (subject, text) => listeners.forEach((hear) => hear({ subject, data: Buffer.from(text) })),
  };
  const file = {
    pwrite: () => (node.syncs += 1),
    sizeBytes: () => clock.sleep(node.turnMs),
    datasync: () => clock.sleep(Math.max(node.syncMs, 2 * node.turnMs)),
    close: () => undefined,
  };
  node.file = file;
  node.avoided = () => [...slowServersOf(connection)];
  node.pace = new MetadataPace({
    ...{ self: node.id, connection, clock, logger: silentLogger, directory: '/view' },
    files: { open: () => Promise.resolve(file) },
    admin: { look: () => clock.sleep(1).then(() => (lastState = state())), lastState: () => lastState },
    committed: () => end(),
    view: { stream: 'created', decoded: { nodes: () => nodes } },
    feed: Object.defineProperty({}, 'position', { get: () => Math.max(0, end(node.viewMs)) }),
    disclosures: Object.defineProperty({ roster: node.roster }, 'highest', { get: end }),
    ownServer: () => `s${node.id}`,
    isUsable: () => node.isUsable,
    awaitedServer: () => node.awaited,
  });
  void node.pace.run(node.stopping.signal);
}

test.each([
  [20, true],
  [100, true],
  [500, false],
  [3_600_000, false],
])('all nodes avoid a server whose syncs take %d ms; its node serves: %s', async (syncMs, serves) => {
  const { clock, nodes, each, serving } = cluster(1, 1, 1);
  await clock.advance(8_000);
  nodes[2].syncMs = syncMs;
  await clock.advance(14_000);
  expect(each(({ isDiskSlow }) => isDiskSlow)).toEqual([false, false, true]);
  expect(nodes.map(({ avoided }) => avoided())).toEqual([['s3'], ['s3'], ['s3']]);
  expect(nodes[2].pace.fasterServers).toEqual(['s1', 's2']);
  expect(serving()).toEqual([true, true, serves]);
});

test.each([
  ['it has become slow', [1, 1, 1]],
  ['the others have become fast', [100, 100, 100]],
])('a disk counts as slow 8 s after %s', async (_what, beforeMs) => {
  const { clock, nodes, each } = cluster(...beforeMs);
  await clock.advance(8_500);
  [100, 1, 1].forEach((syncMs, index) => (nodes[index].syncMs = syncMs));
  await clock.advance(8_000);
  expect(each(({ isDiskSlow }) => isDiskSlow)).toEqual([true, false, false]);
});

test('a slow server is avoided within a second of its handover', async () => {
  const world = cluster(100, 1, 1);
  await world.clock.advance(14_500);
  expect(world.nodes.flatMap(({ avoided }) => avoided())).toEqual([]);
  world.leader = 's2';
  await world.clock.advance(1_000);
  expect(world.nodes.flatMap(({ avoided }) => avoided())).toEqual(['s1', 's1', 's1']);
});

test.each([[[500]], [[500, 500, 500]], [[500, 500, 1]]])(
  'no node stops serving if most disks and views are slow: %j',
  async (syncTimesMs) => {
    const { clock, nodes, each, serving } = cluster(...syncTimesMs.map(() => 1));
    await clock.advance(8_000);
    syncTimesMs.forEach((syncMs, index) => Object.assign(nodes[index], { syncMs, viewMs: 10 * syncMs }));
    for (let second = 0; second < 20; second += 1) {
      await clock.advance(1_000);
      expect(serving()).not.toContain(false);
      expect(each(({ isDiskSlow }) => isDiskSlow)).not.toContain(true);
    }
  },
);

test.each([
  ['its own', [1, 1, 1], [0, 0, 40]],
  ['another', [30, 30, 30], [15, 15, 0]],
])('a busy process does not make %s disk look slow', async (_whose, syncTimesMs, turnsMs) => {
  const { clock, nodes, each } = cluster(...syncTimesMs);
  turnsMs.forEach((turnMs, index) => (nodes[index].turnMs = turnMs));
  await clock.advance(20_000);
  expect(each(({ isDiskSlow }) => isDiskSlow)).not.toContain(true);
});

/** The process notices the end of a call only after a turn of its event loop, of which a fifth are short. */
function keepBusy(node, clock, turnMsMax) {
  let [seed, turnEndMs] = [node.id, 0];
  const random = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647;
  const noticedAfter = (tookMs) => {
    const nowMs = clock.monotonicMs();
    turnEndMs = Math.max(turnEndMs, nowMs);
    while (turnEndMs < nowMs + tookMs) turnEndMs += Math.ceil(random() * (random() < 0.2 ? 3 : turnMsMax));
    return clock.sleep(turnEndMs - nowMs);
  };
  Object.assign(node.file, { sizeBytes: () => noticedAfter(1), datasync: () => noticedAfter(node.syncMs) });
}

test.each([
  ['one disk that is 20 ms slower is found', [22, 2, 2], [32, 32, 32], [1]],
  ['equal disks are not blamed', [22, 22, 22], [32, 32, 1], []],
  ['the only busy node is not blamed', [2, 2, 2], [100, 1, 1], []],
])('with little idle CPU, %s', async (_what, syncTimesMs, turnsMs, expected) => {
  const { clock, nodes } = cluster(2, 2, 2);
  nodes.forEach((node, index) => keepBusy(node, clock, turnsMs[index]));
  await clock.advance(15_000);
  nodes.forEach((node, index) => (node.syncMs = syncTimesMs[index]));
  const leaving = new Set();
  for (let second = 0; second < 60; second += 1) {
    await clock.advance(1_000);
    for (const { id, pace } of nodes) if (pace.isDiskSlow && pace.fasterServers.length > 0) leaving.add(id);
  }
  expect([...leaving]).toEqual(expected);
});

test('disks whose syncs vary alike are not blamed', async () => {
  const { clock, nodes, each } = cluster(1, 1, 1);
  for (let second = 0; second < 40; second += 1) {
    for (const node of nodes) node.syncMs = (second + node.id) % 4 === 0 ? 1 : 40;
    await clock.advance(1_000);
    expect(each(({ isDiskSlow }) => isDiskSlow)).not.toContain(true);
  }
});

test('a node whose view lags serves again when another node falls silent', async () => {
  const { clock, nodes } = cluster(1, 1, 1);
  nodes[2].viewMs = 4_000;
  await clock.advance(10_000);
  expect(nodes[2].pace.problem).toBe('The metadata view cannot keep up: it is 4 s behind the stream.');
  nodes[1].stopping.abort();
  await clock.advance(5_000);
  expect(nodes[2].pace.problem).toBeUndefined();
});

test('a node that falls behind whenever it serves returns less and less often', async () => {
  const { clock, nodes } = cluster(1, 1, 1);
  let history = '';
  for (let second = 0; second < 70; second += 1) {
    const serves = nodes[2].pace.problem === undefined;
    nodes[2].viewMs = serves ? 3_000 : 0;
    history += serves ? ' ' : 'x';
    await clock.advance(1_000);
  }
  expect(history.match(/x+(?= )/g).map(({ length }) => length)).toEqual([6, 11, 21]);
});

test('a replica is avoided while it lags, and for a while after it has caught up', async () => {
  const { clock, nodes } = cluster(1, 1, 1);
  [nodes[1].replicaMs, nodes[2].replicaMs] = [50, 7_000];
  await clock.advance(12_000);
  expect(nodes[2].pace).toMatchObject({ replicaLagMs: 6_990, isReplicaLagging: true, problem: undefined });
  nodes[2].replicaMs = 0;
  await clock.advance(9_000);
  expect(nodes[0].avoided()).toEqual(['s3']);
  await clock.advance(4_000);
  expect(nodes[0].avoided()).toEqual([]);
});

test('a server that stores in time but delivers late is avoided too', async () => {
  const { clock, nodes } = cluster(1, 1, 1);
  Object.assign(nodes[2], { viewMs: 1_000, awaited: 's2' });
  await clock.advance(6_000);
  expect(nodes[2].avoided()).toEqual(['s2']);
});

test('the disks of an idle cluster rest', async () => {
  const world = cluster(1, 1, 1);
  world.idleFromMs = 0;
  await world.clock.advance(10_000);
  expect(world.nodes.map(({ syncs }) => syncs)).toEqual([0, 0, 0]);
});

test('a node does not leave its requests to one that was removed but still runs', async () => {
  const { clock, nodes } = cluster(500, 1);
  nodes[1].roster.isAsked = false;
  await clock.advance(20_000);
  expect(nodes[0].pace).toMatchObject({ isDiskSlow: true, problem: undefined });
});

test('a starting node does not blame a server for the backlog of its view', async () => {
  const { clock, nodes } = cluster(1, 1, 1);
  Object.assign(nodes[2], { viewMs: 60_000, awaited: 's3' }).roster.isAsked = false;
  await clock.advance(8_000);
  expect(nodes[2].avoided()).toEqual([]);
});

test('an unusable view does not keep the disks of an idle cluster busy', async () => {
  const world = cluster(1, 1, 1);
  world.idleFromMs = world.clock.monotonicMs() + 1_000;
  Object.assign(world.nodes[2], { viewMs: Infinity, isUsable: false });
  await world.clock.advance(10_000);
  const { syncs } = world.nodes[0];
  await world.clock.advance(10_000);
  expect(world.nodes[0].syncs).toBe(syncs);
});
