// A tenant manages its users, roles and OIDC providers with the AWS SDK.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { operations } from '../../../src/contracts/operations.ts';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { iamCallers, outcome } from '../../support/tenants/iam-callers.ts';
import { allow, policyOf, trusting } from '../../support/tenants/policies.ts';

jest.setTimeout(120_000);
const [listed, unlisted] = [new TestOidcProvider(), new TestOidcProvider()];
let cluster;
let directory;
const { assume, clientsOf, holderOf, operatorsKey, userWithKey } = iamCallers(() => cluster);

beforeAll(async () => {
  await Promise.all([listed.start(), unlisted.start()]);
  directory = await mkdtemp(join(tmpdir(), 'predastore-iam-'));
  process.env['NODE_EXTRA_CA_CERTS'] = join(directory, 'providers.pem');
  await writeFile(process.env['NODE_EXTRA_CA_CERTS'], `${listed.ca}\n${unlisted.ca}`);
  const s3 = `internal_oidc_hosts = ["${new URL(listed.issuer).host}"]`;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, s3 });
});
afterAll(() =>
  Promise.all([cluster.close(), listed.stop(), unlisted.stop(), rm(directory, { recursive: true })]),
);

const trustingAlice = (Federated) =>
  policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated },
    Condition: { StringEquals: { [`${Federated.replace(/.*?\//, '')}:sub`]: 'alice' } },
  });
test("the calls of Terraform's apply, plan and destroy", async () => {
  const owner = await operatorsKey();
  const { iam, s3, account } = owner;
  const [Bucket, UserName, RoleName, PolicyName] = ['replayed', 'uploader', 'reader', 'only'];
  const object = { Bucket, Key: 'report' };
  const Tags = [{ Key: 'team', Value: 'finance' }];
  const [upload, read] = ['s3:PutObject', 's3:GetObject'].map((action) =>
    policyOf(allow(action, `arn:aws:s3:::${Bucket}/*`)),
  );
  await s3.createBucket({ Bucket });
  const { User } = await iam.createUser({ UserName, Path: '/', Tags });
  const user = holderOf((await iam.createAccessKey({ UserName })).AccessKey);
  expect(await outcome(user.s3.putObject({ ...object, Body: 'figures' }))).toBe('AccessDenied');
  await iam.putUserPolicy({ UserName, PolicyName, PolicyDocument: upload });
  const { OpenIDConnectProviderArn } = await iam.createOpenIDConnectProvider({
    Url: listed.issuer,
    ClientIDList: ['store'],
  });
  const settings = { RoleName, Path: '/', Description: 'Reads', MaxSessionDuration: 3600 };
  const { Role } = await iam.createRole({ ...settings, AssumeRolePolicyDocument: trusting(User.Arn) });
  const session = await assume(user, Role.Arn);
  await user.s3.putObject({ ...object, Body: 'figures' });
  expect(await outcome(session.s3.headObject(object))).not.toBe('OK');
  await iam.putRolePolicy({ RoleName, PolicyName, PolicyDocument: read });
  expect(await (await session.s3.getObject(object)).Body.transformToString()).toBe('figures');
  expect(await outcome(user.s3.getObject(object))).toBe('AccessDenied');

  expect(User).toMatchObject({ Arn: `arn:aws:iam::${account}:user/uploader`, Path: '/', Tags });
  expect(await user.sts.getCallerIdentity({})).toMatchObject({ Arn: User.Arn, UserId: User.UserId });
  expect((await iam.getUser({ UserName })).User).toEqual(User);
  expect((await iam.getRole({ RoleName })).Role).toEqual({ ...Role, ...settings });
  expect(decodeURIComponent(Role.AssumeRolePolicyDocument)).toBe(trusting(User.Arn));
  expect((await iam.getUserPolicy({ UserName, PolicyName })).PolicyDocument).toBe(encodeURIComponent(upload));
  expect((await iam.getRolePolicy({ RoleName, PolicyName })).PolicyDocument).toBe(encodeURIComponent(read));
  expect((await iam.listRolePolicies({ RoleName })).PolicyNames).toEqual([PolicyName]);
  expect((await iam.listAccessKeys({ UserName })).AccessKeyMetadata).toMatchObject([
    { UserName, AccessKeyId: user.id, Status: 'Active' },
  ]);
  expect(await iam.getOpenIDConnectProvider({ OpenIDConnectProviderArn })).toMatchObject({
    Url: new URL(listed.issuer).host,
    ClientIDList: ['store'],
  });
  expect([
    (await iam.listAttachedRolePolicies({ RoleName })).AttachedPolicies,
    (await iam.listAttachedUserPolicies({ UserName })).AttachedPolicies,
    (await iam.listInstanceProfilesForRole({ RoleName })).InstanceProfiles,
    (await iam.listGroupsForUser({ UserName })).Groups,
  ]).toEqual([[], [], [], []]);

  expect(await outcome(iam.deleteRole({ RoleName }))).toBe('DeleteConflict');
  await iam.deleteRolePolicy({ RoleName, PolicyName });
  expect(await outcome(session.s3.getObject(object))).toBe('AccessDenied');
  await iam.deleteRole({ RoleName });
  await iam.deleteUserPolicy({ UserName, PolicyName });
  expect(await outcome(user.s3.putObject({ ...object, Body: 'again' }))).toBe('AccessDenied');
  expect(await outcome(iam.deleteUser({ UserName }))).toBe('DeleteConflict');
  await iam.deleteAccessKey({ UserName, AccessKeyId: user.id });
  await iam.deleteUser({ UserName });
  await iam.deleteOpenIDConnectProvider({ OpenIDConnectProviderArn });
  const gone = [
    iam.getUser({ UserName }),
    iam.listAccessKeys({ UserName }),
    iam.getRole({ RoleName }),
    iam.getOpenIDConnectProvider({ OpenIDConnectProviderArn }),
  ];
  expect(await Promise.all(gone.map(outcome))).toEqual(gone.map(() => 'NoSuchEntity'));
});

