// The authorization code flow of the console, against a real provider.

import { inspect } from 'node:util';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { PROVIDER_TIMEOUT_MS } from '../../../../src/features/oidc/provider-http.ts';
import { ACCOUNT, OidcBench } from '../../../support/oidc-bench.ts';
import { TestOidcProvider } from '../../../support/oidc-provider.ts';
import { until } from '../../../support/until.ts';

const provider = new TestOidcProvider();
const userInfoOnly = new TestOidcProvider({ groupsInIdToken: false });
const ORIGIN = 'https://127.0.0.1:8443';
const ROLES = [
  { group: 'writers', role: 'writer' },
  { group: 'readers', role: 'reader' },
  { group: 'writers', role: 'reader' },
];
let bench;

const register = (one, name) =>
  bench.node.admin.add({
    account: ACCOUNT,
    issuer: one.issuer,
    ca: one.ca,
    console: { name, client_id: one.clientId, client_secret: one.clientSecret, roles: ROLES },
  });
const change = (settings) => bench.node.admin.set({ account: ACCOUNT, issuer: provider.issuer, ...settings });
const runChecks = async () =>
  (await bench.node.admin.test({ account: ACCOUNT, issuer: provider.issuer })).checks;

/** Returns the request that the browser would finish the sign-in with. */
async function logIn(user, one = provider, name = 'Example Corp') {
  const request = { provider: name, console_origin: ORIGIN };
  const { url, ...attempt } = await bench.node.signIn.start(request);
  const { pathname, search } = await one.login(url, user);
  return { ...request, ...attempt, callback: pathname + search };
}

beforeAll(async () => {
  await Promise.all([provider.start(), userInfoOnly.start()]);
  provider.allowRedirect(`${ORIGIN}/-/console/sign-in/example-corp`);
  userInfoOnly.allowRedirect(`${ORIGIN}/-/console/sign-in/z%C3%BCrich`);
});
afterAll(() => Promise.all([provider.stop(), userInfoOnly.stop()]));
beforeEach(async () => {
  bench = new OidcBench();
  provider.intercept = () => false;
  await register(provider, 'Example Corp');
});

test.each([
  ['alice', ['reader', 'writer']],
  ['bob', ['reader']],
  ['carol', []],
])('another node finishes the sign-in of %s, and maps the groups to roles', async (user, roles) => {
  const signedIn = await bench.newNode().signIn.finish(await logIn(user));
  expect(signedIn).toMatchObject({ name: user, roles, identity: { subject: user } });
});

test('groups that the ID token lacks come from userinfo', async () => {
  await register(userInfoOnly, 'Zürich');
  const { roles, identity } = await bench.node.signIn.finish(await logIn('bob', userInfoOnly, 'Zürich'));
  expect([roles, identity.claims.groups]).toEqual([['reader'], ['readers']]);
});

test('dots select a nested groups claim', async () => {
  await change({
    console: { groups_claim: 'realm_access.roles', roles: [{ group: 'role of bob', role: 'bobs' }] },
  });
  expect((await bench.node.signIn.finish(await logIn('bob'))).roles).toEqual(['bobs']);
});

test('a client without a secret works, and so does a claim that is not a list', async () => {
  const roles = [{ group: 'bob@example.org', role: 'bobs' }];
  await change({
    console: { client_id: provider.publicClientId, groups_claim: 'email', roles },
    unset: ['client_secret'],
  });
  expect((await bench.node.signIn.finish(await logIn('bob'))).roles).toEqual(['bobs']);
});

test("the console's ID token is not a workload's token unless its audience is registered", async () => {
  await expect(bench.node.verifyWebIdentity(await provider.idToken(), ACCOUNT)).rejects.toThrow('audience');
});

test.each([
  ['state', 'InvalidRequest'],
  ['nonce', 'InvalidIdentityToken'],
  ['code_verifier', 'InvalidIdentityToken'],
])('a wrong %s is refused, and neither the error nor the log has a secret', async (member, code) => {
  const request = await logIn('alice');
  const error = await bench.node.signIn.finish({ ...request, [member]: 'x'.repeat(43) }).catch((one) => one);
  expect(error.code).toBe(code);
  const written = inspect([error, bench.logged], { depth: null });
  const authorizationCode = new URL(request.callback, ORIGIN).searchParams.get('code');
  for (const secret of [authorizationCode, provider.clientSecret, 'eyJ', 'alice'])
    expect(written).not.toContain(secret);
});

