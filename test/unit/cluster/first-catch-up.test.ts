import { expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { nextTurn, systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { FirstCatchUp } from '../../../src/cluster/health/first-catch-up.ts';
import type { AskNode } from '../../../src/cluster/health/observe.ts';
import { StatusCache } from '../../../src/cluster/health/status-cache.ts';

/** Three nodes that started in the order of their ids. A node without an entry in `missing` is down. */
function probeOf(
  self: number,
  missing: Record<number, number>,
  changing = new Set<number>(),
  startedMs = (id: number) => id,
) {
  let nowMs = 0;
  const statusOf = (id: number) => ({
    ready: true,
    shards_missing: missing[id],
    metadata_changing: changing.has(id),
  });
  const ask = (id: number) => Promise.resolve(id in missing ? statusOf(id) : undefined);
  const clock = Object.assign(Object.create(systemClock) as typeof systemClock, { monotonicMs: () => nowMs });
  const catchUp = new FirstCatchUp({
    self: nodeId(self),
    members: () =>
      [3, 1, 2].map((id) => ({ id: nodeId(id), startedAt: new Date(startedMs(id)).toISOString() })),
    membership: () => undefined,
    statuses: new StatusCache(ask as AskNode, clock),
    clock,
    logger: silentLogger,
  });
  return async () => {
    nowMs += 5_000;
    catchUp.reason();
    await nextTurn();
    return catchUp.reason();
  };
}

test('a node catches up until it has had all its shards once', async () => {
  const missing = { 1: 0, 2: 0, 3: 4 };
  const probe = probeOf(3, missing);
  expect(await probe()).toBe('Node 3 has at least 4 shards to rebuild.');
  missing[3] = 0;
  expect(await probe()).toBeUndefined();
  missing[3] = 1;
  expect(await probe()).toBeUndefined();
});

test('a node that has joined waits until the metadata has grown, and the first node takes requests', async () => {
  const [missing, changing] = [{ 1: 0, 2: 0, 3: 0 }, new Set([1])];
  const [first, third] = [probeOf(1, missing, changing), probeOf(3, missing, changing)];
  expect([await first(), await third()]).toEqual([undefined, 'The metadata members are changing.']);
  changing.clear();
  expect(await third()).toBeUndefined();
  changing.add(1);
  expect(await third()).toBeUndefined();
});

test('when all nodes lack shards, the one that started first takes requests', async () => {
  const reasons = await Promise.all([1, 2, 3].map((id) => probeOf(id, { 1: 1, 2: 1, 3: 1 })()));
  expect(reasons.map((reason) => reason === undefined)).toEqual([true, false, false]);
});

test('no node is held back while another one is down', async () => {
  expect(await probeOf(3, { 1: 0, 3: 4 })()).toBeUndefined();
});

test('nodes that started while the clocks were ahead count as earlier than a restarted one', async () => {
  const startedMs = (id: number) => Date.now() + (id === 3 ? 0 : 3_600_000);
  expect(await probeOf(3, { 1: 0, 2: 0, 3: 4 }, new Set(), startedMs)()).toMatch(/4 shards to rebuild/);
});
