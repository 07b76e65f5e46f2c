// A value that the store ignores or overrides authorizes nothing: conditions see what takes effect.

import { createHash } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn, outcomeOf } from '../../../support/service-bench.ts';

const Bucket = 'photos';
const USER = `arn:aws:iam::${ACCOUNT}:user/app`;
const EVERYBODY = 'uri=http://acs.amazonaws.com/groups/global/AllUsers';
const allowing = (Condition, Action = 's3:*') => ({ Effect: 'Allow', Action, Resource: '*', Condition });
const READS = allowing(undefined, 's3:Get*');

/** `asUser` sends a request as a user who has these statements. */
async function start(Statement, parts = {}) {
  const policies = [parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }))];
  const user = { caller: { accountId: ACCOUNT, arns: [USER], actsAsAccount: false }, policies };
  const identities = { identityOf: (_account, arn) => (arn === USER ? user : undefined) };
  const bench = await benchOn(new ObjectBench(), { identities, ...parts });
  const asOwner = (name, request) => bench.ask(name, { Bucket, ...request }, { body: 'x' });
  await asOwner('PutBucketOwnershipControls', {
    OwnershipControls: { Rules: [{ ObjectOwnership: 'ObjectWriter' }] },
  });
  await asOwner('PutObject', { Key: 'source' });
  const asUser = (name, request) =>
    outcomeOf(bench.ask(name, { Bucket, ...request }, { principalArn: USER, body: 'x' }));
  return { asOwner, asUser };
}

const WITH_ACL = {
  CopyObject: { Key: 'k', CopySource: 'photos/source' },
  CreateBucket: { Bucket: 'new', ObjectOwnership: 'ObjectWriter' },
  CreateMultipartUpload: { Key: 'k' },
  PutBucketAcl: {},
  PutObject: { Key: 'k' },
  PutObjectAcl: { Key: 'source' },
};
const membersOf = (name) => Object.keys(operations[name].request.parts.members ?? {});

test('every operation that takes an ACL is tested here', () => {
  const names = Object.keys(operations).filter((name) => membersOf(name).includes('ACL'));
  expect(names.sort()).toEqual(Object.keys(WITH_ACL));
});

describe.each(Object.entries(WITH_ACL))('%s', (name, request) => {
  const grants = membersOf(name).filter((member) => member.startsWith('Grant'));

  test.each([false, true])('gets no grant through a canned ACL (ignored: %s)', async (ignoresCannedAcls) => {
    const ifPrivate = allowing({ StringEquals: { 's3:x-amz-acl': 'private' } });
    const { asUser } = await start([READS, ifPrivate], { ignoresCannedAcls });
    expect(grants.length).toBeGreaterThan(3);
    for (const grant of grants)
      expect(await asUser(name, { ...request, ACL: 'private', [grant]: EVERYBODY })).not.toBe('ok');
    expect(await asUser(name, { ...request, ACL: 'private', GrantRead: '' })).toBe('ok');
  });

  test('is not authorized by an empty grant, or by an ignored name that is no ACL', async () => {
    const ifGranting = allowing({ Null: { 's3:x-amz-grant-full-control': 'false' } });
    const ifForOwner = allowing({ StringLike: { 's3:x-amz-acl': 'bucket-owner-*' } });
    const { asUser } = await start([READS, ifGranting, ifForOwner], { ignoresCannedAcls: true });
    expect(await asUser(name, { ...request, GrantFullControl: '' })).toBe('AccessDenied');
    expect(await asUser(name, { ...request, ACL: 'bucket-owner-nothing' })).not.toBe('ok');
    expect(await asUser(name, { ...request, GrantFullControl: `id=${ACCOUNT}` })).not.toBe('AccessDenied');
  });
});

test('a caller who may grant access can do so beside an ignored ACL', async () => {
  const { asOwner, asUser } = await start([allowing()], { ignoresCannedAcls: true });
  expect(await asUser('PutObject', { Key: 'k', ACL: 'private', GrantRead: EVERYBODY })).toBe('ok');
  expect((await asOwner('GetObjectAcl', { Key: 'k' })).result.Grants).toMatchObject([{ Permission: 'READ' }]);
});

test('an empty If-None-Match does not pass for a write that replaces nothing', async () => {
  const { asUser } = await start([READS, allowing({ Null: { 's3:if-none-match': 'false' } })]);
  expect(await asUser('PutObject', { Key: 'source', IfNoneMatch: '' })).not.toBe('ok');
  expect(await asUser('PutObject', { Key: 'k', IfNoneMatch: '*' })).toBe('ok');
});

test("the bucket's KMS key does not authorize an upload with a customer's key", async () => {
  const arn = `arn:aws:kms:us-east-1:${ACCOUNT}:key/1`;
  const ifUnderKey = allowing({ StringEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': arn } });
  const { asOwner, asUser } = await start([ifUnderKey], { keyService: { describe: () => ({ arn }) } });
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }];
  await asOwner('PutBucketEncryption', { ServerSideEncryptionConfiguration: { Rules } });
  const key = Buffer.alloc(32, 1);
  const withKey = {
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: key.toString('base64'),
    SSECustomerKeyMD5: createHash('md5').update(key).digest('base64'),
  };
  expect(await asUser('PutObject', { Key: 'k', ...withKey })).toBe('AccessDenied');
});

describe('conditions on the tags of a copy', () => {
  const copy = (Key, more) => ['CopyObject', { Key: 'k', CopySource: `photos/${Key}`, ...more }];
  const isTagged = (value) => ({ StringEquals: { 's3:RequestObjectTag/class': value } });

  test('are not met by a header that the directive ignores', async () => {
    const { asOwner, asUser } = await start([READS, allowing(isTagged('secret'))]);
    const Tagging = 'class=secret';
    await asOwner('PutObject', { Key: 'tagged', Tagging });
    expect(await asUser(...copy('source', { Tagging }))).toBe('AccessDenied');
    expect(await asUser(...copy('source', { Tagging, TaggingDirective: 'REPLACE' }))).toBe('ok');
    expect(await asUser(...copy('tagged', { Tagging }))).toBe('ok');
  });

  test.each(['s3:PutObject', 's3:PutObjectTagging'])('see the copied ones, for %s', async (action) => {
    const notPublic = { ...allowing(isTagged('public'), action), Effect: 'Deny' };
    const { asOwner, asUser } = await start([allowing(), notPublic]);
    await asOwner('PutObject', { Key: 'open', Tagging: 'class=public' });
    expect(await asUser(...copy('open', { Tagging: 'class=secret' }))).toBe('AccessDenied');
    expect(await asUser(...copy('open'))).toBe('AccessDenied');
    expect(await asUser(...copy('source'))).toBe('ok');
    expect(await asUser(...copy('open', { Key: 'open', MetadataDirective: 'REPLACE' }))).toBe('ok');
  });
});