describe('who may manage an account', () => {
  const OF_OWN_USER = /AccessKey|^GetUser$/;
  const managing = Object.values(operations).filter(
    ({ action, name }) => action?.startsWith('iam:') && !OF_OWN_USER.test(name),
  );
  const everything = policyOf(allow('*'), allow('iam:*'));
  const CALLERS = {
    'a key whose policy allows * and iam:*': ({ account }) => operatorsKey(account, { policy: everything }),
    'a key that expires': ({ account }) => operatorsKey(account, { expires: '2999-01-01T00:00:00Z' }),
    'a key that was created by one that expires': async (owner) =>
      holderOf((await (await CALLERS['a key that expires'](owner)).iam.createAccessKey({})).AccessKey),
    'the session of an unlimited key': async ({ sts }) =>
      holderOf((await sts.getSessionToken({})).Credentials),
    'the session of an unlimited role': async (owner) => {
      const role = { account: owner.account, name: 'all', policy: everything, trust: { keys: [owner.id] } };
      return assume(owner, (await cluster.ask(1, 'AdminCreateRole', role)).arn);
    },
    'an unlimited user': async (owner) => {
      const user = await userWithKey(owner, 'all');
      await owner.iam.putUserPolicy({ UserName: 'all', PolicyName: 'all', PolicyDocument: everything });
      return user;
    },
  };

  test.each(Object.keys(CALLERS))('%s may not', async (kind) => {
    const owner = await operatorsKey();
    const { id: AccessKeyId } = await userWithKey(owner, 'uploader');
    const { iam } = await CALLERS[kind](owner);
    const key = { UserName: 'uploader', AccessKeyId, Status: 'Inactive' };
    const outcomes = {};
    for (const { name, requestSchema } of managing) {
      const request = JSON.parse(
        await readFile(`test/contract/examples/${requestSchema}.valid.json`, 'utf8'),
      );
      outcomes[name] = await outcome(iam[name[0].toLowerCase() + name.slice(1)](request));
    }
    for (const method of [
      'getUser',
      'createAccessKey',
      'listAccessKeys',
      'updateAccessKey',
      'deleteAccessKey',
      'getAccessKeyLastUsed',
    ])
      outcomes[method] = await outcome(iam[method](key));
    expect(Object.keys(outcomes).length).toBeGreaterThan(40);
    expect(Object.entries(outcomes).filter(([, code]) => code !== 'AccessDenied')).toEqual([]);
  });

  test('another account finds nothing, and can use the same names', async () => {
    const [owner, other] = [await operatorsKey(), await operatorsKey()];
    const user = await userWithKey(owner, 'same');
    await owner.iam.createRole({ RoleName: 'same', AssumeRolePolicyDocument: trusting(owner.account) });
    const provider = await owner.iam.createOpenIDConnectProvider({ Url: listed.issuer });
    const { iam } = other;
    const calls = [
      iam.getRole({ RoleName: 'same' }),
      iam.deleteRole({ RoleName: 'same' }),
      iam.createAccessKey({ UserName: 'same' }),
      iam.getAccessKeyLastUsed({ AccessKeyId: user.id }),
    ];
    expect(await Promise.all(calls.map(outcome))).toEqual(calls.map(() => 'NoSuchEntity'));
    expect(await outcome(iam.deleteOpenIDConnectProvider(provider))).toBe('AccessDenied');
    expect([
      (await iam.listUsers({})).Users,
      (await iam.listRoles({})).Roles,
      (await iam.listOpenIDConnectProviders({})).OpenIDConnectProviderList,
    ]).toEqual([[], [], []]);
    await iam.createUser({ UserName: 'same' });
    expect(await outcome(iam.deleteAccessKey({ UserName: 'same', AccessKeyId: user.id }))).toBe(
      'NoSuchEntity',
    );
  });

  test('what an operator created or took over cannot be changed', async () => {
    const { iam, account, id } = await operatorsKey();
    const backups = await operatorsKey(account);
    const { arn } = await cluster.ask(1, 'AdminAddOidcProvider', {
      account,
      issuer: listed.issuer,
      audiences: ['a'],
    });
    await cluster.ask(1, 'AdminCreateRole', {
      account,
      name: 'theirs',
      buckets: ['b'],
      trust_policy: trustingAlice(arn),
    });
    await iam.createRole({ RoleName: 'taken', AssumeRolePolicyDocument: trusting(account) });
    await cluster.ask(1, 'AdminSetRole', { account, name: 'taken', policy: policyOf(allow('s3:GetObject')) });
    const changes = [
      iam.putRolePolicy({ RoleName: 'taken', PolicyName: 'all', PolicyDocument: everything }),
      iam.updateAssumeRolePolicy({ RoleName: 'theirs', PolicyDocument: trusting(account) }),
      iam.deleteRole({ RoleName: 'theirs' }),
      iam.addClientIDToOpenIDConnectProvider({ OpenIDConnectProviderArn: arn, ClientID: 'b' }),
    ];
    expect(await Promise.all(changes.map(outcome))).toEqual(changes.map(() => 'UnmodifiableEntity'));
    expect((await iam.listRolePolicies({ RoleName: 'theirs' })).PolicyNames).toEqual(['operator']);
    expect(await outcome(iam.createAccessKey({ UserName: backups.id }))).toBe('AccessDenied');
    expect(await outcome(iam.createUser({ UserName: id }))).toBe('EntityAlreadyExists');
    expect(
      await outcome(clientsOf(TEST_CREDENTIALS).iam.createUser({ UserName: TEST_CREDENTIALS.accessKeyId })),
    ).toBe('EntityAlreadyExists');
    await cluster.ask(1, 'AdminRemoveOidcProvider', { account, issuer: listed.issuer });
    expect(await outcome(iam.createOpenIDConnectProvider({ Url: listed.issuer }))).toBe('AccessDenied');
  });

  test.each(['predastore:Admin', 'predastore:*', '*:Admin'])('no policy grants %s', async (action) => {
    const { iam, account } = await operatorsKey();
    await iam.createRole({ RoleName: 'r', AssumeRolePolicyDocument: trusting(account) });
    expect(
      await outcome(
        iam.putRolePolicy({ RoleName: 'r', PolicyName: 'p', PolicyDocument: policyOf(allow(action)) }),
      ),
    ).toBe('AccessDenied');
  });

  test('revoking a key ends the keys that it created for users, and the users stay', async () => {
    const leaked = await operatorsKey();
    const user = await userWithKey(leaked, 'left-behind');
    await leaked.iam.createRole({ RoleName: 'kept', AssumeRolePolicyDocument: trusting(leaked.account) });
    const revoked = await cluster.ask(1, 'AdminRevokeKey', { access_key_id: leaked.id });
    expect(revoked.roles_to_review).toEqual(['kept']);
    expect(await outcome(user.sts.getCallerIdentity({}))).toBe('InvalidClientTokenId');
    expect((await (await operatorsKey(leaked.account)).iam.listUsers({})).Users).toEqual([user.User]);
  });

  test('a later user of the same name is not trusted', async () => {
    const owner = await operatorsKey();
    const [{ iam }, UserName] = [owner, 'a=b,c'];
    const first = await userWithKey(owner, UserName);
    const { Role } = await iam.createRole({
      RoleName: 'r',
      AssumeRolePolicyDocument: trusting(first.User.Arn),
    });
    await assume(first, Role.Arn);
    await iam.deleteAccessKey({ UserName, AccessKeyId: first.id });
    await iam.deleteUser({ UserName });
    const second = await userWithKey(owner, UserName);
    expect(second.User.UserId).not.toBe(first.User.UserId);
    expect(await outcome(assume(second, Role.Arn))).toBe('AccessDenied');
  });
});

