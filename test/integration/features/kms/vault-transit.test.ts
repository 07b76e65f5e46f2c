// KMS keys that Vault wraps, against a mock that follows Vault's API documentation.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { VAULT_WAITING_MAX } from '../../../../src/base/core/limits.ts';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../../src/net/pki/s3-authority.ts';
import { RefusedSecret } from '../../../../src/features/kms/refused-secret.ts';
import { VaultTransit } from '../../../../src/features/kms/vault-transit.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

const account = '111122223333';
const TOKEN = 'hvs.test';
const master = randomBytes(32);
const directory = mkdtempSync(join(tmpdir(), 'predastore-vault-'));
let mood = 'well';
let questions = 0;
let tokens = new Set();
let logins = 0;
let redirectTo = '';
/** The status and the body that a proxy sends instead of asking Vault, by path. */
let proxyAnswer;
/** Every request: the port, the path, and the token. */
let seen = [];

function transitAnswer(path, { plaintext, ciphertext }) {
  const [action, name] = path.split('/').slice(-2);
  const nonce = Buffer.alloc(16, name);
  if (action === 'encrypt') {
    const text = createCipheriv('aes-256-ctr', master, nonce).update(plaintext, 'base64').toString('base64');
    return { ciphertext: `vault:v1:${text}`, key_version: 1 };
  }
  const decipher = createDecipheriv('aes-256-ctr', master, nonce);
  return { plaintext: decipher.update(ciphertext.slice(9), 'base64').toString('base64') };
}

function answerTo({ url, headers }, body) {
  if (url.includes('/sys/health'))
    return mood === 'sealed' ? [503, { sealed: true }] : [200, { sealed: false }];
  if (!url.endsWith('-self')) questions += 1;
  if (mood === 'sealed') return [503, { errors: ['Vault is sealed'] }];
  if (url.endsWith('/login')) {
    logins += 1;
    if (mood === 'refusing logins') return [400, { errors: ['invalid role or secret ID'] }];
    if (mood === 'locked') return [403, { errors: ['permission denied'] }];
    tokens.add(`hvs.${logins}`);
    return [200, { auth: { client_token: `hvs.${logins}`, lease_duration: 86_400 } }];
  }
  if (!tokens.has(headers['x-vault-token']))
    return [
      403,
      { errors: mood === 'old version' ? ['permission denied'] : ['permission denied', 'invalid token'] },
    ];
  if (url.endsWith('-self')) return [200, { data: { ttl: 86_400 }, auth: { lease_duration: 86_400 } }];
  if (mood === 'denying') return [403, { errors: ['permission denied'] }];
  return [200, { data: transitAnswer(url, JSON.parse(body)) }];
}

function serve(request, response) {
  void textOf(request).then((body) => {
    seen.push({ port: request.socket.localPort, path: request.url, token: request.headers['x-vault-token'] });
    const own = proxyAnswer?.(request.url);
    if (own !== undefined) return void response.writeHead(own[0]).end(own[1]);
    const [status, document] = answerTo(request, body);
    if (mood !== 'silent') response.writeHead(status).end(JSON.stringify(document));
  });
}

function redirect(request, response) {
  request.resume();
  response.writeHead(307, { location: `${redirectTo}${request.url}` }).end();
}

const servers = [];
async function listen(server, scheme) {
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return `${scheme}://127.0.0.1:${server.address().port}`;
}

const secretFile = join(directory, 'secret');
const appRole = { kind: 'approle', mount: 'approle', roleId: 'role', secretIdFile: secretFile };
let address;
let transit;

/** Clients with the same `home` stand for the starts of one node. */
function transitWith(
  settings = {},
  sample,
  { home = mkdtempSync(join(directory, 'node-')), clock = new TestClock() } = {},
) {
  const login = { kind: 'token', file: secretFile };
  const config = { address, redirectAddresses: [], login, mount: 'transit', timeoutMs: 5_000, ...settings };
  const gauges = new Map();
  const runtime = { clock, logger: silentLogger };
  const refused = new RefusedSecret({ ...runtime, directory: home });
  const metrics = { gauge: (name) => ({ set: (value) => gauges.set(name, value) }) };
  return {
    client: new VaultTransit(config, { ...runtime, refused, metrics, sample: () => sample }),
    clock,
    gauges,
  };
}

