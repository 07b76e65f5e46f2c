// A firewall blocks single ports of an idle cluster. The verdict and readiness notice it.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 120_000;
let cluster: FaultCluster;
let blocked: [number, number, number][] = [];

async function block(from: number, to: number, port: number) {
  blocked.push([from, to, port]);
  await cluster.links.block(from, to, port);
}

async function statusWhen(holds: (status) => boolean) {
  let status;
  await until(async () => {
    status = JSON.parse((await cluster.predastore('status', '--json')).text);
    return holds(status);
  }, LIMIT_MS);
  return status;
}

const caughtUp = () => statusWhen(({ health }) => health.caught_up);

beforeAll(async () => {
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  cluster = await FaultCluster.start({ ...shape, chance: new SeededChance('ports') });
  await caughtUp();
}, 240_000);
afterEach(async () => {
  for (const port of blocked) await cluster.links.unblock(...port);
  blocked = [];
  await caughtUp();
}, 180_000);
afterAll(() => cluster.close(), 60_000);

test('a node whose shard port is blocked for one other node counts as failed', async () => {
  await block(1, 3, 9991);
  const { health } = await statusWhen((status) => status.health.blocked_ports !== undefined);
  expect(health).toMatchObject({
    failures_tolerated: 0,
    unreachable_nodes: [3],
    blocked_ports: [{ from: 1, to: 3, service: 'shards', port: 9991, protocol: 'udp' }],
  });
  expect(await cluster.predastore('status', '--caught-up')).toMatchObject({
    isOk: false,
    text: expect.stringContaining('Allow UDP port 9991 from node 1 to node 3'),
  });
}, 240_000);

test('a node that reaches no other shard port is not ready, and is the only one blamed', async () => {
  await block(2, 1, 9991);
  await block(2, 3, 9991);
  const { nodes, health } = await statusWhen((status) => status.health.blocked_ports?.length === 2);
  expect(health.unreachable_nodes).toEqual([2]);
  expect(nodes[1].status).toMatchObject({ ready: false, not_ready: expect.stringContaining('nodes 1, 3') });
  const later = await statusWhen((status) => !status.nodes[1].ready);
  expect(later.nodes.map(({ ready }) => ready)).toEqual([true, false, true]);
}, 240_000);

test('NATS ports count, and a restart blames no node', async () => {
  await cluster.stop(3);
  await statusWhen(({ nodes }) => nodes[0].status?.unreachable_ports.some(({ confirmed }) => confirmed));
  await block(1, 2, 4222);
  await block(1, 2, 6222);
  await cluster.launch(3);
  const blamed = new Set();
  await statusWhen(({ health, nodes }) => {
    for (const node of health.unreachable_nodes ?? []) blamed.add(node);
    return nodes[2].ready && health.blocked_ports?.filter(({ to }) => to === 2).length === 2;
  });
  expect([...blamed]).toEqual([2]);
}, 240_000);
