// Access keys made while the cluster runs: from what an operator says to what a signed request may do.

import { readFileSync } from 'node:fs';
import { beforeEach, expect, test } from '@jest/globals';
import { AccessKeys } from '../../../src/auth/access-keys.ts';
import { AccessKeyChanges } from '../../../src/cluster/access-key-changes.ts';
import { recordsOfView } from '../../../src/cluster/access-key-records.ts';
import { adminOriginAfter } from '../../../src/cluster/key-lineage.ts';
import { userHolder } from '../../../src/auth/sessions/holders.ts';
import { decodeAccessKey } from '../../../src/metadata/records/record-codec.ts';
import { accessKeyCipher } from '../../../src/cluster/start-identities.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { PUBLISHED_SECRET } from '../../../src/contracts/config/published-key.ts';
import { TestClock } from '../../support/test-clock.ts';

const ACCOUNT = '111122223333';
const READ_PHOTOS = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
});

/** As the metadata keeps them; `behind` is what the view of this node has not heard of yet. */
class MemoryKeys {
  records = new Map();
  behind = new Map();
  get = (id) => this.records.get(id);
  current = async (id) => this.records.get(id) ?? this.behind.get(id);
  hasAccount = (account) => this.list().some((record) => record.account === account);
  count = () => this.records.size;
  catchUp = async () => {};
  list = () => [...this.records.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  add = async (record) => !this.records.has(record.id) && this.records.set(record.id, record) !== undefined;
  change = async (id, changed) => {
    const before = this.records.get(id);
    if (before === undefined) return undefined;
    const after = changed(before);
    if (after === undefined) this.records.delete(id);
    else this.records.set(id, after);
    return after ?? before;
  };
}

let table;
let clock;
let changes;
let keys;
beforeEach(() => {
  table = new MemoryKeys();
  clock = new TestClock({ startMs: 1_000_000 });
  const cipher = accessKeyCipher(Buffer.alloc(32, 1));
  const isConfigured = (id) => id === 'CONFIGURED';
  changes = new AccessKeyChanges({
    rolesOfTenant: () => [],
    endRoleSessions: async () => undefined,
    keys: table,
    cipher,
    isConfigured,
    hasEnded: () => false,
    clock,
    random: systemRandom,
    logger: silentLogger,
  });
  keys = new AccessKeys({
    records: recordsOfView(table),
    cipher,
    nowMs: () => clock.nowMs(),
    logger: silentLogger,
  });
});

test('a new key has its own secret, which is stored encrypted in the metadata', async () => {
  const made = await changes.create({ account: ACCOUNT, name: 'backup' });
  expect(made).toMatchObject({ account: ACCOUNT, name: 'backup', expires: '', limited: false });
  expect(made.secret_access_key).toMatch(/^[\w-]{40}$/);
  expect(JSON.stringify(table.list())).not.toContain(made.secret_access_key);
  expect(JSON.stringify(await changes.list({}))).not.toContain(made.secret_access_key);
  const credential = keys.find(made.access_key_id);
  expect(credential).toMatchObject({ secretAccessKey: made.secret_access_key, accountId: ACCOUNT });
  expect(keys.identityOf(ACCOUNT, credential.principalArn).caller.actsAsAccount).toBe(true);
  expect(keys.identityOf(ACCOUNT, undefined).caller.accountId).toBe(ACCOUNT);
  expect(keys.identityOf('999999999999', credential.principalArn)).toBeUndefined();
  expect(keys.find(made.access_key_id, 'a session token')).toBeUndefined();
});

test('a view that is behind is not trusted with a key whose secret an import can change', async () => {
  const stale = { get: (id) => ({ id, secret: 'old' }), current: async (id) => ({ id, secret: 'new' }) };
  const secretOf = async (id, isBehind) => (await recordsOfView(stale, () => isBehind).find(id)).secret;
  const { access_key_id: own } = await changes.create({ account: ACCOUNT });
  expect(await secretOf('imported', true)).toBe('new');
  expect([await secretOf('imported', false), await secretOf(own, true)]).toEqual(['old', 'old']);
});

test('a policy restricts a key, an expiry ends it, and both can be removed', async () => {
  const expires = new Date(clock.nowMs() + 60_000).toISOString();
  const { access_key_id: id } = await changes.create({ account: ACCOUNT, policy: READ_PHOTOS, expires });
  const arn = keys.find(id).principalArn;
  expect(keys.identityOf(ACCOUNT, arn)).toMatchObject({ caller: { actsAsAccount: false }, policies: [{}] });
  expect((await changes.list({ access_key_id: id })).keys).toMatchObject([{ policy: READ_PHOTOS, expires }]);

  await changes.limit({ access_key_id: id, policy: '' });
  expect(keys.identityOf(ACCOUNT, arn).policies).toBeUndefined();
  clock.skip(60_000);
  expect([keys.find(id), keys.identityOf(ACCOUNT, arn)]).toEqual([undefined, undefined]);
  await changes.limit({ access_key_id: id, expires: '' });
  expect(keys.find(id)).toBeDefined();

  await changes.revoke({ access_key_id: id });
  expect([await keys.find(id), await keys.identityOf(ACCOUNT, arn)]).toEqual([undefined, undefined]);
});

/** The exact texts that earlier versions stored for "buckets a and b, read-only". */
const READ_A_B =
  '{"Effect":"Allow","Action":["s3:Get*","s3:List*"],"Resource":["arn:aws:s3:::a","arn:aws:s3:::a/*","arn:aws:s3:::b","arn:aws:s3:::b/*"]}';
const OF_EARLIER_CLI = `{"Version":"2012-10-17","Statement":[${READ_A_B},{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*"}]}`;
const OF_EARLIER_CONSOLE = `{"Version":"2012-10-17","Statement":${READ_A_B}}`;

test.each([
  ['a scope', { buckets: ['a', 'b'], read_only: true }],
  ['the policy of an earlier CLI', { policy: OF_EARLIER_CLI }],
  ['the policy of an earlier console', { policy: OF_EARLIER_CONSOLE }],
])('a key created with %s keeps the part of its scope that a change omits', async (_what, asked) => {
  const { access_key_id } = await changes.create({ account: ACCOUNT, ...asked });
  const scopeAfter = async (change) => (await changes.limit({ access_key_id, ...change })).scope;
  expect(await scopeAfter({ buckets: ['a', 'b'] })).toMatchObject({ buckets: ['a', 'b'], read_only: true });
  expect(table.get(access_key_id).policy).toBe(OF_EARLIER_CLI);
  expect(await scopeAfter({ buckets: ['a'] })).toMatchObject({ buckets: ['a'], read_only: true });
  expect(await scopeAfter({ read_only: false })).toMatchObject({ buckets: ['a'], read_only: false });
  expect(await scopeAfter({ expires: '' })).toMatchObject({ buckets: ['a'], read_only: false });
  expect(await scopeAfter({ read_only: true })).toMatchObject({ buckets: ['a'], read_only: true });
});

test('the permission to write replicas follows the buckets, and ends when the key becomes read-only', async () => {
  const { access_key_id } = await changes.create({ account: ACCOUNT, replication: true });
  await changes.limit({ access_key_id, buckets: ['a'] });
  expect(JSON.parse(table.get(access_key_id).policy).Statement[2]).toEqual({
    Effect: 'Allow',
    Action: ['s3:ReplicateObject', 's3:ReplicateDelete'],
    Resource: ['arn:aws:s3:::a', 'arn:aws:s3:::a/*'],
  });
  expect((await changes.list({})).keys).toMatchObject([{ scope: { buckets: ['a'], replication: true } }]);
  await changes.limit({ access_key_id, read_only: true });
  expect(table.get(access_key_id).policy).not.toContain('Replicate');
  await expect(changes.limit({ access_key_id, replication: true })).rejects.toThrow(/read-only key/);
});

test('a read-only key of all buckets keeps a policy when it may write again', async () => {
  const { access_key_id } = await changes.create({ account: ACCOUNT, read_only: true });
  expect(await changes.limit({ access_key_id, read_only: false })).toMatchObject({
    limited: true,
    scope: { buckets: ['*'], read_only: false },
  });
  expect(table.get(access_key_id).policy).toContain('s3:ListAllMyBuckets');
});

test.each([READ_PHOTOS, OF_EARLIER_CLI.replace('"Allow","Action":"kms', '"Deny","Action":"kms')])(
  'only a complete scope replaces the custom policy %s',
  async (policy) => {
    const { access_key_id, scope } = await changes.create({ account: ACCOUNT, policy });
    expect(scope).toBeUndefined();
    for (const change of [{ buckets: ['a'] }, { read_only: true }])
      await expect(changes.limit({ access_key_id, ...change })).rejects.toThrow(/custom policy/);
    expect(table.get(access_key_id).policy).toBe(policy);
    await changes.limit({ access_key_id, buckets: ['a', 'b'], read_only: true });
    expect(table.get(access_key_id).policy).toBe(OF_EARLIER_CLI);
  },
);

test('a key that was just created on another node is found', async () => {
  const { access_key_id: id, secret_access_key: secret } = await changes.create({ account: ACCOUNT });
  table.behind = table.records;
  table.records = new Map();
  expect(await keys.find(id)).toMatchObject({ secretAccessKey: secret });
  expect(keys.find('AKIAOFSOMEBODYELSE')).toBeUndefined();
});

test('a record of another cluster, or under the name of another key, is refused', async () => {
  const { access_key_id: id } = await changes.create({ account: ACCOUNT });
  const record = table.get(id);
  table.records.set('PDSKOTHER', { ...record, id: 'PDSKOTHER' });
  expect(keys.find('PDSKOTHER')).toBeUndefined();
  const cipher = accessKeyCipher(Buffer.alloc(32, 2));
  const elsewhere = new AccessKeys({
    records: recordsOfView(table),
    cipher,
    nowMs: () => 0,
    logger: silentLogger,
  });
  expect(elsewhere.find(id)).toBeUndefined();
});

test('lists in pages', async () => {
  for (let number = 0; number < 1001; number += 1) {
    const id = `PDSK${String(number).padStart(4, '0')}`;
    table.records.set(id, { v: 1, id, account: ACCOUNT, name: '', secret: '', created: '' });
  }
  const first = await changes.list({});
  expect([first.keys.length, first.next]).toEqual([1000, 'PDSK0999']);
  expect(await changes.list({ after: first.next })).toMatchObject({
    keys: [{ access_key_id: 'PDSK1000' }],
    next: '',
  });
});

test.each([
  [
    'a key of the configuration',
    { access_key_id: 'CONFIGURED', secret_access_key: 'whatever' },
    /configuration/,
  ],
  ['an id without its secret', { access_key_id: 'MINE' }, /id and its secret/],
  ['a malformed policy', { policy: '[]' }, /JSON/],
  ['a policy beside a scope', { policy: '', read_only: true }, /not both/],
  ['more buckets than fit into a policy', { buckets: Array(500).fill('some-bucket') }, /Name fewer/],
  ['an expiry in the past', { expires: '1970-01-01' }, /no time to come/],
  [
    'a secret of two lines',
    { access_key_id: 'scanner', secret_access_key: 'the secret\na note' },
    /one line/,
  ],
  ['the published secret', { access_key_id: 'MINE', secret_access_key: PUBLISHED_SECRET }, /everybody knows/],
  ['an expiry in a local form', { expires: '02.11.2140' }, /no time to come/],
  ['a malformed expiry', { expires: 'tomorrow' }, /no time to come/],
])('refuses %s', async (_what, asked, words) => {
  await expect(changes.create({ account: ACCOUNT, ...asked })).rejects.toThrow(words);
  expect(table.list()).toEqual([]);
});

test('refuses a duplicate key id, and changes to an unknown key', async () => {
  const asked = { account: ACCOUNT, access_key_id: 'MINE', secret_access_key: 'of old programs' };
  await changes.create(asked);
  await expect(changes.create(asked)).rejects.toThrow(/already/);
  expect(keys.find('MINE').secretAccessKey).toBe('of old programs');
  await expect(changes.revoke({ access_key_id: 'NOBODY' })).rejects.toThrow(/no key NOBODY/);
  await expect(changes.limit({ access_key_id: 'NOBODY' })).rejects.toThrow(/no key NOBODY/);
});

test.each(['allow', 'deny', undefined])(
  'the Effect %s is refused, but a stored one still denies',
  async (Effect) => {
    const policy = JSON.stringify({ Statement: { Effect, Action: 's3:*', Resource: '*' } });
    const { access_key_id } = await changes.create({ account: ACCOUNT });
    await expect(changes.create({ account: ACCOUNT, policy })).rejects.toThrow('Statement 1: Invalid effect');
    await expect(changes.limit({ access_key_id, policy })).rejects.toThrow('Statement 1: Invalid effect');
    await table.change(access_key_id, (record) => ({ ...record, policy }));
    await changes.limit({ access_key_id, expires: '2100-01-01T00:00:00Z' });
    const { policies } = keys.identityOf(ACCOUNT, keys.find(access_key_id).principalArn);
    expect(policies).toMatchObject([{ statements: [{ effect: 'Deny' }] }]);
  },
);

const createdBy = async (id, before = table.get(id)?.adminCreators) =>
  (await changes.create({ account: ACCOUNT }, adminOriginAfter(id, before))).access_key_id;

test('the removal of a key names the end of a long chain whose other keys are gone', async () => {
  const leaked = await createdBy('CONFIGURED');
  const sibling = await createdBy('CONFIGURED');
  let last = await createdBy(leaked);
  for (let count = 0; count < 50; count += 1) {
    const next = await createdBy(last);
    table.records.delete(last);
    last = next;
  }
  expect(table.get(last).adminCreators).toHaveLength(32);
  const ofSession = await createdBy('SESSION', [userHolder(last)]);
  // The second removal finds no record, as after a thief has removed the key.
  for (const _ of [1, 2]) {
    const { keys_to_review: named } = await changes.revoke({ access_key_id: leaked });
    expect(named.sort()).toEqual([last, ofSession].sort());
  }
  await expect(changes.revoke({ access_key_id: 'CONFIGURED' })).rejects.toThrow(sibling);
});

test('the golden key of the admin API is named at the removal of its creator', async () => {
  const key = decodeAccessKey(readFileSync('test/golden/access-keys/admin-created-v1.json'));
  await table.add(key);
  expect((await changes.revoke({ access_key_id: 'PDSKA2B3C4D5E6F7G2H3' })).keys_to_review).toEqual([key.id]);
});
