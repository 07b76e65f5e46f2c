// Who may assume a role, and what operators can and cannot store as one.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { parseBucketPolicy, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { UNKNOWN_VALUE } from '../../../../src/auth/policy/pattern.ts';
import { mayAssumeRole, mayAssumeRoleWithWebIdentity } from '../../../../src/auth/policy/trust.ts';
import { roleIdentity } from '../../../../src/auth/sessions/role-identity.ts';
import { providerName, ROLES_MAX } from '../../../../src/contracts/roles.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { RoleAdmin } from '../../../../src/features/roles/role-admin.ts';

const [OWN, OTHER] = ['111122223333', '444455556666'];
const ISSUER = 'ci.example.com:8443/Org';
const provider = { account: OWN, issuer: `https://${ISSUER}` };
const FEDERATED = `arn:aws:iam::${OWN}:oidc-provider/${ISSUER}`;
const userArn = (id, account = OWN) => `arn:aws:iam::${account}:user/${id}`;
const document = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const signed = (AWS, more?) => ({ Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole', ...more });
const federated = (Condition?, more?) => ({
  Effect: 'Allow',
  Principal: { Federated: FEDERATED },
  Action: ['sts:AssumeRoleWithWebIdentity', 'sts:TagSession'],
  Condition,
  ...more,
});

let stored;
let keys;
let parts;
let admin;

beforeEach(() => {
  stored = new Map();
  keys = new Map([userArn('ALICE'), userArn('BOB', OTHER)].map((arn) => [arn, 'first']));
  const roles = {
    get: (account, name) => stored.get(`${account}/${name}`),
    list: () => [...stored.keys()].sort().map((key) => stored.get(key)),
    catchUp: async () => undefined,
    change: async (account, name, changed) => {
      const after = changed(roles.get(account, name));
      if (after === undefined) stored.delete(`${account}/${name}`);
      else stored.set(`${account}/${name}`, after);
    },
    principalId: (arn) => keys.get(arn) ?? roles.get(arn.split(':')[4], arn.split('/')[1])?.id,
  };
  parts = {
    roles,
    providers: {
      get: (account, name) =>
        account === OWN && name === providerName(provider.issuer) ? provider : undefined,
    },
    arnOfKey: (id) =>
      id === 'CONFIGURED' ? userArn(id) : [...keys.keys()].find((arn) => arn.endsWith(`/${id}`)),
    isSpinifexRole: async ({ name }) => name === 'spinifex',
    hasBucket: (name) => !name.startsWith('missing'),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  };
  admin = new RoleAdmin(parts);
});

const ROLE = { account: OWN, name: 'backup' };
const create = (settings) => admin.create({ ...ROLE, buckets: ['*'], ...settings });
const trusting = (...statements) => create({ trust_policy: document(...statements) });

const OWN_POLICIES = {
  none: undefined,
  silent: { Effect: 'Allow', Action: 's3:*', Resource: '*' },
  allows: { Effect: 'Allow', Action: 'sts:AssumeRole', Resource: `arn:aws:iam::${OWN}:role/back*` },
  denies: { Effect: 'Deny', Action: 'sts:*', Resource: '*' },
};

function assumes(arn, { own = 'silent', identity = {}, ...more } = {}) {
  const statement = OWN_POLICIES[own];
  const caller = { accountId: arn.split(':')[4], arns: [arn], actsAsAccount: statement === undefined };
  const policies = statement && [parseIdentityPolicy(document(statement))];
  return mayAssumeRole(stored.get(`${OWN}/backup`), {
    identity: { caller, policies, ...identity },
    sessionName: 'job',
    values: (key) => ({ 'aws:principalarn': arn, 'aws:sourceip': '10.1.2.3' })[key],
    principalId: parts.roles.principalId,
    ...more,
  });
}

const admits = (subject, claims = {}, from = provider) =>
  mayAssumeRoleWithWebIdentity(stored.get(`${OWN}/backup`), {
    provider: from,
    subject,
    audience: 'predastore',
    claims,
    sessionName: 'job',
    values: () => undefined,
  });

describe('AssumeRole', () => {
  test('is refused by a Deny on an address if the address is unknown', async () => {
    const allowed = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: OWN } };
    const Condition = { IpAddress: { 'aws:SourceIp': '192.0.2.0/24' } };
    await trusting(allowed, { ...allowed, Effect: 'Deny', Condition });
    expect(assumes(userArn('ALICE'), { own: 'none' })).toBe(true);
    const values = (key) => (key === 'aws:sourceip' ? UNKNOWN_VALUE : undefined);
    expect(assumes(userArn('ALICE'), { own: 'none', values })).toBe(false);
  });

  test.each([
    ['named, in the account', userArn('ALICE'), userArn('ALICE'), ['none', 'silent', 'allows']],
    ['through its account', OWN, userArn('ALICE'), ['none', 'allows']],
    ['named, in another account', userArn('BOB', OTHER), userArn('BOB', OTHER), ['none', 'allows']],
    ['through another account', `arn:aws:iam::${OTHER}:root`, userArn('BOB', OTHER), ['none', 'allows']],
    ['as "*", in another account', '*', userArn('BOB', OTHER), ['none', 'allows']],
    ['not at all, in the account', userArn('BOB', OTHER), userArn('ALICE'), []],
  ])('a caller that is trusted %s', async (_title, principal, caller, admitted) => {
    await trusting(signed(principal));
    expect(Object.keys(OWN_POLICIES).filter((own) => assumes(caller, { own }))).toEqual(admitted);
  });

  test('a caller whose own policy cannot be read is refused', async () => {
    await trusting(signed(userArn('ALICE')));
    expect(assumes(userArn('ALICE'), { identity: { policies: [] } })).toBe(false);
  });

  test.each([{ roles: ['source'] }, { accounts: [OWN] }])(
    'a session that is trusted by %j needs the permission of its role and of its session policy',
    async (trust) => {
      const { arn } = await create({ name: 'source', trust: { accounts: [OWN] } });
      await create({ trust });
      const assumesWith = (own) => {
        const policy = own && document(OWN_POLICIES[own]);
        const assumed = { name: 'source', sessionName: 'job', policy };
        return assumes(arn, { identity: roleIdentity(stored.get(`${OWN}/source`), assumed, silentLogger) });
      };
      expect([undefined, 'allows', 'silent'].map(assumesWith)).toEqual([false, false, false]);
      await admin.set({ account: OWN, name: 'source', policy: document(OWN_POLICIES.allows) });
      expect([undefined, 'allows', 'silent'].map(assumesWith)).toEqual([true, true, false]);
    },
  );

  test('a trusted role is reported until its policy allows sts:AssumeRole', async () => {
    await create({ name: 'source', trust: { accounts: [OWN] } });
    const { warnings } = await create({ trust: { roles: ['source'] } });
    expect(warnings).toEqual([expect.stringContaining('role/source does not allow sts:AssumeRole')]);
    await admin.set({ account: OWN, name: 'source', policy: document(OWN_POLICIES.allows) });
    expect((await admin.list(ROLE)).roles[0].warnings).toEqual([]);
  });

  test('conditions and a Deny apply', async () => {
    const Condition = {
      StringEquals: { 'sts:ExternalId': 'shared' },
      IpAddress: { 'aws:SourceIp': '10.0.0.0/8' },
      ArnLike: { 'aws:PrincipalArn': userArn('AL*') },
    };
    const deny = { Effect: 'Deny', Condition: { StringLike: { 'sts:RoleSessionName': 'root*' } } };
    expect((await trusting(signed('*', { Condition }), signed(OWN, deny))).warnings).toEqual([]);
    const externalId = 'shared';
    expect(assumes(userArn('ALICE'), { externalId })).toBe(true);
    expect(assumes(userArn('ALICE'))).toBe(false);
    expect(assumes(userArn('CAROL'), { externalId })).toBe(false);
    expect(assumes(userArn('ALICE'), { externalId, sessionName: 'root1' })).toBe(false);
  });

  test('a new key under the ARN of a trusted one is reported, and refused until the trust is set again', async () => {
    const trust = { keys: ['ALICE', 'CONFIGURED'] };
    await create({ trust });
    keys.delete(userArn('ALICE'));
    expect((await admin.list({})).roles[0].warnings).toEqual([expect.stringContaining('ALICE was deleted')]);
    keys.set(userArn('ALICE'), 'second');
    const changed = await admin.set({ ...ROLE, description: 'unrelated' });
    expect(changed.warnings).toEqual([expect.stringContaining('ALICE was replaced')]);
    expect([assumes(userArn('ALICE')), assumes(userArn('CONFIGURED'))]).toEqual([false, true]);
    expect((await admin.set({ ...ROLE, trust })).warnings).toEqual([]);
    expect(assumes(userArn('ALICE'))).toBe(true);
  });

  test('a re-created role is not trusted, and a Deny still applies to a re-created key', async () => {
    const source = { name: 'source', trust: { accounts: [OWN] } };
    const { arn } = await create(source);
    await trusting(signed(arn), signed(OTHER), signed(userArn('BOB', OTHER), { Effect: 'Deny' }));
    expect(assumes(arn)).toBe(true);
    await admin.delete({ account: OWN, name: 'source' });
    await create(source);
    keys.set(userArn('BOB', OTHER), 'second');
    expect([assumes(arn), assumes(userArn('BOB', OTHER), { own: 'none' })]).toEqual([false, false]);
  });

  test('an invalid date in a stored trust policy affects only its statement, which only denies', async () => {
    const Condition = { DateNotEquals: { 'aws:CurrentTime': '2040-02-30' } };
    await expect(trusting(signed(OWN, { Condition }))).rejects.toThrow('invalid date');
    await trusting(signed(OWN));
    const isAdmitted = (...statements) => {
      stored.set(`${OWN}/backup`, { ...stored.get(`${OWN}/backup`), trustPolicy: document(...statements) });
      return assumes(userArn('ALICE'), { own: 'none' });
    };
    expect(isAdmitted(signed(OWN), signed(OTHER, { Condition }))).toBe(true);
    expect(isAdmitted(signed(OWN, { Condition }))).toBe(false);
    expect(isAdmitted(signed(OWN), signed(OWN, { Effect: 'Deny', Condition }))).toBe(false);
  });

  test('a stored trust policy that cannot be read admits no caller', async () => {
    await trusting(signed(OWN));
    const trustPolicy = document(signed(OWN), signed(OWN, { Effect: 'Deny', Later: true }));
    stored.set(`${OWN}/backup`, { ...stored.get(`${OWN}/backup`), trustPolicy });
    expect(assumes(userArn('ALICE'), { own: 'none' })).toBe(false);
    expect((await admin.list(ROLE)).roles[0].warnings).toEqual([expect.stringContaining('admits no caller')]);
  });
});

