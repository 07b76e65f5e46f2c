// Forced deletions, and the parts of `s3.minio_dialect` that a comparison with a real MinIO cannot show.

import { element as x } from '../../../../src/s3/gateway/xml.ts';
import { sign, transmit } from '../../../support/minio-comparison/requests.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const Bucket = 'photos';
let bench, gateway, received;

async function start(minioDialect, ...keys) {
  bench = await benchOn(new ObjectBench(), { minioDialect });
  const call = (operation, parameters, { context: { origin }, body }) => {
    received = parameters;
    return bench.ask(operation, parameters, { origin, body });
  };
  gateway = await startGateway({ client: { call }, minioDialect });
  for (const Key of keys) await bench.ask('PutObject', { Bucket, Key }, { body: Key });
}
afterEach(() => gateway.close());

function send(method, path, body = '', headers = {}) {
  const request = { method, target: `/${Bucket}/${path}`, body, headers: { host: '127.0.0.1', ...headers } };
  const key = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  return transmit('127.0.0.1', gateway.port, sign(request, { key, region: REGION }));
}
const stored = async () =>
  ((await bench.ask('ListObjectVersions', { Bucket })).result.Versions ?? []).map(({ Key }) => Key);
const deleteAll = (...keys) =>
  send('POST', '?delete', x('Delete', ...keys.map((key) => x('Object', x('Key', key)))));
const ENABLED = x('Status', 'Enabled');
const enableVersioning = () => send('PUT', '?versioning', x('VersioningConfiguration', ENABLED));

function deny(keys, element = 'Resource') {
  const Resource = `arn:aws:s3:::${Bucket}/${keys}`;
  const Statement = { Effect: 'Deny', Principal: '*', Action: 's3:*', [element]: Resource };
  return bench.ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) });
}

describe.each([false, true])('a body without a digest, if the dialect is %s,', (minioDialect) => {
  const UNTIL = { 'x-amz-object-lock-retain-until-date': '2100-01-01T00:00:00Z' };
  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } };

  test.each([
    ['a default retention', {}, '200'],
    ['a legal hold', { 'x-amz-object-lock-legal-hold': 'ON' }, '400 InvalidRequest'],
    ['a retention', { 'x-amz-object-lock-mode': 'COMPLIANCE', ...UNTIL }, '400 InvalidRequest'],
  ])('gets the same answer whole and as a part, with %s', async (_lock, headers, withoutDialect) => {
    await start(minioDialect);
    await enableVersioning();
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule };
    await bench.ask('PutObjectLockConfiguration', { Bucket, ObjectLockConfiguration });
    const [, id] = /<UploadId>(.*?)</.exec((await send('POST', 'k?uploads', '', headers)).body);
    const whole = await send('PUT', 'k', 'text', headers);
    const part = await send('PUT', `k?partNumber=1&uploadId=${id}`, 'text');
    const expected = minioDialect ? '200' : withoutDialect;
    expect([whole.outcome, part.outcome]).toEqual([expected, expected]);
    const mode = (await send('HEAD', 'k')).headers['x-amz-object-lock-mode'];
    expect(mode).toBe(expected === '200' ? 'COMPLIANCE' : undefined);
  });
});

