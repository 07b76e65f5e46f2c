// The verification of tokens, against a real provider.

import { generateKeyPairSync } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { SignJWT, UnsecuredJWT, decodeJwt } from 'jose';
import { COOLDOWN_MS, FRESH_MS, STALE_MS } from '../../../../src/features/oidc/cached-document.ts';
import { PROVIDER_TIMEOUT_MS } from '../../../../src/features/oidc/provider-http.ts';
import { ACCOUNT, OidcBench } from '../../../support/oidc-bench.ts';
import { TestOidcProvider } from '../../../support/oidc-provider.ts';
import { until } from '../../../support/until.ts';

const provider = new TestOidcProvider({ path: '/realms/test' });
const other = new TestOidcProvider();
const DISCOVERY = '/.well-known/openid-configuration';
const now = () => Math.floor(Date.now() / 1000);
let bench;

const register = (one, settings = { ca: one.ca }) =>
  bench.node.admin.add({ account: ACCOUNT, issuer: one.issuer, audiences: [one.clientId], ...settings });
const change = (settings) => bench.node.admin.set({ account: ACCOUNT, issuer: provider.issuer, ...settings });
const outcomeOf = async (token, account = ACCOUNT, beforeWaiting = undefined) =>
  bench.node.verifyWebIdentity(await token, account, beforeWaiting).then(
    () => 'accepted',
    (error) => error.code,
  );
const answerWith = (wanted, status, body, headers = {}) => {
  provider.intercept = (path, response) => path === wanted && !!response.writeHead(status, headers).end(body);
};
const validClaims = async () => decodeJwt(await provider.sign());

beforeAll(() => Promise.all([provider.start(), other.start()]));
afterAll(() => Promise.all([provider.stop(), other.stop()]));
beforeEach(async () => {
  bench = new OidcBench();
  provider.intercept = () => false;
  provider.requests.length = other.requests.length = 0;
  await register(provider);
});

test('an ID token of the provider is accepted, with the line break of a token file too', async () => {
  const identity = await bench.node.verifyWebIdentity(`${await provider.idToken('bob')}\n`, ACCOUNT);
  expect(identity).toMatchObject({ subject: 'bob', audience: 'predastore', claims: { groups: ['readers'] } });
});

test('a Kubernetes token has a list of audiences, of which the registered one counts', async () => {
  const sub = 'system:serviceaccount:default:backup';
  const token = await provider.sign({
    sub,
    aud: ['https://kubernetes.default.svc', 'predastore'],
    nbf: now(),
  });
  expect(await bench.node.verifyWebIdentity(token, ACCOUNT)).toMatchObject({
    subject: sub,
    audience: 'predastore',
  });
});

test.each([
  [{ azp: 'predastore', aud: 'account' }, 'predastore'],
  [{ azp: 'wiki', aud: ['predastore', 'account'] }, 'wiki'],
])('the audience of a token with %j is its client', async (claims, audience) => {
  expect(await bench.node.verifyWebIdentity(await provider.sign(claims), ACCOUNT)).toMatchObject({
    audience,
  });
});

test("only Google's issuer may lack the scheme", async () => {
  const outcomes = [];
  for (const iss of ['accounts.google.com', 'id.example.org']) {
    await register(
      { ...provider, issuer: `https://${iss}`, clientId: provider.clientId },
      { keys: provider.jwks },
    );
    outcomes.push(await outcomeOf(provider.sign({ iss })));
  }
  expect(outcomes).toEqual(['accepted', 'InvalidIdentityToken']);
});

test('clocks may differ a little', async () => {
  expect(await outcomeOf(provider.sign({ nbf: now() + 20 }))).toBe('accepted');
  expect(await outcomeOf(provider.sign({ exp: now() - 1 }))).toBe('accepted');
});

describe('a bad token is refused without a request to the provider', () => {
  const withSecret = async () =>
    new SignJWT(await validClaims()).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.from(provider.jwks));
  test.each([
    ['expired', () => provider.sign({ exp: now() - 31 }), 'ExpiredTokenException'],
    ['not yet valid', () => provider.sign({ nbf: now() + 120 }), 'InvalidIdentityToken'],
    ['without exp', () => provider.sign({ exp: undefined }), 'InvalidIdentityToken'],
    ['exp as text', () => provider.sign({ exp: String(now() + 60) }), 'InvalidIdentityToken'],
    ['without sub', () => provider.sign({ sub: undefined }), 'InvalidIdentityToken'],
    ['wrong audience', () => provider.sign({ aud: ['predastore2'] }), 'InvalidIdentityToken'],
    ['wrong audience and client', () => provider.sign({ aud: 'a', azp: 'b' }), 'InvalidIdentityToken'],
    ['a list of clients', () => provider.sign({ azp: ['predastore'] }), 'InvalidIdentityToken'],
    ['without audience', () => provider.sign({ aud: undefined }), 'InvalidIdentityToken'],
    ['unregistered issuer', () => other.sign(), 'InvalidIdentityToken'],
    ['issuer with a slash', () => provider.sign({ iss: `${provider.issuer}/` }), 'InvalidIdentityToken'],
    [
      'issuer with http',
      () => provider.sign({ iss: provider.issuer.replace('s:', ':') }),
      'InvalidIdentityToken',
    ],
    ['very long issuer', () => provider.sign({ iss: 'https://' + 'é'.repeat(5000) }), 'InvalidIdentityToken'],
    ['unsigned', async () => new UnsecuredJWT(await validClaims()).encode(), 'InvalidIdentityToken'],
    ['symmetric algorithm', withSecret, 'InvalidIdentityToken'],
    ['not a token', () => 'a.b.c', 'InvalidIdentityToken'],
    ['oversized', () => provider.sign({ filler: 'x'.repeat(20_000) }), 'ValidationError'],
  ])('%s', async (_title, token, code) => {
    expect(await outcomeOf(token())).toBe(code);
    expect([...provider.requests, ...other.requests]).toEqual([]);
  });
});

