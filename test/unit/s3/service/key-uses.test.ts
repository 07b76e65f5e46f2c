// When access keys were last used: in memory, between nodes and in the metadata.

import { expect, test } from '@jest/globals';
import { keyUseGroupOf } from '../../../../src/contracts/iam.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { KeyUses } from '../../../../src/features/iam/key-uses.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import { timeOf } from '../../../support/open-gate.ts';

const ACCOUNT = '111122223333';
const PERIOD_MS = 600_000;
const arnOf = (id) => `arn:aws:iam::${ACCOUNT}:user/${id}`;

function twoNodes() {
  const [clock, records, listeners] = [new TestClock(), new Map(), new Map()];
  const state = { writes: 0, isAvailable: true, keys: new Set(['KEY']) };
  const table = {
    read: async (group) => records.get(group),
    change: async (group, changed) => {
      if (!state.isAvailable) throw new Error('no quorum');
      state.writes += 1;
      records.set(group, changed(records.get(group)));
    },
  };
  const connection = {
    subscribe: (subject, { onMessage }) => {
      listeners.set(subject, onMessage);
      return { unsubscribe: () => listeners.delete(subject) };
    },
    ask: (subject, payload) =>
      new Promise((resolve) =>
        listeners.get(subject)({ data: Buffer.from(payload), respond: (text) => resolve(Buffer.from(text)) }),
      ),
  };
  const [one, two] = [1, 2].map((self) => {
    const uses = new KeyUses({
      ...{ table, connection, self, clock, nodes: () => [1, 2], logger: silentLogger },
      time: timeOf(clock),
      arnOfKey: (id) => (state.keys.has(id) ? arnOf(id) : undefined),
    });
    const { GetObject } = uses.tracking({ GetObject: () => undefined });
    return {
      request: (id = 'KEY', more = {}) =>
        void GetObject({ context: { principalArn: arnOf(id), isVerified: true, ...more } }),
      lastMs: async (id = 'KEY') => (await uses.lastUseOf(ACCOUNT, id))?.atMs,
      stop: () => uses.stop(),
    };
  });
  clock.skip(1000);
  return { one, two, clock, state, records };
}

test('many requests cause one write, and other nodes know of them before and after it', async () => {
  const { one, two, clock, state } = twoNodes();
  for (let count = 0; count < 1000; count += 1) one.request();
  expect([await two.lastMs(), state.writes]).toEqual([1000, 0]);
  await clock.advance(3 * PERIOD_MS);
  one.stop();
  expect([await two.lastMs(), state.writes, clock.pending]).toEqual([1000, 1, 0]);
});

test('sessions and unsigned headers are no use of a key, and foreign principals are not stored', async () => {
  const { one, clock, state } = twoNodes();
  one.request('KEY', { sessionToken: 'token' });
  one.request('KEY', { isVerified: false });
  one.request('of-spinifex');
  await clock.advance(PERIOD_MS);
  expect([await one.lastMs(), state.writes, clock.pending]).toEqual([undefined, 0, 0]);
});

test('a use stays in memory until the metadata is available', async () => {
  const { one, two, clock, state } = twoNodes();
  state.isAvailable = false;
  one.request();
  await clock.advance(PERIOD_MS);
  expect([await two.lastMs(), state.writes]).toEqual([1000, 0]);
  two.request();
  two.request();
  state.isAvailable = true;
  await clock.advance(PERIOD_MS);
  expect([await one.lastMs(), state.writes]).toEqual([1000 + PERIOD_MS, 2]);
});

test('a write drops the keys of its group that no longer exist', async () => {
  const { one, clock, records } = twoNodes();
  const group = keyUseGroupOf('KEY');
  records.set(group, { v: 1, uses: { REVOKED: { atMs: 1, service: 's3' } } });
  one.request();
  await clock.advance(PERIOD_MS);
  expect(records.get(group).uses).toEqual({ KEY: { atMs: 1000, service: 's3' } });
});

test('a use that was stored while the clock was ahead does not hide later ones', async () => {
  const { one, two, clock } = twoNodes();
  clock.nowMs = () => 365 * DAY_MS;
  one.request();
  await clock.advance(PERIOD_MS);
  delete clock.nowMs;
  two.request();
  expect(await one.lastMs()).toBe(1000 + PERIOD_MS);
  await clock.advance(PERIOD_MS);
  expect(await one.lastMs()).toBe(1000 + PERIOD_MS);
});
