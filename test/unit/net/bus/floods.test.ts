// Which traffic of a login counts as a flood, and how accounts share the requests that a node holds.

import { expect, test } from '@jest/globals';
import { BacklogMeter } from '../../../../src/net/bus/logins/floods.ts';
import { HeldRequests, LOGIN_LIMITS } from '../../../../src/net/bus/rpc/held-requests.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const MIB = 1024 * 1024;
const [LOUD, SIBLING, OTHER] = [
  { user: 'loud', account: 'a' },
  { user: 'sibling', account: 'a' },
  { user: 'other', account: 'b' },
];

function setUp() {
  const reported = [];
  const clock = new ManualClock();
  let ping;
  const meter = new BacklogMeter(
    () => new Promise((resolve, reject) => (ping = { resolve, reject })),
    ({ user }) => reported.push(user),
    clock,
  );
  const send = (sender, count, bytes = MIB) => {
    for (let sent = 0; sent < count; sent += 1) meter.count(sender, bytes);
  };
  return { clock, meter, reported, send, endPing: async (how) => ping[how]() };
}

test('any amount is allowed while the node keeps up', async () => {
  const { reported, send, endPing } = setUp();
  for (let round = 0; round < 10; round += 1) {
    send(LOUD, 16);
    send(OTHER, 16);
    await endPing('resolve');
  }
  expect(reported).toEqual([]);
});

test('the keys of an account count together, and the main sender is reported', () => {
  const { reported, send } = setUp();
  send(OTHER, 14);
  send(LOUD, 12);
  send(SIBLING, 5);
  expect(reported).toEqual(['loud']);
});

test('empty messages count, and a lost connection forgives nothing', async () => {
  const { reported, send, endPing } = setUp();
  send(LOUD, 10_000, 0);
  await endPing('reject');
  send(LOUD, 10_000, 0);
  expect(reported).toEqual(['loud']);
});

test("a node refuses an account's backlog, drops that of a reported key, and serves the others", async () => {
  const { clock, meter, send, endPing } = setUp();
  const treatments = () => [LOUD, SIBLING, OTHER].map((sender) => meter.count(sender, 0));
  send(LOUD, 1000, 0);
  expect(treatments()).toEqual(['serve', 'serve', 'serve']);
  send(LOUD, 1000, 0);
  expect(treatments()).toEqual(['refuse', 'refuse', 'serve']);
  meter.dropBacklogOf(LOUD);
  await endPing('resolve');
  for (const silenceMs of [1_500, 1_500]) {
    await clock.advance(silenceMs);
    expect(treatments()).toEqual(['drop', 'serve', 'serve']);
  }
  await clock.advance(2_000);
  expect(treatments()).toEqual(['serve', 'serve', 'serve']);
});

test('an account that holds all it can leaves room for another', () => {
  const held = new HeldRequests({ add: () => undefined }, LOGIN_LIMITS);
  const message = { data: Buffer.alloc(MIB / 2) } as never;
  let count = 0;
  while (held.tryHold(message, false, 'a') !== undefined) count += 1;
  expect(count).toBeLessThan(128);
  expect(held.tryHold(message, false, 'b')).toBeDefined();
});
