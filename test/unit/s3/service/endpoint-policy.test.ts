// A request through a VPC endpoint needs an Allow from the endpoint's policy for each of its permissions.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { parseBucketPolicy } from '../../../../src/auth/policy/document.ts';
import { isPublicPolicy } from '../../../../src/auth/policy/public-policy.ts';
import { operationNames, operations } from '../../../../src/contracts/operations.ts';
import { ENDPOINT, GUEST, policyOf } from '../../../support/proxy-header.ts';
import { ACCOUNT, benchWithBucket } from '../../../support/service-bench.ts';

const SYSTEM = { account: '000000000000', principalArn: 'arn:aws:iam::000000000000:root' };
const object = { Bucket: 'photos', Key: 'a' };
const through = (...statements) => ({
  origin: { sourceIp: GUEST, endpoint: { ...ENDPOINT, policy: policyOf(...statements) } },
  body: 'x',
});
const without = (Action) => through({}, { Effect: 'Deny', Action });
const outcome = (answer) => answer.then(() => 'ok').catch(({ code, message }) => code ?? message);

async function start() {
  const bench = await benchWithBucket({ everyAccountPrincipals: new Set([SYSTEM.principalArn]) });
  await bench.ask('PutObject', object, { body: 'x' });
  return bench;
}

/** These have tests of their own. */
const UNUSUAL =
  /^(Admin|\w+SignIn|AssumeRole|GetCallerIdentity$|Get(Session|Federation)Token$|OptionsObject$|DeleteObjects$|ListBucketUsage$|ForkBucket$|(Create|List|Delete|Lock|Diff|Put|Restore)Snapshot)/;

test.each(operationNames.filter((name) => !UNUSUAL.test(name)))('%s needs an Allow', async (name) => {
  const file = operations[name].requestSchema;
  const example = JSON.parse(readFileSync(`test/contract/examples/${file}.valid.json`, 'utf8'));
  const request = 'Bucket' in example ? { ...example, Bucket: 'photos' } : example;
  const asked = through({ Action: 'ec2:*' });
  const bench = await start();
  for (const caller of [{}, SYSTEM])
    expect(await outcome(bench.ask(name, request, { ...asked, ...caller }))).toBe('AccessDenied');
});

test('DeleteObjects and ListBucketUsage check each key and bucket', async () => {
  const buckets = [{ name: 'photos', account: ACCOUNT }];
  const bench = await benchWithBucket({
    usage: { catchUp: async () => {}, buckets: () => buckets, deletedBuckets: () => [] },
  });
  const asked = through({ Resource: 'arn:aws:s3:::photos/open/*' });
  const Delete = { Objects: [{ Key: 'open/a' }, { Key: 'secret/b' }] };
  expect((await bench.ask('DeleteObjects', { Bucket: 'photos', Delete }, asked)).result).toMatchObject({
    Deleted: [{ Key: 'open/a' }],
    Errors: [{ Key: 'secret/b', Code: 'AccessDenied' }],
  });
  expect((await bench.ask('ListBucketUsage', {}, asked)).result.Buckets).toEqual([]);
});

test.each([
  ['PutObject', { ...object, Tagging: 'a=1' }, 's3:PutObjectTagging'],
  ['PutObject', { ...object, ACL: 'bucket-owner-full-control' }, 's3:PutObjectAcl'],
  ['PutObject', { ...object, ObjectLockLegalHoldStatus: 'ON' }, 's3:PutObjectLegalHold'],
  ['CopyObject', { ...object, Key: 'b', CopySource: 'photos/a' }, 's3:GetObject'],
  ['CreateBucket', { Bucket: 'locked', ObjectLockEnabledForBucket: true }, 's3:PutBucketVersioning'],
])('%s with %j also needs %s', async (name, request, action) => {
  const { message } = await (await start()).refusal(name, request, without(action));
  expect(message).toMatch(new RegExp(`${action} on .* explicit deny in a VPC endpoint policy`));
});

test('an Allow of the endpoint grants nothing by itself', async () => {
  const bench = await start();
  expect(await outcome(bench.ask('HeadObject', object, through({})))).toBe('ok');
  for (const account of [undefined, '999999999999'])
    expect(await outcome(bench.ask('HeadObject', object, { ...through({}), account }))).toBe('AccessDenied');
});