beforeAll(async () => {
  address = await listen(createServer(serve), 'http');
  writeFileSync(secretFile, `${TOKEN}\n`, { mode: 0o600 });
  transit = transitWith().client;
});
beforeEach(() => {
  [mood, tokens, logins, seen] = ['well', new Set([TOKEN]), 0, []];
  proxyAnswer = undefined;
});
afterAll(() => {
  for (const server of servers) {
    server.closeAllConnections();
    server.close();
  }
  rmSync(directory, { recursive: true });
});

test('a key that Vault encrypts works on every node, and is refreshed before the cached answer expires', async () => {
  const { start, clock, rows } = kmsNodes(transit);
  const [key] = (await start().answer({ action: 'create', account, alias: 'a', guard: 'tenant' })).keys;
  expect(key.guard).toBe('tenant');
  expect(rows.get(key.key_id).secrets).toEqual([expect.stringMatching(/^vault:v1:/)]);
  const node = start();
  questions = 0;
  const chosen = await Promise.all([1, 2, 3].map(() => node.choose(account, 'alias/a')));
  const { arn, generation, secret } = chosen[0];
  expect((await start().secretOf({ algorithm: 'aws:kms', key: arn, generation })).bytes).toEqual(
    secret.bytes,
  );
  expect(questions).toBe(2);
  // In use all the time, through minutes without Vault: no request fails.
  await clock.advance(151_000);
  mood = 'sealed';
  for (let minute = 0; minute < 2; minute += 1) {
    await node.choose(account, 'alias/a');
    await until(() => questions === 3 + minute);
    await clock.advance(60_000);
  }
  mood = 'well';
  await node.choose(account, 'alias/a');
  await until(() => questions === 5);
  await clock.advance(100_000);
  await expect(node.choose(account, 'alias/a')).resolves.toMatchObject({ generation: 1 });
  expect(questions).toBe(5);
});

test('a key that Vault revokes stops working within minutes; without Vault its keys fail in time, and others keep working', async () => {
  const { start, clock } = kmsNodes(transit);
  const node = start();
  const [{ arn }] = (await node.answer({ action: 'create', account, alias: 'a', guard: 'tenant' })).keys;
  await node.choose(account, 'alias/a');
  mood = 'denying';
  await clock.advance(301_000);
  const refused = { code: 'KMS.DisabledException', message: expect.stringContaining(arn) };
  await expect(node.choose(account, 'alias/a')).rejects.toMatchObject(refused);
  for (const trouble of ['silent', 'sealed']) {
    mood = trouble;
    await clock.advance(3_000);
    const failed = { code: 'ServiceUnavailable', message: expect.stringContaining(arn) };
    await expect(node.choose(account, 'alias/a')).rejects.toMatchObject(failed);
    await expect(node.choose(account, undefined)).resolves.toMatchObject({ generation: 1 });
  }
  await expect(node.answer({ action: 'rotate', account, key: 'alias/a' })).rejects.toThrow(
    /Vault key tenant: Vault is sealed/,
  );
});

test('while Vault is silent, only some concurrent requests wait for it, and later ones fail at once', async () => {
  const { start, clock } = kmsNodes(transit);
  await start().answer({ action: 'create', account, alias: 'a', guard: 'tenant' });
  const node = start();
  mood = 'silent';
  questions = 0;
  let isOver = false;
  const many = Array.from({ length: VAULT_WAITING_MAX }, () => node.choose(account, 'alias/a'));
  const all = Promise.allSettled(many).then(() => (isOver = true));
  const next = node.choose(account, 'alias/a');
  const failed = { code: 'ServiceUnavailable' };
  await Promise.all([expect(next).rejects.toMatchObject(failed), clock.advance(250)]);
  expect(isOver).toBe(false);
  await all;
  await expect(node.choose(account, 'alias/a')).rejects.toMatchObject(failed);
  expect(questions).toBe(1);
});

