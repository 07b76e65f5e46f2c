// The nodes are asked for their status only while the metrics are read, and no scrape shows an old verdict.

import { expect, test } from '@jest/globals';
import { HealthMonitor } from '../../../../src/cluster/health/health-monitor.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { StatusCache } from '../../../../src/cluster/health/status-cache.ts';

const STATUS = {
  state: 'Leader',
  ready: true,
  parity_shards: 0,
  lowest_parity: 0,
  metadata_replicas: 1,
  metadata_replicas_following: 1,
  metadata_nodes: [1],
  repairs_owed: 0,
  shards_missing: 0,
  ring_epoch: 1,
  caught_up: true,
};

test('rounds run only while the metrics are scraped, and a late round leaves the verdict unknown', async () => {
  const [clock, metrics] = [new TestClock(), createMetrics()];
  let [rounds, answerMs] = [0, 0];
  const monitor = new HealthMonitor({
    configured: [1],
    membership: () => ({ epoch: 1, source: 'metadata', nodes: [{ node: 1, state: 'active', domain: '' }] }),
    statuses: new StatusCache(async (_node, operation) => {
      if (operation !== 'AdminStatus') return undefined;
      rounds += 1;
      if (answerMs > 0) await clock.sleep(answerMs);
      return STATUS;
    }, clock),
    clock,
    logger: silentLogger,
    metrics,
  });
  const scrape = async () => {
    const page = metrics.render();
    await clock.advance(1_000);
    return /^predastore_cluster_failures_tolerated (\S+)$/m.exec(await page)[1];
  };
  await clock.advance(60_000);
  expect(rounds).toBe(0);
  expect(await scrape()).toBe('0');
  await clock.advance(30_000);
  expect(rounds).toBe(3);
  await clock.advance(300_000);
  const roundsAtRest = rounds;
  await clock.advance(60_000);
  expect(rounds).toBe(roundsAtRest);
  answerMs = 1_500;
  expect(await scrape()).toBe('-1');
  await clock.advance(500);
  expect(await scrape()).toBe('0');
  await monitor.stop();
});
