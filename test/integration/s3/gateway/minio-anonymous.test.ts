// What anonymous callers may do with and without `s3.minio_dialect`.

import { transmit } from '../../../support/minio-comparison/requests.ts';
import { allow, deny, documentOf } from '../../../support/minio-export.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';

const Bucket = 'photos';
const [READ, ALL] = [allow('GetObject', 'photos/*'), allow('*', 'photos/*')];
const referer = (operator, value) => ({ [operator]: { 'aws:Referer': value } });

async function replyTo(line, statements, minioDialect) {
  const bench = await benchOn(new ObjectBench(), { minioDialect });
  const Policy = JSON.stringify(documentOf(statements.map((one) => ({ Principal: '*', ...one }))));
  await bench.ask('PutObject', { Bucket, Key: 'a' }, { body: 'data' });
  await bench.ask('PutBucketPolicy', { Bucket, Policy });
  const call = (operation, parameters, { context: { origin } }) =>
    bench.ask(operation, parameters, { origin, account: undefined });
  const gateway = await startGateway({ client: { call }, minioDialect });
  const [method, rest] = line.split(' ');
  const request = { method, target: `/${Bucket}${rest}`, headers: { host: '127.0.0.1' } };
  return transmit('127.0.0.1', gateway.port, request).finally(() => gateway.close());
}

test.each([
  ['GET /a?versionId=null', 200, 200, [ALL]],
  ['GET /a?versionId=null', 200, 403, [ALL, deny('GetObject', 'photos/a')]],
  ['GET /a?versionId=null', 403, 403, [READ]],
  ['DELETE /a?versionId=null', 204, 403, [ALL, deny('DeleteObject', 'photos/a')]],
  ['DELETE /a?versionId=null', 403, 403, [ALL, deny('DeleteObjectVersion', 'photos/a')]],
  ['GET /a?acl', 200, 403, [ALL]],
  ['DELETE ?website', 204, 403, [allow('Delete*', 'photos photos/*')]],
  ['GET /a', 200, 403, [allow('GetObject', 'photos/*', referer('ForAllValues:StringLike', 'https://*'))]],
  ['GET /a', 403, 403, [READ, deny('GetObject', 'photos/*', referer('Null', 'true'))]],
  ['GET /absent', 403, 404, [READ]],
  ['POST /a?uploads', 403, 200, [ALL]],
  ['GET /a?response-content-disposition=attachment', 400, 200, [READ]],
])('%s gets %i, and %i in the dialect (case %#)', async (line, without, within, statements) => {
  const statusWith = async (dialect) => (await replyTo(line, statements, dialect)).status;
  expect([await statusWith(false), await statusWith(true)]).toEqual([without, within]);
});

test.each([
  [false, 'ok'],
  [true, 'AccessDenied'],
])('with the dialect %s, an anonymous change of a retention is %s', async (minioDialect, outcome) => {
  const stores = new ObjectBench();
  const bench = await benchOn(stores, { minioDialect });
  const object = { Bucket: 'locked', Key: 'a' };
  const Policy = JSON.stringify(documentOf([{ Principal: '*', ...allow('*', 'locked/*') }]));
  await bench.ask('CreateBucket', { Bucket: 'locked', ObjectLockEnabledForBucket: true });
  stores.metadata.heldBuckets.set('locked', { record: await bench.buckets.head('locked'), revision: 1 });
  await bench.ask('PutObject', object, { body: 'data' });
  await bench.ask('PutBucketPolicy', { Bucket: 'locked', Policy });
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: '2060-01-01T00:00:00.000Z' };
  const retain = (asked) =>
    bench.ask('PutObjectRetention', { ...object, Retention }, asked).then(
      () => 'ok',
      ({ code }) => code,
    );
  expect([await retain({ account: undefined }), await retain({})]).toEqual([outcome, 'ok']);
});

test('a link cannot make a browser run a public object', async () => {
  const { headers } = await replyTo('GET /a?response-content-type=text/html', [READ], true);
  expect(headers).toMatchObject({
    'content-type': 'text/html',
    'content-security-policy': expect.stringMatching(/^sandbox/),
  });
});
