// Every request of a NATS client is counted once, and no other message is.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { refusalLogger } from '../../../../src/features/access-log/service-calls.ts';
import { natsRequestCounter } from '../../../../src/features/traffic/nats-requests.ts';
import { TrafficMeter } from '../../../../src/s3/gateway/traffic-meter.ts';
import { operations, subjectAtNode } from '../../../../src/contracts/operations.ts';
import { BusFixture, CONTEXT, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { getStream, PlainUpload, putInJson, putStream, request } from '../../../support/plain-s3.ts';
import { until } from '../../../support/until.ts';

const BUCKET = '{"Bucket":"b"}';
const BODY = patternBytes(8_000_000);
let nats, fixture, nc, meter, metrics, logged;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(() => nats.stop());
afterEach(() => fixture.close());

async function start(server = {}) {
  [fixture, meter, metrics, logged] = [new BusFixture(nats.urls), new TrafficMeter(), createMetrics(), []];
  const refused = refusalLogger({ add: (one) => logged.push(one), isLogged: () => true, clock: systemClock });
  const requests = { ...natsRequestCounter(meter, metrics), refused };
  const fail = () => Promise.reject(new S3Error('ServiceUnavailable'));
  const served = [...fixture.store.served(), serve('DeleteBucket', fail), serve('AdminTraffic', fail)];
  await fixture.node(1, { operations: served, server: { requests, ...server } });
  nc = await fixture.plain();
}

async function counts() {
  await until(async () => !/^predastore_s3_nats_in_flight\S* [^0]/m.test(await metrics.render()));
  const lines = (await metrics.render()).matchAll(/operation="(\w+)",status="(\d+)"\} (\d+)/g);
  return [...lines].map((line) => line.slice(1).join(' ')).sort();
}

test('successes, refusals and failures are counted with their bytes', async () => {
  await start();
  await putInJson(nc, 'small', Buffer.from('hello'));
  await putStream(nc, 'large', BODY);
  await getStream(nc, 'large');
  await request(nc, subjectAtNode(operations.HeadBucket, 1), BUCKET);
  await request(nc, 's3.headbucket', 'no JSON');
  await request(nc, 's3.deletebucket', BUCKET);
  expect(await counts()).toEqual([
    'DeleteBucket 503 1',
    'GetObject 200 1',
    'HeadBucket 200 1',
    'HeadBucket 400 1',
    'PutObject 200 2',
  ]);
  const bytes = expect.closeTo(BODY.length + 500, -3);
  expect(meter.take()).toMatchObject({ requests: 6, errors: 1, receivedBytes: bytes, sentBytes: bytes });
  expect(logged).toMatchObject([{ via: 'nats', operation: 'HeadBucket', status: 400 }]);
});

test('a transfer that the client abandons is no error', async () => {
  await start();
  const upload = await PlainUpload.open(nc, 'k', BODY.length);
  upload.publishControl('abort', '{"Code":"InternalError","Message":"the source failed"}');
  await upload.ended;
  fixture.store.objects.set('k', BODY);
  const client = await fixture.client();
  const { body } = await client.call('GetObject', { Bucket: 'b', Key: 'k' }, { context: CONTEXT });
  for await (const _ of body.bytes) break;
  expect(await counts()).toEqual(['GetObject 499 1', 'PutObject 499 1']);
  expect(meter.take().sentBytes).toBeLessThan(BODY.length);
});

test.each([
  ["the cluster's own", {}, []],
  ['a shared', { generalSubjectsOnly: true }, ['HeadBucket 200 2']],
])('admin requests, probes and the headers of gateways on %s NATS system', async (_, server, expected) => {
  await start(server);
  await request(nc, 's3.admin.traffic', '{}');
  await request(nc, 's3.headbucket', '', { 'S3-Probe': '1' });
  await request(nc, 's3.headbucket', BUCKET, { 'S3-Origin': 'a.b' });
  await (await fixture.client()).call('HeadBucket', { Bucket: 'b' }, { context: { requestId: 'probe' } });
  expect(await counts()).toEqual(expected);
});

test.each([
  [403, { callers: { check: () => Promise.reject(new S3Error('AccessDenied')) } }],
  [503, { held: { tryHold: () => undefined, countRefusal: () => {} } }],
])('an early refusal with %i is counted, and logged without the claimed account', async (status, server) => {
  await start(server);
  await request(nc, 's3.headbucket', BUCKET, { 'X-Account-ID': CONTEXT.accountId });
  expect(await counts()).toEqual([`HeadBucket ${status} 1`]);
  expect(logged).toMatchObject([{ status, account: '', bucket: '', call: undefined }]);
});