test("malformed and oversized requests get AWS's codes and change nothing", async () => {
  const { iam, account } = await operatorsKey();
  const [RoleName, UserName, PolicyName] = ['r', 'u', 'p'];
  const good = policyOf(allow('s3:GetObject', `arn:aws:s3:::${'b'.repeat(1200)}`));
  await iam.createRole({ RoleName, AssumeRolePolicyDocument: trusting(account) });
  await iam.createUser({ UserName });
  await iam.putUserPolicy({
    UserName,
    PolicyName,
    PolicyDocument: good.replace('{', `{${' '.repeat(3000)}`),
  });
  const state = async () => [
    (await iam.listRoles({})).Roles,
    (await iam.listUsers({})).Users,
    (await iam.listUserTags({ UserName })).Tags,
    (await iam.listUserPolicies({ UserName })).PolicyNames,
    (await iam.listRolePolicies({ RoleName })).PolicyNames,
    (await iam.getUserPolicy({ UserName, PolicyName })).PolicyDocument,
    (await iam.listOpenIDConnectProviders({})).OpenIDConnectProviderList,
  ];
  const before = await state();
  const put = (PolicyDocument) => ['putUserPolicy', { UserName, PolicyName, PolicyDocument }];
  const role = (more) => [
    'createRole',
    { RoleName: 'new', AssumeRolePolicyDocument: trusting(account), ...more },
  ];
  const tag = (...keys) => ['tagUser', { UserName, Tags: keys.map((Key) => ({ Key, Value: '' })) }];
  const refusals = {
    MalformedPolicyDocument: [
      ...['{', '[]', 'null', '{}', '['.repeat(5000), policyOf(), policyOf({ Effect: 'Allow' })].map(put),
      put(policyOf({ ...allow('*'), Effect: 'allow' })),
      put(policyOf({ ...allow('*'), Principal: '*' })),
      put(policyOf({ ...allow('*'), Condition: { Equal: { 'aws:username': 'u' } } })),
      put(JSON.stringify({ Statement: allow('*', 'arn:aws:s3:::${aws:username}') })),
      ...['{', good, trusting(`arn:aws:iam::${account}:user/absent`)].map((AssumeRolePolicyDocument) =>
        role({ AssumeRolePolicyDocument }),
      ),
      ['updateAssumeRolePolicy', { RoleName, PolicyDocument: good }],
    ],
    LimitExceeded: [
      ['putUserPolicy', { UserName, PolicyName: 'second', PolicyDocument: good }],
      ['putRolePolicy', { RoleName, PolicyName, PolicyDocument: policyOf(allow('*', 'x'.repeat(10_240))) }],
      role({ AssumeRolePolicyDocument: trusting(Array(300).fill(account)) }),
    ],
    ValidationError: [
      put('x'.repeat(140_000)),
      role({ RoleName: 'a/b' }),
      role({ MaxSessionDuration: 60 }),
      role({ PermissionsBoundary: 'arn:aws:iam::aws:policy/Any' }),
      tag('a<b'),
    ],
    InvalidInput: [
      role({ Path: '/team/' }),
      tag('a', 'A'),
      tag('aws:a'),
      ['createOpenIDConnectProvider', { Url: listed.issuer.replace('https', 'http') }],
    ],
    EntityAlreadyExists: [role({ RoleName: 'R' }), ['createUser', { UserName: 'U' }]],
    NoSuchEntity: [
      ['deleteUserPolicy', { UserName, PolicyName: 'other' }],
      ['tagUser', { UserName: 'other', Tags: [] }],
      ['listAttachedRolePolicies', { RoleName: 'other' }],
    ],
  };
  for (const [code, calls] of Object.entries(refusals)) {
    const outcomes = await Promise.all(calls.map(([method, request]) => outcome(iam[method](request))));
    expect(outcomes).toEqual(calls.map(() => code));
  }
  expect(await state()).toEqual(before);
});

