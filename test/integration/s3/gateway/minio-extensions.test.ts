// A request that only MinIO knows works, or gets 501 with its alternative and changes nothing.

import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import {
  CreateBucketCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { SignatureV4 } from '@smithy/signature-v4';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { EXTENSIONS } from '../../../../src/s3/gateway/minio/extensions.ts';
import { BenchClient } from '../../../support/bench-client.ts';
import { benchWithBucket, REGION } from '../../../support/service-bench.ts';
import { RawConnection, startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, SECRET_KEY } from '../../../support/test-signer.ts';
import { BOUNDARY, formBody } from '../../../support/upload-form.ts';

const Bucket = 'photos';
const OWNER = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
const SNOWBALL = { 'x-amz-meta-snowball-auto-extract': 'true' };
const FORCE = { 'x-minio-force-delete': 'true' };
const ZIP = { 'x-minio-extract': 'true' };

const gateways = [];
let client, s3;

async function addGateway(options) {
  gateways.push(await startGateway({ client, region: REGION, ...options }));
  return gateways.at(-1);
}

beforeAll(async () => {
  client = new BenchClient(await benchWithBucket());
  const { endpoint } = await addGateway({});
  s3 = new S3Client({ endpoint, region: REGION, credentials: OWNER, forcePathStyle: true });
  const Metadata = { 'my-colour': 'blue & ü', 'no*xml': 'x' };
  const described = { Metadata, Tagging: 'keep=yes&b=x%20y', ContentType: 'text/csv' };
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a.zip', Body: 'a', ...described }));
});
afterAll(async () => {
  s3.destroy();
  await Promise.all(gateways.map((one) => one.close()));
});

/** `line` is the method and the target. `signer` is null for a request without a signature. */
async function send(line, { signer = OWNER, region = REGION, headers = {}, body = '', gateway } = {}) {
  const [method, target] = line.split(' ');
  const { pathname: path, searchParams } = new URL(target, 'http://127.0.0.1');
  const query = Object.fromEntries(searchParams);
  const request = { method, path, query, body, headers: { host: '127.0.0.1', ...headers } };
  const signing = {
    service: 's3',
    region,
    sha256: s3.config.sha256,
    credentials: signer,
    uriEscapePath: false,
  };
  const sent = signer === null ? request : await new SignatureV4(signing).sign(request);
  const head = Object.entries({ 'content-length': body.length, ...sent.headers }).map((pair) =>
    pair.join(': '),
  );
  const connection = await RawConnection.open((gateway ?? gateways[0]).port);
  connection.send(`${line} HTTP/1.1\r\n${head.join('\r\n')}\r\n\r\n${body}`);
  const reply = await connection.reply(method === 'HEAD');
  connection.close();
  return reply;
}

async function expectRefusal(sending, words) {
  const { status, headers, body } = await sending;
  expect([status, headers['x-minio-error-desc']]).toEqual([501, expect.stringContaining(words)]);
  if (body !== '')
    expect(body).toMatch(/<Code>NotImplemented<\/Code><Message>Predastore does not have MinIO's/);
}

const statusOf = async (...request) => (await send(...request)).status;
const keys = async () => (await s3.send(new ListObjectsV2Command({ Bucket }))).Contents.map(({ Key }) => Key);

const rule = (action) => ({
  body: `<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>${action}</Rule></LifecycleConfiguration>`,
});
const TIER = rule('<Transition><Days>3</Days><StorageClass>WARM</StorageClass></Transition>');
const sts = (body) => ({
  signer: null,
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body,
});
const FAN_OUT = {
  signer: null,
  headers: { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` },
  body: formBody(
    { key: 'new', 'x-minio-fanout-list': '{"key":"b"}' },
    { bytes: Buffer.from('x') },
  ).toString(),
};

test.each([
  ['PUT /photos', { headers: { 'x-minio-force-create': 'true' } }, 'own the bucket'],
  ['PUT /photos/new', { headers: SNOWBALL }, 'Upload each object'],
  ['PUT /photos/new?X-Amz-Meta-Snowball-Auto-Extract=true', {}, 'Upload each object'],
  ['POST /photos', FAN_OUT, 'CopyObject'],
  ['GET /photos/a.zip/x', { headers: ZIP }, 'ZIP'],
  ['HEAD /photos/a.zip/x', { headers: ZIP, signer: null }, 'ZIP'],
  ['GET /photos?list-type=2&prefix=a.zip%2F', { headers: ZIP }, 'ZIP'],
  ['GET /photos/a.zip?lambdaArn=arn', {}, 'lambdas'],
  ['POST /photos/a.zip?lambdaArn=', {}, 'prompts'],
  ['PUT /photos/new', { headers: { 'x-minio-meta-colour': 'blue' } }, 'x-amz-meta-'],
  ['PUT /photos/new', { headers: { 'x-amz-rdma-token': 'token' } }, 'over HTTP'],
  ['PUT /photos/new', { headers: { 'x-minio-source-mtime': '2020-01-01T00:00:00Z' } }, 'predastore import'],
  ['DELETE /photos/a.zip', { headers: { 'x-minio-source-replication-check': 'true' } }, 'predastore import'],
  ['PUT /photos/new?versionId=v', {}, 'predastore import'],
  ['POST /photos/new?uploads&versionId=v', {}, 'predastore import'],
  ['GET /photos?events=b&events=a&ping=10', {}, 'predastore watch'],
  ['GET /?events=b&events=a', { signer: null }, 'predastore watch'],
  ['GET /photos?replication-metrics=2', {}, 'predastore replication'],
  ['PUT /photos?replication-reset&arn=a', {}, 'predastore replication'],
  ['GET /photos?minio-inventory&id=a', {}, 'predastore du'],
  ['GET /photos?qos', {}, 'predastore bucket rate-limit'],
  ['PUT /photos?lifecycle', rule('<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>'), 'Combine'],
  [
    'PUT /photos?lifecycle',
    { ...TIER, headers: { 'user-agent': 'MinIO (linux) minio-go/7' } },
    'predastore class',
  ],
  [
    'PUT /photos?versioning',
    {
      body: '<VersioningConfiguration><Status>Enabled</Status><ExcludeFolders>true</ExcludeFolders></VersioningConfiguration>',
    },
    'NoncurrentVersionExpiration',
  ],
  ['POST /', sts('Action=AssumeRoleWithLDAPIdentity&LDAPUsername=u&LDAPPassword=p'), 'OpenID Connect'],
  ['POST /?Action=AssumeRoleWithCertificate', { signer: null }, 'OpenID Connect'],
  ['POST /', sts('Action=AssumeRoleWithWebIdentity&WebIdentityToken=t'), 'RoleArn'],
  ['POST /', sts('Action=AssumeRoleWithWebIdentity&RoleArn=r&TokenRevokeType=t'), 'session revoke'],
  ['GET /minio/admin/v3/info', { region: '' }, 'predastore status'],
  ['GET /minio/admin/v4/list-users', {}, 'predastore user'],
  ['PUT /minio/admin/v3/add-service-account', { region: '', body: 'secret' }, 'predastore key'],
  ['GET /minio/kms/v1/key/list', { region: '' }, 'predastore kms'],
  ['GET /minio/v2/metrics/cluster', { signer: null, headers: { authorization: 'Bearer t' } }, '/-/metrics'],
  ['GET /minio/metrics/v3', { signer: null }, '/-/metrics'],
])('%s is refused with its alternative (%#)', async (line, options, words) => {
  await expectRefusal(send(line, options), words);
  expect(await keys()).toEqual(['a.zip']);
});

test('a request in which the extension would change nothing is served', async () => {
  expect(await statusOf('PUT /fresh', { headers: { 'x-minio-force-create': 'true' } })).toBe(200);
  expect(await statusOf('PUT /fresh/k', { headers: { 'x-minio-unknown': 'true' } })).toBe(200);
  expect(
    await statusOf('GET /fresh/k?events=1', { headers: { ...ZIP, 'x-minio-source-proxy-request': 'true' } }),
  ).toBe(200);
  expect(await statusOf('GET /fresh?list-type=2&unsorted=true', { headers: ZIP })).toBe(200);
  expect(await statusOf('DELETE /fresh/k', { headers: { 'x-minio-force-delete': 'false' } })).toBe(204);
  expect(await statusOf('DELETE /fresh', { headers: FORCE })).toBe(204);
});

test("other clients keep AWS's errors, and a wrong signature is still refused", async () => {
  expect((await send('PUT /photos?lifecycle', TIER)).body).toContain('MalformedXML');
  const signer = { ...OWNER, secretAccessKey: 'wrong' };
  expect(await statusOf('DELETE /photos/a.zip', { headers: FORCE, signer })).toBe(403);
});

test('imports, replicas and copies of an object with snowball metadata reach the store', async () => {
  const calls = [];
  const call = (operation, { Metadata }) => {
    calls.push([operation, Metadata]);
    return Promise.reject(new S3Error('NoSuchBucket'));
  };
  const gateway = await addGateway({ client: { call } });
  for (const more of [
    { 'x-predastore-imported-as': 'current' },
    { 'x-predastore-replica-version': 'v' },
    { 'x-amz-copy-source': 'photos/a.zip', 'x-amz-metadata-directive': 'REPLACE' },
  ])
    await send('PUT /photos/new', { gateway, headers: { ...SNOWBALL, ...more } });
  const kept = { 'snowball-auto-extract': 'true' };
  expect(calls).toEqual(['PutObject', 'PutObject', 'CopyObject'].map((operation) => [operation, kept]));
});

describe('a listing with metadata', () => {
  const METADATA =
    '<UserMetadata><content-type>text/csv</content-type><X-Amz-Meta-My-Colour>blue &amp; ü</X-Amz-Meta-My-Colour></UserMetadata>';
  const TAGS = '<UserTags>b=x+y&amp;keep=yes</UserTags>';
  const detailsIn = ({ body }) => body.match(/<(UserMetadata|UserTags)>.*?<\/\1>/g) ?? [];

  test('has the form that MinIO gives it, without names that XML cannot carry', async () => {
    expect(detailsIn(await send('GET /photos?list-type=2&metadata=true'))).toEqual([METADATA, TAGS]);
  });

  test('has to be asked for', async () => {
    expect(detailsIn(await send('GET /photos?list-type=2'))).toEqual([]);
  });

  test.each(['list-type=2', 'versions'])('cannot be added to a Signature V2 URL for ?%s', async (kind) => {
    const text = `GET\n\n\n9999999999\n/photos?${kind}`;
    const Signature = createHmac('sha1', SECRET_KEY).update(text).digest('base64');
    const signed = new URLSearchParams({ AWSAccessKeyId: ACCESS_KEY, Expires: '9999999999', Signature });
    const statusWith = (more) => statusOf(`GET /photos?${kind}&${signed}${more}`, { signer: null });
    expect([await statusWith(''), await statusWith('&metadata=true')]).toEqual([200, 403]);
  });
});

test.each(['cluster', 'cluster/read', 'cluster?distributed=true'])(
  'health/%s follows readiness',
  async (path) => {
    const gateway = await addGateway({ readiness: () => ({ ready: false }) });
    expect(await statusOf(`GET /minio/health/${path}`, { signer: null })).toBe(200);
    expect(await statusOf(`GET /minio/health/${path}`, { signer: null, gateway })).toBe(503);
  },
);

describe('the maintenance check', () => {
  const SPARE = { caught_up: true, failures_tolerated: 1 };
  const ask = (gateway) => statusOf('GET /minio/health/cluster?maintenance=true', { signer: null, gateway });

  async function gatewayWith(health, options = {}) {
    const rounds = [];
    const call = async (operation) => {
      if (operation !== 'AdminHealth') throw new S3Error('NoSuchBucket');
      rounds.push(operation);
      if (health === undefined) throw new S3Error('ServiceUnavailable');
      return { result: health };
    };
    return { rounds, ...(await addGateway({ client: { call }, ...options })) };
  }

  test.each([
    [200, SPARE, {}],
    [412, SPARE, { nodesInProcess: 2 }],
    [412, { ...SPARE, failures_tolerated: 0 }, {}],
    [412, { ...SPARE, caught_up: false }, {}],
    [412, { caught_up: true }, {}],
    [412, undefined, {}],
    [503, SPARE, { readiness: () => ({ ready: false }) }],
  ])('answers %i for %j and %j', async (status, health, options) => {
    expect(await ask(await gatewayWith(health, options))).toBe(status);
  });

  test('asks the cluster at most once a second', async () => {
    let nowMs = 0;
    const clock = Object.create(systemClock, { monotonicMs: { value: () => nowMs } });
    const gateway = await gatewayWith(SPARE, { clock });
    await Promise.all([ask(gateway), ask(gateway)]);
    nowMs += 1000;
    await ask(gateway);
    expect(gateway.rounds).toHaveLength(2);
  });
});

test('a bucket named minio keeps its objects, and an admin client never writes into it', async () => {
  const paths = ['admin/v3/info', 'v2/metrics/cluster', 'health/cluster'];
  const read = (options) =>
    Promise.all(paths.map(async (path) => (await send(`GET /minio/${path}`, options)).body));
  await s3.send(new CreateBucketCommand({ Bucket: 'minio' }));
  for (const Key of paths) await s3.send(new PutObjectCommand({ Bucket: 'minio', Key, Body: Key }));
  const ofAdmin = { headers: { 'user-agent': 'MinIO (linux) madmin-go/3' }, body: 'x' };
  await expectRefusal(send('PUT /minio/admin/v3/info', ofAdmin), 'admin API');
  await expectRefusal(send('GET /minio/admin/v3/info', { signer: null }), 'admin API');
  expect(await read()).toEqual(paths);
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::minio/*' },
  ];
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await s3.send(new PutBucketPolicyCommand({ Bucket: 'minio', Policy }));
  expect(await read({ signer: null })).toEqual(paths);
});

test('the manual names every refused header, parameter, element and field', () => {
  const manual = readFileSync('docs/reference/minio.md', 'utf8');
  const places = ['headers', 'parameters', 'elements', 'formFields', 'stsNames'];
  const names = EXTENSIONS.flatMap((extension) => places.flatMap((place) => extension[place] ?? []));
  expect(names.filter((name) => !manual.includes(name))).toEqual([]);
});
