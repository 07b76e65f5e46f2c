// The metadata of a running cluster gains replicas and spreads over failure domains. Runs with `make test-faults`.

import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, describe, expect, test } from '@jest/globals';
import { StreamAdmin, type StreamState } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { TestCluster, type TestClusterOptions } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const Bucket = 'replicated';
const STREAMS = ['KV_s3', 'S3_REPAIR', 'KV_s3_events'];
const isLongRun = Number(process.env['FAULTS_SECONDS'] ?? 0) > 0;
let cluster: TestCluster;

async function states(): Promise<StreamState[]> {
  const bus = await cluster.nodeBus();
  try {
    const admin = await StreamAdmin.open(bus.control);
    return await Promise.all(STREAMS.map(async (stream) => (await admin.state(stream))!));
  } finally {
    await bus.close();
  }
}

async function start(options: TestClusterOptions): Promise<void> {
  cluster = await TestCluster.start(options);
  await cluster.s3(1, 6).send(new CreateBucketCommand({ Bucket }));
  await cluster.s3(1, 6).send(new PutObjectCommand({ Bucket, Key: 'empty', ContentLength: 0 }));
}

async function restartOneByOne(options: TestClusterOptions): Promise<void> {
  await cluster.reconfigure(options);
  for (const node of cluster.nodeIds) {
    await cluster.stop(node);
    await cluster.restart(node);
  }
}

function untilAllStreams(holds: (state: StreamState) => boolean): Promise<void> {
  const isSettled = ({ replicas, servers }: StreamState): boolean =>
    replicas.following === replicas.configured && servers.length === replicas.configured;
  return until(async () => (await states()).every((state) => isSettled(state) && holds(state)), 120_000);
}

async function expectServiceWithout(dead: readonly number[]): Promise<void> {
  await Promise.all(dead.map((node) => cluster.powerOff(node)));
  const client = cluster.s3(cluster.nodeIds.find((node) => !dead.includes(node)));
  await until(() =>
    client.send(new PutObjectCommand({ Bucket, Key: 'later', ContentLength: 0 })).then(() => true),
  );
  expect((await client.send(new GetObjectCommand({ Bucket, Key: 'empty' }))).ContentLength).toBe(0);
}

const nodesOf = ({ servers }: StreamState): number[] => servers.map((name) => Number(name.split('-')[1]));

(isLongRun ? describe : describe.skip)('a running cluster', () => {
  afterEach(() => cluster.close(), 60_000);

  test('gets five replicas with two parity shards, and survives the loss of two former holders', async () => {
    await start({ nodes: 5, dataShards: 3, parityShards: 1 });
    await untilAllStreams(({ replicas }) => replicas.configured === 3);
    const [before] = await states();
    await restartOneByOne({ nodes: 5, dataShards: 3, parityShards: 2 });
    await untilAllStreams(({ replicas }) => replicas.configured === 5);
    await expectServiceWithout(nodesOf(before!).slice(0, 2));
  }, 400_000);

  test('moves two replicas of one failure domain apart, and survives the loss of that domain', async () => {
    const layout = { nodes: 5, dataShards: 2, parityShards: 1 };
    await start(layout);
    await untilAllStreams(() => true);
    const rack = nodesOf((await states())[0]!).slice(0, 2);
    const domains = cluster.nodeIds.map((node) => (rack.includes(node) ? 'rack' : `alone-${node}`));
    await restartOneByOne({ ...layout, domains });
    await untilAllStreams((state) => nodesOf(state).filter((node) => rack.includes(node)).length < 2);
    await expectServiceWithout(rack);
  }, 400_000);
});