test('inline policies add up, and settings and tags change', async () => {
  const owner = await operatorsKey();
  const [{ iam, account }, RoleName, UserName] = [owner, 'r', 'u'];
  const user = await userWithKey(owner, UserName);
  const put = (PolicyName, statement) =>
    iam.putUserPolicy({ UserName, PolicyName, PolicyDocument: policyOf(statement) });
  await put('all', allow('s3:*'));
  await put('except', { ...allow('s3:CreateBucket'), Effect: 'Deny' });
  expect([
    await outcome(user.s3.listBuckets({})),
    await outcome(user.s3.createBucket({ Bucket: 'denied' })),
  ]).toEqual(['OK', 'AccessDenied']);
  const Tags = ['a', 'é', 'z'].map((Key) => ({ Key, Value: '1' }));
  await iam.createRole({ RoleName, AssumeRolePolicyDocument: trusting(account), Tags });
  await iam.tagRole({ RoleName, Tags: [{ Key: 'A', Value: '' }] });
  await iam.untagRole({ RoleName, TagKeys: ['z'] });
  await iam.updateRole({ RoleName, MaxSessionDuration: 7200 });
  const { Role } = await iam.updateRoleDescription({ RoleName, Description: 'new' });
  expect(Role).toMatchObject({ MaxSessionDuration: 7200, Description: 'new' });
  const first = await iam.listRoleTags({ RoleName, MaxItems: 1 });
  expect([first, await iam.listRoleTags({ RoleName, Marker: first.Marker })]).toMatchObject([
    { Tags: [{ Key: 'A', Value: '' }], IsTruncated: true },
    { Tags: [Tags[1]], IsTruncated: false },
  ]);
});

