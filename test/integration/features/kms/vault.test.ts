// Keys that a real Vault wraps, with the rights that docs/guide/encryption.md gives to the store.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { VaultTransit } from '../../../../src/features/kms/vault-transit.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { hasVault, TestVault } from '../../../support/vault.ts';
import { until } from '../../../support/until.ts';

const account = '111122223333';
const MANUAL = new URL('../../../../docs/guide/encryption.md', import.meta.url);
const [, policy] = /```hcl\n *(path [^`]*)```/.exec(readFileSync(MANUAL, 'utf8')) ?? [];
let vault;
let isFrozen = false;

(hasVault ? describe : describe.skip)('with a real Vault', () => {
  beforeAll(async () => {
    vault = await TestVault.start();
    await vault.ask('sys/mounts/transit', { type: 'transit' });
    await vault.ask('transit/keys/predastore');
    await vault.ask('sys/policies/acl/predastore', { policy });
    await vault.ask('sys/auth/approle', { type: 'approle' });
    await vault.ask('auth/approle/role/predastore', { token_policies: 'predastore', token_period: '1h' });
  });
  afterAll(() => vault?.close());

  const transitOf = (login, clock, mount = 'transit') => {
    const config = {
      address: vault.address,
      redirectAddresses: [],
      login,
      mount,
      caFile: vault.caFile,
      get timeoutMs() {
        return isFrozen ? 1_000 : 20_000;
      },
    };
    return new VaultTransit(config, {
      refused: { pauseMs: async () => 0, note: async () => undefined },
      clock,
      logger: silentLogger,
      metrics: noMetrics,
      sample: () => undefined,
    });
  };
  async function byToken(options) {
    const { auth } = await vault.ask('auth/token/create', { policies: ['predastore'], ...options });
    const file = await vault.file('token', auth.client_token);
    return { token: auth.client_token, login: { kind: 'token', file } };
  }
  async function nodes(login) {
    const clock = new TestClock();
    const { start, rows } = kmsNodes(transitOf(login, clock), clock);
    const [key] = (await start().answer({ action: 'create', account, alias: 'a', guard: 'predastore' })).keys;
    return { start, clock, key, rows };
  }

  test('an AppRole decrypts keys, also after its token is gone; old data outlives old versions of the Vault key', async () => {
    const { role_id: roleId } = (await vault.ask('auth/approle/role/predastore/role-id', null)).data;
    const { secret_id: secretId } = (await vault.ask('auth/approle/role/predastore/secret-id')).data;
    const secretIdFile = await vault.file('secret-id', secretId);
    const { start, key, rows } = await nodes({ kind: 'approle', mount: 'approle', roleId, secretIdFile });
    const { arn, secret } = await start().choose(account, 'alias/a');
    await vault.ask('transit/keys/predastore/rotate');
    await start().answer({ action: 'rotate', account, key: 'alias/a' });
    await vault.ask('transit/keys/predastore/config', { min_decryption_version: 2 });
    expect(rows.get(key.key_id).secrets).toEqual([1, 2].map(() => expect.stringMatching(/^vault:v2:/)));
    const first = { algorithm: 'aws:kms', key: arn, generation: 1 };
    expect((await start().secretOf(first)).bytes).toEqual(secret.bytes);

    await vault.ask('sys/leases/revoke-prefix/auth/approle/login');
    expect((await start().secretOf(first)).bytes).toEqual(secret.bytes);
  });

  test('a periodic token is renewed; an expired token is not a refusal of the key, but one without permission is', async () => {
    const { token, login } = await byToken({ period: '1h' });
    const clock = new TestClock();
    const transit = transitOf(login, clock);
    const renewed = async () =>
      (await vault.ask('auth/token/lookup', { token })).data.last_renewal_time !== undefined;
    expect(await renewed()).toBe(false);
    transit.start();
    await clock.advance(1);
    let isRenewed = false;
    await until(() => {
      void renewed().then((is) => (isRenewed = is));
      return isRenewed;
    });
    transit.stop();

    const { start, clock: later } = await nodes(login);
    const node = start();
    await vault.ask('auth/token/revoke', { token });
    await expect(node.choose(account, 'alias/a')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await byToken({ policies: ['default'] });
    await later.advance(3_000);
    await expect(node.choose(account, 'alias/a')).rejects.toMatchObject({ code: 'KMS.DisabledException' });
    await byToken({});
    await later.advance(3_000);
    await expect(node.choose(account, 'alias/a')).resolves.toMatchObject({ generation: 1 });
    const elsewhere = { action: 'create', account, alias: 'b', guard: 'other' };
    await expect(node.answer(elsewhere)).rejects.toThrow(/^Vault key other: permission denied$/);
  });

  test('nodes with an old secret id do not lock the role for the others', async () => {
    const { role_id: roleId } = (await vault.ask('auth/approle/role/predastore/role-id', null)).data;
    const { secret_id: secretId } = (await vault.ask('auth/approle/role/predastore/secret-id')).data;
    const clock = new TestClock();
    const nodeWith = async (name, secret) =>
      transitOf(
        { kind: 'approle', mount: 'approle', roleId, secretIdFile: await vault.file(name, secret) },
        clock,
      );
    const wrap = (node) => node.wrap('predastore', Buffer.alloc(32));
    const stale = [await nodeWith('first', 'old'), await nodeWith('second', 'old')];
    for (let minute = 0; minute < 15; minute += 1) {
      for (const node of stale) await expect(wrap(node)).rejects.toThrow('invalid role or secret ID');
      await clock.advance(60_000);
    }
    await expect(wrap(await nodeWith('third', secretId))).resolves.toMatch(/^vault:v/);
    await vault.file('first', secretId);
    await expect(wrap(stale[0])).resolves.toMatch(/^vault:v/);
  });

  test('a deleted transit key is refused, and a missing engine is an outage', async () => {
    const { login } = await byToken({ policies: ['root'] });
    const transit = transitOf(login, new TestClock());
    await expect(transit.unwrap('absent', 'vault:v1:AAAA')).rejects.toMatchObject({ code: 'peer-rejected' });
    expect(transit.problem).toBeUndefined();
    const elsewhere = transitOf(login, new TestClock(), 'unmounted');
    await expect(elsewhere.wrap('predastore', Buffer.alloc(32))).rejects.toMatchObject({
      code: 'peer-unreachable',
    });
    expect(elsewhere.problem).toMatch(/no handler for route/);
  });

  test('a sealed or frozen Vault causes a bounded delay, and is used again when it is back', async () => {
    const { login } = await byToken({});
    const { start, clock } = await nodes(login);
    const node = start();
    await vault.ask('sys/seal');
    const watcher = transitOf(login, new TestClock());
    watcher.start();
    await until(() => watcher.problem === 'Vault is sealed');
    watcher.stop();
    await expect(node.choose(account, 'alias/a')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await vault.unseal();
    vault.signal('SIGSTOP');
    isFrozen = true;
    await clock.advance(3_000);
    await expect(node.choose(account, 'alias/a')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await expect(node.choose(account, undefined)).resolves.toMatchObject({ generation: 1 });
    vault.signal('SIGCONT');
    isFrozen = false;
    await clock.advance(3_000);
    await expect(node.choose(account, 'alias/a')).resolves.toMatchObject({ generation: 1 });
  });
});
