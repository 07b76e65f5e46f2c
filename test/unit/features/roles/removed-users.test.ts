// The removal of a user also ends the keys that its sessions created through the admin API.

import { expect, test } from '@jest/globals';
import { userHolder } from '../../../../src/auth/sessions/holders.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { UserRemoval } from '../../../../src/features/keys/user-removal.ts';
import { Revocations } from '../../../../src/features/roles/revocations.ts';

test('the keys of its sessions end, then the sessions of those keys and their keys', async () => {
  const heldBy = (holder, id) => [id, { id, account: '000000000000', holder: userHolder(holder) }];
  const keys = new Map([heldBy('first', 'second'), heldBy('user', 'first'), heldBy('other', 'kept')]);
  const ended = [];
  const accessKeys = {
    catchUp: async () => undefined,
    list: () => [...keys.values()],
    get: (id) => keys.get(id),
    change: async (id) => {
      ended.push(id);
      keys.delete(id);
    },
  };
  const revokedSessions = { addHolder: async (holder) => ended.push(holder) };
  const tables = {
    accessKeys,
    revokedSessions,
    roles: { list: () => [{}] },
    records: () => ({ values: () => [] }),
  };
  await new Revocations(tables, silentLogger).endUser({ id: 'user' });
  expect(ended).toEqual([userHolder('user'), 'first', userHolder('first'), 'second', userHolder('second')]);
});

test('the keys of its service accounts end even if no role session can be revoked', async () => {
  const imported = (id, name) => [
    { id: `user-${id}`, name, iam: { createdBy: `import ${id}` } },
    { id, derived: { user: `user-${id}`, root: `user-${id}`, creators: [], omitted: 0 } },
  ];
  const records = [...imported('ann', 'ann'), ...imported('job', 'ann=job')];
  const keys = new Map(records.map((one) => [one.id, one]));
  const list = () => [...keys.values()];
  const accessKeys = {
    catchUp: async () => undefined,
    list,
    ofAccount: list,
    get: (id) => keys.get(id),
    change: async (id) => void keys.delete(id),
  };
  const tables = {
    accessKeys,
    revokedSessions: { addHolder: () => Promise.reject(new Error('unavailable')) },
    roles: { list: () => [{}] },
  };
  const removal = new UserRemoval(tables, new Revocations(tables, silentLogger), silentLogger);
  await expect(removal.end({}, records[0])).rejects.toThrow('unavailable');
  expect([...keys.keys()]).toEqual(['user-ann', 'user-job']);
});