test('the key of every account is judged as itself, not as the owner of the bucket', async () => {
  const bench = await start();
  for (const statement of [
    { Principal: { AWS: ACCOUNT } },
    { Condition: { StringEquals: { 'aws:PrincipalAccount': ACCOUNT } } },
  ]) {
    expect(await outcome(bench.ask('HeadObject', object, through(statement)))).toBe('ok');
    expect(await outcome(bench.ask('HeadObject', object, { ...through(statement), ...SYSTEM }))).toBe(
      'AccessDenied',
    );
  }
});

test('a condition on tags reads the stored object, and a missing object opens nothing', async () => {
  const bench = await start();
  await bench.ask('PutObject', { ...object, Key: 'open', Tagging: 'open=1' }, { body: 'x' });
  const asked = through(
    { Action: 's3:ListBucket' },
    { Condition: { StringEquals: { 's3:ExistingObjectTag/open': '1' } } },
  );
  expect(await outcome(bench.ask('HeadObject', { ...object, Key: 'open' }, asked))).toBe('ok');
  expect(await outcome(bench.ask('HeadObject', object, asked))).toBe('AccessDenied');
  expect(await outcome(bench.ask('DeleteObject', { ...object, Key: 'missing' }, asked))).toBe('AccessDenied');
});

test('a replication rule needs the endpoint to allow reading all that it copies', async () => {
  const sites = { access: { admit: async (_bucket, _account, rules) => rules } };
  const bench = await benchWithBucket({ sites });
  await bench.ask('PutBucketVersioning', {
    Bucket: 'photos',
    VersioningConfiguration: { Status: 'Enabled' },
  });
  const asked = through(
    {},
    { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/secret/*' },
  );
  const install = (Prefix) => {
    const Rules = [{ Status: 'Enabled', Prefix, Destination: { Bucket: 'arn:aws:s3:::copy' } }];
    const request = { Bucket: 'photos', ReplicationConfiguration: { Role: '', Rules } };
    return outcome(bench.ask('PutBucketReplication', request, asked));
  };
  expect([await install(''), await install('open/')]).toEqual(['AccessDenied', 'ok']);
});

test("ListBuckets has the resource of all buckets, and the gateway's host lookup needs no Allow", async () => {
  const bench = await start();
  expect(await outcome(bench.ask('ListBuckets', {}, through({ Resource: 'arn:aws:s3:::*' })))).toBe('ok');
  const origin = { ...without('*').origin, hostLookup: true };
  expect(await outcome(bench.ask('ListBuckets', {}, { origin }))).toBe('ok');
});

test.each([
  [{ StringEquals: { 'aws:SourceVpce': ENDPOINT.id } }, 'ok', 'AccessDenied', false],
  [{ StringEquals: { 'aws:SourceVpc': ENDPOINT.vpcId } }, 'ok', 'AccessDenied', false],
  [{ StringEquals: { 'aws:SourceVpce': 'vpce-00000000' } }, 'AccessDenied', 'AccessDenied', false],
  [{ StringLike: { 'aws:SourceVpce': 'vpce-*' } }, 'ok', 'AccessDenied', true],
  [{ StringNotEquals: { 'aws:SourceVpce': ENDPOINT.id } }, 'AccessDenied', 'ok', true],
  [{ IpAddress: { 'aws:VpcSourceIp': '10.99.0.0/16' } }, 'ok', 'AccessDenied', true],
  [{ IpAddress: { 'aws:SourceIp': '10.99.0.0/16' } }, 'AccessDenied', 'ok', false],
])(
  'a bucket policy with %j: %s through the endpoint, %s elsewhere',
  async (Condition, inside, outside, isPublic) => {
    const bench = await start();
    const Policy = policyOf({ Action: 's3:GetObject', Condition });
    await bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy });
    const read = (origin) => outcome(bench.ask('HeadObject', object, { origin, account: undefined }));
    expect(await read({ sourceIp: GUEST, endpoint: ENDPOINT })).toBe(inside);
    expect(await read({ sourceIp: GUEST })).toBe(outside);
    expect(isPublicPolicy(parseBucketPolicy(Policy, { bucket: 'photos' }))).toBe(isPublic);
  },
);
