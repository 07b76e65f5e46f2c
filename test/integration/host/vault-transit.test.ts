// Keys that an outside service guards: the exchanges are those of Vault's documentation of its transit engine.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { KEY_GUARD_WAITING_MAX } from '../../../src/core/limits.ts';
import { VaultTransit } from '../../../src/kms/vault-transit.ts';
import { silentLogger } from '../../../src/platform/log.ts';
import { eventually } from '../../support/bus-fixture.ts';
import { kmsNodes } from '../../support/kms-nodes.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const account = '111122223333';
const TOKEN = 'hvs.test';
const master = randomBytes(32);
const directory = mkdtempSync(join(tmpdir(), 'predastore-vault-'));
let mood = 'well';
let questions = 0;

/** `POST /v1/transit/encrypt/:name` and `decrypt/:name`. */
const vault = createServer((request, response) => {
  void json(request).then(({ plaintext, ciphertext }) => {
    questions += 1;
    const answer = (status, document) => response.writeHead(status).end(JSON.stringify(document));
    if (mood === 'silent') return;
    if (mood === 'sealed') return answer(503, { errors: ['Vault is sealed'] });
    if (mood === 'denying' || request.headers['x-vault-token'] !== TOKEN)
      return answer(403, { errors: ['permission denied'] });
    const [, , , action, name] = request.url.split('/');
    const nonce = Buffer.alloc(16, name);
    if (action === 'encrypt') {
      const cipher = createCipheriv('aes-256-ctr', master, nonce);
      const text = cipher.update(plaintext, 'base64', 'base64');
      return answer(200, { data: { ciphertext: `vault:v1:${text}`, key_version: 1 } });
    }
    const decipher = createDecipheriv('aes-256-ctr', master, nonce);
    return answer(200, { data: { plaintext: decipher.update(ciphertext.slice(9), 'base64', 'base64') } });
  });
});
let guard;

beforeAll(async () => {
  vault.listen(0, '127.0.0.1');
  await once(vault, 'listening');
  const tokenFile = join(directory, 'token');
  writeFileSync(tokenFile, `${TOKEN}\n`, { mode: 0o600 });
  const address = `http://127.0.0.1:${vault.address().port}`;
  const config = { address, login: { kind: 'token', file: tokenFile }, mount: 'transit', timeoutMs: 300 };
  guard = new VaultTransit(config, new ManualClock(), silentLogger);
});
beforeEach(() => {
  mood = 'well';
});
afterAll(() => {
  vault.closeAllConnections();
  vault.close();
  rmSync(directory, { recursive: true });
});

test('a key that Vault seals opens on every node, and is asked for before the answer is old', async () => {
  const { start, clock, rows } = kmsNodes(guard);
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
  // In use all the time, through minutes without Vault: nobody notices.
  await clock.advance(151_000);
  mood = 'sealed';
  for (let minute = 0; minute < 2; minute += 1) {
    await node.choose(account, 'alias/a');
    await eventually(() => questions === 3 + minute);
    await clock.advance(60_000);
  }
  mood = 'well';
  await node.choose(account, 'alias/a');
  await eventually(() => questions === 5);
  await clock.advance(100_000);
  await expect(node.choose(account, 'alias/a')).resolves.toMatchObject({ generation: 1 });
  expect(questions).toBe(5);
});

test('what Vault takes away is closed within minutes; without Vault its keys fail in time, and others go on', async () => {
  const { start, clock } = kmsNodes(guard);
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
    /key tenant of the key service: Vault is sealed/,
  );
});

test('while Vault is silent, many requests do not all wait for it, and the next ones not at all', async () => {
  const { start, clock } = kmsNodes(guard);
  await start().answer({ action: 'create', account, alias: 'a', guard: 'tenant' });
  const node = start();
  mood = 'silent';
  questions = 0;
  let isOver = false;
  const many = Array.from({ length: KEY_GUARD_WAITING_MAX }, () => node.choose(account, 'alias/a'));
  const all = Promise.allSettled(many).then(() => (isOver = true));
  const next = node.choose(account, 'alias/a');
  const failed = { code: 'ServiceUnavailable' };
  await Promise.all([expect(next).rejects.toMatchObject(failed), clock.advance(250)]);
  expect(isOver).toBe(false);
  await all;
  await expect(node.choose(account, 'alias/a')).rejects.toMatchObject(failed);
  expect(questions).toBe(1);
});
