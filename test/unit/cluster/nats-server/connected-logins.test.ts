// The limits on the logins of one NATS server, and the reasons for which they are disconnected.

import { expect, test } from '@jest/globals';
import { ConnectedLogins } from '../../../../src/cluster/nats-server/logins/connected-logins.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;
const CHECK = { user: 'key', password: 'secret' };

function setUp(check = async (logins) => logins.map(() => ({ account: 'a' }))) {
  const clock = new TestClock();
  const open = new Set();
  const traffic = new Map();
  const routes = { N: [], M: [], node: [] };
  const stateOf = (cid) => ({ subscriptions: 1, sent: 0, received: 0, unread: 0, ...traffic.get(cid) });
  const server = {
    id: 'N',
    listConnections:
      async () =>
      ({ cid }) =>
        open.has(cid) ? stateOf(cid) : undefined,
    listNodeConnections: async () => routes.node,
    listRoutes: async (id) => routes[id] ?? [],
    disconnect: ({ cid }) => void open.delete(cid),
  };
  const report = (flood) => logins.lockOut(flood);
  const logins = new ConnectedLogins({ server, check, report, clock, logger: silentLogger });
  const add = (cid, account = 'a', user = 'key') => (
    open.add(cid),
    logins.add({ server: 'N', cid }, account, { ...CHECK, user })
  );
  return { clock, open, add, logins, traffic, routes };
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

test('the address of a key is listed for a minute after its connection has closed', async () => {
  const { clock, add, logins } = setUp();
  logins.add({ server: 'N', cid: 1 }, 'a', { ...CHECK, address: '192.0.2.1' });
  await clock.advance(2_000);
  await clock.advance(58_000);
  expect([logins.addressesOf('key'), logins.addressesOf('other')]).toEqual([['192.0.2.1'], []]);
  await clock.advance(2_000);
  expect(logins.addressesOf('key')).toEqual([]);
  add(2);
  expect(logins.addressesOf('key')).toBeUndefined();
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

test('a flood locks out its key, a second key its account, and a repetition lasts longer', async () => {
  const { clock, open, add, logins } = setUp();
  for (const [index, user] of ['first', 'second', 'third'].entries()) add(index + 1, 'a', user);
  add(4, 'b', 'other');
  const first = { user: 'first', account: 'a', reason: '' };
  logins.lockOut(first);
  logins.lockOut(first);
  expect([...open]).toEqual([2, 3, 4]);
  logins.lockOut({ ...first, user: 'second' });
  expect([...open]).toEqual([4]);
  await clock.advance(5_000);
  expect(logins.isLockedOut(first)).toBe(false);
  logins.lockOut(first);
  await clock.advance(9_999);
  expect([logins.isLockedOut(first), logins.isLockedOut({ ...first, user: 'third' })]).toEqual([true, false]);
});

test.each([
  ['sent', 'N', 'M'],
  ['sent', 'node', ''],
  ['received', 'M', 'N'],
])(
  'a backlog on a route disconnects the account that %s it (from %s), and no other',
  async (direction, from, to) => {
    const { clock, open, add, traffic, routes } = setUp();
    add(1, 'a', 'loud');
    add(2, 'b', 'quiet');
    let receivedBytes = 0;
    const readWith = async (pendingMib, loudMib) => {
      receivedBytes += MIB;
      routes.N = [{ id: 'N 1', to: 'M', pendingBytes: 0, receivedBytes }];
      routes[from] = [{ id: `${from} 1`, to, pendingBytes: pendingMib * MIB, receivedBytes }];
      traffic.set(1, { [direction]: loudMib * MIB }).set(2, { [direction]: receivedBytes });
      await clock.advance(500);
      return [...open];
    };
    expect(await readWith(50, 0)).toEqual([1, 2]);
    expect(await readWith(30, 100)).toEqual([1, 2]);
    expect(await readWith(60, 200)).toEqual([2]);
  },
);

test('a login that leaves its messages unread is disconnected, also if it spreads them', async () => {
  const { clock, open, add, traffic } = setUp();
  const unreadMib = { a: [49], b: [40, 40], c: [40, 40, 40, 40, 40, 40, 40] };
  for (const [account, sizes] of Object.entries(unreadMib)) {
    for (const size of sizes) {
      traffic.set(open.size, { unread: size * MIB });
      add(open.size, account, account);
    }
  }
  await clock.advance(2_000);
  expect([...open]).toEqual([1, 2]);
});
