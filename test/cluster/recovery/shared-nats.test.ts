// A real node under Spinifex's file, with PREDASTORE_SHARED_NATS=iam and a NATS server that stands for Spinifex's.

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { connect } from '@nats-io/transport-node';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connectStore } from '../../../src/net/client/index.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { PREDASTORE, NodeProcesses } from '../../support/cluster.ts';
import { startNats } from '../../support/nats-server.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { SYSTEM_ACCOUNT, SYSTEM_KEY, fixtureFile } from '../../support/spinifex-files.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 180_000;
const [Bucket, token, accountId] = ['volumes', 'token-of-spinifex', SYSTEM_ACCOUNT];
let nats, cluster, s3;

beforeAll(async () => {
  nats = await startNats({ config: `authorization { token: "${token}" }` });
  await nats.server.kill();
  const directory = await mkdtemp(join(tmpdir(), 'shared-nats-'));
  const file = join(directory, 'predastore.toml');
  const address = `${reserveNetwork()}.1`;
  const host = fixtureFile(address, [8443, 7660, 6660])
    .replace('123456789012', accountId)
    .replace('2\nparity = 1', '1\nparity = 0');
  const iam = `[iam]\nnats_url = "${nats.server.url}"\nnats_token = "${token}"\nmaster_key_path = "master.key"\n`;
  await writeFile(join(directory, 'master.key'), randomBytes(32), { mode: 0o600 });
  await writeFile(file, `${host}${iam}[s3]\nmetrics = true\n`, { mode: 0o600 });
  cluster = await NodeProcesses.create(file, { environment: { PREDASTORE_SHARED_NATS: 'iam' } });
  await cluster.bringUp([1], 100_000);
  s3 = new S3({
    ...{ endpoint: cluster.endpoint(nodeId(1)), region: 'ap-southeast-2', credentials: SYSTEM_KEY },
    forcePathStyle: true,
    requestHandler: { httpsAgent: { ca: readFileSync(cluster.certificates.caFile) } },
  });
}, LIMIT_MS);

afterAll(async () => {
  s3?.destroy();
  await cluster.close();
  await nats.stop();
}, LIMIT_MS);

function status(...flags) {
  const env = { ...process.env, PREDA_DIR: cluster.directory };
  return spawnSync(process.execPath, [PREDASTORE, 'status', ...flags, cluster.config.file], {
    env,
    encoding: 'utf8',
  }).stdout;
}

test(
  'the node serves the system key while the other NATS system is down, which is its only critical finding',
  async () => {
    await s3.createBucket({ Bucket });
    const TopicConfigurations = [
      { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*'] },
    ];
    await s3.putBucketNotificationConfiguration({
      Bucket,
      NotificationConfiguration: { TopicConfigurations },
    });
    await until(async () =>
      /^Degraded: the cluster has 1 critical finding[^]*Shared NATS is not served by node 1: no NATS server at/.test(
        status(),
      ),
    );
  },
  LIMIT_MS,
);

test(
  'once that system is up, its clients store, read and watch objects, and receive events',
  async () => {
    await nats.server.restart();
    await until(async () => status('--verbose').includes('The shared NATS system is served by node 1.'));
    const plain = await connect({ servers: nats.urls, token });
    const store = await connectStore({ servers: nats.urls, auth: { kind: 'token', token }, accountId });
    try {
      const events = plain.subscribe('s3.events.volumes.created', { max: 1 });
      await plain.flush();
      const { Position } = await store.listObjectsV2({ Bucket });
      const Body = randomBytes(3_000_000);
      await store.putObject({ Bucket, Key: 'chunk', Body });
      expect(Body.equals(await (await store.getObject({ Bucket, Key: 'chunk' })).Body.bytes())).toBe(true);
      expect((await s3.headObject({ Bucket, Key: 'chunk' })).ContentLength).toBe(Body.length);
      const change = await store.watchChanges({ Bucket, Since: Position })[Symbol.asyncIterator]().next();
      expect(change.value).toMatchObject({ Type: 'put', Key: 'chunk' });
      const { value: event } = await events[Symbol.asyncIterator]().next();
      expect(event.json().Records[0].s3.object.key).toBe('chunk');
      const metrics = spawnSync('curl', [
        '-sk',
        `${cluster.endpoint(nodeId(1))}/-/metrics`,
      ]).stdout.toString();
      expect(metrics).toContain('_nats_requests_total{via="nats",operation="PutObject",status="200"} 1\n');
      await expect(plain.request('s3.admin.status', '', { timeout: LIMIT_MS })).rejects.toThrow(
        'no responders',
      );
    } finally {
      await Promise.all([store.close(), plain.close()]);
    }
  },
  LIMIT_MS,
);

test(
  "the node also begins to read Spinifex's identities",
  async () => {
    const credentials = { accessKeyId: 'AKIAUNKNOWNUNKNOWN00', secretAccessKey: 'secret' };
    const { endpoint, region, requestHandler } = s3.config;
    const unknown = new S3({
      endpoint,
      region,
      requestHandler,
      credentials,
      forcePathStyle: true,
      maxAttempts: 1,
    });
    // Without them, the answer is 503.
    await until(
      async () => (await unknown.listBuckets({}).catch((error) => error)).name === 'InvalidAccessKeyId',
    );
  },
  LIMIT_MS,
);