test('a policy that refuses, and a login that is refused, do not cause a login for every try', async () => {
  const { client, clock } = transitWith({ login: appRole });
  const tries = () => Promise.allSettled(Array.from({ length: 5 }, () => client.wrap('tenant', master)));
  mood = 'denying';
  for (let round = 0; round < 10; round += 1) {
    for (const { reason } of await tries()) expect(reason).toMatchObject({ code: 'peer-rejected' });
    await clock.advance(3_000);
  }
  expect(logins).toBe(2);

  mood = 'refusing logins';
  const refused = transitWith({ login: appRole }).client;
  for (let round = 0; round < 3; round += 1) await expect(refused.wrap('tenant', master)).rejects.toThrow();
  expect([logins, refused.problem]).toEqual([3, expect.stringContaining('invalid role or secret ID')]);
});

test.each(['well', 'old version'])('a revoked token costs one login and no failure (%s)', async (version) => {
  const { client } = transitWith({ login: appRole });
  mood = version;
  const wrapped = await client.wrap('tenant', master);
  tokens.clear();
  const secrets = await Promise.all([1, 2, 3].map(() => client.unwrap('tenant', wrapped)));
  expect(secrets).toEqual([master, master, master]);
  expect(logins).toBe(2);
});

const SAMPLE = { vaultKey: 'tenant', wrapped: `vault:v1:${master.toString('base64')}` };
const answering = (status, text) => () => (proxyAnswer = () => [status, text]);
const OUTAGES = {
  '404 from a proxy': answering(404, '404 page not found\n'),
  '400 from a proxy': answering(400, '<html>Bad Request</html>'),
  '403 from a proxy': answering(403, '{"message":"Forbidden"}'),
  'errors in another format': answering(400, '{"errors":[{"code":"no-route"}]}'),
  'a login page': answering(200, '<html>Sign in</html>'),
  'another JSON service': answering(200, '{}'),
  'an ended token': () => tokens.clear(),
  'an ended token at OpenBao': () => {
    tokens.clear();
    mood = 'old version';
  },
};
const OUTAGES_OF_REQUESTS = {
  ...OUTAGES,
  'a missing engine': answering(404, '{"errors":["no handler for route"]}'),
};

/** Runs the periodic checks until `condition` holds. */
const checkUntil = (clock, condition) =>
  until(async () => {
    await clock.advance(15_000);
    return condition();
  });