describe('AssumeRoleWithWebIdentity', () => {
  test('the shorthand admits its subjects and groups, and treats only * as special', async () => {
    const subjects = ['repo:acme/*', 'a?${aws:userid}'];
    const { warnings } = await create({ trust: { provider: provider.issuer, subjects, groups: ['ops'] } });
    expect(warnings).toEqual([]);
    const all = ['repo:acme/x', 'repo:acme2/x', 'a?${aws:userid}', 'ab${aws:userid}'];
    expect(all.filter((subject) => admits(subject))).toEqual(['repo:acme/x', 'a?${aws:userid}']);
    const groups = [['dev', 'ops'], 'ops', ['dev'], [], { ops: true }, undefined];
    expect(groups.filter((value) => admits('x', { groups: value }))).toEqual([['dev', 'ops'], 'ops']);
    expect(admits('repo:acme/x', {}, { ...provider, issuer: 'https://other.example.com' })).toBe(false);
    expect(admits('repo:acme/x', {}, { ...provider, account: OTHER })).toBe(false);
  });

  test('conditions read strings, booleans, lists and nested claims', async () => {
    await trusting(
      federated({
        StringEquals: { [`${ISSUER}:aud`]: 'predastore', [`${ISSUER}:tenantId`]: '7' },
        Bool: { [`${ISSUER}:email_verified`]: true },
        'ForAllValues:StringEquals': { [`${ISSUER}:amr`]: ['pwd', 'otp'] },
        'ForAnyValue:StringEquals': { [`${ISSUER}:realm_access.roles`]: 'ops' },
      }),
    );
    const claims = { tenantId: 7, email_verified: true, amr: ['otp'], realm_access: { roles: ['ops'] } };
    expect(admits('x', claims)).toBe(true);
    for (const change of [
      { tenantId: 8 },
      { email_verified: false },
      { amr: ['otp', 'sms'] },
      { realm_access: 1 },
    ])
      expect([change, admits('x', { ...claims, ...change })]).toEqual([change, false]);
  });

  test('a condition reads a claim inside one whose name has dots', async () => {
    await trusting(federated({ StringNotEquals: { [`${ISSUER}:kubernetes.io.namespace`]: 'guests' } }));
    const admitted = ['jobs', 'guests'].filter((namespace) =>
      admits('x', { 'kubernetes.io': { namespace } }),
    );
    expect(admitted).toEqual(['jobs']);
  });

  test.each([
    ['names that differ in case', { org: { groups: 'staff' }, Org: { groups: 'guests' } }],
    ['a nested claim and a name with dots', { 'org.groups': 'staff', org: { groups: 'guests' } }],
    ['an object', { org: { groups: { guests: true } } }],
    ['a list of objects', { org: { groups: [{ name: 'guests' }] } }],
    ['a reference to another server', { _claim_names: { org: 'src1' } }],
  ])('a claim with %s passes neither a negated condition nor a Deny', async (_title, claims) => {
    const guests = { [`${ISSUER}:org.groups`]: 'guests' };
    const outcomes = () => [admits('x', { org: { groups: ['staff'] } }), admits('x', claims)];
    await trusting(federated({ StringNotEquals: guests }));
    expect(outcomes()).toEqual([true, false]);
    const deny = federated({ StringEquals: guests }, { Effect: 'Deny' });
    await admin.set({ ...ROLE, trust_policy: document(federated(), deny) });
    expect(outcomes()).toEqual([true, false]);
  });

  test('"*" admits no web identity, but a Deny for "*" applies to one', async () => {
    await trusting(signed('*', { Action: 'sts:*' }));
    expect(admits('x')).toBe(false);
    const Condition = { StringEquals: { [`${ISSUER}:sub`]: 'banned' } };
    const deny = { Effect: 'Deny', Principal: '*', Action: '*', Condition };
    await admin.set({ ...ROLE, trust_policy: document(federated(), deny) });
    expect([admits('x'), admits('banned')]).toEqual([true, false]);
    const misspelled = { ...deny, Condition: { StringEquals: { 'cj.example.com:sub': 'banned' } } };
    const change = admin.set({ ...ROLE, trust_policy: document(federated(), misspelled) });
    await expect(change).rejects.toThrow('has no value');
  });

  test.each([
    [undefined],
    [{ StringEquals: { [`${ISSUER}:aud`]: 'predastore', [`${ISSUER}:ref`]: 'refs/heads/main' } }],
    [{ StringLike: { [`${ISSUER}:sub`]: ['repo:acme/*', 'repo:*:ref:refs/heads/main'] } }],
    [{ StringLike: { [`${ISSUER}:email`]: '*@*' } }],
    [{ StringEqualsIfExists: { [`${ISSUER}:email`]: 'a@example.com' } }],
    [{ 'ForAllValues:StringEquals': { [`${ISSUER}:groups`]: 'ops' } }],
    [{ StringNotEquals: { [`${ISSUER}:sub`]: 'banned' } }],
  ])('the condition %j is reported as open', async (condition) => {
    expect((await trusting(federated(condition))).warnings).toEqual([
      expect.stringContaining('every subject'),
    ]);
  });
});

