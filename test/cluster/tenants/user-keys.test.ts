// A tenant rotates its access key with the AWS SDK, and an operator revokes what a key has created.

import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { allow, policyOf } from '../../support/session-fixtures.ts';

jest.setTimeout(60_000);
const ACCOUNT = '111122223333';
const Bucket = 'rotated';
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, logLevel: 'debug' });
  await cluster.s3(1, 1, await firstKey()).send(new CreateBucketCommand({ Bucket }));
});
afterAll(() => cluster.close());

const optionsOf = (credentials) => ({
  endpoint: cluster.endpoint(1),
  region: TEST_REGION,
  credentials,
  maxAttempts: 1,
  requestHandler: cluster.s3(1).config.requestHandler,
});
const iam = (credentials) => new IAM(optionsOf(credentials));
const credentialsOf = (key) => ({
  accessKeyId: key.AccessKeyId,
  secretAccessKey: key.SecretAccessKey,
  sessionToken: key.SessionToken,
});
const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.name,
  );
const reads = (key) => outcome(cluster.s3(1, 1, key).send(new ListObjectsV2Command({ Bucket })));
const create = async (key) => credentialsOf((await iam(key).createAccessKey({})).AccessKey);

async function firstKey(account = ACCOUNT) {
  const key = await cluster.ask(1, 'AdminCreateKey', { account });
  return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
}

test('a tenant creates a key, switches to it, and deactivates and deletes the first', async () => {
  const first = await firstKey();
  const second = await create(first);
  const { accessKeyId: AccessKeyId } = first;
  await iam(second).updateAccessKey({ AccessKeyId, Status: 'Inactive' });
  expect((await iam(second).listAccessKeys({})).AccessKeyMetadata).toContainEqual({
    UserName: AccessKeyId,
    AccessKeyId,
    Status: 'Inactive',
    CreateDate: expect.any(Date),
  });
  expect(await reads(first)).toBe('InvalidAccessKeyId');
  await iam(second).deleteAccessKey({ AccessKeyId });
  expect([await reads(first), await reads(second)]).toEqual(['InvalidAccessKeyId', 'OK']);
  const { Arn } = await new STS(optionsOf(second)).getCallerIdentity({});
  expect(Arn).toBe(`arn:aws:iam::${ACCOUNT}:user/${AccessKeyId}`);
  expect(await cluster.log(1)).not.toContain(second.secretAccessKey);
});

test("another tenant neither sees nor changes a user's keys", async () => {
  const [{ accessKeyId: AccessKeyId }, other] = [await firstKey(), iam(await firstKey('444455556666'))];
  expect(await outcome(other.createAccessKey({ UserName: AccessKeyId }))).toBe('AccessDenied');
  expect(await outcome(other.listAccessKeys({ UserName: AccessKeyId }))).toBe('AccessDenied');
  expect(await outcome(other.updateAccessKey({ AccessKeyId, Status: 'Inactive' }))).toBe(
    'NoSuchEntityException',
  );
  expect(await outcome(other.deleteAccessKey({ AccessKeyId }))).toBe('NoSuchEntityException');
});

test('key list shows who created a key, and key remove ends it with its creator', async () => {
  const stolen = await create(TEST_CREDENTIALS);
  const created = await create(stolen);
  expect((await cluster.predastore('key', 'list')).text).toContain(
    `${created.accessKeyId}  account ${TEST_CREDENTIALS.accountId}, created by ${stolen.accessKeyId}, acts as ${TEST_CREDENTIALS.accessKeyId}`,
  );
  const { text } = await cluster.predastore('key', 'remove', stolen.accessKeyId);
  expect(text).toContain(`${created.accessKeyId}  is revoked with its creator`);
  expect(await reads(created)).toBe('InvalidAccessKeyId');
});

test('a trust policy cannot name a created key, which it would never match', async () => {
  const first = await firstKey();
  const trusting = ({ accessKeyId }) =>
    cluster.predastore(
      'role',
      'add',
      'trusting',
      '--account',
      ACCOUNT,
      '--bucket',
      Bucket,
      '--trust-key',
      accessKeyId,
    );
  expect((await trusting(await create(first))).text).toContain('to trust');
  expect(await trusting(first)).toMatchObject({ code: 0 });
});

test('the session of a key cannot get a long-lived key through a role', async () => {
  await cluster.ask(1, 'AdminCreateRole', {
    account: ACCOUNT,
    name: 'chained',
    trust_policy: policyOf({ Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'sts:AssumeRole' }),
    policy: policyOf({ Effect: 'Allow', Action: 'iam:CreateAccessKey', Resource: '*' }),
  });
  const ofKey = await new STS(optionsOf(await firstKey())).getSessionToken({});
  const { Credentials } = await new STS(optionsOf(credentialsOf(ofKey.Credentials))).assumeRole({
    RoleArn: `arn:aws:iam::${ACCOUNT}:role/chained`,
    RoleSessionName: 'alice',
  });
  expect(await outcome(create(credentialsOf(Credentials)))).toBe('AccessDenied');
});

