// A storage node and a gateway without storage count and log each request once, over HTTPS and NATS.

import { PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../../src/net/client/environment.ts';
import { connectStore } from '../../../src/net/client/index.ts';
import { trafficIn } from '../../../src/tools/cli/commands/traffic.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { until } from '../../support/until.ts';

const [Bucket, Body] = ['photos', Buffer.alloc(2_000_000)];
let cluster, store;

beforeAll(async () => {
  const config = `[[gateway]]\nid = 2\nhost = "${reserveNetwork()}.2"\n[access_log]\nfile = "-"`;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
  await cluster.restart(2);
  store = await connectStore({
    servers: [`nats://${new URL(cluster.endpoint(1)).hostname}:4222`],
    auth: { kind: 'nkey', seed: deriveNkey(await cluster.masterKey(), 'client').seed },
    inboxPrefix: CLIENT_INBOX_PREFIX,
    accountId: TEST_CREDENTIALS.accountId,
  });
}, 150_000);
afterAll(async () => {
  await store?.close();
  await cluster.close();
});

test('top, the charts and the access log have each request once', async () => {
  await store.createBucket({ Bucket });
  await store.putObject({ Bucket, Key: 'nats', Body });
  await Promise.allSettled([store.listAccessKeys({})]);
  for (const node of [1, 2]) {
    await cluster.s3(node).send(new PutObjectCommand({ Bucket, Key: 'https', Body }));
    await cluster.probe(node, '/minio/health/live');
  }
  const sentMs = Date.now();
  await until(async () => Date.parse((await cluster.ask(1, 'AdminTraffic')).until) > sentMs + 1_000, 60_000);

  const pages = await Promise.all([1, 2].map((node) => cluster.probe(node, '/-/metrics')));
  expect(pages.map((page) => trafficIn(page).requests)).toEqual([4, 1]);
  expect(pages[0]).toContain('predastore_s3_requests_total{operation="PutObject",status="200"} 1\n');
  const { samples } = await cluster.ask(1, 'AdminTraffic');
  const total = (name) => samples.reduce((sum, sample) => sum + sample[name], 0);
  expect([total('requests'), Math.round(total('received_bytes') / Body.length)]).toEqual([5, 3]);
  const lines = `${await cluster.log(1)}${await cluster.log(2)}`
    .match(/^.*"via".*$/gm)
    .map((line) => JSON.parse(line));
  expect(
    lines.filter((line) => line.request_id !== 'probe').map(({ via, operation }) => `${via} ${operation}`),
  ).toEqual([
    'nats CreateBucket',
    'nats PutObject',
    'nats ListAccessKeys',
    'http PutObject',
    'http PutObject',
  ]);
}, 120_000);