test.each(Object.keys(OUTAGES_OF_REQUESTS))('%s is an outage, and refuses no key', async (outage) => {
  const { client, gauges } = transitWith();
  const { start } = kmsNodes(client);
  await start().answer({ action: 'create', account, alias: 'a', guard: 'tenant' });
  OUTAGES_OF_REQUESTS[outage]();
  await expect(start().choose(account, 'alias/a')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  expect([client.problem, gauges.get('predastore_vault_up')]).toEqual([expect.any(String), 0]);
});

test.each(Object.keys(OUTAGES))('%s is reported without a client, and so is its end', async (outage) => {
  const { client, clock } = transitWith({}, SAMPLE);
  client.start();
  await checkUntil(clock, () => client.problem === undefined);
  expect(seen.filter(({ path }) => path.includes('/transit/'))).toEqual([]);
  OUTAGES[outage]();
  await checkUntil(clock, () => client.problem !== undefined);
  [mood, tokens, proxyAnswer] = ['well', new Set([TOKEN]), undefined];
  await checkUntil(clock, () => client.problem === undefined);
  client.stop();
});

test('a proxy that passes only the transit engine is no outage', async () => {
  proxyAnswer = (path) => (path.includes('/transit/') ? undefined : [404, 'not found']);
  const { client, clock } = transitWith({}, SAMPLE);
  client.start();
  await checkUntil(clock, () => client.problem !== 'it has not been checked yet');
  client.stop();
  expect([client.problem, questions > 0]).toEqual([undefined, true]);
});

test('a refused secret id is an outage, and is repeated only after an hour or when its file changes', async () => {
  const secretIdFile = join(directory, 'secret-id');
  writeFileSync(secretIdFile, 'old', { mode: 0o600 });
  const { client, clock } = transitWith({ login: { ...appRole, secretIdFile } });
  const fails = () =>
    expect(client.wrap('tenant', master)).rejects.toMatchObject({ code: 'peer-unreachable' });
  mood = 'refusing logins';
  for (let minute = 0; minute < 90; minute += 1) {
    await fails();
    await clock.advance(60_000);
  }
  expect(logins).toBe(2);

  writeFileSync(secretIdFile, 'new');
  mood = 'locked';
  await fails();
  expect([logins, client.problem]).toEqual([3, expect.stringContaining('locked the role')]);
  mood = 'well';
  await clock.advance(10_000);
  await expect(client.wrap('tenant', master)).resolves.toMatch(/^vault:v1:/);
});

test('30 restarts with a refused secret id cause few logins', async () => {
  const secretIdFile = join(directory, 'secret-id');
  writeFileSync(secretIdFile, 'old', { mode: 0o600 });
  const node = { home: mkdtempSync(join(directory, 'node-')), clock: new TestClock() };
  const restart = () =>
    transitWith({ login: { ...appRole, secretIdFile } }, undefined, node).client.wrap('tenant', master);
  mood = 'refusing logins';
  for (let minute = 0; minute < 30; minute += 1) {
    await expect(restart()).rejects.toMatchObject({ code: 'peer-unreachable' });
    await node.clock.advance(60_000);
  }
  expect(logins).toBe(2);
  mood = 'well';
  writeFileSync(secretIdFile, 'new');
  await expect(restart()).resolves.toMatch(/^vault:v1:/);
});

test('the sample of a refusal is readable, and a wrong clock does not prolong its pause', async () => {
  const pauseAt = (nowMs) =>
    new RefusedSecret({ directory: 'test/golden/vault-refusal-v1', clock: { nowMs: () => nowMs } }).pauseMs(
      'role',
      'old',
    );
  expect(await Promise.all([1_800_000_060_000, 0].map(pauseAt))).toEqual([19 * 60_000, 0]);
});

test('the path of the address and the AppRole mount are used', async () => {
  const { client } = transitWith({
    address: `${address}/vault/`,
    login: { ...appRole, mount: 'edge/roles' },
  });
  await client.wrap('tenant', master);
  expect(seen.map(({ path }) => path)).toEqual([
    '/vault/v1/auth/edge/roles/login',
    '/vault/v1/transit/encrypt/tenant',
  ]);
});

test('a sealed or silent Vault is reported without any request for a key, and so is its return', async () => {
  const { client, clock, gauges } = transitWith({ login: appRole, timeoutMs: 500 });
  expect(client.problem).toBe('it has not been checked yet');
  client.start();
  const moods = [['well'], ['sealed', /^Vault is sealed$/], ['silent', /no answer within/], ['well']];
  for (const [next, problem] of moods) {
    mood = next;
    await until(async () => {
      await clock.advance(15_000);
      return problem === undefined ? client.problem === undefined : problem.test(client.problem);
    });
    expect(gauges.get('predastore_vault_up')).toBe(Number(problem === undefined));
  }
  client.stop();
  expect(seen.filter(({ token }) => token !== undefined)).toEqual([]);
});

test('a redirect of a standby is followed only to a configured HTTPS address', async () => {
  const authority = await openS3Authority(master);
  const request = { directory, hosts: [], authority, clock: systemClock, random: systemRandom };
  const { caFile, certFile, keyFile } = await ensureCertificates(request);
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const standby = await listen(createTlsServer(tls, redirect), 'https');
  const active = await listen(createTlsServer(tls, serve), 'https');
  const wrap = (redirectAddresses) =>
    transitWith({ address: standby, caFile, redirectAddresses }).client.wrap('tenant', master);
  const refusal = { code: 'peer-unreachable', message: expect.stringContaining('redirect_addresses') };

  redirectTo = active;
  await expect(wrap([])).rejects.toMatchObject(refusal);
  redirectTo = address;
  await expect(wrap([address, active])).rejects.toMatchObject(refusal);
  redirectTo = standby;
  await expect(wrap([active])).rejects.toThrow('keep redirecting');
  expect(seen).toEqual([]);

  redirectTo = active;
  await expect(wrap([active])).resolves.toMatch(/^vault:v1:/);
  expect(seen).toEqual([
    { port: Number(new URL(active).port), path: '/v1/transit/encrypt/tenant', token: TOKEN },
  ]);
});
