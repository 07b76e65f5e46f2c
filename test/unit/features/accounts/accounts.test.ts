// How accounts get their ids, and the stored form of their names.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { ACCOUNT_NAMES, NO_NAMES, withName } from '../../../../src/features/accounts/account-names.ts';
import { Accounts } from '../../../../src/features/accounts/accounts.ts';

const GOLDEN = readFileSync('test/golden/accounts/accounts-v1.json');
const FIRST_ID = 100_000_000_000;
const idOf = (number) => String(FIRST_ID + number);

/** The random source proposes the ids of `numbers` in turn. */
function accountsWith({ numbers = [], spinifex = () => undefined }) {
  let stored;
  const table = { get: () => stored, change: async (_name, edit) => void (stored = await edit(stored)) };
  const listing = (...ids) => ({ list: () => ids.map((number) => ({ account: idOf(number) })) });
  const usage = {
    catchUp: async () => {},
    buckets: listing(2).list,
    deletedBuckets: listing(3).list,
    quotaOf: (account) => (account === idOf(4) ? {} : undefined),
  };
  const metadata = {
    ...{ records: () => table, room: { require: () => {} }, usage },
    ...{ accessKeys: listing(5), roles: listing(6), providers: listing(7), kmsKeys: listing(8) },
  };
  const node = {
    config: { credentials: [{ accountId: idOf(1) }] },
    identities: { identities: { identityOf: spinifex } },
    keys: { userKeys: { hasEnded: () => false } },
    metadata,
  };
  const bytes = (count) => {
    const buffer = Buffer.alloc(count);
    buffer.writeUIntBE(numbers.shift(), 0, count);
    return buffer;
  };
  const clock = { nowMs: () => Date.parse('2027-01-31T09:00:00Z') };
  return { accounts: new Accounts(node, { clock, random: { bytes }, logger: silentLogger }), table };
}

test('a new account skips the ids that are in use here or in Spinifex, and deleted ones', async () => {
  const spinifex = async (account) => (account === idOf(9) ? 'suspended' : undefined);
  const { accounts } = accountsWith({
    numbers: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 10, 11, 10, 11, 12],
    spinifex,
  });
  const created = async (name) => (await accounts.create({ name })).account;
  expect([await created('first'), await created('second')]).toEqual([idOf(10), idOf(11)]);
  await accounts.delete({ account: idOf(10) });
  expect([await created('first'), await created('first')]).toEqual([idOf(12), idOf(12)]);
});

test.each([1, 2, 3, 5, 6, 7, 8])('account %d owns something, and is not deleted', async (number) => {
  const { accounts } = accountsWith({});
  await accounts.create({ name: 'used', account: idOf(number) });
  await expect(accounts.delete({ account: idOf(number) })).rejects.toMatchObject({ code: 'DeleteConflict' });
});

test('nothing is stored while Spinifex cannot answer', async () => {
  const unreachable = { numbers: [10], spinifex: () => Promise.reject(new Error('unavailable')) };
  const { accounts, table } = accountsWith(unreachable);
  await expect(accounts.create({ name: 'acme' })).rejects.toThrow('unavailable');
  expect(table.get()).toBeUndefined();
});

test('the record is that of the golden sample', async () => {
  const { accounts, table } = accountsWith({});
  await accounts.create({ name: 'gone', account: '271828182845' });
  await accounts.create({ name: 'acme', account: '481516234200' });
  await accounts.delete({ account: '271828182845' });
  expect(ACCOUNT_NAMES.decode(GOLDEN)).toEqual(table.get());
});

test('the number of names is limited', () => {
  const entryOf = (number) => ({ account: idOf(number), name: `name-${number}`, created: '' });
  const full = { ...NO_NAMES, accounts: Array.from({ length: 1000 }, (_, number) => entryOf(number)) };
  expect(() => withName(full, entryOf(1000), false)).toThrow('1000 accounts');
  expect(withName(full, { ...entryOf(0), name: 'renamed' }, true).accounts).toHaveLength(1000);
});
