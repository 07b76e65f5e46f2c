// The limits on the logins of one NATS server, and their end when no node can confirm them.

import { expect, test } from '@jest/globals';
import { ConnectedLogins } from '../../../src/nats-server/logins/connected-logins.ts';
import { silentLogger } from '../../../src/platform/log.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const CHECK = { user: 'key', password: 'secret' };

function setUp(check = async (logins) => logins.map(() => ({ account: 'a' }))) {
  const clock = new ManualClock();
  const open = new Set();
  const server = {
    listConnections: async () => (connection) => (open.has(connection.cid) ? 1 : undefined),
    disconnect: ({ cid }) => void open.delete(cid),
  };
  const logins = new ConnectedLogins({ server, check, clock, log: silentLogger });
  const add = (cid, account = 'a') => (open.add(cid), logins.add({ server: 'N', cid }, account, CHECK));
  return { clock, open, add };
}

test('an account has at most 512 connections, and closed ones make room', async () => {
  const { clock, open, add } = setUp();
  for (let cid = 0; cid < 512; cid += 1) expect(add(cid)).toBeUndefined();
  expect(add(600)).toMatch(/already has 512 connections/);
  expect(add(601, 'b')).toBeUndefined();
  open.delete(0);
  await clock.advance(2_000);
  expect(add(602)).toBeUndefined();
});

test('a connection logs in once', () => {
  const { add } = setUp();
  expect([add(1), add(1)]).toEqual([undefined, 'the connection has logged in already']);
});

test('a login survives a short outage of the nodes, but not a long one', async () => {
  const { clock, open, add } = setUp(() => Promise.reject(new Error('no responders')));
  add(1);
  for (let round = 0; round < 7; round += 1) await clock.advance(2_000);
  expect(open.has(1)).toBe(true);
  await clock.advance(2_000);
  expect(open.has(1)).toBe(false);
});
