// A version that a verification cannot send holds back the lifecycle rules for itself, and for no other version.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { SiteResponseError } from '../../../../src/features/replication/copy-failure.ts';
import { needsVerification } from '../../../../src/features/replication/version-to-copy.ts';
import { ReplicationBench } from '../../../support/replication-bench.ts';

const MINUTE_MS = 60_000;
const ARN = 'arn:aws:s3:::mixed';
/** More than one tick of the retry schedule queues again. */
const STUCK = ['s1', 's2', 's3', 's4', 's5', 's6', 's7', 's8'];
const DELIVERED = { copies: { [ARN]: { state: 'COMPLETED', version: 'v0' } } };
const VERSIONS = {
  'a delivered original': { replication: 'COMPLETED', ...DELIVERED },
  'a delivered replica': { replication: 'REPLICA', ...DELIVERED },
  'a replica that was never sent': { replication: 'REPLICA' },
};
const VERIFICATIONS = { plain: {}, refill: { refill: true }, recovered: { recovered: true } };
/** Each throws for the read of a version here, or for a request to the destination. */
const CAUSES = {
  'lost bytes': { read: () => new Error('lost') },
  'a disabled key': { read: () => new S3Error('AccessDenied', 'the key is disabled') },
  'a PUT that gets 500': { PUT: () => new SiteResponseError('far', 500, 'InternalError') },
  'a PUT that gets 503': { PUT: () => new SiteResponseError('far', 503, 'ServiceUnavailable') },
};

let bench;
let cause;

beforeEach(() => {
  bench = new ReplicationBench();
  cause = {};
  for (const name of ['mixed', 'other'])
    bench.addBucket(name, { ExistingObjectReplication: { Status: 'Enabled' } });
  const meet = (step, key) => {
    if (STUCK.includes(key) && step in cause) throw cause[step]();
  };
  bench.onRead = async ({ key }) => meet('read', key);
  bench.onRequest = async (bucket, { method, key }) => {
    meet(method, key);
    const isThere = method === 'HEAD' && bench.received.includes(`${bucket}/${key}`);
    const etag = '"5d41402abc4b2a76b9719d911017c592"';
    return isThere ? { kind: 'done', headers: { etag }, text: '' } : undefined;
  };
});
afterEach(() => bench.stop());

async function verifyWith(record, scope) {
  for (const key of STUCK) await bench.put('mixed', key, record);
  await bench.put('mixed', 'there', VERSIONS['a delivered original']);
  bench.received.push('mixed/there');
  await bench.put('other', 'key');
  await bench.controls.verify({ site: 'far', ...scope });
  await bench.start();
}

const claimed = async () => [await bench.claimedKeys('mixed'), await bench.claimedKeys('other')];

test.each(
  Object.keys(VERSIONS).flatMap((version) =>
    Object.keys(CAUSES).flatMap((name) => Object.keys(VERIFICATIONS).map((kind) => [version, name, kind])),
  ),
)('%s with %s holds only itself in a %s verification, and is sent later', async (version, name, kind) => {
  cause = CAUSES[name];
  await verifyWith(VERSIONS[version], VERIFICATIONS[kind]);
  await bench.clock.advance(15_000);
  expect(await claimed()).toEqual([STUCK, []]);
  cause = {};
  await bench.retry();
  await bench.clock.advance(5_000);
  expect(bench.received).toEqual(expect.arrayContaining(STUCK.map((key) => `mixed/${key}`)));
  expect(await claimed()).toEqual([[], []]);
});

test('a version for which the destination only answers with an error fails in the end', async () => {
  cause = { HEAD: () => new SiteResponseError('far', 500, 'InternalError') };
  await verifyWith(VERSIONS['a delivered original'], {});
  await bench.clock.advance(15_000);
  expect(await bench.status()).toMatchObject({ failed_versions: 0, verifying: true });
  await bench.clock.advance(15 * MINUTE_MS);
  expect(await bench.status()).toMatchObject({ failed_versions: STUCK.length, verifying: false });
  expect(await claimed()).toEqual([STUCK, []]);
});

test('a destination that answers nothing fails no version, and releases none', async () => {
  await verifyWith(VERSIONS['a delivered original'], {});
  await bench.clock.advance(5_000);
  bench.onRequest = () => Promise.reject(new SiteResponseError('far', 500, 'InternalError'));
  await bench.controls.verify({ site: 'far' });
  await bench.clock.advance(15 * MINUTE_MS);
  expect(await bench.status()).toMatchObject({ failed_versions: 0, verifying: true });
  expect(await claimed()).toEqual([[...STUCK, 'there'], ['key']]);
});

test('a newer version that waits for an unreadable one does not hold other buckets', async () => {
  const versioned = { kind: 'done', headers: {}, text: '<Status>Enabled</Status>' };
  bench.onRequest = async (_bucket, { method }) => (method === 'GET' ? versioned : undefined);
  bench.onRead = async ({ bucket, versionId }) => {
    if (bucket.name === 'mixed' && versionId === (cause.oldest ??= versionId)) throw new Error('lost');
  };
  await bench.put('mixed', 'key', VERSIONS['a delivered original']);
  await bench.put('mixed', 'key', { copies: { [ARN]: { state: 'COMPLETED', version: 'v1' } } });
  await bench.put('other', 'key');
  await bench.controls.verify({ site: 'far' });
  await bench.start();
  await bench.clock.advance(15_000);
  expect([await claimed(), bench.received]).toEqual([[['key'], []], ['other/key']]);
});

test.each([
  ['isRefill', { refill: 'true' }],
  ['isRecovered', { reason: 'UnknownOrigin' }],
])('a pending replica is verified until its record has what %s asks for', async (flag, note) => {
  await bench.start();
  const needs = (copy) =>
    needsVerification({
      record: { replication: 'REPLICA', copies: { [ARN]: { state: 'PENDING', ...copy } } },
      rule: { Destination: { Bucket: ARN } },
      pendingWork: 'bytes',
      isVerified: true,
      [flag]: true,
    });
  expect([needs({}), needs(note)]).toEqual([true, false]);
});

test('a property that the destination does not implement is excluded', async () => {
  bench.onRequest = async (_bucket, { query = {} }) =>
    'tagging' in query ? { status: 501, reason: 'NotImplemented' } : undefined;
  await bench.put('mixed', 'key', { revised: { tags: '2026-01-01T00:00:00.000Z' } });
  await bench.start();
  await bench.clock.advance(5_000);
  expect([await claimed(), (await bench.status()).excluded]).toEqual([[[], []], { 'not-implemented': 1 }]);
});
