import { randomBytes } from 'node:crypto';
import { afterEach, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { untilNamesAreCurrent } from '../../../src/tools/cli/container/peers/current-names.ts';
import { foundOrJoin } from '../../../src/tools/cli/container/peers/found-or-join.ts';
import { openPeerPoll } from '../../../src/tools/cli/container/peers/peer-poll.ts';
import { reserveNetwork } from '../../support/reservations.ts';

const KEY = randomBytes(32);
const NETWORK = reserveNetwork();
const peers = [1, 2, 3].map((last) => `${NETWORK}.${last}`);
const [FIRST, SECOND, THIRD] = peers as [string, string, string];
const closers: (() => Promise<void>)[] = [];

const groupOf = (address: string) => ({ address, peers, port: 18_443 });
const pollOf = (address: string, key = KEY) =>
  openPeerPoll(groupOf(address), key, { clock: systemClock, random: systemRandom });

async function emptyPeer(address: string, key = KEY) {
  closers.push(await (await pollOf(address, key)).answer(() => 'waiting'));
}

/** Each pause takes a minute of its time, and the third one ends the wait. */
function impatientRuntime(events: string[]) {
  let pauses = 0;
  const sleep = () => ((pauses += 1) < 3 ? Promise.resolve() : Promise.reject(new Error('still waiting')));
  const clock = { nowMs: Date.now, after: systemClock.after, sleep, monotonicMs: () => pauses * 60_000 };
  const warn = (_: string, fields?: object) => void events.push((fields as { reason: string }).reason);
  return { clock, logger: Object.assign(Object.create(silentLogger) as typeof silentLogger, { warn }) };
}

async function decide(address: string, failures = 0) {
  const events: string[] = [];
  const actions = {
    found: () => Promise.resolve(void events.push('found')),
    join: (hosts: readonly string[]) =>
      failures-- > 0
        ? Promise.reject(new PredastoreError('peer-unreachable', 'no leader'))
        : Promise.resolve(void events.push(`join ${hosts.join()}`)),
  };
  await foundOrJoin(groupOf(address), await pollOf(address), actions, impatientRuntime(events)).catch(
    (error: Error) => events.push(error.message),
  );
  return events;
}

afterEach(() => Promise.all(closers.splice(0).map((close) => close())));

test('the first peer creates the cluster when all others report empty volumes', async () => {
  await Promise.all([emptyPeer(SECOND), emptyPeer(THIRD)]);
  expect(await decide(FIRST)).toEqual(['found']);
});

test('no other peer ever creates it', async () => {
  await Promise.all([emptyPeer(FIRST), emptyPeer(THIRD)]);
  expect((await decide(SECOND)).slice(-2)).toEqual([`${FIRST} creates the cluster`, 'still waiting']);
});

test('the first peer waits for a silent one, which may hold the cluster', async () => {
  await emptyPeer(SECOND);
  expect((await decide(FIRST)).slice(-2)).toEqual([
    expect.stringContaining(`no answer from ${THIRD}.`),
    'still waiting',
  ]);
});

test('the first peer joins, and keeps trying, if anything but an empty peer of its cluster answers', async () => {
  await Promise.all([emptyPeer(SECOND), emptyPeer(THIRD, randomBytes(32))]);
  expect(await decide(FIRST, 1)).toEqual([`cannot join through ${THIRD}: no leader`, `join ${THIRD}`]);
});

test('a peer lets the one before it join first, but not forever', async () => {
  await Promise.all([emptyPeer(FIRST, randomBytes(32)), emptyPeer(SECOND)]);
  expect(await decide(THIRD)).toEqual([`${SECOND} joins first`, `join ${FIRST}`]);
});

test('a start waits for a limited time while the name of a peer leads to this container', async () => {
  const events: string[] = [];
  const group = { address: 'localhost', peers: ['localhost', '127.0.0.1', '::1'], port: 0 };
  await untilNamesAreCurrent(group, impatientRuntime(events));
  expect(events).toEqual([expect.stringMatching(/still resolves to/)]);
});
