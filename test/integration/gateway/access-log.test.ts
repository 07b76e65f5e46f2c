// Who did what: a line of JSON for each request, and logs in the format of AWS where a bucket asks for them.

import { mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  GetBucketLoggingCommand,
  GetObjectCommand,
  PutBucketLoggingCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { startAccessLog } from '../../../src/host/start/start-access-log.ts';
import { BucketLogs } from '../../../src/access-log/bucket-logs.ts';
import { systemClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/log.ts';
import { noMetrics } from '../../../src/platform/metrics.ts';
import { systemRandom } from '../../../src/platform/random.ts';
import { BenchClient } from '../../support/bench-client.ts';
import { ServiceBench } from '../../support/service-bench.ts';
import { refusal, sdkOf } from '../../support/sdk.ts';
import { ACCOUNT, REGION, startGateway } from '../../support/test-gateway.ts';
import { until } from '../../support/until.ts';

const runtime = { clock: systemClock, random: systemRandom, log: silentLogger, metrics: noMetrics };
const bench = new ServiceBench();
const delivered = [];
let directory;
let path;
let file;
let logs;
let gateway;
let s3;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-access-'));
  path = join(directory, 'access.log');
  file = startAccessLog({ file: path }, runtime);
  const records = {};
  for (const name of ['photos', 'logs']) {
    await bench.buckets.create({ name, account: ACCOUNT, region: REGION });
  }
  logs = new BucketLogs({
    bucketOf: (name) => records[name],
    store: async (bucket, key, text) => void delivered.push({ bucket: bucket.name, key, text }),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  });
  gateway = await startGateway({
    client: new BenchClient(bench),
    onAccess: async (record) => {
      file.add(record);
      for (const name of ['photos', 'logs']) records[name] = await bench.buckets.head(name);
      logs.add(record);
    },
  });
  s3 = sdkOf(gateway);
});
afterAll(async () => {
  s3.destroy();
  await gateway.close();
  await file.stop();
  await rm(directory, { recursive: true });
});

const lines = async () =>
  (await readFile(path, 'utf8'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

test('every request leaves a line, refused ones with their reason, also after the file was moved away', async () => {
  await s3.send(new PutObjectCommand({ Bucket: 'photos', Key: 'a "b"\n', Body: 'hello' }));
  await refusal(s3.send(new GetObjectCommand({ Bucket: 'photos', Key: 'none' })));
  await until(async () => (await lines()).length === 2);
  const [put, get] = await lines();
  expect(put).toMatchObject({
    account: ACCOUNT,
    method: 'PUT',
    operation: 'PutObject',
    bucket: 'photos',
    key: 'a "b"\n',
    status: 200,
    bytes_in: 5,
  });
  expect(get).toMatchObject({ operation: 'GetObject', status: 404, error: 'NoSuchKey', remote: '127.0.0.1' });
  await rename(path, `${path}.1`);
  await until(async () => {
    await s3.send(new GetObjectCommand({ Bucket: 'photos', Key: 'a "b"\n' }));
    return (await lines()).length > 0;
  });
  expect((await lines()).at(-1)).toMatchObject({ operation: 'GetObject', status: 200, bytes_out: 5 });
}, 30_000);

test('a bucket has its accesses logged into another one of its account', async () => {
  const logging = (TargetBucket) =>
    s3.send(
      new PutBucketLoggingCommand({
        Bucket: 'photos',
        BucketLoggingStatus: { LoggingEnabled: { TargetBucket, TargetPrefix: 'of-photos/' } },
      }),
    );
  expect(await refusal(logging('nowhere'))).toBe('400 InvalidTargetBucketForLogging');
  await logging('logs');
  const { LoggingEnabled: enabled } = await s3.send(new GetBucketLoggingCommand({ Bucket: 'photos' }));
  expect(enabled).toMatchObject({ TargetBucket: 'logs', TargetPrefix: 'of-photos/' });
  await s3.send(new GetObjectCommand({ Bucket: 'photos', Key: 'a "b"\n' }));
  await systemClock.sleep(50);
  await logs.stop();
  expect(delivered).toEqual([
    {
      bucket: 'logs',
      key: expect.stringMatching(/^of-photos\/\d{4}-\d\d-\d\d-\d\d-\d\d-\d\d-[0-9A-F]{16}$/),
      text: expect.stringMatching(
        /^[^\n]+ photos \[\d\d\/[A-Z][a-z]{2}\/\d{4}:[^\n]+ REST\.GET\.OBJECT a%2520%2522b%2522%250A "GET [^\n]+" 200 - 5 [^\n]+\n$/m,
      ),
    },
  ]);
  for (const line of delivered[0].text.trim().split('\n'))
    expect(line.match(/"[^"]*"|\[[^\]]*\]|\S+/g)).toHaveLength(26);
});
