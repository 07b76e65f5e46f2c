// A bucket as a website, over HTTP and NATS down to the policies.

import { request as httpRequest } from 'node:http';
import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { ConsolePages } from '../../../../src/s3/gateway/console-pages.ts';
import { createGateway } from '../../../../src/s3/gateway/gateway.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { createWebsite } from '../../../../src/features/website/website.ts';
import { AccessBench } from '../../../support/access-bench.ts';
import { startNats } from '../../../support/nats-server.ts';
import { REGION } from '../../../support/service-bench.ts';

const Bucket = 'www.example.org';
const HOST = `${Bucket}.web.test:81`;
const INDEX = { IndexDocument: { Suffix: 'index.html' } };
let nats, access, listener;

const ask = (operation, request, body) => access.bench.ask(operation, { Bucket, ...request }, { body });
const configure = (more) => ask('PutBucketWebsite', { WebsiteConfiguration: { ...INDEX, ...more } });

beforeAll(async () => {
  nats = await startNats();
  access = await AccessBench.start({ urls: nats.urls });
  const gateway = createGateway({
    client: access.client,
    credentials: new ConfiguredCredentials([]),
    region: REGION,
    domains: [],
    pathStyleHosts: [Bucket],
    console: new ConsolePages({ directory: '', region: REGION, random: systemRandom }),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
    exposeMetrics: true,
  });
  listener = await gateway.listen({ host: '127.0.0.1', port: 0 }, createWebsite(['web.test']));
  await ask('CreateBucket');
  for (const Key of [
    'index.html',
    'a ü/index.html',
    '/other.test/index.html',
    'error.html',
    'secret/x',
    '-/metrics',
  ])
    await ask('PutObject', { Key, ContentType: 'text/html' }, `page ${Key}`);
  await ask('PutObject', { Key: 'moved', WebsiteRedirectLocation: '/a ü/' }, '');
});
afterAll(async () => {
  await listener.close(100);
  await access.close();
  await nats.stop();
});
beforeEach(async () => {
  const statement = (Effect, keys) => ({
    Effect,
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${Bucket}/${keys}`,
  });
  const Statement = [statement('Allow', '*'), statement('Deny', 'secret/*')];
  await ask('DeletePublicAccessBlock');
  await ask('PutBucketPolicy', { Policy: JSON.stringify({ Statement }) });
  await configure();
});

function visit(path, { method = 'GET', ...headers } = {}) {
  const options = {
    host: '127.0.0.1',
    port: listener.port,
    path,
    method,
    headers: { host: HOST, ...headers },
  };
  return new Promise((resolve, reject) => {
    const onReply = async (reply) => {
      const body = Buffer.concat(await reply.toArray()).toString();
      resolve({ ...reply.headers, status: reply.statusCode, body });
    };
    httpRequest(options, onReply).on('error', reject).end();
  });
}

test('a website runs its scripts, except under a host name that the console has too', async () => {
  expect(await visit('/')).not.toHaveProperty('content-security-policy');
  expect((await visit('/', { host: Bucket }))['content-security-policy']).toMatch(/^sandbox/);
});

test.each([
  ['/', {}, { status: 200, body: 'page index.html', 'content-type': 'text/html' }],
  ['/', { host: Bucket }, { status: 200, body: 'page index.html' }],
  ['/', { method: 'HEAD' }, { status: 200, body: '', 'content-length': '15' }],
  ['/', { range: 'bytes=0-3' }, { status: 206, body: 'page', 'content-range': 'bytes 0-3/15' }],
  ['/', { range: 'bytes=0-3', 'if-range': '"other"' }, { status: 200 }],
  ['/', { range: 'bytes=99-' }, { status: 416, 'content-range': 'bytes */15' }],
  ['/', { 'if-none-match': '*' }, { status: 304, body: '', etag: expect.any(String) }],
  ['/', { 'if-match': '"other"' }, { status: 412 }],
  [
    '/?acl&versionId=x&%zz',
    { authorization: 'AWS4-HMAC-SHA256 x' },
    { status: 200, body: 'page index.html' },
  ],
  ['/a%20%C3%BC/', {}, { status: 200, body: 'page a ü/index.html' }],
  ['/a%20%C3%BC?q=1', {}, { status: 302, location: '/a%20%C3%BC/?q=1' }],
  ['//other.test', {}, { status: 302, location: '/%2Fother.test/' }],
  ['/moved', {}, { status: 301, location: '/a%20%C3%BC/' }],
  ['/moved', { 'if-none-match': '*' }, { status: 301 }],
  ['/-/metrics', {}, { status: 200, body: 'page -/metrics' }],
  ['/-/console', {}, { status: 404, 'x-amz-error-code': 'NoSuchKey' }],
  [
    '/%C3%BC%0A',
    { method: 'HEAD' },
    {
      status: 404,
      'x-amz-error-message': 'The specified key does not exist.',
      'x-amz-error-detail-key': '=?UTF-8?B?w7wK?=',
    },
  ],
  ['/%3Cb%3E', {}, { status: 404, body: expect.stringContaining('<li>Key: &lt;b&gt;</li>') }],
  ['/missing', { method: 'HEAD' }, { status: 404, body: '', 'content-type': 'text/html; charset=utf-8' }],
  ['/secret/x', {}, { status: 403 }],
  ['/secret/missing', {}, { status: 403 }],
  ['/%zz', {}, { status: 400, 'content-type': 'text/html; charset=utf-8' }],
  ['/', { method: 'PUT' }, { status: 405, allow: 'GET, HEAD, OPTIONS' }],
  ['/-/admin/AdminStatus', { method: 'POST' }, { status: 405 }],
  ['/', { host: 'photos.web.test' }, { status: 404, 'x-amz-error-code': 'NoSuchWebsiteConfiguration' }],
  ['/', { host: '127.0.0.1' }, { status: 404, body: expect.stringContaining('[website] domains') }],
])('%s with %j', async (path, headers, expected) => {
  expect(await visit(path, headers)).toMatchObject(expected);
});

test('the error document is sent whole with the status of the error, if the visitor may read it', async () => {
  await configure({ ErrorDocument: { Key: 'error.html' } });
  const conditions = { range: 'bytes=0-1', 'if-none-match': '*' };
  expect(await visit('/missing', conditions)).toMatchObject({ status: 404, body: 'page error.html' });
  expect(await visit('/secret/x')).toMatchObject({ status: 403, body: 'page error.html' });
  await configure({ ErrorDocument: { Key: 'secret/x' } });
  const body = expect.stringMatching(/NoSuchKey.*Custom Error Document.*AccessDenied/s);
  expect(await visit('/missing')).toMatchObject({ status: 404, body });
});

test('routing rules redirect by prefix and by error, and redirect-all redirects everything', async () => {
  await configure({
    RoutingRules: [
      { Condition: { KeyPrefixEquals: 'old/' }, Redirect: { ReplaceKeyPrefixWith: 'new/' } },
      {
        Condition: { KeyPrefixEquals: 'one' },
        Redirect: { ReplaceKeyWith: 'x\r\ny', HttpRedirectCode: '307' },
      },
      {
        Condition: { HttpErrorCodeReturnedEquals: '404' },
        Redirect: { Protocol: 'https', HostName: 'app.test', ReplaceKeyPrefixWith: '#!/' },
      },
    ],
  });
  expect(await visit('/old/a%3Fb?q')).toMatchObject({ status: 301, location: `http://${HOST}/new/a%3Fb?q` });
  expect(await visit('/one/a')).toMatchObject({ status: 307, location: `http://${HOST}/x%0D%0Ay` });
  expect(await visit('/missing')).toMatchObject({ status: 301, location: 'https://app.test/#!/missing' });
  expect([(await visit('/')).status, (await visit('/secret/x')).status]).toEqual([200, 403]);
  await ask('PutBucketWebsite', {
    WebsiteConfiguration: { RedirectAllRequestsTo: { HostName: 'new.test' } },
  });
  expect(await visit('/a%20b?q')).toMatchObject({ status: 301, location: 'http://new.test/a%20b?q' });
});

test('a public access block closes the site', async () => {
  await ask('PutPublicAccessBlock', { PublicAccessBlockConfiguration: { RestrictPublicBuckets: true } });
  for (const path of ['/', '/missing', '/moved', '/a%20%C3%BC']) expect((await visit(path)).status).toBe(403);
});

test('a deleted key looks like one that never existed', async () => {
  const marker = { deleteMarker: true, versionId: 'v1' };
  for (const method of ['GET', 'HEAD']) {
    const read = jest.spyOn(access.bench.objects, method.toLowerCase());
    read.mockResolvedValueOnce({ kind: 'delete-marker', marker, isNamed: false });
    const [deleted, missing] = [await visit('/old', { method }), await visit('/new', { method })];
    read.mockRestore();
    expect(deleted).toMatchObject({ status: 404, 'content-length': missing['content-length'] });
    expect(Object.keys(deleted)).toEqual(Object.keys(missing));
  }
});

test("the default origins for MinIO's clients do not apply", async () => {
  jest.replaceProperty(access.bench.parts, 'defaultCorsOrigins', ['*']);
  const origin = 'https://app.test';
  await ask('OptionsObject', { Origin: origin, RequestMethod: 'GET' });
  expect(await visit('/', { origin })).not.toHaveProperty('access-control-allow-origin');
  const preflight = { origin, method: 'OPTIONS', 'access-control-request-method': 'GET' };
  expect(await visit('/', preflight)).toMatchObject({ status: 403 });
});

test('CORS rules apply', async () => {
  const CORSRules = [{ AllowedOrigins: ['*'], AllowedMethods: ['GET'] }];
  await ask('PutBucketCors', { CORSConfiguration: { CORSRules } });
  const allowed = { status: 200, 'access-control-allow-origin': '*' };
  const origin = 'https://app.test';
  expect(await visit('/', { origin })).toMatchObject(allowed);
  expect(
    await visit('/', { origin, method: 'OPTIONS', 'access-control-request-method': 'GET' }),
  ).toMatchObject(allowed);
});

test('other callers learn neither the configuration nor which keys are missing', async () => {
  expect(await access.nats('ResolveWebsite', { Bucket }, {})).toBe('AccessDenied');
  expect(await access.nats('GetObject', { Bucket, Key: 'missing' }, {})).toBe('AccessDenied');
});
