// Sets bucket policies directly, as `mc` and the users of MinIO's SDKs do.

import { anonymousPolicyOf } from '../../../src/tools/cli/store/import/anonymous-policy.ts';
import { hasMc } from '../minio-clients.ts';
import { allow, deny, documentOf } from '../minio-export.ts';
import { mc, predastore } from './commands.ts';
import type { Comparison, Dimension } from './comparison.ts';
import { setPolicy } from './imported-policies.ts';
import type { Store } from './stores.ts';

const forAll = (...statements) =>
  documentOf(statements.map((one) => ({ Principal: { AWS: ['*'] }, ...one })));
/** `@` stands for the bucket. */
const textOf = (document: object, bucket: string): string => JSON.stringify(document).replaceAll('@', bucket);
const READ = allow('GetObject', '@/*');
const NO_REFERER = { StringEquals: { 'aws:Referer': '' } };

/** Each case has a policy, and the anonymous request that follows it. */
const CASES: readonly (readonly [string, object, string?, Record<string, string>?])[] = [
  ['single values instead of lists', forAll({ ...READ, Principal: { AWS: '*' }, Action: 's3:GetObject' })],
  ['empty and repeated Sids', forAll({ ...READ, Sid: '' }, { ...allow('ListBucket', '@'), Sid: '' })],
  ['both levels in one statement', forAll(allow('GetBucketLocation ListBucket GetObject', '@ @/*'))],
  ['a pattern for the bucket', forAll(allow('GetObject', '*'))],
  ['no statement', forAll()],
  ['null for the statements', documentOf(null)],
  ['the field ID', { ID: 'site', ...forAll(READ) }],
  ['null for a Sid', forAll({ ...READ, Sid: null })],
  [
    'fields in lower case',
    {
      version: '2012-10-17',
      statement: [
        { effect: 'Allow', principal: { aws: ['*'] }, action: READ.Action, resource: READ.Resource },
      ],
    },
  ],
  [
    'an Allow of actions that only MinIO has',
    forAll(READ, allow('HeadBucket ListenBucketNotification', '@')),
  ],
  ['a Deny of an action that only MinIO has', forAll(READ, deny('ListenBucketNotification', '@'))],
  ["a user's name as the principal", forAll(READ, { ...READ, Principal: { AWS: ['ann'] } })],
  ['a condition on `jwt:` or `ldap:` keys', forAll({ ...READ, Condition: { Null: { 'jwt:sub': true } } })],
  ['a missing key, with only `s3:GetObject`', forAll(READ), 'GET /absent'],
  ['reading a version, with only `s3:GetObject`', forAll(READ), 'GET /open/a?versionId=null'],
  ['listing versions, with only `s3:ListBucket`', forAll(allow('ListBucket', '@')), 'GET ?versions'],
  [
    'an upload with tags, with only `s3:PutObject`',
    forAll(allow('PutObject', '@/*')),
    'PUT /new',
    { 'x-amz-tagging': 'a=b' },
  ],
  [
    'an upload with a canned ACL',
    forAll(allow('PutObject', '@/*')),
    'PUT /new',
    { 'x-amz-acl': 'public-read' },
  ],
  ['an anonymous copy', forAll(allow('*', '@/*')), 'PUT /new', { 'x-amz-copy-source': '@/top' }],
  ['an anonymous change of an ACL', forAll(allow('*', '@*')), 'PUT /top?acl', { 'x-amz-acl': 'private' }],
  ['a link that names the download', forAll(READ), 'GET /top?response-content-disposition=attachment'],
  ['an upload in parts that nothing allows', forAll(READ), 'POST /new?uploads'],
  ['a missing key that nothing allows', forAll(allow('GetObject', '@/open/*')), 'GET /absent'],
  ['reading an ACL, with `s3:Get*`', forAll(allow('Get*', '@/*')), 'GET /open/a?acl'],
  [
    'reading a version, with `s3:Get*` and a Deny of `s3:GetObject`',
    forAll(allow('Get*', '@/*'), deny('GetObject', '@/*')),
    'GET /open/a?versionId=null',
  ],
  ['no Referer, with a Deny if `aws:Referer` is empty', forAll(READ, deny('GetObject', '@/*', NO_REFERER))],
  ['an empty Resource', forAll({ ...READ, Resource: [], NotResource: ['arn:aws:s3:::@/top'] })],
  [
    'reading the current object, with a Deny of `s3:GetObjectVersion`',
    forAll(READ, deny('GetObjectVersion', '@/*')),
  ],
  [
    'no prefix, with `ForAllValues:StringNotLike` on `s3:prefix`',
    forAll(allow('ListBucket', '@', { 'ForAllValues:StringNotLike': { 's3:prefix': ['top*'] } })),
    'GET ?list-type=2',
  ],
];
const PROBES = [
  'GET /open/a',
  'GET /top',
  'GET ?prefix=open',
  'GET ?location',
  'PUT /open/b',
  'DELETE /open/b',
];

