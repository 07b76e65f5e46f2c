// Session tags, source identities and federated users: who may set them, and what policies make of them.

import { GetBucketTaggingCommand, PutBucketPolicyCommand, S3Client } from '@aws-sdk/client-s3';
import {
  AssumeRoleCommand,
  AssumeRoleWithWebIdentityCommand,
  GetCallerIdentityCommand,
  GetFederationTokenCommand,
  GetSessionTokenCommand,
} from '@aws-sdk/client-sts';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { outcomeOf } from '../../../../support/access-bench.ts';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../../support/service-bench.ts';
import {
  allow,
  FOREIGNER,
  keysOf,
  OWNER,
  policyOf,
  startStsBench,
  WEB_TOKEN,
} from '../../../../support/sts-bench.ts';

const DENIED = '403 AccessDenied';
const INVALID = '400 ValidationError';
const INVALID_VALUE = '400 InvalidParameterValue';
const BUCKET = 'arn:aws:s3:::photos';
const OWN_ACCOUNT = { Principal: { AWS: ACCOUNT } };
const EXTRAS = ['sts:TagSession', 'sts:SetSourceIdentity'];
const TAGGING = { ...OWN_ACCOUNT, Action: ['sts:AssumeRole', ...EXTRAS] };
const READ_ONLY = { PolicyArns: [{ arn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' }] };

const tags = (values) => ({ Tags: Object.entries(values).map(([Key, Value]) => ({ Key, Value })) });
const when = (key, value, operator = 'StringEquals') => ({ Condition: { [operator]: { [key]: value } } });
const BLUE = tags({ Team: 'blue' });
const IS_BLUE = when('aws:PrincipalTag/team', 'blue');
const ONLY_BLUE = {
  Effect: 'Deny',
  Principal: '*',
  ...when('aws:PrincipalTag/team', 'blue', 'StringNotEquals'),
};
const FOR_BLUE = { policy: policyOf({ ...allow('*'), ...IS_BLUE }) };

const keyWith = (accessKeyId, ...statements) => ({
  accessKeyId,
  secretAccessKey: 'secret',
  policy: policyOf(...statements),
});
const WILDCARD = keyWith('AKIAWILDCARD', allow('*'));
const READER = keyWith('AKIAREADER', allow('s3:GetObject'));
const BARRED = keyWith('AKIABARRED', allow('*'), { ...allow('sts:GetFederationToken'), Effect: 'Deny' });
const BROKER = keyWith(
  'AKIABROKER',
  { ...allow('s3:*'), ...IS_BLUE },
  { ...allow('sts:TagSession'), ...when('aws:TagKeys', 'Team', 'ForAllValues:StringEquals') },
);

let bench;
beforeAll(async () => {
  bench = await startStsBench([WILDCARD, READER, BARRED, BROKER]);
});
beforeEach(() => {
  Object.assign(bench.hooks, { claims: {} });
  return setBucketPolicy({ Effect: 'Deny', Principal: '*', Action: 's3:PutBucketCORS' });
});
afterAll(() => bench.close());

function setBucketPolicy(...statements) {
  const Policy = policyOf(...statements.map((one) => ({ Action: 's3:*', Resource: BUCKET, ...one })));
  return bench.sdk(S3Client, OWNER).send(new PutBucketPolicyCommand({ Bucket: 'photos', Policy }));
}

const assume = (RoleArn, more = {}, keys = OWNER) =>
  bench.sts(keys).send(new AssumeRoleCommand({ RoleArn, RoleSessionName: 'job', ...more }));
const federate = (keys, more = READ_ONLY) =>
  bench.sts(keys).send(new GetFederationTokenCommand({ Name: 'ann', ...more }));
const readWith = (keys) =>
  outcomeOf(bench.sdk(S3Client, keys).send(new GetBucketTaggingCommand({ Bucket: 'photos' })));
const read = async (issuing) => readWith(keysOf(await issuing));

describe('AssumeRole', () => {
  test('policies read the tags and the source identity, in conditions and variables', async () => {
    const byTeam = bench.roles.add(TAGGING, FOR_BLUE);
    expect(await read(assume(byTeam, BLUE))).toBe('ok');
    expect(await read(assume(byTeam, tags({ Team: 'red' })))).toBe(DENIED);
    expect(await read(assume(byTeam))).toBe(DENIED);
    const Resource = 'arn:aws:s3:::${aws:PrincipalTag/bucket}';
    const isOwner = when('aws:SourceIdentity', '${aws:PrincipalTag/owner}', 'StringEqualsIgnoreCase');
    const arn = bench.roles.add(TAGGING, { policy: policyOf({ ...allow('*', Resource), ...isOwner }) });
    const readAs = (bucket, SourceIdentity) =>
      read(assume(arn, { ...tags({ bucket, owner: 'Ann' }), SourceIdentity }));
    expect(await readAs('photos', 'ann')).toBe('ok');
    expect(await readAs('photos', 'bob')).toBe(DENIED);
    expect(await readAs('videos', 'ann')).toBe(DENIED);
  });

  test.each([
    { Action: 'sts:AssumeRole' },
    { Action: 'sts:*' },
    { Action: '*' },
    { Action: undefined, NotAction: 'sts:AssumeRoleWithWebIdentity' },
  ])('a trust policy with %j admits no tags and no source identity', async (actions) => {
    const arn = bench.roles.add({ ...OWN_ACCOUNT, ...actions });
    expect(await outcomeOf(assume(arn))).toBe('ok');
    await expect(assume(arn, BLUE)).rejects.toThrow('not authorized to perform: sts:TagSession');
    await expect(assume(arn, { SourceIdentity: 'ann' })).rejects.toThrow('perform: sts:SetSourceIdentity');
  });

  test.each([
    [when('aws:RequestTag/team', 'blue'), BLUE, tags({ Team: 'red' })],
    [when('aws:TagKeys', 'Team', 'ForAllValues:StringEquals'), BLUE, tags({ Team: 'blue', admin: 'yes' })],
    [when('sts:TransitiveTagKeys', 'true', 'Null'), BLUE, { ...BLUE, TransitiveTagKeys: ['team'] }],
    [when('sts:SourceIdentity', 'ann'), { SourceIdentity: 'ann' }, { SourceIdentity: 'bob' }],
  ])('a trust policy limits them: %j', async (condition, allowed, refused) => {
    const arn = bench.roles.add({ ...TAGGING, ...condition });
    expect(await outcomeOf(assume(arn, allowed))).toBe('ok');
    expect(await outcomeOf(assume(arn, refused))).toBe(DENIED);
  });

  test("the caller's own policy must allow tags too", async () => {
    const arn = bench.roles.add(TAGGING);
    const keys = keysOf(await assume(arn, { Policy: policyOf(allow('sts:AssumeRole')) }));
    expect(await outcomeOf(assume(arn, {}, keys))).toBe('ok');
    expect(await outcomeOf(assume(arn, BLUE, keys))).toBe(DENIED);
  });

  test('a chain keeps transitive tags and the source identity, and cannot change or drop them', async () => {
    const [open, byTeam] = [bench.roles.add(TAGGING), bench.roles.add(TAGGING, FOR_BLUE)];
    expect(await read(assume(byTeam, {}, keysOf(await assume(open, BLUE))))).toBe(DENIED);
    const first = keysOf(await assume(open, { ...BLUE, TransitiveTagKeys: ['team'], SourceIdentity: 'ann' }));
    const second = keysOf(await assume(open, {}, first));
    const third = await assume(byTeam, {}, second);
    expect([third.SourceIdentity, await read(third)]).toEqual(['ann', 'ok']);
    expect(await outcomeOf(assume(open, tags({ TEAM: 'red' }), second))).toBe(INVALID_VALUE);
    expect(await outcomeOf(assume(open, { SourceIdentity: 'bob' }, second))).toBe(INVALID);
    expect(await outcomeOf(assume(bench.roles.add(OWN_ACCOUNT), {}, second))).toBe(DENIED);
    const withoutTeam = bench.roles.add({ ...TAGGING, ...when('aws:RequestTag/team', 'true', 'Null') });
    expect(await outcomeOf(assume(withoutTeam, {}, second))).toBe(DENIED);
  });

  const many = (count, Value) => ({
    Tags: Array.from({ length: count }, (_, n) => ({ Key: `k${n}`, Value })),
  });

  test.each([
    [many(50, 'v'), 'ok'],
    [tags({ ['k'.repeat(128)]: 'é'.repeat(256), empty: '' }), 'ok'],
    [many(51, 'v'), INVALID],
    [tags({ ['k'.repeat(129)]: 'v' }), INVALID],
    [tags({ k: 'v'.repeat(257) }), INVALID],
    [tags({ k: '*' }), INVALID],
    [{ Tags: [{ Key: 'k' }] }, INVALID],
    [{ SourceIdentity: 'aws:ann' }, INVALID],
    [{ ...BLUE, RoleArn: undefined }, INVALID],
    [tags({ team: 'a', Team: 'b' }), INVALID_VALUE],
    [tags({ 'AWS:team': 'a' }), INVALID_VALUE],
    [{ ...BLUE, TransitiveTagKeys: ['other'] }, INVALID_VALUE],
    [many(50, 'v'.repeat(256)), '400 PackedPolicyTooLargeException'],
  ])("has AWS's limits and errors %#", async (more, outcome) => {
    expect(await outcomeOf(assume(bench.roles.add(TAGGING), more))).toBe(outcome);
  });
});

describe('AssumeRoleWithWebIdentity', () => {
  const CLAIM = 'https://aws.amazon.com/tags';
  const SOURCE = 'https://aws.amazon.com/source_identity';
  const NESTED = { [CLAIM]: { principal_tags: { Team: ['blue'] }, transitive_tag_keys: ['Team'] } };
  const FLAT = { [`${CLAIM}/principal_tags/Team`]: 'blue', [`${CLAIM}/transitive_tag_keys`]: ['Team'] };
  const Principal = { Federated: `arn:aws:iam::${ACCOUNT}:oidc-provider/id.example.org` };
  const PLAIN = { Principal, Action: 'sts:AssumeRoleWithWebIdentity' };
  const TAGGED = { Principal, Action: [PLAIN.Action, ...EXTRAS] };

  function exchange(trusted, claims, role = FOR_BLUE) {
    bench.hooks.claims = claims;
    const input = { RoleArn: bench.roles.add(trusted, role), WebIdentityToken: WEB_TOKEN };
    return bench.sts().send(new AssumeRoleWithWebIdentityCommand(input));
  }

  test.each([NESTED, FLAT, { [CLAIM]: [NESTED[CLAIM]] }])('takes them from the claims %j', async (claims) => {
    const trusted = { ...TAGGED, ...when('aws:RequestTag/Team', 'blue') };
    const reply = await exchange(trusted, { ...claims, [SOURCE]: 'ann' });
    expect([reply.SourceIdentity, await read(reply)]).toEqual(['ann', 'ok']);
    expect(await read(assume(bench.roles.add(TAGGING, FOR_BLUE), {}, keysOf(reply)))).toBe('ok');
  });

  test('a role that does not use them admits the token as before, without them', async () => {
    await setBucketPolicy(ONLY_BLUE);
    const reply = await exchange(PLAIN, { ...NESTED, [SOURCE]: 'not valid' }, {});
    expect([reply.SourceIdentity, await read(reply)]).toEqual([undefined, DENIED]);
  });

  test('a Deny on a tag applies to a session whose role ignored the tags, and to its chain', async () => {
    await setBucketPolicy({ Effect: 'Deny', Principal: '*', ...IS_BLUE });
    const [ignored, untagged] = [await exchange(PLAIN, NESTED, {}), await exchange(PLAIN, {}, {})];
    const chained = (reply) => assume(bench.roles.add(OWN_ACCOUNT), {}, keysOf(reply));
    expect([await read(ignored), await read(chained(ignored))]).toEqual([DENIED, DENIED]);
    expect([await read(untagged), await read(chained(untagged))]).toEqual(['ok', 'ok']);
    const unlessBlue = () =>
      bench.roles.add({ ...OWN_ACCOUNT, ...when('aws:PrincipalTag/team', 'blue', 'StringNotEquals') });
    const outcomes = [ignored, untagged].map((reply) => outcomeOf(assume(unlessBlue(), {}, keysOf(reply))));
    expect(await Promise.all(outcomes)).toEqual([DENIED, 'ok']);
  });

  test('a role with a condition on tags needs sts:TagSession', async () => {
    const trusted = { ...PLAIN, ...when('aws:RequestTag/Team', 'red', 'StringNotEquals') };
    const refusal = 'Not authorized to perform sts:TagSession';
    await expect(exchange(trusted, NESTED, {})).rejects.toThrow(refusal);
    await expect(exchange(PLAIN, NESTED, FOR_BLUE)).rejects.toThrow(refusal);
  });

  test.each([
    { [CLAIM]: 'blue' },
    { [CLAIM]: { principal_tags: ['blue'] } },
    { [CLAIM]: { principal_tags: { Team: ['blue', 'red'] } } },
    { [`${CLAIM}/principal_tags/Team`]: 7 },
    { [`${CLAIM}/principal_tags/`]: 'blue' },
    { [SOURCE]: 'not valid' },
  ])('refuses the claims %j', async (claims) => {
    expect(await outcomeOf(exchange(TAGGED, claims))).toBe('400 InvalidIdentityTokenException');
  });
});

describe('GetFederationToken', () => {
  const Arn = `arn:aws:sts::${ACCOUNT}:federated-user/ann`;

  test('returns a named session with what both the key and the session policy allow', async () => {
    const reply = await federate(OWNER);
    expect(reply.FederatedUser).toEqual({ Arn, FederatedUserId: `${ACCOUNT}:ann` });
    const identity = await bench.sts(keysOf(reply)).send(new GetCallerIdentityCommand({}));
    expect(identity).toMatchObject({ Arn, UserId: `${ACCOUNT}:ann` });
    expect(await read(reply)).toBe('ok');
    expect(await read(federate(OWNER, {}))).toBe(DENIED);
    expect(await read(federate(READER))).toBe(DENIED);
    expect(await outcomeOf(federate(BARRED))).toBe(DENIED);
  });

  test('refuses a policy that would give all users of a key one folder', async () => {
    const Policy = policyOf(allow('s3:*', `${BUCKET}/home/\${aws:userid}/*`));
    expect(await outcomeOf(federate(OWNER, { Policy }))).toBe('400 MalformedPolicyDocumentException');
  });

  test('its session gets no other session, and no session gets one', async () => {
    const keys = keysOf(await federate(OWNER, { Policy: policyOf(allow('*')) }));
    expect(await outcomeOf(assume(bench.roles.add(OWN_ACCOUNT), {}, keys))).toBe(DENIED);
    expect(await outcomeOf(bench.sts(keys).send(new GetSessionTokenCommand({})))).toBe(DENIED);
    expect(await outcomeOf(federate(keys))).toBe(DENIED);
    expect(await outcomeOf(federate(keysOf(await assume(bench.roles.add(OWN_ACCOUNT)))))).toBe(DENIED);
  });

  test('a Deny for the key or the name applies, and choosing a name gains nothing', async () => {
    for (const statement of [
      { Effect: 'Deny', Principal: { AWS: `arn:aws:iam::${ACCOUNT}:user/${WILDCARD.accessKeyId}` } },
      { Effect: 'Deny', Principal: { AWS: Arn } },
      { Effect: 'Deny', NotPrincipal: { AWS: Arn } },
    ]) {
      await setBucketPolicy(statement);
      expect(await read(federate(WILDCARD))).toBe(DENIED);
    }
    await setBucketPolicy({ Effect: 'Allow', Principal: { AWS: Arn.replace(ACCOUNT, OTHER_ACCOUNT) } });
    expect(await read(federate(FOREIGNER))).toBe(DENIED);
  });

  test('a key with a policy sets only the tags for which the policy names sts:TagSession', async () => {
    expect(await read(federate(BROKER, { ...READ_ONLY, ...BLUE }))).toBe('ok');
    expect(await read(federate(BROKER))).toBe(DENIED);
    expect(await outcomeOf(federate(BROKER, tags({ admin: 'yes' })))).toBe(DENIED);
    expect(await outcomeOf(federate(WILDCARD, BLUE))).toBe(DENIED);
  });
});

describe('a bucket policy', () => {
  const blue = (keys) => federate(keys, { ...READ_ONLY, ...BLUE });

  test('trusts the tags of another account only in a statement that names it', async () => {
    await setBucketPolicy({ Effect: 'Allow', Principal: '*', ...IS_BLUE });
    expect(await read(blue(FOREIGNER))).toBe(DENIED);
    const grant = { Effect: 'Allow', Principal: { AWS: OTHER_ACCOUNT } };
    await setBucketPolicy({ ...grant, ...IS_BLUE });
    expect([await read(blue(FOREIGNER)), await readWith(FOREIGNER)]).toEqual(['ok', DENIED]);
    await setBucketPolicy(grant, ONLY_BLUE);
    expect([await read(blue(OWNER)), await read(blue(FOREIGNER))]).toEqual(['ok', DENIED]);
  });

  test('cannot use the tags of a request to STS, so a Deny that tries applies', async () => {
    await setBucketPolicy({ Effect: 'Deny', Principal: '*', ...when('aws:RequestTag/team', 'red') });
    expect(await read(blue(OWNER))).toBe(DENIED);
  });
});
