// The account of `[s3] ceph_account` uses the ARNs and policies of Ceph, and an issuer without TLS.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { awsClientsOf } from '../../support/tenants/aws-sdk-clients.ts';

jest.setTimeout(120_000);
const [ACCOUNT, OTHER_ACCOUNT] = ['500000000001', '500000000002'];
const signer = new TestOidcProvider();
let cluster, host, ceph, other;
const server = createServer((request, response) => {
  const discovery = { issuer: `http://${host}`, jwks_uri: `http://${host}/keys` };
  response.end(request.url === '/keys' ? signer.jwks : JSON.stringify(discovery));
});

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  host = `127.0.0.1:${server.address().port}`;
  const s3 = `ceph_account = "${ACCOUNT}"\ninternal_oidc_hosts = ["http://${host}"]`;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, s3 });
  [ceph, other] = [await ownerOf(ACCOUNT), await ownerOf(OTHER_ACCOUNT)];
});
afterAll(() => Promise.all([cluster.close(), once(server.close(), 'close')]));

const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const trusting = (AWS) =>
  policyOf({ Effect: 'Allow', Action: ['sts:AssumeRole', 'sts:TagSession'], Principal: { AWS } });
const ALL = { Effect: 'Allow', Action: 's3:*', Resource: '*' };
const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.Code ?? error.Error?.Code ?? error.name,
  );

async function ownerOf(account) {
  const key = await cluster.ask(1, 'AdminCreateKey', { account });
  return awsClientsOf(cluster, { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key });
}

async function roleWith(RoleName, ...statements) {
  const AssumeRolePolicyDocument = trusting(`arn:aws:iam:::user/${ceph.id}`);
  const { Role } = await ceph.iam.createRole({ RoleName, AssumeRolePolicyDocument });
  await ceph.iam.putRolePolicy({ RoleName, PolicyName: 'only', PolicyDocument: policyOf(...statements) });
  return Role;
}

async function sessionOf({ Arn: RoleArn }, more = {}) {
  const { Credentials: key } = await ceph.sts.assumeRole({ RoleArn, RoleSessionName: 'job', ...more });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken: sessionToken } = key;
  return awsClientsOf(cluster, { accessKeyId, secretAccessKey, sessionToken }).s3;
}

test('ARNs without an account are accepted and returned, and stored with the account', async () => {
  const role = await roleWith('plain', { ...ALL, Principal: '*' });
  expect(role.Arn).toBe('arn:aws:iam:::role/plain');
  expect(decodeURIComponent(role.AssumeRolePolicyDocument)).toBe(trusting(`arn:aws:iam:::user/${ceph.id}`));
  const stored = await cluster.ask(1, 'AdminSetRole', { account: ACCOUNT, name: 'plain', description: 'x' });
  expect(JSON.stringify(stored)).toContain(`arn:aws:iam::${ACCOUNT}:user/${ceph.id}`);

  const [s3, Bucket] = [await sessionOf(role), 'guarded'];
  await s3.createBucket({ Bucket });
  const Principal = { AWS: 'arn:aws:sts:::assumed-role/plain/job' };
  const Policy = policyOf({ ...ALL, Effect: 'Deny', Principal });
  await ceph.s3.putBucketPolicy({ Bucket, Policy });
  expect((await ceph.s3.getBucketPolicy({ Bucket })).Policy).toBe(Policy);
  expect(await outcome(s3.listObjectsV2({ Bucket }))).toBe('AccessDenied');
});

test('another account keeps the forms of AWS', async () => {
  const create = (AWS) => other.iam.createRole({ RoleName: 'own', AssumeRolePolicyDocument: trusting(AWS) });
  expect(await outcome(create(`arn:aws:iam:::user/${ceph.id}`))).toBe('MalformedPolicyDocument');
  expect((await create(OTHER_ACCOUNT)).Role.Arn).toBe(`arn:aws:iam::${OTHER_ACCOUNT}:role/own`);
  const asked = { RoleArn: 'arn:aws:iam:::role/own', RoleSessionName: 'job' };
  expect(await outcome(other.sts.assumeRole(asked))).toBe('AccessDenied');
  const PolicyDocument = policyOf({ ...ALL, Condition: { StringEquals: { 's3:ResourceTag/team': 'red' } } });
  const put = other.iam.putRolePolicy({ RoleName: 'own', PolicyName: 'only', PolicyDocument });
  expect(await outcome(put)).toBe('MalformedPolicyDocument');
});

