// Which failed reads a gateway worker leaves to the main thread.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { MIB, SHARD_IDLE_TIMEOUT_MS } from '../../../src/base/core/limits.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { generateNodeKey } from '../../../src/net/transport/node-key.ts';
import { WorkerReads } from '../../../src/s3/gateway-workers/worker-reads.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { TestClock } from '../../support/test-clock.ts';

/** Reads an object whose shards are all on this node's disk, which takes `waitMs` and then calls `answer`. */
async function readAfter(waitMs, answer) {
  const [stores, clock, node] = [new ObjectBench(), new TestClock(), nodeId(1)];
  const [blob] = (await stores.put('key', 'bytes')).record.blobs;
  const ask = async (method) => {
    if (method === 'lendShard') return undefined;
    clock.skip(waitMs);
    return answer();
  };
  const reads = new WorkerReads({
    ...{ clock, logger: silentLogger, metrics: noMetrics, random: systemRandom },
    ...{ main: { ask, tell: () => undefined }, node, nodeKey: generateNodeKey(), transport: 'tls' },
    ...{ worker: 1, workers: 2, memory: { budgetBytes: 64 * MIB, cache: { capacityBytes: 0 } } },
  });
  const order = {
    blobs: [{ ...blob, nodes: [node, node, node] }],
    range: { start: 0, end: 5 },
    account: '1',
  };
  const deferred = { result: {}, headers: {}, read: { order } };
  return reads.finish({ operation: 'GetObject', parameters: {} }, deferred, reads.admission.admit('1'));
}

const stalled = () => Promise.reject(new PredastoreError('peer-stalled', 'one of its disks hangs'));

test('a read that fails at once is left to the main thread', async () => {
  expect(await readAfter(0, stalled)).toBeUndefined();
});

test('a client does not wait a second time for shards that have stalled', async () => {
  await expect(readAfter(SHARD_IDLE_TIMEOUT_MS, stalled)).rejects.toMatchObject({
    code: 'shards-unavailable',
  });
});

test('the main thread looks for the new object if the shards are gone, however late', async () => {
  expect(await readAfter(SHARD_IDLE_TIMEOUT_MS, () => undefined)).toBeUndefined();
});
