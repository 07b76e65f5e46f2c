// `predastore oidc` and the sign-in API of the console, with a real node and a real provider.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ListBucketsCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { freePort } from '../../support/nats-server.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { httpText, outcomeOf } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(90_000);

const ACCOUNT = TEST_CREDENTIALS.accountId;
const NAME = 'Example Corp';
const provider = new TestOidcProvider({ path: '/realms/test' });
/** What no log may contain. */
const secrets = [provider.clientSecret];
let folder;
let plainPort;
let options;
let cluster;

const oidc = (action, ...flags) =>
  cluster.predastore('oidc', action, provider.issuer, '--account', ACCOUNT, ...flags);
const post = async (operation, request = {}) =>
  JSON.parse(
    await httpText(cluster, undefined, {
      method: 'POST',
      path: `/-/sign-in/${operation}`,
      body: JSON.stringify(request),
    }),
  );

function addProvider() {
  const roles = ['readers=reader', 'writers=writer', 'readers=untrusting', 'readers=missing'];
  return oidc(
    'add',
    ...['--provider-ca', join(folder, 'ca.pem'), '--display-name', NAME, '--client-id', provider.clientId],
    ...['--client-secret-file', join(folder, 'secret'), ...roles.flatMap((one) => ['--group-role', one])],
  );
}

async function signIn(user) {
  const { url, ...attempt } = await post('StartSignIn', { provider: NAME });
  const { pathname: path, search, searchParams } = await provider.login(url, user);
  secrets.push(attempt.code_verifier, searchParams.get('code'));
  expect(await httpText(cluster, undefined, { path, query: search.slice(1) })).toContain('<title>Predastore');
  const reply = await post('FinishSignIn', { provider: NAME, callback: path + search, ...attempt });
  secrets.push(...reply.sessions.flatMap((one) => [one.secret_access_key, one.session_token]));
  return reply;
}

function listBuckets({
  access_key_id: accessKeyId,
  secret_access_key: secretAccessKey,
  session_token: sessionToken,
}) {
  const credentials = { accessKeyId, secretAccessKey, sessionToken };
  return cluster
    .s3(1, 1, credentials)
    .send(new ListBucketsCommand({}))
    .then(
      () => 'ok',
      ({ name }) => name,
    );
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'predastore-sign-in-'));
  await writeFile(join(folder, 'ca.pem'), provider.ca);
  await writeFile(join(folder, 'secret'), provider.clientSecret, { mode: 0o600 });
  const config = `[access_log]\nfile = "${join(folder, 'access.log')}"`;
  plainPort = await freePort();
  options = {
    nodes: 1,
    dataShards: 1,
    parityShards: 0,
    s3: `http_port = ${plainPort}`,
    config,
    logLevel: 'debug',
  };
  [cluster] = await Promise.all([TestCluster.start(options), provider.start()]);
  provider.allowRedirect(`${cluster.endpoint(1)}/-/console/sign-in/example-corp`);
  expect(await addProvider()).toEqual({
    code: 0,
    text: expect.stringContaining('/-/console/sign-in/example-corp'),
  });
  const groups = { provider: provider.issuer, groups: ['readers'] };
  const trusts = {
    reader: groups,
    writer: { provider: provider.issuer, subjects: ['alice'] },
    untrusting: { accounts: [ACCOUNT] },
  };
  for (const [name, trust] of Object.entries(trusts))
    await cluster.ask(1, 'AdminCreateRole', { account: ACCOUNT, name, buckets: ['*'], trust });
}, 120_000);

afterAll(async () => {
  await Promise.all([cluster?.close(), provider.stop()]);
  await rm(folder, { recursive: true, force: true });
});

test('a user gets a working session for each mapped role that trusts the sign-in', async () => {
  expect(await post('ListSignInProviders')).toEqual({ providers: [NAME] });
  const { user, sessions } = await signIn('alice');
  expect([user, sessions.map(({ role }) => role)]).toEqual(['alice', ['reader', 'writer']]);
  expect(await listBuckets(sessions[0])).toBe('ok');
  expect((await signIn('bob')).sessions.map(({ role }) => role)).toEqual(['reader']);
  await expect(signIn('carol')).rejects.toThrow('none of your groups is mapped to a role');
});

test('the test names the roles that cannot work, and passes once the mapping is corrected', async () => {
  expect(await oidc('test')).toEqual({
    code: 1,
    text: expect.stringMatching(/FAILED +roles .*untrusting, missing/),
  });
  expect((await oidc('set', '--group-role', 'readers=reader')).code).toBe(0);
  expect(await oidc('test')).toEqual({ code: 0, text: expect.stringMatching(/ok +client/) });
  const { text } = await cluster.predastore('oidc', 'list');
  expect(text).toContain('predastore, with a secret');
  expect(text).not.toContain(provider.clientSecret);
});

test('the body cannot choose the redirect URI, and bad bodies are refused', async () => {
  const { url } = await post('StartSignIn', { provider: NAME, console_origin: 'https://127.0.0.2' });
  expect(new URL(url).searchParams.get('redirect_uri')).toBe(
    `${cluster.endpoint(1)}/-/console/sign-in/example-corp`,
  );
  expect(await outcomeOf(post('StartSignIn', { provider: 'Unknown' }))).toBe('InvalidRequest');
  expect(await outcomeOf(post('StartSignIn', { provider: 'x'.repeat(70_000) }))).toBe(
    'MaxMessageLengthExceeded',
  );
  expect(await outcomeOf(post('FinishSignIn', { provider: NAME }))).toBe('ValidationError');
  expect(await outcomeOf(post('AdminListOidcProviders'))).toBe('MethodNotAllowed');
});

test('sign-in is refused over plain HTTP and over NATS', async () => {
  const plain = await fetch(`http://127.0.0.1:${plainPort}/-/sign-in/ListSignInProviders`, {
    method: 'POST',
  });
  expect(await plain.text()).toContain('over HTTPS only');
  await expect(cluster.ask(1, 'ListSignInProviders')).rejects.toThrow('Only the console');
});

test('removing the provider ends its sessions, and adding it again does not revive them', async () => {
  const [session] = (await signIn('bob')).sessions;
  expect(await listBuckets(session)).toBe('ok');
  expect((await oidc('remove')).code).toBe(0);
  expect(await listBuckets(session)).toBe('AccessDenied');
  expect((await addProvider()).code).toBe(0);
  expect(await listBuckets(session)).toBe('AccessDenied');
  expect(await listBuckets((await signIn('bob')).sessions[0])).toBe('ok');
});

test('no log has a code, a token or a secret', async () => {
  const accessLog = () => readFile(join(folder, 'access.log'), 'utf8');
  await outcomeOf(httpText(cluster, undefined, { path: '/last-request' }));
  await until(async () => (await accessLog()).includes('last-request'));
  const written = (await accessLog()) + (await cluster.log(1));
  expect(written).toContain('FinishSignIn');
  // Every JSON Web Token begins with the last one.
  expect([...secrets, 'eyJhbGci'].filter((secret) => written.includes(secret))).toEqual([]);
});

test('[s3] console = false disables sign-in', async () => {
  await cluster.stop(1);
  await cluster.reconfigure({ ...options, s3: 'console = false' });
  await cluster.restart(1);
  await expect(post('ListSignInProviders')).rejects.toThrow('does not serve the console');
  await expect(post('StartSignIn', { provider: NAME })).rejects.toThrow('does not serve the console');
});
