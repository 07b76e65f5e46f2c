// The leader of the metadata stream is cut off together with its node. For some seconds NATS lets it believe that it leads: what it
// says then is old, and the node must not pass it on.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until, untilValue } from '../../support/until.ts';

const HEADS = 12;
const HEAD_INTERVAL_MS = 400;
let cluster: FaultCluster;

beforeAll(async () => {
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  cluster = await FaultCluster.start({ ...shape, chance: new SeededChance('leader') });
}, 180_000);
afterAll(() => cluster.close(), 60_000);

test('an object that was deleted elsewhere is not found through a leader that was cut off', async () => {
  const cutOff = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== cutOff)!;
  const [theirs, ours] = [cluster.wire(cutOff, 30_000), cluster.wire(other, 30_000)];
  await ours.send({ method: 'PUT', path: '/bucket' });
  const path = '/bucket/object';
  expect((await ours.send({ method: 'PUT', path, body: Buffer.from('small') })).status).toBe(200);
  expect((await theirs.send({ method: 'HEAD', path })).status).toBe(200);
  cluster.links.isolate(cutOff, 'refused');
  // The others elect a leader of their own; until then no server can answer.
  while ((await ours.send({ method: 'DELETE', path })).status !== 204);
  const heads: Promise<number>[] = [];
  for (let n = 0; n < HEADS; n += 1) {
    heads.push(theirs.send({ method: 'HEAD', path }).then(({ status }) => status));
    await new Promise((resolve) => setTimeout(resolve, HEAD_INTERVAL_MS));
  }
  cluster.links.heal();
  const statuses = await Promise.all(heads);
  expect(statuses.filter((status) => status !== 503 && status !== 404)).toEqual([]);
  const { status } = await untilValue(
    () => theirs.send({ method: 'HEAD', path }),
    (reply) => reply.status !== 503,
  );
  expect(status).toBe(404);
}, 180_000);

test('successive link failures never bring back a replaced object', async () => {
  const cutOff = await cluster.leader();
  const [second, third] = cluster.nodes.filter((node) => node !== cutOff);
  const [theirs, ours] = [cluster.wire(cutOff, 30_000), cluster.wire(second, 30_000)];
  // The return of the node that was cut off may still cause an election.
  await until(async () => (await ours.send({ method: 'PUT', path: '/links' })).status !== 503);
  const path = '/links/counter';
  let [acknowledged, next, isOver] = [0, 1, false];
  const seen = [];
  const write = async () => {
    while (!isOver) {
      const { status } = await ours
        .send({ method: 'PUT', path, body: Buffer.from(String(next)) })
        .catch(() => ({ status: 0 }));
      // One that was not acknowledged may be there or not.
      if (status === 200) acknowledged = next;
      next += 1;
    }
  };
  const read = async () => {
    while (!isOver) {
      const least = acknowledged;
      const { status, body } = await theirs.send({ method: 'GET', path }).catch(() => ({ status: 0 }));
      if (status === 200) seen.push({ least, value: Number(body) });
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  const busy = [write(), read(), read()];
  const cut = (node) => {
    cluster.links.cut(cutOff, node, 'silent');
    cluster.links.cut(node, cutOff, 'silent');
  };
  const wait = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  for (let round = 0; round < 2; round += 1) {
    await wait(2_000);
    cut(third);
    // About when the third server stands for election.
    await wait(5_000 + 1_000 * round);
    cut(second);
    await wait(10_000);
    cluster.links.heal();
    await wait(5_000);
  }
  isOver = true;
  await Promise.all(busy);
  expect(seen.filter(({ least, value }) => value < least)).toEqual([]);
  expect(seen.length).toBeGreaterThan(20);
  expect(acknowledged).toBeGreaterThan(20);
}, 180_000);