test('revoking the session of a role ends the key that it created', async () => {
  await cluster.ask(1, 'AdminCreateRole', {
    account: ACCOUNT,
    name: 'staff',
    trust_policy: policyOf({ Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'sts:AssumeRole' }),
    policy: policyOf({ Effect: 'Allow', Action: ['s3:*', 'iam:CreateAccessKey'], Resource: '*' }),
  });
  const RoleArn = `arn:aws:iam::${ACCOUNT}:role/staff`;
  const { Credentials } = await new STS(optionsOf(await firstKey())).assumeRole({
    RoleArn,
    RoleSessionName: 'alice',
  });
  const key = await create(credentialsOf(Credentials));
  expect(await reads(key)).toBe('OK');
  await cluster.ask(1, 'AdminRevokeSession', { access_key_id: Credentials.AccessKeyId });
  expect(await reads(key)).toBe('InvalidAccessKeyId');
});

test('a person gets nothing permanent, and one command ends what the person holds', async () => {
  const issuer = 'https://acme.auth0.example/';
  const { publicKey, privateKey } = await generateKeyPair('ES256');
  const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });
  const { arn } = await cluster.ask(1, 'AdminAddOidcProvider', {
    account: ACCOUNT,
    issuer,
    audiences: ['app'],
    keys,
  });
  const RoleArn = `arn:aws:iam::${ACCOUNT}:role/people`;
  const trusted = [
    { Effect: 'Allow', Principal: { Federated: arn }, Action: 'sts:AssumeRoleWithWebIdentity' },
    { Effect: 'Allow', Principal: { AWS: RoleArn }, Action: 'sts:AssumeRole' },
  ];
  await cluster.ask(1, 'AdminCreateRole', {
    account: ACCOUNT,
    name: 'people',
    trust_policy: policyOf(...trusted),
    policy: policyOf(allow(['*', 'iam:*'])),
  });
  const limited = await cluster.predastore('role', 'set', RoleArn, '--max-key-age', '2d');
  expect(limited.text).toContain('keys of up to 2 days');
  const signIn = async (claims = {}) =>
    new STS(optionsOf(undefined)).assumeRoleWithWebIdentity({
      RoleArn,
      RoleSessionName: 'ann',
      DurationSeconds: 900,
      WebIdentityToken: await new SignJWT({ iss: issuer, sub: 'ann', aud: 'app', ...claims })
        .setProtectedHeader({ alg: 'ES256' })
        .setExpirationTime('1h')
        .sign(privateKey),
    });
  const first = await signIn();
  expect(first.Provider).toBe(arn);
  const forOtherRole = signIn({ 'https://aws.amazon.com/roles': [`${RoleArn}2`] });
  expect(await outcome(forOtherRole)).toBe('InvalidIdentityTokenException');
  const session = credentialsOf(first.Credentials);
  const chained = await new STS(optionsOf(session)).assumeRole({ RoleArn, RoleSessionName: 'again' });
  expect(chained.Credentials.Expiration).toEqual(first.Credentials.Expiration);
  const held = [session, credentialsOf(chained.Credentials), await create(session)];
  for (const credentials of held) {
    const refusals = [
      iam(credentials).createUser({ UserName: 'permanent' }),
      iam(credentials).createRole({ RoleName: 'permanent', AssumeRolePolicyDocument: policyOf(trusted[0]) }),
      iam(credentials).createOpenIDConnectProvider({ Url: 'https://own.example' }),
      new STS(optionsOf(credentials)).getSessionToken({}),
      new STS(optionsOf(credentials)).getFederationToken({ Name: 'permanent', Policy: policyOf(allow('*')) }),
    ];
    expect(new Set(await Promise.all(refusals.map(outcome)))).toEqual(new Set(['AccessDenied']));
    expect(await reads(credentials)).toBe('OK');
  }

  const { text } = await cluster.predastore('session', 'revoke-subject', 'ann', '--provider', issuer);
  expect(text).toContain('revoked keys: 1');
  expect(await Promise.all(held.map(reads))).toEqual(['AccessDenied', 'AccessDenied', 'InvalidAccessKeyId']);
  const now = Math.floor(Date.now() / 1000);
  for (const claims of [{ iat: now - 5 }, {}])
    expect(await outcome(signIn(claims))).toBe('InvalidIdentityTokenException');
  expect(await reads(credentialsOf((await signIn({ iat: now + 60 })).Credentials))).toBe('OK');
});

test('the sessions of an expiring key end with it, and its federated user obtains nothing', async () => {
  const expires = new Date((Math.floor(Date.now() / 1000) + 600) * 1000);
  const key = await cluster.ask(1, 'AdminCreateKey', { account: ACCOUNT, expires: expires.toISOString() });
  const credentials = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  const role = { account: ACCOUNT, name: 'brief', buckets: ['*'], trust: { accounts: [ACCOUNT] } };
  const request = { RoleArn: (await cluster.ask(1, 'AdminCreateRole', role)).arn, RoleSessionName: 'job' };
  const sts = new STS(optionsOf(credentials));
  const federated = await sts.getFederationToken({ Name: 'web', Policy: policyOf(allow('*')) });
  for (const { Credentials } of [federated, await sts.getSessionToken({}), await sts.assumeRole(request)])
    expect(Credentials.Expiration).toEqual(expires);
  const ofUser = credentialsOf(federated.Credentials);
  const refusals = [
    iam(credentials).createUser({ UserName: 'permanent' }),
    iam(ofUser).createAccessKey({}),
    new STS(optionsOf(ofUser)).assumeRole(request),
  ];
  expect(await Promise.all(refusals.map(outcome))).toEqual(Array(3).fill('AccessDenied'));
});
