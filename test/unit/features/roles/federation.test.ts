// Trust policies that were written for AWS and its common identity providers.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { mayAssumeRoleWithWebIdentity } from '../../../../src/auth/policy/trust.ts';
import { providerArn, providerName } from '../../../../src/contracts/roles.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { RoleAdmin } from '../../../../src/features/roles/role-admin.ts';
import { requestValuesOf } from '../../../../src/s3/service/access/request-values.ts';
import { policyOf } from '../../../support/session-fixtures.ts';

const account = '111122223333';
const GITHUB = 'token.actions.githubusercontent.com';
const GOOGLE = 'accounts.google.com';
const COGNITO = 'cognito-identity.amazonaws.com';
const AUTH0 = 'acme.eu.auth0.com/';
const arnOf = (host) => `arn:aws:iam::${account}:oidc-provider/${host}`;
let role;
let provider;

beforeEach(() => {
  role = undefined;
});

function create(host, settings) {
  provider = { account, issuer: `https://${host}` };
  const roles = {
    list: () => [],
    catchUp: async () => undefined,
    change: async (_account, _name, changed) => void (role = changed(undefined)),
  };
  return new RoleAdmin({
    roles,
    providers: { get: (_account, name) => (name === providerName(provider.issuer) ? provider : undefined) },
    isSpinifexRole: async () => false,
    hasBucket: () => true,
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  }).create({ account, name: 'ci', buckets: ['*'], ...settings });
}

const statement = (Federated, Condition, Effect = 'Allow') => ({
  Effect,
  Principal: { Federated },
  Action: 'sts:AssumeRoleWithWebIdentity',
  Condition,
});
const trusting = (host, Condition, principal = arnOf(host)) =>
  create(host, { trust_policy: policyOf(statement(principal, Condition)) });
const admits = (subject, claims = {}, audience = 'app') =>
  mayAssumeRoleWithWebIdentity(role, {
    provider,
    subject,
    audience,
    claims,
    sessionName: 'job',
    values: () => undefined,
  });

describe('the ARN and the condition keys of a provider', () => {
  test.each([
    AUTH0,
    'sts.windows.net/0a1b2c3d-0000-4000-8000-000000000000/',
    'login.microsoftonline.com/0a1b2c3d-0000-4000-8000-000000000000/v2.0',
    'cognito-idp.eu-west-1.amazonaws.com/eu-west-1_AbCdEf',
    'oidc.eks.eu-west-1.amazonaws.com/id/0123456789ABCDEF',
    'sso.example.org:8443/realms/Corp',
  ])('have its issuer %s unchanged', async (host) => {
    const { warnings } = await trusting(host, {
      StringEquals: { [`${host}:aud`]: 'app', [`${host}:sub`]: 'ann' },
    });
    expect([providerArn(provider), warnings]).toEqual([arnOf(host), []]);
    expect([admits('ann'), admits('bob'), admits('ann', {}, 'other')]).toEqual([true, false, false]);
    const assumedRole = { webIdentity: { provider: providerName(provider.issuer), subject: 'ann' } };
    expect(requestValuesOf({ identity: { assumedRole } })(`${host.toLowerCase()}:sub`)).toBe('ann');
  });

  test('may omit the last slash, and a Deny in one spelling limits an Allow in the other', async () => {
    const short = AUTH0.slice(0, -1);
    const allow = statement(arnOf(short), { StringLike: { [`${short}:sub`]: 'auth0|*' } });
    const deny = statement(arnOf(AUTH0), { StringEquals: { [`${AUTH0}:sub`]: 'auth0|bob' } }, 'Deny');
    await create(AUTH0, { trust_policy: policyOf(allow, deny) });
    expect([admits('auth0|ann'), admits('auth0|bob')]).toEqual([true, false]);
  });

  test('Google and Cognito need no ARN', async () => {
    const StringEquals = { [`${GOOGLE}:aud`]: 'app', [`${GOOGLE}:oaud`]: 'api' };
    const NumericEquals = { [`${GOOGLE}:google/organization_number`]: '42' };
    await trusting(GOOGLE, { StringEquals, NumericEquals }, GOOGLE);
    const claimsOf = (aud, organization_number) => ({ aud, google: { organization_number } });
    const tokens = [claimsOf('api', 42), claimsOf('app', 42), claimsOf('api', 43)];
    expect(tokens.map((claims) => admits('1', claims))).toEqual([true, false, false]);

    const signedIn = { 'ForAnyValue:StringLike': { [`${COGNITO}:amr`]: 'authenticated' } };
    await trusting(COGNITO, { StringEquals: { [`${COGNITO}:aud`]: 'app' }, ...signedIn }, COGNITO);
    expect(['authenticated', 'unauthenticated'].map((amr) => admits('1', { amr: [amr] }))).toEqual([
      true,
      false,
    ]);
    await expect(trusting(GITHUB, undefined, GOOGLE)).rejects.toThrow(`no provider ${GOOGLE}`);
  });

  test('sts:RoleAuthorizedByIdp says whether the token lists the role', async () => {
    await trusting(AUTH0, { Bool: { 'sts:RoleAuthorizedByIdp': 'true' } });
    const arn = `arn:aws:iam::${account}:role/ci`;
    const lists = [arn, [`${arn}2`, arn], [`${arn}2`], undefined];
    const outcomes = lists.map((roles) => admits('ann', { 'https://aws.amazon.com/roles': roles }));
    expect(outcomes).toEqual([true, true, false, false]);
  });
});