test('a Deny on the tag of a user or role applies as soon as it is tagged', async () => {
  const owner = await operatorsKey();
  const [{ iam, account }, RoleName, UserName] = [owner, 'r', 'u'];
  const Condition = { StringEquals: { 'aws:PrincipalTag/kind': 'guest' } };
  const PolicyDocument = policyOf(allow('s3:*'), { ...allow('s3:*'), Effect: 'Deny', Condition });
  const user = await userWithKey(owner, UserName);
  await iam.putUserPolicy({ UserName, PolicyName: 'p', PolicyDocument });
  const { Role } = await iam.createRole({ RoleName, AssumeRolePolicyDocument: trusting(account) });
  await iam.putRolePolicy({ RoleName, PolicyName: 'p', PolicyDocument });
  const callers = [user, await assume(owner, Role.Arn)];
  const outcomes = () => Promise.all(callers.map(({ s3 }) => outcome(s3.listBuckets({}))));
  expect(await outcomes()).toEqual(['OK', 'OK']);
  const Tags = [{ Key: 'Kind', Value: 'guest' }];
  await iam.tagUser({ UserName, Tags });
  await iam.tagRole({ RoleName, Tags });
  expect(await outcomes()).toEqual(['AccessDenied', 'AccessDenied']);
});

test('an operator sees a user by its name, and ends it', async () => {
  const user = await userWithKey(await operatorsKey(), 'unwanted');
  const { text } = await cluster.predastore('key', 'list');
  expect(text).toContain('key of the user unwanted');
  expect(text).not.toMatch(/^PDSU/m);
  const listed = JSON.parse((await cluster.predastore('key', 'list', '--json')).text);
  const { access_key_id: keyId } = listed.find((one) => one.user_name === 'unwanted');
  await expect(cluster.ask(1, 'AdminLimitKey', { access_key_id: keyId, policy: '' })).rejects.toThrow(
    'the permissions of the user unwanted',
  );
  const entry = { access_key_id: listed.find((one) => one.is_user && one.name === 'unwanted').access_key_id };
  await expect(cluster.ask(1, 'AdminLimitKey', { ...entry, policy: '' })).rejects.toThrow(
    'its account manages',
  );
  await cluster.ask(1, 'AdminRevokeKey', entry);
  expect(await outcome(user.sts.getCallerIdentity({}))).toBe('InvalidClientTokenId');
});

