// The limits of the lenient signature check. test/cluster/s3/minio-comparison.test.ts shows what it accepts.

import { createHash, createHmac } from 'node:crypto';
import { jest } from '@jest/globals';
import { BenchClient } from '../../../support/bench-client.ts';
import { sha256, sign, transmit } from '../../../support/minio-comparison/requests.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const key = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
const NO_HASH = { signed: { 'x-amz-content-sha256': undefined }, canonical: { payload: sha256('') } };
let gateway;

async function start(minioDialect = true) {
  const client = new BenchClient(await benchOn(new ObjectBench()));
  gateway = await startGateway({
    client,
    minioDialect,
    plainCustomerKeys: true,
    signatureV2: 'all',
    domains: ['store.test'],
  });
  return client;
}
afterEach(() => gateway.close());

/** The headers in `later` are changed after the signing. */
function send({ method = 'PUT', target = '/photos/k', body = '', signed = {}, later = {}, ...signing }) {
  const { host } = new URL(gateway.endpoint);
  const request = sign(
    { method, target, body, headers: { host, ...signed } },
    { key, region: REGION, ...signing },
  );
  return outcomeOf({ ...request, headers: { ...request.headers, ...later } });
}

async function outcomeOf(request) {
  const { host, hostname, port } = new URL(gateway.endpoint);
  return (await transmit(hostname, Number(port), { ...request, headers: { host, ...request.headers } }))
    .outcome;
}

test.each([
  [NO_HASH, '400 InvalidRequest'],
  [{ later: { 'x-amz-cf-id': 'a' } }, '403 AccessDenied'],
  [{ signed: { expect: '100-continue' }, later: { expect: undefined } }, '403 SignatureDoesNotMatch'],
])('other stores and the admin API refuse %j', async (request, outcome) => {
  await start(false);
  expect(await send(request)).toBe(outcome);
  await gateway.close();
  await start();
  expect(await send(request)).toBe('200');
  expect(await send({ ...request, method: 'POST', target: '/-/admin/AdminStatus' })).toBe(outcome);
});

test('the holder of a URL cannot add or replace a header that has an effect', async () => {
  await start();
  const names = ['grant-read', 'object-lock-legal-hold', 'bypass-governance-retention', 'write-offset-bytes'];
  for (const name of [
    ...names,
    'server-side-encryption',
    'website-redirect-location',
    'rename-source',
    'acl',
  ]) {
    const request = { target: '/photos/k?X-Amz-Acl=private', later: { [`x-amz-${name}`]: '0' } };
    expect([name, await send({ ...request, expiresSeconds: 60 })]).toEqual([name, '403 AccessDenied']);
  }
});

test('only a signed ACL reaches the store', async () => {
  await start();
  const acl = { 'x-amz-acl': 'public-read' };
  expect(await send({ later: acl })).toBe('200');
  for (const request of [{ signed: acl }, { target: '/photos/k?x-amz-acl=public-read', later: acl }])
    expect(await send(request)).toBe('400 AccessControlListNotSupported');
});

test('an unsigned SSE-C key may read, but not write', async () => {
  await start();
  const secret = 'k'.repeat(32);
  const headers = {
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-server-side-encryption-customer-key': btoa(secret),
    'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(secret).digest('base64'),
  };
  expect(await send({ later: headers })).toBe('403 AccessDenied');
  expect(await send({ signed: headers })).toBe('200');
  expect(await send({ method: 'GET', later: headers })).toBe('200');
});

test.each([
  ['x-amz-copy-source', '/photos/a b'],
  ['range', 'bytes=0-1 '],
  ['host', 'other.store.test '],
  ['content-type', 'image/png '],
  ['content-disposition', 'attachment ; filename=a'],
])('another kind of space cannot change the meaning of a signed %s', async (name, value) => {
  await start();
  await send({ body: 'content' });
  const [signed, later] = [value, value.replace(' ', '\u00A0')].map((text) => ({ [name]: text }));
  const method = name === 'range' ? 'GET' : 'PUT';
  expect(await send({ method, signed, later, expiresSeconds: 60 })).toBe('403 SignatureDoesNotMatch');
});

test('an unsigned checksum does not replace a signed one', async () => {
  await start();
  const digest = (algorithm, text) => createHash(algorithm).update(text).digest('base64');
  const checksum = { 'x-amz-checksum-sha1': digest('sha1', 'other') };
  const algorithm = { 'x-amz-sdk-checksum-algorithm': 'SHA1' };
  for (const signed of [
    { 'x-amz-checksum-sha256': digest('sha256', 'a') },
    { 'content-md5': digest('md5', 'a') },
  ])
    for (const later of [checksum, algorithm, { ...checksum, ...algorithm }])
      expect(await send({ signed, later, body: 'other', expiresSeconds: 60 })).toMatch(/^400 /);
});

test('what may be appended to a V2 URL may not be inserted into its key', async () => {
  await start();
  const Expires = `${Math.floor(Date.now() / 1000) + 600}`;
  const Signature = createHmac('sha1', SECRET_KEY)
    .update(`PUT\n\n\n${Expires}\n/photos/a&b`)
    .digest('base64');
  const query = new URLSearchParams({ AWSAccessKeyId: ACCESS_KEY, Expires, Signature }).toString();
  expect(await outcomeOf({ method: 'PUT', target: `/photos/a&b?${query}&t=1` })).toBe('200');
  expect(await outcomeOf({ method: 'PUT', target: `/photos/a&t=1&b?${query}` })).toBe(
    '403 SignatureDoesNotMatch',
  );
});

test.each([
  [true, 'node1', '200'],
  [true, 'photos', '403 AccessDenied'],
  [false, 'node1', '404 NoSuchBucket'],
])('with the dialect %s, a health check at %s.store.test gets %s', async (minioDialect, name, outcome) => {
  await start(minioDialect);
  const headers = { host: `${name}.store.test` };
  expect(await outcomeOf({ method: 'GET', target: '/minio/health/live', headers })).toBe(outcome);
});

test('policies see a request without a hash as an unsigned payload', async () => {
  const call = jest.spyOn(await start(), 'call');
  expect(await send({ ...NO_HASH, body: 'a' })).toBe('200');
  expect(call.mock.lastCall[2].context.origin.contentSha256).toBe('UNSIGNED-PAYLOAD');
});