describe('a role is refused', () => {
  const policy = (statement) => ({ trust_policy: document(statement) });
  const trust = { accounts: [OWN] };

  test.each([
    ['needs a trust policy', {}],
    ['needs a policy', { trust, buckets: undefined }],
    ['Statement 1', { trust, buckets: undefined, policy: document(signed('*', { Resource: '*' })) }],
    ['Statement 1', { trust, buckets: undefined, policy: document({ Effect: 'Allow', Action: 's3:*' }) }],
    [
      'Invalid effect',
      { trust, buckets: undefined, policy: document({ ...OWN_POLICIES.silent, Effect: 'allow' }) },
    ],
    ['not both', { trust, ...policy(signed(OWN)) }],
    ['Spinifex has a role', { trust, name: 'spinifex' }],
    ['Name a key', { trust: {} }],
    ['no access key NOBODY', { trust: { keys: ['NOBODY'] } }],
    ['role/nobody does not exist', { trust: { roles: ['nobody'] } }],
    ['Invalid principal', { trust: { accounts: ['*'] } }],
    ['all its tokens', { trust: { provider: ISSUER } }],
    ['need their provider', { trust: { ...trust, subjects: ['a'] } }],
    ['external id needs', { trust: { provider: ISSUER, subjects: ['a'], external_id: 'ab' } }],
    ['no provider', { trust: { provider: 'https://other.example.com', subjects: ['a'] } }],
    ['every owner', { trust: { provider: ISSUER, subjects: ['*'] } }],
    ['every owner', { trust: { provider: ISSUER, subjects: ['system:serviceaccount:*:backup'] } }],
    ['cannot have a wildcard', { trust: { provider: ISSUER, groups: ['*'] } }],
    ['no provider', { account: OTHER, ...policy(federated()) }],
    ['field Resource', policy(signed(OWN, { Resource: '*' }))],
    ['AWS, Federated or both', policy(signed(OWN, { Principal: { Service: 'ec2.amazonaws.com' } }))],
    ['Invalid principal', policy(signed(userArn('*')))],
    ['action "s3:GetObject"', policy(signed(OWN, { Action: 's3:GetObject' }))],
    ['needs the action', policy(federated(undefined, { Action: 'sts:AssumeRole' }))],
    ['has no value', policy(federated({ StringNotEquals: { 'ci.example.com:sub': 'a' } }))],
    ['has no value', policy(signed(OWN, { Condition: { Bool: { 'aws:MultiFactorAuthPresent': true } } }))],
    ['invalid operator', policy(federated({ StringEqual: { [`${ISSUER}:sub`]: 'a' } }))],
    ['invalid operator', policy(federated({ StringNotEquals: { [`${ISSUER}:sub`]: [] } }))],
  ])('%s', async (message, settings) => {
    const refusal = { code: 'InvalidRequest', message: expect.stringContaining(message) };
    await expect(create(settings)).rejects.toMatchObject(refusal);
    expect(stored.size).toBe(0);
  });

  test('but not a limit on the age of keys, which later changes keep', async () => {
    await create({ trust, max_key_seconds: 7_200 });
    expect(await admin.set({ ...ROLE, description: 'kept' })).toMatchObject({ max_key_seconds: 7_200 });
  });

  test('under a name that is taken, and beyond the limit, at which the list has every role once', async () => {
    await create({ trust });
    await expect(create({ trust })).rejects.toThrow('already has a role');
    const first = stored.get(`${OWN}/backup`);
    for (let n = 1; n < ROLES_MAX; n += 1) stored.set(`${OWN}/r${n}`, { ...first, name: `r${n}` });
    await expect(create({ trust, name: 'more' })).rejects.toThrow('which is the limit');
    const names = [];
    for (let page; page?.next !== ''; names.push(...page.roles.map(({ name }) => name)))
      page = await admin.list({ after: page?.next });
    expect([names.length, new Set(names).size]).toEqual([ROLES_MAX, ROLES_MAX]);
  });
});

