// A node whose memory budget is used up by slow clients. Further transfers get SlowDown, small requests and
// operators are still served, and every transfer that was admitted finishes.

import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { Bus } from '../../../src/net/bus/connection.ts';
import { createClient, storeOver, type Store } from '../../../src/net/client/index.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { collect } from '../../../src/base/core/body.ts';
import { OPERATIONS_RUNNING_MAX } from '../../../src/base/core/limits.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import type { S3Wire, WireReply } from '../../support/faults/s3-wire.ts';
import { until, untilValue } from '../../support/until.ts';

/** More than there are request slots, and more downloads than the budget holds. */
const SLOW_CLIENTS = OPERATIONS_RUNNING_MAX + 20;
const DOWNLOADS_AT_ONCE = 4;
const BODY_BYTES = 8 * 1024;
const LARGE_BYTES = 32 * 1024 * 1024;
const SILENCE_MS = 90_000;
const MEMORY_GROWTH_MAX = 300 * 1024 * 1024;

let cluster: TestCluster;
let bus: Bus;
let store: Store;
let clients: S3Wire;
let operator: S3Wire;

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 1,
    dataShards: 1,
    parityShards: 0,
    s3: 'transfer_memory_mib = 32',
  });
  clients = cluster.wire(1, { silenceMs: SILENCE_MS, socketsMax: 2 * SLOW_CLIENTS });
  operator = cluster.wire(1, { silenceMs: SILENCE_MS });
  bus = await cluster.nodeBus();
  store = storeOver(createClient({ bus }), { accountId: TEST_CREDENTIALS.accountId, attempts: 1 });
  await store.createBucket({ Bucket: 'flood' });
  await store.putObject({ Bucket: 'flood', Key: 'known', Body: 'known' });
  await operator.send({ method: 'PUT', path: '/flood/large', body: Buffer.alloc(LARGE_BYTES) });
}, 120_000);

afterAll(async () => {
  clients.close();
  operator.close();
  await store.close();
  await bus.close();
  await cluster.close();
});

async function metric(name: string): Promise<number> {
  const { body } = await operator.send({ method: 'GET', path: '/-/metrics' });
  return Number(new RegExp(`^predastore_${name} (.*)`, 'm').exec(body.toString())?.[1]);
}

/** Resolves with the head of the reply. */
function pausedDownload(): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const onHead = (response: IncomingMessage): void => resolve(response.pause().removeAllListeners('data'));
    clients.send({ method: 'GET', path: '/flood/large', onHead }).catch(reject);
  });
}

async function untilMetric(name: string, value: number): Promise<void> {
  await untilValue(
    () => metric(name),
    (now) => now === value,
    25_000,
  );
}

async function expectSmallRequestsServed(): Promise<void> {
  expect(await (await store.getObject({ Bucket: 'flood', Key: 'known' })).Body.text()).toBe('known');
  const put = await operator.send({ method: 'PUT', path: '/flood/small', body: randomBytes(BODY_BYTES) });
  expect(put.status).toBe(200);
  expect(await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus')).toMatchObject({ state: 'Leader' });
}

test('stalled uploads block no other request, and finish when they resume', async () => {
  const body = randomBytes(BODY_BYTES);
  let letGo = (): void => undefined;
  const halfway = new Promise<void>((resolve) => (letGo = resolve));
  const writers: Promise<WireReply>[] = [];
  // In batches, because a busy machine cannot finish all handshakes at once in time.
  while (writers.length < SLOW_CLIENTS) {
    writers.push(clients.send({ method: 'PUT', path: `/flood/${writers.length}`, body, halfway }));
    if (writers.length % (SLOW_CLIENTS / 4) === 0) await untilMetric('s3_in_flight', writers.length);
  }
  await untilMetric('admission_running', 0);
  await expectSmallRequestsServed();

  letGo();
  const stored = await Promise.all(writers);
  expect(countOf(stored.map(({ status }) => String(status)))).toEqual({ 200: SLOW_CLIENTS });
  const last = await operator.send({ method: 'GET', path: `/flood/${SLOW_CLIENTS - 1}` });
  expect(last.body.equals(body)).toBe(true);
}, 120_000);

test('downloads beyond the memory budget get SlowDown, and the admitted ones use little memory', async () => {
  const before = await cluster.residentBytes(1);
  const readers: IncomingMessage[] = [];
  // In batches, because a burst puts a slow machine under event-loop pressure, which refuses every request.
  while (readers.length < SLOW_CLIENTS)
    readers.push(...(await Promise.all(Array.from({ length: DOWNLOADS_AT_ONCE }, pausedDownload))));
  // The probe mentions a refusal for a few seconds only, and the first downloads shrink meanwhile.
  await until(async () => {
    readers.push(await pausedDownload());
    const ready = await operator.send({ method: 'GET', path: '/-/readyz' });
    return ready.status === 200 && ready.body.includes('too many transfers');
  });
  expect(Object.keys(countOf(readers.map(({ statusCode }) => String(statusCode))))).toEqual(['200', '503']);
  for (const { statusCode, headers } of readers)
    expect(headers['retry-after']).toBe(statusCode === 503 ? '1' : undefined);
  await expectSmallRequestsServed();
  expect((await cluster.residentBytes(1)) - before).toBeLessThan(MEMORY_GROWTH_MAX);

  const finishing = readers.findLast(({ statusCode }) => statusCode === 200);
  expect((await collect(finishing, LARGE_BYTES)).length).toBe(LARGE_BYTES);
  for (const reader of readers) reader.destroy();
  await untilMetric('s3_in_flight', 0);
  await untilMetric('admission_reserved_bytes', 0);
}, 120_000);

function countOf(answers: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const answer of answers) counts[answer] = (counts[answer] ?? 0) + 1;
  return counts;
}
