// The shards of a rebuild share their syncs, although only two are transferred at a time.

import { expect, test } from '@jest/globals';
import { KIB, MIB } from '../../../../src/base/core/limits.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { RepairBatch } from '../../../../src/objects/maintenance/repair-batch.ts';
import { ShardRepairer } from '../../../../src/objects/maintenance/shard-repairer.ts';
import { openLmdbTables } from '../../../../src/storage/segments/index/lmdb-tables.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ringWith } from '../../../support/placement.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { inTemporaryDirectory, openStore } from '../../../support/segment-stores.ts';
import { clockWithoutTimeouts } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

const WORKERS = 2;

/** A store that counts its syncs. They end only when `isIdle`, as on a disk that is slower than all else. */
function openSlowStore(directory, counts, isIdle) {
  const open = async (...call) => {
    const file = await systemFiles.open(...call);
    const datasync = file.datasync.bind(file);
    file.datasync = () =>
      until(async () => isIdle())
        .then(datasync)
        .then(() => void (counts.syncs += 1));
    return file;
  };
  const openIndexTables = (path) => {
    const tables = openLmdbTables(path);
    const write = tables.write.bind(tables);
    tables.write = (change) => write(change).finally(() => (counts.transactions += 1));
    return tables;
  };
  const files = Object.assign(Object.create(systemFiles), { open });
  return openStore(directory, { files, openIndexTables, clock: clockWithoutTimeouts() });
}

/** Rebuilds the shards of node 1 on an empty disk. */
async function rebuild(directory, objects, objectBytes) {
  const bench = new ObjectBench();
  const blobs = new Map();
  for (let n = 0; n < objects; n += 1) {
    await bench.put(`${n}`, Buffer.alloc(objectBytes, n));
    for (const blob of bench.record(`${n}`).blobs) blobs.set(blob.write, blob);
  }
  const counts = { syncs: 0, transactions: 0, transfersMax: 0, unsyncedMax: 0 };
  let [transfers, unsynced] = [0, 0];
  // The first transfers wait for the syncs that create the segment.
  const store = await openSlowStore(directory, counts, () => transfers === 0 || unsynced === 0);
  counts.transactions = 0;
  bench.shards.put = async (_node, request) => {
    counts.transfersMax = Math.max(counts.transfersMax, (transfers += 1));
    const writer = await store.append(request);
    const commit = (record) => {
      transfers -= 1;
      counts.unsyncedMax = Math.max(counts.unsyncedMax, (unsynced += 1));
      return writer.commit(record).finally(() => (unsynced -= 1));
    };
    return { write: (chunk) => writer.write(chunk), commit };
  };
  const { clock, logger } = bench.context;
  const ledger = { find: async (write) => blobs.get(write), revise: async () => ({ contended: 0 }) };
  const parts = { objects: bench.context, metadata: { blobs: ledger }, scheduler: unlimitedScheduler() };
  const context = { self: 1, ring: ringWith([1, 2, 3]), store, logger, metrics: noMetrics, ...parts };
  const repairer = new ShardRepairer(context, bench.signal);
  const failures = [];
  const reports = { onDone: () => undefined, onFailure: (_repair, error) => failures.push(error) };
  const batch = new RepairBatch({ repairer, workers: WORKERS, clock, stopping: bench.signal, ...reports });
  for (const { write, nodes } of blobs.values())
    await batch.add({ write, index: nodes.indexOf(1), order: { kind: 'rebuild' } });
  await batch.finish();
  const { shards } = await store.status();
  await store.close();
  expect({ failures, shards }).toEqual({ failures: [], shards: objects });
  return counts;
}

test('small shards share their syncs, and need no transaction of the index', async () => {
  const counts = await inTemporaryDirectory((directory) => rebuild(directory, 200, 256 * KIB));
  expect(counts.syncs).toBeLessThan(70);
  // Only the beginning of the segment and the closing of the store need any.
  expect(counts.transactions).toBeLessThanOrEqual(4);
  expect(counts.transfersMax).toBe(WORKERS);
  expect(counts.unsyncedMax).toBeLessThanOrEqual(WORKERS + 32);
});

test('a large shard keeps its worker until it is durable', async () => {
  const counts = await inTemporaryDirectory((directory) => rebuild(directory, 8, 2 * MIB));
  expect(counts.unsyncedMax).toBeLessThanOrEqual(WORKERS);
});