test('a bucket policy cannot use the condition keys of STS, which earlier releases would not read', () => {
  const statement = { ...signed(OWN), Action: 's3:*', Resource: 'arn:aws:s3:::b' };
  const text = document({ ...statement, Condition: { StringEquals: { 'sts:ExternalId': 'a' } } });
  expect(() => parseBucketPolicy(text, { bucket: 'b' })).toThrow('invalid condition key');
});

test('a list summarizes the policies of a role, and warns of buckets that do not exist', async () => {
  const Resource = ['photos/*', 'missing-one/*', 'missing-*', 'missing-one'].map(
    (name) => `arn:aws:s3:::${name}`,
  );
  const external = { Condition: { StringEquals: { 'sts:ExternalId': 'hidden' } } };
  await admin.create({
    ...ROLE,
    policy: document({ Effect: 'Allow', Action: 's3:GetObject', Resource }),
    trust_policy: document(
      signed([OTHER, userArn('BOB', OTHER)], external),
      signed(userArn('ALICE'), { Effect: 'Deny' }),
      federated({ StringEquals: { [`${ISSUER}:sub`]: 'job' } }),
    ),
  });
  expect((await admin.list({})).roles[0]).toMatchObject({
    permissions_summary: 's3:GetObject on photos/*, missing-one/*, missing-* and 1 more',
    trust_summary: `account ${OTHER}, key or user BOB of account ${OTHER} (condition on sts:ExternalId); denies key or user ALICE; ${ISSUER} (sub: job)`,
    warnings: [expect.stringContaining('a bucket that does not exist: missing-one.')],
  });
});
