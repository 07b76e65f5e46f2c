// Traces as a collector gets them, when only the variables of OpenTelemetry are set; and the access logs of buckets.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketLoggingCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const TRACE = 'c0ffee00c0ffee00c0ffee00c0ffee00';
const spans = [];
const services = new Set();
const collector = createServer((request, response) => {
  void json(request).then(({ resourceSpans }) => {
    for (const { resource, scopeSpans } of resourceSpans) {
      for (const { key, value } of resource.attributes)
        if (key === 'service.name') services.add(value.stringValue);
      spans.push(...scopeSpans.flatMap((scope) => scope.spans));
    }
    response.setHeader('content-type', 'application/json').end('{}');
  });
});
let cluster;

beforeAll(async () => {
  collector.listen(0, '127.0.0.1');
  await once(collector, 'listening');
  // Test files have an environment of their own.
  process.env['OTEL_EXPORTER_OTLP_ENDPOINT'] = `http://127.0.0.1:${collector.address().port}`;
  process.env['OTEL_BSP_SCHEDULE_DELAY'] = '100';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket: 'traced' }));
}, 120_000);
afterAll(async () => {
  await cluster?.close();
  collector.close();
}, 60_000);

test('a request is one trace from the client over the gateway and the operation to every shard', async () => {
  const client = cluster.s3(1);
  client.middlewareStack.add(
    (next) => (args) => {
      args.request.headers['traceparent'] = `00-${TRACE}-1111111111111111-01`;
      return next(args);
    },
    { step: 'build' },
  );
  const Body = Buffer.alloc(3_000_000, 'x');
  await client.send(new PutObjectCommand({ Bucket: 'traced', Key: 'k', Body }));
  const reply = await client.send(new GetObjectCommand({ Bucket: 'traced', Key: 'k' }));
  expect((await reply.Body.transformToByteArray()).length).toBe(Body.length);
  const mine = () => spans.filter(({ traceId }) => traceId === TRACE);
  const childrenOf = (parent) => mine().filter(({ parentSpanId }) => parentSpanId === parent.spanId);
  // A span is exported when it ends, which may be after its parent.
  const count = (prefix) => mine().filter(({ name }) => name.startsWith(prefix)).length;
  await until(() => count('put shard') >= 3 && count('get shard') >= 2);
  for (const [method, operation, transfer, shards] of [
    ['PUT', 'PutObject', 'put shard', 3],
    ['GET', 'GetObject', 'get shard', 2],
  ]) {
    await until(async () => count(`S3 ${method}`) > 0 && count(operation) > 0);
    const atGateway = mine().find(({ name }) => name === `S3 ${method}`);
    expect(atGateway.parentSpanId).toBe('1111111111111111');
    const [served] = childrenOf(atGateway);
    expect(served.name).toBe(operation);
    const transfers = childrenOf(served).filter(({ name }) => name.startsWith(transfer));
    expect(transfers.length).toBeGreaterThanOrEqual(shards);
  }
  expect([...services]).toEqual(['predastore']);
}, 60_000);

test('when a node stops, all nodes deliver the lines of HTTP and NATS requests, unless the quota of the target forbids it', async () => {
  const s3 = cluster.s3(2);
  for (const Bucket of ['watched', 'unwatched', 'logs', 'full'])
    await s3.send(new CreateBucketCommand({ Bucket }));
  await cluster.ask(2, 'AdminSetQuota', { bucket: 'full', quota_bytes: 1 });
  for (const [Bucket, TargetBucket] of [
    ['watched', 'logs'],
    ['unwatched', 'full'],
  ]) {
    const BucketLoggingStatus = { LoggingEnabled: { TargetBucket, TargetPrefix: '' } };
    await s3.send(new PutBucketLoggingCommand({ Bucket, BucketLoggingStatus }));
    await cluster.s3(1).send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'abc' }));
  }
  await expect(cluster.ask(1, 'DeleteObject', { Bucket: 'watched', Key: 'k' })).rejects.toThrow(
    'AccessDenied',
  );
  await cluster.s3(3).send(new GetObjectCommand({ Bucket: 'watched', Key: 'k', Range: 'bytes=0-0' }));
  await cluster.stop(1);
  const patient = cluster.s3(2, 10);
  expect((await patient.send(new ListObjectsV2Command({ Bucket: 'full' }))).KeyCount).toBe(0);
  expect(await cluster.log(1)).toMatch(
    /an access log was not delivered.*QuotaExceeded|QuotaExceeded.*an access log/,
  );
  const { Contents } = await patient.send(new ListObjectsV2Command({ Bucket: 'logs' }));
  const logs = await Promise.all(
    Contents.map(({ Key }) => patient.send(new GetObjectCommand({ Bucket: 'logs', Key }))),
  );
  const text = (await Promise.all(logs.map(({ Body }) => Body.transformToString()))).join('');
  expect(text.match(/ REST.PUT.OBJECT k .* 200 - - 3 .* TLSv1.3 /g)).toHaveLength(1);
  expect(text).toContain(' REST.DELETE.OBJECT k "-" 403 AccessDenied ');
  expect(text).toMatch(/ REST.GET.OBJECT k .* 206 - 1 3 /);
}, 120_000);
