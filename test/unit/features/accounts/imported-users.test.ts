// AdminImportUser with a table that fails after any number of writes, and beside a node of 0.4.0.

import { randomBytes } from 'node:crypto';
import { expect, jest, test } from '@jest/globals';
import { sumOf, withoutExplicitDenies } from '../../../../src/auth/policy/inline-sum.ts';
import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../../src/base/platform/random.ts';
import { KEY_CACHE_MS } from '../../../../src/cluster/access-key-records.ts';
import { withStatus } from '../../../../src/cluster/key-removal.ts';
import { PUBLISHED_SECRET } from '../../../../src/contracts/config/published-key.ts';
import { ImportedUsers } from '../../../../src/features/accounts/imported-users.ts';
import { namesParent, suffixedName } from '../../../../src/features/keys/service-accounts.ts';
import { allow, policyOf } from '../../../support/tenants/policies.ts';

const account = '111122223333';
const userOf = (action, more) => ({ name: 'app', is_active: true, policy: policyOf(allow(action)), ...more });
const FIRST = userOf('s3:GetObject', { secret_access_key: 'first-secret' });
const SECOND = userOf('s3:PutObject', {
  secret_access_key: 'later-secret',
  expires: '2099-01-01T00:00:00.000Z',
});

function bench() {
  const records = new Map();
  const limit = { writes: Infinity };
  const write = (record) => {
    if ((limit.writes -= 1) < 0) throw new Error('interrupted');
    records.set(record.id, record);
    return record;
  };
  const keys = {
    catchUp: async () => {},
    get: (id) => records.get(id),
    count: () => records.size,
    ofAccount: () => [...records.values()],
    add: async (record) => !records.has(record.id) && write(record) === record,
    change: async (id, changed) => (records.has(id) ? write(changed(records.get(id))) : undefined),
  };
  const cipher = new SecretCipher(randomBytes(32));
  const iam = {
    keys,
    random,
    logger,
    requireCapacity: () => {},
    buckets: () => [],
    removal: { wasRemoved: () => false, forget: async () => {} },
  };
  const service = { nowMs: () => 0, identities: { identityOf: () => undefined } };
  const clock = { sleep: async (_delayMs) => {} };
  const endRolesOf = jest.fn(async () => []);
  const users = new ImportedUsers({
    keys,
    cipher,
    iam,
    service,
    clock,
    revocations: { endRolesOf, revokeCreatedBy: async () => [] },
    logger,
    credentials: { find: () => undefined },
  });
  /** The secret that works, and what it may do. */
  const usable = () => {
    const key = records.get('app');
    if (key === undefined || key.status !== undefined) return undefined;
    const { policy, expires } = records.get(key.derived.user);
    return { ...FIRST, secret_access_key: cipher.decrypt('app', key.secret), policy, expires };
  };
  const put = (user, flags = {}) => users.put({ account, access_key_id: 'app', user, ...flags });
  return { clock, endRolesOf, limit, usable, put, records, cipher };
}

test.each([
  ['creation', undefined, 4],
  ['change', FIRST, 3],
])(
  'an interrupted %s pairs no secret with other rights, and a repetition completes it',
  async (_, before, steps) => {
    for (let writes = 0; writes < steps; writes += 1) {
      const { limit, usable, put } = bench();
      if (before !== undefined) await put(before);
      limit.writes = writes;
      await expect(put(SECOND)).rejects.toThrow('interrupted');
      expect(usable()).toEqual(writes === 0 ? before : undefined);
      limit.writes = Infinity;
      await put(SECOND);
      expect(usable()).toEqual(SECOND);
      limit.writes = 0;
      expect((await put(SECOND)).outcome).toBe('unchanged');
    }
  },
);

test.each([
  ['has another secret', SECOND],
  ['is disabled', { ...FIRST, is_active: false }],
  ['has left the source', undefined],
])('a repetition ends the role sessions of a key that %s', async (_, wanted) => {
  const { endRolesOf, put, usable } = bench();
  await put(FIRST);
  endRolesOf.mockRejectedValueOnce(new Error('interrupted'));
  await expect(put(wanted)).rejects.toThrow('interrupted');
  await put(wanted, { dry_run: true });
  expect([usable(), endRolesOf.mock.calls.length]).toEqual([undefined, 1]);
  await put(wanted);
  expect(endRolesOf).toHaveBeenCalledTimes(2);
});

test('a repetition keeps the role sessions of a user that was given another key', async () => {
  const { endRolesOf, put, records } = bench();
  await put(FIRST);
  await put(undefined);
  records.set('other', { ...withStatus(records.get('app'), undefined), id: 'other' });
  await put(undefined);
  expect(endRolesOf).toHaveBeenCalledTimes(1);
});

test('a key is inactive while a gateway may have its old secret, and stays so if it is turned off then', async () => {
  const { clock, usable, put, records } = bench();
  await put(FIRST);
  const seen = [];
  clock.sleep = async (delayMs) => {
    seen.push(usable(), delayMs > KEY_CACHE_MS);
    records.set('app', withStatus(records.get('app'), 'inactive'));
  };
  await put(SECOND);
  expect([...seen, usable()]).toEqual([undefined, true, undefined]);
});

test.each([
  [{}, { secret_access_key: 'another-secret' }, true],
  [{}, { is_active: false }, true],
  [{}, { expires: '2030-01-01T00:00:00Z' }, true],
  [{}, { policy: SECOND.policy }, false],
  [{ is_active: false }, {}, false],
  [{ expires: '2020-01-01T00:00:00Z' }, {}, false],
  [{ expires: '2020-01-01T00:00:00Z' }, { expires: '2030-01-01T00:00:00Z' }, false],
])('a change from %j to %j adds no access: %j', async (before, after, expected) => {
  const { put } = bench();
  await put({ ...FIRST, ...before });
  expect((await put({ ...FIRST, ...after }, { dry_run: true })).adds_no_access).toBe(expected);
});

test.each([3, 60, 128])('the name of a service account tells its parent of %i characters', (length) => {
  const parent = 'p'.repeat(length);
  for (const name of [`${parent}=job-key`.slice(0, 64), suffixedName(`${parent}=job-key`, 'job-key')])
    expect([parent, 'pp', parent.toUpperCase()].map((one) => namesParent(name, 'job-key', one))).toEqual([
      true,
      false,
      false,
    ]);
  expect(namesParent(suffixedName(`${parent}2`, `${parent}2`), `${parent}2`, parent)).toBe(false);
});

test('a document with explicit denials, from below cluster version 5, gives way to the inline policies', () => {
  const Statement = [{ Effect: 'Allow', Action: 's3:GetObject', Resource: '*' }];
  const policies = [{ name: 'own', document: JSON.stringify({ Version: '2012-10-17', Statement }) }];
  const stored = '{"Id":"for-cluster-version-4","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}';
  expect(withoutExplicitDenies(stored, policies)).toBe(sumOf(policies));
  expect(withoutExplicitDenies('{}', policies)).toBe('{}');
});

test('the published secret is refused, and nothing is stored', async () => {
  const { put, records } = bench();
  await expect(put({ ...FIRST, secret_access_key: PUBLISHED_SECRET })).rejects.toThrow('everybody knows');
  expect(records.size).toBe(0);
});