test('concurrent creations do not exceed a limit', async () => {
  const { iam } = await operatorsKey();
  const create = (index) => outcome(iam.createOpenIDConnectProvider({ Url: `${listed.issuer}/${index}` }));
  for (let index = 0; index < 9; index += 1) expect(await create(index)).toBe('OK');
  const outcomes = await Promise.all([10, 11, 12, 13].map(create));
  const created = outcomes.filter((code) => code !== 'LimitExceeded').length;
  expect(created).toBeLessThanOrEqual(1);
  expect((await iam.listOpenIDConnectProviders({})).OpenIDConnectProviderList).toHaveLength(9 + created);
});

describe("a tenant's OIDC provider on an internal address", () => {
  async function signIn(provider, Url = provider.issuer) {
    const { iam, sts } = await operatorsKey();
    const { OpenIDConnectProviderArn } = await iam.createOpenIDConnectProvider({ Url, Tags: [] });
    const { Role } = await iam.createRole({
      RoleName: 'web',
      AssumeRolePolicyDocument: trustingAlice(OpenIDConnectProviderArn),
    });
    const WebIdentityToken = await provider.sign({ iss: Url, aud: 'sts.amazonaws.com' });
    return outcome(
      sts.assumeRoleWithWebIdentity({ RoleArn: Role.Arn, RoleSessionName: 'test', WebIdentityToken }),
    );
  }

  test('works if the operator lists its host', async () => {
    expect(await signIn(listed)).toBe('OK');
  });

  test('gets no request otherwise, also not as the jwks_uri of another provider', async () => {
    expect(await signIn(unlisted)).toBe('IDPCommunicationError');
    const document = { issuer: listed.issuer, jwks_uri: `${unlisted.issuer}/jwks` };
    listed.intercept = (_path, response) => Boolean(response.end(JSON.stringify(document)));
    expect(await signIn(listed).finally(() => (listed.intercept = () => false))).toBe(
      'IDPCommunicationError',
    );
    expect(unlisted.requests).toEqual([]);
  });
});

