// Which traffic of a login counts as a flood, and how accounts share the requests that a node holds.

import { expect, test } from '@jest/globals';
import { FloodGuard } from '../../../../src/net/bus/logins/floods.ts';
import { LoginQueues } from '../../../../src/net/bus/logins/login-queues.ts';
import { OpenRequests, LOGIN_LIMITS } from '../../../../src/net/bus/rpc/open-requests.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;
const ACCOUNTS = { loud: 'a', sibling: 'a' };

const requestOf = (login, bytes = 0) =>
  `MSG s3.as.${login}.putobject 1 s3.inbox.${login}.r ${bytes}\r\n${'x'.repeat(bytes)}\r\n`;

function setUp() {
  const reported = [];
  const clock = new TestClock();
  const guard = new FloodGuard(
    (user) => ({ user, account: ACCOUNTS[user] ?? user }),
    ({ user }) => reported.push(user),
    clock,
  );
  const queues = new LoginQueues(guard);
  const send = (login, count, bytes = 0) => {
    const message = Buffer.from(requestOf(login, bytes));
    for (let sent = 0; sent < count; sent += 1) queues.add(message);
  };
  const takeAll = () => {
    let text = '';
    for (let batch = queues.take(); batch !== undefined; batch = queues.take()) text += batch.toString();
    return text;
  };
  const decoded = () => [...takeAll().matchAll(/^MSG s3\.as\.(\w+)/gm)].map(([, login]) => login);
  return { clock, guard, queues, reported, send, takeAll, decoded };
}

test('any amount is allowed while the node keeps up', () => {
  const { reported, send, decoded } = setUp();
  for (let round = 0; round < 4; round += 1) {
    send('loud', 15, MIB);
    send('other', 16_384);
    expect(decoded()).toHaveLength(15 + 16_384);
  }
  expect(reported).toEqual([]);
});

test('the first excess message reports the main sender of its account, whose messages are dropped', () => {
  const { reported, send, decoded } = setUp();
  send('loud', 16_383);
  send('other', 1);
  send('sibling', 1);
  expect(reported).toEqual([]);
  send('sibling', 1);
  expect(reported).toEqual(['loud']);
  send('loud', 20_000);
  expect([reported, decoded()]).toEqual([['loud'], ['sibling', 'other', 'sibling']]);
});

test("a request waits for one message of another account's backlog, which is refused", () => {
  const { queues, send, decoded } = setUp();
  send('loud', 1024);
  expect(queues.isCrowded('a')).toBe(false);
  send('loud', 10_000);
  send('other', 1);
  expect([queues.isCrowded('a'), queues.isCrowded('other')]).toEqual([true, false]);
  expect(decoded().indexOf('other')).toBe(1);
});

test('many accounts together are limited too', () => {
  const { reported, send } = setUp();
  send('loud', 15, MIB);
  for (let account = 0; account < 9; account += 1) send(`other${account}`, 13, MIB);
  expect(reported).toEqual(['loud']);
});

test('a reported key is dropped and reported again until it is silent', async () => {
  const { clock, guard, reported, send, decoded } = setUp();
  send('loud', 1);
  guard.dropBacklogOf({ user: 'loud', account: 'a' });
  const counts = [];
  for (const silenceMs of [1_500, 1_500, 2_000]) {
    await clock.advance(silenceMs);
    send('loud', 1);
    counts.push(decoded().length);
  }
  expect([counts, reported]).toEqual([[0, 0, 1], ['loud']]);
});

test('messages are unchanged however the reads divide them, and a PONG follows them', () => {
  const chunk = 'HMSG s3.streams.1.x.loud.1 2 12 27\r\nNATS/1.0\r\n\r\nPONG\r\nMSG a 1 0\r\n';
  const messages = requestOf('loud', 3).repeat(100) + chunk;
  const bytes = Buffer.from(`${messages}PONG\r\nPING\r\n`);
  for (const size of [1, 2, 7, 64, bytes.length]) {
    const { queues, takeAll } = setUp();
    for (let at = 0; at < bytes.length; at += size) queues.add(bytes.subarray(at, at + size));
    expect(takeAll()).toBe(`PING\r\n${messages}PONG\r\n`);
  }
});

test('an account at its limit leaves room for another', () => {
  const held = new OpenRequests({ add: () => undefined }, LOGIN_LIMITS);
  const message = { data: Buffer.alloc(MIB / 2) } as never;
  let count = 0;
  while (held.tryHold(message, false, 'a') !== undefined) count += 1;
  expect(count).toBeLessThan(128);
  expect(held.tryHold(message, false, 'b')).toBeDefined();
});
