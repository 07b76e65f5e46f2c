// The stored count of lost events: its format and concurrent writers.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { LostEvents } from '../../../../src/features/webhooks/lost-events.ts';
import { StatusStore } from '../../../../src/features/webhooks/webhook-status.ts';

function stored(payload) {
  let last = payload && { sequence: 1, payload };
  const values = {
    read: async () => last,
    write: async ({ value, expectedSequence }) => {
      if (expectedSequence !== (last?.sequence ?? 0)) return { kind: 'conflict' };
      last = { sequence: expectedSequence + 1, payload: value };
      return { kind: 'written' };
    },
  };
  return { values, lost: new LostEvents({ values, clock: { nowMs: () => 7 } }) };
}

test('the golden sample still decodes, and its counts continue', async () => {
  const { lost } = stored(readFileSync('test/golden/events/lost-events-v1.json'));
  await lost.add('overflow', 1);
  expect(await lost.read()).toEqual({
    truncated: { count: 4890, lastMs: 1799136000000 },
    overflow: { count: 501, lastMs: 7 },
  });
});

test('a loss beside an acknowledgement is either in its reply or still counted', async () => {
  const { lost } = stored(undefined);
  const [, cleared] = await Promise.all([
    lost.add('overflow', 1),
    lost.acknowledge(),
    lost.add('overflow', 2),
  ]);
  expect((cleared.overflow?.count ?? 0) + ((await lost.read()).overflow?.count ?? 0)).toBe(3);
});

test('a damaged value is a loss until it is acknowledged', async () => {
  const { lost } = stored(Buffer.from('{'));
  expect(await lost.acknowledge()).toMatchObject({ unreadable: { count: 1 } });
  expect(await lost.read()).toEqual({});
});

test('the golden status still has the size of its backlog', async () => {
  const { values } = stored(readFileSync('test/golden/events/webhook-status-v1-waiting.json'));
  const { waiting } = await new StatusStore(values).read('id');
  expect(waiting).toEqual({ events: 2, stream: '2027-01-05T09:00:00.000000001Z' });
});