test('GetUser and GetAccessKeyLastUsed serve a key rotation', async () => {
  const owner = await operatorsKey();
  const user = await userWithKey(owner, 'rotating');
  const lastUse = async ({ iam }, AccessKeyId) =>
    (await iam.getAccessKeyLastUsed({ AccessKeyId })).AccessKeyLastUsed;
  expect(await lastUse(owner, user.id)).toEqual({ ServiceName: 'N/A', Region: 'N/A' });
  const startMs = Date.now();
  expect(await outcome(user.s3.listBuckets({}))).toBe('AccessDenied');
  const use = await lastUse(owner, user.id);
  expect(use).toMatchObject({ ServiceName: 's3', Region: TEST_REGION });
  expect(use.LastUsedDate.getTime()).toBeGreaterThanOrEqual(startMs - 1000);
  expect(await outcome(user.iam.getUser({}))).toBe('AccessDenied');
  const own = allow('iam:*', `arn:aws:iam::${owner.account}:user/\${aws:username}`);
  await owner.iam.putUserPolicy({ UserName: 'rotating', PolicyName: 'own', PolicyDocument: policyOf(own) });
  const next = holderOf((await user.iam.createAccessKey({ UserName: 'rotating' })).AccessKey);
  expect((await next.iam.getUser({})).User).toEqual(user.User);
  expect((await lastUse(next, user.id)).ServiceName).toBe('iam');
  expect((await owner.iam.getUser({})).User).toMatchObject({
    UserName: owner.id,
    CreateDate: expect.any(Date),
  });
  const { accessKeyId, accountId } = TEST_CREDENTIALS;
  const configured = clientsOf(TEST_CREDENTIALS);
  expect((await configured.iam.getUser({ UserName: accessKeyId })).User.Arn).toBe(
    `arn:aws:iam::${accountId}:user/${accessKeyId}`,
  );
  expect((await lastUse(configured, accessKeyId)).ServiceName).toBe('iam');
});

test('policies for other services too are accepted for users, roles and sessions', async () => {
  const owner = await operatorsKey();
  const [{ iam, account }, UserName, PolicyName] = [owner, 'mixed', 'p'];
  const user = await userWithKey(owner, UserName);
  const table = 'arn:aws:dynamodb:*:*:table/${aws:PrincipalOrgID}';
  const policy = policyOf(allow(['s3:ListAllMyBuckets', 'dynamodb:*'], ['*', table]), {
    ...allow('*', table),
    Effect: 'Deny',
  });
  await iam.putUserPolicy({ UserName, PolicyName, PolicyDocument: policy });
  const withoutVersion = JSON.stringify({ Statement: { ...allow('*', table), Effect: 'Deny' } });
  await iam.putUserPolicy({ UserName, PolicyName: 'second', PolicyDocument: withoutVersion });
  expect((await iam.getUserPolicy({ UserName, PolicyName })).PolicyDocument).toBe(encodeURIComponent(policy));
  const role = { account, name: 'mixed', policy, trust_policy: trusting(account) };
  const { arn: RoleArn } = await cluster.ask(1, 'AdminCreateRole', role);
  const { Credentials } = await owner.sts.assumeRole({ RoleArn, RoleSessionName: 'test', Policy: policy });
  for (const { s3 } of [user, holderOf(Credentials)]) expect(await outcome(s3.listBuckets({}))).toBe('OK');
});

test('the name of a role has any case, and its description has lines', async () => {
  const { iam, account } = await operatorsKey();
  const Description = 'Reads\r\n\treports\n';
  await iam.createRole({ RoleName: 'Reader', Description, AssumeRolePolicyDocument: trusting(account) });
  expect((await iam.getRole({ RoleName: 'rEADER' })).Role).toMatchObject({ RoleName: 'Reader', Description });
  expect((await cluster.ask(1, 'AdminListRoles', { account })).roles).toMatchObject([
    { description: Description },
  ]);
  expect(await outcome(iam.updateRole({ RoleName: 'reader', Description: '\u001b' }))).toBe(
    'ValidationError',
  );
  await iam.deleteRole({ RoleName: 'reader' });
  expect((await iam.listRoles({})).Roles).toEqual([]);
});