describe('a key with a leading slash', () => {
  test('is literal without the setting', async () => {
    await start(false, 'a');
    await send('DELETE', '/a');
    await send('PUT', '/b');
    expect(await stored()).toEqual(['/b', 'a']);
  });

  test('is literal if it is stored so, or has an open upload', async () => {
    await start(true, '/a', 'a', '/bb', 'b');
    expect([(await send('GET', '/a')).body, (await send('GET', '/b')).body]).toEqual(['/a', 'b']);
    await deleteAll('/a', '/b');
    expect(await stored()).toEqual(['/bb', 'a']);
    const { UploadId } = (await bench.ask('CreateMultipartUpload', { Bucket, Key: '/c' })).result;
    expect((await send('PUT', `/c?partNumber=1&uploadId=${UploadId}`)).status).toBe(200);
  });

  test('is literal behind a delete marker, and in a replica', async () => {
    await start(true, '/a', 'a');
    await enableVersioning();
    const { headers } = await send('DELETE', '/a');
    expect((await send('GET', '/a')).status).toBe(404);
    await send('PUT', '/b', '', {
      'x-predastore-replica-version': headers['x-amz-version-id'],
      'x-predastore-replica-modified': '2020-01-01T00:00:00.000Z',
    });
    expect(await stored()).toEqual(['/a', '/b', 'a']);
  });

  test('names the key of its own upload, whatever else is open or stored', async () => {
    await start(true);
    await bench.ask('CreateMultipartUpload', { Bucket, Key: '/a' });
    const [, id] = /<UploadId>(.*?)</.exec((await send('POST', '/a?uploads')).body);
    await bench.ask('PutObject', { Bucket, Key: '/a' }, { body: '' });
    expect((await send('PUT', `/a?partNumber=1&uploadId=${id}`)).status).toBe(200);
  });

  test('is not made literal by a header that needs no permission', async () => {
    await start(true);
    await send('PUT', '/a', '', { 'x-predastore-replica-modified': '2020-01-01T00:00:00.000Z' });
    expect(await stored()).toEqual(['a']);
  });

  test.each([
    [true, 'AccessDenied'],
    [false, 'ok'],
  ])('cannot hide or replace a protected key over NATS (setting: %s)', async (minioDialect, outcome) => {
    await start(minioDialect, 'a/secret', '/a/stored');
    await enableVersioning();
    await deny('a/s*');
    for (const [operation, Key, asked] of [
      ['PutObject', '/a/secret', { body: '' }],
      ['DeleteObject', '//a//secret'],
      ['HeadObject', '/a/stored'],
    ]) {
      const reply = bench.ask(operation, { Bucket, Key }, asked);
      expect(
        await reply.then(
          () => 'ok',
          ({ code }) => code,
        ),
      ).toBe(outcome);
    }
  });

  test('keeps the Deny of its stored spelling', async () => {
    await start(true, '/a', '/b');
    await deny('/a');
    expect([(await send('GET', '/a')).status, (await send('GET', '/b')).status]).toEqual([403, 200]);
  });

  test.each(['/x/*', '*/x/*', '/*'])('keeps a Deny of %s for the spelling that was sent', async (keys) => {
    await start(true, 'x/a');
    await deny(keys);
    const copy = (to, from) => send('PUT', to, '', { 'x-amz-copy-source': `photos/${from}` });
    expect((await send('PUT', 'y')).status).toBe(200);
    const replies = [
      send('PUT', '/x/b'),
      send('GET', '/x/a'),
      send('POST', '/x/b?uploads'),
      deleteAll('/x/a'),
      copy('z', '%2Fx/a'),
      copy('/x/b', '%2Fy'),
    ];
    for (const { body } of await Promise.all(replies)) expect(body).toContain('AccessDenied');
    expect(await stored()).toEqual(['x/a', 'y']);
  });

  test.each([
    [true, 403],
    [false, 200],
  ])('in a Deny also protects the key without it (setting: %s)', async (minioDialect, status) => {
    await start(minioDialect, 'x/a');
    await deny('/x/*');
    expect((await send('GET', 'x/a')).status).toBe(status);
  });

  test('is within the exception of a Deny that names the stored key', async () => {
    await start(true, 'x/a', 'y');
    await deny('x/*', 'NotResource');
    expect([(await send('GET', '/x/a')).status, (await send('GET', '/y')).status]).toEqual([200, 403]);
  });

  test('does not evade a Deny', async () => {
    await start(true, 'a/secret');
    await deny('a/s*');
    const copy = send('PUT', 'copy', '', { 'x-amz-copy-source': 'photos/%2Fa//secret' });
    for (const reply of [copy, deleteAll('/a//secret'), send('POST', '/a/secret?uploads')])
      expect((await reply).body).toContain('AccessDenied');
  });
});