test('s3:ResourceTag reads the tags of the bucket for an upload, and those of a stored object', async () => {
  const statement = { ...ALL, Condition: { StringEquals: { 's3:ResourceTag/team': 'red' } } };
  const s3 = await sessionOf(await roleWith('red', statement));
  const { PolicyDocument } = await ceph.iam.getRolePolicy({ RoleName: 'red', PolicyName: 'only' });
  expect(decodeURIComponent(PolicyDocument)).toBe(policyOf(statement));
  const Bucket = 'tagged';
  const put = (Key) => outcome(s3.putObject({ Bucket, Key, Body: 'x', Tagging: `team=${Key}` }));
  await ceph.s3.createBucket({ Bucket });
  expect(await put('red')).toBe('AccessDenied');
  await ceph.s3.putBucketTagging({ Bucket, Tagging: { TagSet: [{ Key: 'team', Value: 'red' }] } });
  expect([await put('red'), await put('blue')]).toEqual(['OK', 'OK']);
  const copy = (key) => outcome(s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/${key}` }));
  expect([await copy('red'), await copy('blue')]).toEqual(['OK', 'AccessDenied']);
  const Tagging = { TagSet: [{ Key: 'team', Value: 'red' }] };
  expect(await outcome(s3.putObjectTagging({ Bucket, Key: 'blue', Tagging }))).toBe('AccessDenied');
});

test("aws:TagKeys lists the keys of the session's tags", async () => {
  const Condition = { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'team' } };
  const role = await roleWith('members', { ...ALL, Condition });
  const listAs = async (Key) =>
    outcome((await sessionOf(role, { Tags: [{ Key, Value: 'x' }] })).listBuckets({}));
  expect([await listAs('team'), await listAs('site')]).toEqual(['OK', 'AccessDenied']);
});

test.each([
  ['a Principal other than *', policyOf({ ...ALL, Principal: { AWS: ACCOUNT } })],
  [
    'both names of a key',
    policyOf({
      ...ALL,
      Condition: { StringEquals: { 's3:ResourceTag/a': '1', 'predastore:ResourceTag/a': '2' } },
    }),
  ],
  ['no statement', '{}'],
  ['invalid JSON', '{'],
])('a policy with %s is refused', async (_, Policy) => {
  const asked = { RoleArn: 'arn:aws:iam:::role/any', RoleSessionName: 'job', Policy };
  expect(await outcome(ceph.sts.assumeRole(asked))).toBe('MalformedPolicyDocument');
});

test('a listed issuer without TLS admits web identities, but serves no console sign-in', async () => {
  const issuer = `http://${host}`;
  const { OpenIDConnectProviderArn: Federated } = await ceph.iam.createOpenIDConnectProvider({ Url: issuer });
  expect(Federated).toBe(`arn:aws:iam:::oidc-provider/${host}`);
  const trust = { Effect: 'Allow', Action: 'sts:AssumeRoleWithWebIdentity', Principal: { Federated } };
  const { Role } = await ceph.iam.createRole({ RoleName: 'web', AssumeRolePolicyDocument: policyOf(trust) });
  const WebIdentityToken = await signer.sign({ iss: issuer, aud: 'sts.amazonaws.com' });
  const asked = { RoleArn: Role.Arn, RoleSessionName: 'job', WebIdentityToken };
  expect(await outcome(ceph.sts.assumeRoleWithWebIdentity(asked))).toBe('OK');

  const named = { account: ACCOUNT, issuer };
  const console = { name: 'Staff', client_id: 'console', roles: [{ group: 'all', role: 'web' }] };
  await expect(cluster.ask(1, 'AdminSetOidcProvider', { ...named, console })).rejects.toThrow('https issuer');
  await cluster.ask(1, 'AdminRemoveOidcProvider', named);
  expect(await outcome(ceph.sts.assumeRoleWithWebIdentity(asked))).toBe('InvalidIdentityToken');
});