test('a provider counts only in its own account, and not after its removal', async () => {
  expect(await outcomeOf(provider.sign(), '222222222222')).toBe('InvalidIdentityToken');
  expect(await outcomeOf(provider.sign())).toBe('accepted');
  await bench.node.admin.remove({ account: ACCOUNT, issuer: provider.issuer });
  expect(await outcomeOf(provider.sign())).toBe('InvalidIdentityToken');
});

test('changed claims and keys that the token supplies itself are refused', async () => {
  const [header, , signature] = (await provider.sign()).split('.');
  const [, claims] = (await provider.sign({ sub: 'root' })).split('.');
  expect(await outcomeOf(`${header}.${claims}.${signature}`)).toBe('InvalidIdentityToken');
  await register(other);
  const own = {
    jku: `${other.issuer}/jwks`,
    x5u: `${other.issuer}/jwks`,
    jwk: JSON.parse(other.jwks).keys[0],
  };
  bench.advance(COOLDOWN_MS);
  expect(await outcomeOf(other.sign({ iss: provider.issuer }, own))).toBe('InvalidIdentityToken');
  expect(other.requests).toEqual([]);
});

test('concurrent tokens share one fetch, and unknown key ids cause one more in each cooldown', async () => {
  const flood = async (token) =>
    new Set(await Promise.all(Array.from({ length: 50 }, () => outcomeOf(token))));
  expect(await flood(provider.sign())).toEqual(new Set(['accepted']));
  const unknown = provider.sign({}, { kid: 'unknown' });
  expect(await flood(unknown)).toEqual(new Set(['InvalidIdentityToken']));
  expect(provider.requests).toEqual([DISCOVERY, '/jwks']);
  bench.advance(COOLDOWN_MS);
  await flood(unknown);
  await flood(unknown);
  expect(provider.requests).toEqual([DISCOVERY, '/jwks', '/jwks']);
});

test('a new key works after the cooldown, also for tokens that name no key', async () => {
  const old = await provider.sign();
  expect(await outcomeOf(old)).toBe('accepted');
  for (const header of [{}, { kid: undefined }]) {
    provider.rotateKey();
    bench.advance(COOLDOWN_MS);
    expect(await outcomeOf(provider.sign({}, header))).toBe('accepted');
  }
  expect(await outcomeOf(old)).toBe('accepted');
});

test('a withdrawn key stops working although no token names the new one', async () => {
  const old = await provider.sign();
  expect(await outcomeOf(old)).toBe('accepted');
  provider.rotateKey({ withdraw: true });
  bench.advance(FRESH_MS + 1);
  expect(await outcomeOf(old)).toBe('InvalidIdentityToken');
});

test('known keys work for a limited time while the provider is down, across a change of settings', async () => {
  expect(await outcomeOf(provider.sign())).toBe('accepted');
  provider.intercept = (_path, response) => !!response.destroy();
  await change({ audiences: ['predastore', 'another'] });
  bench.advance(STALE_MS);
  expect(await outcomeOf(provider.sign())).toBe('accepted');
  expect(await outcomeOf(provider.sign({}, { kid: 'new' }))).toBe('IDPCommunicationError');
  bench.advance(COOLDOWN_MS);
  expect(await outcomeOf(provider.sign())).toBe('IDPCommunicationError');
  expect(bench.logged.filter((line) => line.includes('cannot fetch'))).toHaveLength(2);
  provider.intercept = () => false;
  bench.advance(COOLDOWN_MS);
  expect(await outcomeOf(provider.sign())).toBe('accepted');
});

test('a provider that hangs delays only its own tokens, and only a limited number of them', async () => {
  await register(other);
  provider.intercept = () => true;
  const token = await provider.sign();
  let yielded = 0;
  const waiting = Array.from({ length: 257 }, () => outcomeOf(token, ACCOUNT, () => (yielded += 1)));
  await until(async () => provider.requests.length > 0);
  expect(await waiting.pop()).toBe('overloaded');
  expect(yielded).toBe(257);
  expect(await outcomeOf(other.sign())).toBe('accepted');
  bench.advance(PROVIDER_TIMEOUT_MS);
  expect(new Set(await Promise.all(waiting))).toEqual(new Set(['IDPCommunicationError']));
  expect(await outcomeOf(token)).toBe('IDPCommunicationError');
  expect(provider.requests).toEqual([DISCOVERY]);
});

