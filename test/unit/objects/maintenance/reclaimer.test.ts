// On a busy node, every step of the reclaimer takes as long as one of a request, and many requests run at once.

import { expect, test } from '@jest/globals';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { noMetrics as metrics } from '../../../../src/base/platform/metrics.ts';
import { startReclaimer } from '../../../../src/objects/maintenance/reclaimer.ts';
import { until } from '../../../support/until.ts';

/** Runs a reclaimer that never looks twice by its interval, until `left` entries remain. */
async function reclaim({ entries, left = 0, undeletable = undefined }) {
  const queue = new Map(
    Array.from({ length: entries }, (_, id) => [id, { id, blob: { write: id, nodes: [1] } }]),
  );
  const confirming = { now: 0, most: 0 };
  const metadata = {
    reclaimable: async (_graceMs, limit) => [...queue.values()].slice(0, limit),
    pins: { pinnedAmong: async () => [] },
    confirmUnused: async (keys) => {
      confirming.most = Math.max(confirming.most, (confirming.now += keys.length));
      await clock.sleep(5);
      confirming.now -= keys.length;
      return keys;
    },
    reclaimed: async (ids) => ids.forEach((id) => queue.delete(id)),
  };
  const remove = async (_node, keys) => {
    if (keys.some(({ writeId }) => writeId === undeletable)) throw new Error('injected');
    return keys.length;
  };
  const timing = { graceMs: 0, intervalMs: 1e9, clock };
  const reclaimer = startReclaimer({ self: 1, metadata, shards: { remove }, ...timing, logger, metrics });
  await until(async () => queue.size <= left).finally(() => reclaimer.stop());
  return { queue, atOnce: confirming.most };
}

test('a backlog is reclaimed without a pause, and thousands of shards share each wait', async () => {
  expect((await reclaim({ entries: 20_000 })).atOnce).toBe(8_000);
});

test('a batch whose deletion fails stays in the queue, and the others leave it', async () => {
  const { queue } = await reclaim({ entries: 2_000, left: 500, undeletable: 700 });
  expect([queue.size, queue.has(700)]).toEqual([500, true]);
});