describe('a forced deletion', () => {
  const force = (path, more = {}) => send('DELETE', path, '', { 'x-minio-force-delete': 'true', ...more });

  test('is refused only if keys below the name would remain', async () => {
    await start(false, 'a', 'a.b', 'a/', 'a/b', 'a/bc', 'c/');
    for (const key of ['a', 'a/']) expect((await force(key)).body).toContain('mc rm --recursive');
    expect((await force('a.b', { 'x-minio-source-deletemarker': 'true' })).status).toBe(501);
    for (const key of ['a/b', 'c/', 'absent']) expect((await force(key)).status).toBe(204);
    expect(await stored()).toEqual(['a', 'a.b', 'a/', 'a/bc']);
  });

  test('is refused if a version would remain', async () => {
    await start(false, 'a', 'b');
    await enableVersioning();
    await send('PUT', 'a');
    for (const path of ['b', 'a?versionId=null']) expect((await force(path)).status).toBe(501);
    await force('b?versionId=null');
    expect(await stored()).toEqual(['a', 'a']);
  });
});

const lifecycle = (...content) => x('LifecycleConfiguration', x('Rule', ENABLED, ...content));

test.each([
  ['lifecycle', lifecycle(x('Expiration', x('Days', '1'))), 'either a Filter or a Prefix'],
  ['lifecycle', lifecycle(x('Filter', x('Tag', x('Key', 'k')))), 'Add Value to Tag'],
  ['lifecycle', lifecycle(x('Expiration', x('Days', '1.5'))), 'Days must be an integer'],
  ['lifecycle', lifecycle(ENABLED), 'only one Status in Rule'],
  ['lifecycle', x('BucketLifecycleConfiguration'), 'must be LifecycleConfiguration'],
  ['versioning', x('VersioningConfiguration', x('MFADelete')), 'Remove MFADelete'],
  ['versioning', x('VersioningConfiguration', x('Status', 'Off')), 'must be Enabled or Suspended'],
  ['tagging', x('Tagging'), 'Add TagSet to Tagging'],
])('without the setting, MalformedXML for ?%s says what to change (%#)', async (query, body, words) => {
  await start(false);
  expect((await send('PUT', `?${query}`, body)).body).toMatch(new RegExp(`MalformedXML.*${words}`));
});

test('a rule with several prefixes is refused before they are moved into its filter', async () => {
  await start(true);
  const rule = lifecycle(x('Prefix'), x('Prefix', 'a'), x('Prefix', 'b'), x('Filter'));
  expect((await send('PUT', '?lifecycle', rule)).body).toContain('only one Prefix in Rule');
});

const [GLACIER, DATE] = [x('StorageClass', 'GLACIER'), x('Date', '2100-01-01T00:00:00Z')];
const replication = (...content) =>
  x('ReplicationConfiguration', x('Rule', ENABLED, x('Destination', x('Bucket', 'b')), ...content));
const SUFFIX = x('Filter', x('S3Key', x('FilterRule', x('Name', 'suffix'), x('Value', '*&amp;.jpg'))));

test.each([
  ['?lifecycle', lifecycle(x('Transition', GLACIER)), '[{"Days":0,'],
  ['?lifecycle', lifecycle(x('Transition', GLACIER, DATE, x('Days', '0'))), '[{"Date":'],
  ['?lifecycle', lifecycle(x('Prefix', ' '), x('Filter')), '"Filter":{"Prefix":" "}'],
  ['?lifecycle', lifecycle(x('Filter', x('ObjectSizeLessThan', '0'))), '{"ObjectSizeLessThan":0}'],
  ['?notification', x('NotificationConfiguration', x('QueueConfiguration', x('Queue'), SUFFIX)), '"&.jpg"'],
  ['?replication', replication(x('DeleteReplication', x('Status', 'Disabled'))), '"Role":""'],
  [
    '?replication',
    replication(x('DeleteMarkerReplication', x('Status')), x('Filter', x('And'), x('Tag'))),
    '"Filter":{}',
  ],
  ['', x('CreateBucketConfiguration', x('Location', x('Name', 'r'))), '{"LocationConstraint":"r"}'],
])("the store gets the document of PUT %s in AWS's form (%#)", async (query, body, json) => {
  await start(true);
  await send('PUT', query, body);
  expect(JSON.stringify(received)).toContain(json);
});