describe('a bad answer of the provider admits no caller, and the test says why', () => {
  const discovery = (more) =>
    JSON.stringify({ issuer: provider.issuer, jwks_uri: `${provider.issuer}/jwks`, ...more });
  test.each([
    ['redirects are not followed', () => answerWith('/jwks', 302, '', { location: `${other.issuer}/jwks` })],
    ['an answer of more than', () => answerWith('/jwks', 200, provider.jwks + ' '.repeat(300_000))],
    ['the key set is not JSON', () => answerWith('/jwks', 200, '<html>')],
    ['names the issuer', () => answerWith(DISCOVERY, 200, discovery({ issuer: other.issuer }))],
    [
      'not an https URL',
      () => answerWith(DISCOVERY, 200, discovery({ jwks_uri: other.issuer.replace('s:', ':') })),
    ],
    ['certificate', () => change({ ca: other.ca })],
  ])('%s', async (reason, arrange: () => unknown) => {
    await arrange();
    expect(await outcomeOf(provider.sign())).toBe('IDPCommunicationError');
    const { ok, checks } = await bench.node.admin.test({ account: ACCOUNT, issuer: provider.issuer });
    expect(ok).toBe(false);
    expect(checks).toContainEqual({ name: 'keys', ok: false, detail: expect.stringContaining(reason) });
    expect(other.requests).toEqual([]);
  });
});

test('without a CA of its own, a provider needs a certificate that the system trusts', async () => {
  await change({ unset: ['ca'] });
  expect(await outcomeOf(provider.sign())).toBe('IDPCommunicationError');
  const folder = await mkdtemp(join(tmpdir(), 'predastore-oidc-'));
  const environment = jest.replaceProperty(process, 'env', { SSL_CERT_FILE: join(folder, 'ca.pem') });
  try {
    await writeFile(join(folder, 'ca.pem'), provider.ca);
    bench.advance(COOLDOWN_MS);
    expect(await outcomeOf(provider.sign())).toBe('accepted');
  } finally {
    environment.restore();
    await rm(folder, { recursive: true });
  }
});

test('a JWKS URL replaces discovery', async () => {
  await change({ jwks_url: `${provider.issuer}/jwks` });
  expect(await outcomeOf(provider.sign())).toBe('accepted');
  expect(provider.requests).toEqual(['/jwks']);
});

test.each([
  ['ES256', generateKeyPairSync('ec', { namedCurve: 'P-256' })],
  ['EdDSA', generateKeyPairSync('ed25519')],
])('a static key set with %s needs no request, and replaces known keys at once', async (alg, pair) => {
  expect(await outcomeOf(provider.sign())).toBe('accepted');
  provider.requests.length = 0;
  await change({ keys: JSON.stringify({ keys: [pair.publicKey.export({ format: 'jwk' })] }), unset: ['ca'] });
  const token = new SignJWT(await validClaims()).setProtectedHeader({ alg }).sign(pair.privateKey);
  expect(await outcomeOf(provider.sign())).toBe('InvalidIdentityToken');
  bench.advance(2 * STALE_MS);
  expect(await outcomeOf(token)).toBe('accepted');
  expect(provider.requests).toEqual([]);
});

describe('a setting that is wrong or would have no effect is refused', () => {
  const keysOf = (key) => JSON.stringify({ keys: [key.export({ format: 'jwk' })] });
  const weak = generateKeyPairSync('rsa', { modulusLength: 1024 });
  test.each([
    ['https URL', () => ({ issuer: 'http://127.0.0.1' })],
    ['without a query', () => ({ issuer: 'https://127.0.0.1/?a' })],
    ['discovery document', () => ({ issuer: `https://127.0.0.1${DISCOVERY}` })],
    ['exists', () => ({ issuer: `${provider.issuer}/` })],
    ['would accept no token', () => ({ audiences: [] })],
    ['not a certificate', () => ({ ca: 'text' })],
    ['JWKS URL must be', () => ({ jwks_url: 'http://127.0.0.1/' })],
    ['JWKS URL has no effect', () => ({ keys: other.jwks, jwks_url: other.issuer })],
    ['CA has no effect', () => ({ keys: other.jwks, ca: other.ca })],
    ['private or symmetric', () => ({ keys: keysOf(weak.privateKey) })],
    ['no signing key', () => ({ keys: keysOf(weak.publicKey) })],
    ['needs a display name', () => ({ console: { client_id: 'console' } })],
  ])('%s', async (message, settings) => {
    await expect(register(other, settings())).rejects.toThrow(message);
    expect(bench.records.size).toBe(1);
  });
});
