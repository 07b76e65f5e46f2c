// A node that cannot serve sends Viperblock to the other gates, and keeps it there until it can serve again.

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { nodeBusOf } from '../../support/cluster.ts';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { chunkKeyOf, Volume } from '../../support/faults/volume.ts';
import { remakeStream } from '../../support/metadata-stream.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until } from '../../support/until.ts';

const BUCKET = 'predastore';
const SILENCE_MS = 60_000;

jest.setTimeout(180_000);
let cluster, gates, volume;

const PROBE = { method: 'HEAD', path: `/${BUCKET}`, headers: { 'amz-sdk-request': 'attempt=1; max=1' } };
const probe = async () => (await gates[0].send(PROBE)).status;
/** A probe fails if the port is closed, or if the node cancels it. */
const untilProbed = (status) => until(async () => (await probe()) === status, SILENCE_MS);
const read = (attempt) =>
  gates[0].send({
    method: 'GET',
    path: `/${BUCKET}/${chunkKeyOf(0)}`,
    headers: { 'amz-sdk-request': `attempt=${attempt}; max=3` },
  });

beforeAll(async () => {
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  cluster = await FaultCluster.start({ ...shape, chance: new SeededChance('gates') });
  gates = cluster.nodes.map((node) => cluster.wire(node, SILENCE_MS));
  volume = new Volume(gates, BUCKET, 256 * 1024);
  await volume.prepare();
});
afterEach(() => cluster.links.heal());
afterAll(() => cluster?.close());

test('a node that is cut off sends reads and chunks to the other gates, until it has returned', async () => {
  volume.start(4);
  try {
    cluster.links.isolate(1);
    await until(() => volume.servedElsewhere > 20, SILENCE_MS);
    expect(await probe()).toBe(502);
    cluster.links.heal();
    await untilProbed(200);
    expect((await read(1)).status).toBe(200);
  } finally {
    await volume.stop();
  }
  expect(volume.failures).toEqual([]);
});

test('a node that starts sends a first attempt away, and holds a later one until it serves', async () => {
  await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
  await cluster.launch(1);
  await untilProbed(502);
  expect((await read(1)).status).toBe(502);

  const held = read(2);
  await cluster.bringUp([2, 3]);

  expect((await held).status).toBe(200);
  expect(await probe()).toBe(200);
});

test('a fenced node sends Viperblock away, also after a restart', async () => {
  const bus = await nodeBusOf(cluster.cluster);
  await remakeStream(bus).finally(() => bus.close());
  await untilProbed(502);

  await cluster.stop(1);
  await cluster.launch(1);

  await until(async () => (await cluster.cluster.probe(1, '/-/readyz')).body.includes('fenced'));
  expect([await probe(), (await read(1)).status, (await read(2)).status]).toEqual([502, 502, 503]);
});