describe('trust in a shared provider', () => {
  test.each([
    [GITHUB, 'StringEquals', 'aud', 'sts.amazonaws.com'],
    [GITHUB, 'StringEquals', 'ref', 'refs/heads/main'],
    [GITHUB, 'StringLike', 'sub', '*'],
    [GITHUB, 'StringLike', 'sub', 'repo:acme*'],
    [GITHUB, 'StringLike', 'sub', 'repo:acm?/*'],
    [GITHUB, 'StringLike', 'sub', 'environment:prod:*'],
    [GITHUB, 'StringLike', 'sub', ['repo:acme/*', 'repo:*/app:*']],
    [GITHUB, 'StringLike', 'repository', '*/app'],
    [GITHUB, 'StringLike', 'repository_owner', 'acme*'],
    [GITHUB, 'StringEquals', 'sub', `\${${GITHUB}:sub}`],
    [GITHUB, 'StringEquals', 'repository_owner', '${sts:RoleSessionName}'],
    [GITHUB, 'StringNotEquals', 'sub', 'repo:other/app'],
    [GITHUB, 'StringEqualsIfExists', 'enterprise_id', '7'],
    ['gitlab.com', 'StringLike', 'sub', 'project_path:acme*'],
    ['app.terraform.io', 'StringLike', 'sub', 'organization:*:project:web:*'],
    [GOOGLE, 'StringLike', 'email', '*@example.*'],
    [GOOGLE, 'StringLike', 'email', '*@gmail.com'],
    [COGNITO, 'ForAnyValue:StringLike', 'amr', 'authenticated'],
  ])('is refused: %s %s %s %j', async (host, operator, claim, value) => {
    const refusal = trusting(host, { [operator]: { [`${host}:${claim}`]: value } });
    await expect(refusal).rejects.toThrow(`Anyone can get a token of ${host}`);
    expect(role).toBeUndefined();
  });

  test.each([
    [GITHUB, 'sub', 'repo:acme/*'],
    [GITHUB, 'sub', 'repo:acme@123/*'],
    [GITHUB, 'sub', 'repository_owner_id:123:*'],
    [GITHUB, 'job_workflow_ref', 'acme/ci/.github/workflows/*'],
    [GITHUB, 'repository_owner_id', '123'],
    ['gitlab.com', 'sub', 'project_path:acme/*:ref_type:branch:ref:main'],
    ['gitlab.com', 'groups_direct', 'acme/ops'],
    ['app.terraform.io', 'sub', 'organization:acme:*'],
    [GOOGLE, 'email', '*@example.com'],
    ['kubernetes.default.svc', 'kubernetes.io.namespace', 'ops'],
  ])('is accepted without a warning: %s %s %s', async (host, claim, value) => {
    expect((await trusting(host, { StringLike: { [`${host}:${claim}`]: value } })).warnings).toEqual([]);
  });

  test('is refused from the flags too, and is a warning for a private provider', async () => {
    const withPrefix = (host) => create(host, { trust: { provider: host, subjects: ['repo:acme*'] } });
    await expect(withPrefix(GITHUB)).rejects.toThrow('owner in full');
    const { warnings } = await withPrefix(`${GITHUB}/acme`);
    expect(warnings).toEqual([expect.stringContaining('more than one owner')]);
  });

  test('that an earlier release stored admits no one, and the other statements still apply', async () => {
    const sound = { StringLike: { [`${GITHUB}:sub`]: 'repo:acme/*' } };
    await trusting(GITHUB, sound);
    const open = statement(arnOf(GITHUB), { StringEquals: { [`${GITHUB}:aud`]: 'app' } });
    role = { ...role, trustPolicy: policyOf(open, statement(arnOf(GITHUB), sound)) };
    expect([admits('repo:acme/app:ref:main'), admits('repo:other/app:ref:main')]).toEqual([true, false]);
  });
});