async function outcomeOf(store: Store, bucket: string, line: string, headers = {}): Promise<string> {
  const [method, rest] = line.split(' ');
  return (
    await store.transmit({
      method,
      target: `/${bucket}${rest}`,
      headers: JSON.parse(textOf(headers, bucket)),
    })
  ).outcome;
}

export const policies: Dimension = async (comparison, chance) => {
  const bucket = await comparison.newBucket();
  for (const key of ['open/a', 'top'])
    await comparison.both((store) => store.send({ method: 'PUT', target: `/${bucket}/${key}` }));
  if (hasMc()) await compareMc(comparison, bucket, chance.shuffled(['download', 'upload', 'public']));
  for (const [name, document, line = 'GET /open/a', headers] of chance.shuffled(CASES))
    await comparison.compare(name, async (store) => {
      await setPolicy(store, bucket, textOf(forAll(READ), bucket));
      const { status, outcome } = await setPolicy(store, bucket, textOf(document, bucket));
      return status === 204 ? outcomeOf(store, bucket, line, headers) : outcome;
    });
  await comparison.both((store) => uploadInParts(store, bucket));
  await compareDenial(comparison, bucket);
};

async function uploadInParts(store: Store, bucket: string): Promise<void> {
  await setPolicy(store, bucket, textOf(forAll(allow('GetObject PutObject', '@/*')), bucket));
  const send = (method, query, body) => store.transmit({ method, target: `/${bucket}/parts${query}`, body });
  const [, id] = /<UploadId>([^<]+)/.exec((await send('POST', '?uploads')).body) ?? [];
  const { headers } = await send('PUT', `?partNumber=1&uploadId=${id}`, 'data');
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers['etag']}</ETag></Part>`;
  await send('POST', `?uploadId=${id}`, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
  expect((await send('GET', '')).body).toBe('data');
}

async function compareMc(comparison: Comparison, bucket: string, [first, second]: string[]): Promise<void> {
  const set = (access: string, path: string) =>
    comparison.compare(`mc anonymous set ${access} ${path}`, async (store) => {
      await mc(store, 'anonymous', 'set', access, `store/${path}`);
      return (await Promise.all(PROBES.map((line) => outcomeOf(store, bucket, line)))).join();
    });
  await set(first, `${bucket}/open`);
  await set(second, bucket);
  // `mc` can still edit an imported policy, because the import keeps its text.
  const { body } = await comparison.minio.send({ method: 'GET', target: `/${bucket}?policy` });
  expect(anonymousPolicyOf(body, bucket)).toEqual({ value: body });
  await set('private', bucket);
}

/** Follows the remedy of the owner's refusal, after which both stores must agree. */
async function compareDenial(comparison: Comparison, bucket: string): Promise<void> {
  const statements = [allow('GetObject PutObject', '@/*'), deny('PutObject', '@/top')];
  const upload = (store: Store) => store.send({ method: 'PUT', target: `/${bucket}/top` });
  await comparison.both((store) => setPolicy(store, bucket, textOf(forAll(...statements), bucket)));
  await comparison.compare(
    'the owner\'s upload, with a Deny for `"*"`',
    async (store) => (await upload(store)).outcome,
  );
  const [advice] = /"Condition".*\}\}/.exec(
    (await upload(comparison.here)).body.replace(/&quot;|&#34;/g, '"'),
  );
  expect((await predastore(comparison.here, 'doctor')).stdout).toContain(advice);
  const limited = forAll(...statements.map((one) => ({ ...one, ...JSON.parse(`{${advice}}`) })));
  await comparison.both(async (store) => {
    expect((await setPolicy(store, bucket, textOf(limited, bucket))).status).toBe(204);
    const anonymous = await Promise.all(
      ['GET /top', 'PUT /top'].map((line) => outcomeOf(store, bucket, line)),
    );
    expect([(await upload(store)).outcome, ...anonymous]).toEqual(['200', '200', '403 AccessDenied']);
  });
}