test('the two URLs of a sign-in do not suffice to finish it at a provider that ignores PKCE', async () => {
  const request = { provider: 'Example Corp', console_origin: ORIGIN };
  const { url, ...attempt } = await bench.node.signIn.start(request);
  const { pathname, search } = await provider.login(url, 'alice');
  // This provider enforces PKCE, so the right verifier stands in for one that is not checked.
  const nonce = new URL(url).searchParams.get('nonce');
  const finishing = bench.node.signIn.finish({ ...request, ...attempt, nonce, callback: pathname + search });
  await expect(finishing).rejects.toMatchObject({ code: 'InvalidIdentityToken' });
});

test('a code works once', async () => {
  const request = await logIn('alice');
  await bench.node.signIn.finish(request);
  await expect(bench.node.signIn.finish(request)).rejects.toThrow('invalid or used');
});

test('a cancelled login is reported', async () => {
  await expect(bench.node.signIn.finish(await logIn(undefined))).rejects.toThrow('(access_denied)');
});

test('the code of one provider is never sent to another', async () => {
  await register(userInfoOnly, 'Zürich');
  const request = await logIn('alice');
  // Many providers do not name themselves in the response.
  const callback = request.callback.replace(/&iss=[^&]*/, '');
  userInfoOnly.requests.length = 0;
  await expect(bench.node.signIn.finish({ ...request, callback, provider: 'Zürich' })).rejects.toThrow(
    'another sign-in or provider',
  );
  expect(userInfoOnly.requests).toEqual([]);
});

test("the ID token must be signed with one of the provider's keys", async () => {
  await change({ keys: userInfoOnly.jwks });
  await expect(bench.node.signIn.finish(await logIn('alice'))).rejects.toThrow('no key for the token');
});

test('the browser is sent only to an https URL', async () => {
  const document = JSON.stringify({ issuer: provider.issuer, authorization_endpoint: 'javascript:void(0)' });
  provider.intercept = (_path, response) => !!response.end(document);
  await expect(logIn('alice')).rejects.toMatchObject({ code: 'IDPCommunicationError' });
});

test('a token endpoint that hangs gets a limited number of requests, and the log one warning', async () => {
  const request = await logIn('alice');
  let held = 0;
  provider.intercept = (path) => path === '/token' && (held += 1) > 0;
  const outcomes = Array.from({ length: 73 }, () =>
    bench.node.signIn.finish(request).catch(({ code }) => code),
  );
  expect(await outcomes.at(-1)).toBe('overloaded');
  await until(async () => held === 8);
  bench.advance(PROVIDER_TIMEOUT_MS);
  expect((await Promise.all(outcomes)).filter((code) => code === 'IDPCommunicationError')).toHaveLength(8);
  // The logger of a node merges equal lines.
  expect(new Set(bench.logged.filter((line) => line.includes('no answer within 5 s'))).size).toBe(1);
});

test('only display names are public, they are unique, and the secret is stored encrypted', async () => {
  await expect(register(userInfoOnly, 'example-corp')).rejects.toThrow('similar display name');
  expect(await bench.node.signIn.list()).toEqual({ providers: ['Example Corp'] });
  const visible = JSON.stringify([await bench.node.admin.list({}), [...bench.records], bench.logged]);
  expect(visible).not.toContain(provider.clientSecret);
  await change({ audiences: ['workloads'], unset: ['console'] });
  expect(await bench.node.signIn.list()).toEqual({ providers: [] });
});

test('the test of a provider finds a wrong client secret and roles that do not trust it', async () => {
  const Principal = { Federated: (await change({})).arn };
  const Statement = { Effect: 'Allow', Principal, Action: 'sts:AssumeRoleWithWebIdentity' };
  const trustPolicy = JSON.stringify({ Version: '2012-10-17', Statement });
  bench.roles.push({ account: ACCOUNT, name: 'reader', trustPolicy });
  await change({ console: { client_secret: 'wrong' } });
  expect((await runChecks()).filter(({ ok }) => !ok)).toEqual([
    { name: 'client', ok: false, detail: 'the provider answered invalid_client' },
    { name: 'roles', ok: false, detail: expect.stringMatching(/: writer$/) },
  ]);
  bench.roles.push({ account: ACCOUNT, name: 'writer', trustPolicy });
  await change({ console: { client_secret: provider.clientSecret } });
  expect((await runChecks()).map(({ ok }) => ok)).toEqual([true, true, true, true]);
});
