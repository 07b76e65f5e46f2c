// A node says that a shard is absent only if it could look on every disk.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import type { ShardClient } from '../../../../src/storage/shards/shard-client.ts';
import { presenceOf, presencesOf } from '../../../../src/storage/shards/shard-presence.ts';
import { ShardServer } from '../../../../src/storage/shard-server.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { keyOf, store } from '../../../support/segment-stores.ts';

jest.setTimeout(120_000);

const NODE = nodeId(1);
let node: DiskNode;
let shards: Pick<ShardClient, 'get' | 'stat'>;
/** A shard of disk 1, one of disk 2, and one that was never written. */
let keys: ReturnType<typeof keyOf>[];

beforeEach(async () => {
  node = await DiskNode.create();
  await node.start(2);
  const pair = [keyOf(1, 0), keyOf(1, 1)];
  for (const key of pair) await store(node.store, key, 300);
  keys = [...(node.holders(keyOf(1, 0))[0] === 1 ? pair : pair.reverse()), keyOf(2)];
  const parts = { store: node.store, clock: systemClock, logger: silentLogger, metrics: noMetrics };
  const { local } = new ShardServer(parts);
  shards = { get: (_node, key, range) => local.get(key, range), stat: (_node, asked) => local.stat(asked) };
});
afterEach(() => node.close());

async function expectPresences(...expected: string[]) {
  expect(await presencesOf(shards, NODE, keys)).toEqual(expected);
  expect(await Promise.all(keys.map((key) => presenceOf(shards, NODE, key)))).toEqual(expected);
}

test('shards that may be on an unmounted disk are unknown, while repair sees them as missing', async () => {
  await expectPresences('stored', 'stored', 'absent');
  expect((await node.store.status()).pinnedSegments).toBe(0);
  await node.unmount(2);
  await node.untilStates('active', 'failed');
  await expectPresences('stored', 'unknown', 'unknown');
  expect(await shards.stat(NODE, keys)).toEqual([true, false, false]);
  await node.ask({ action: 'remove', disk: '2', force: true });
  await expectPresences('stored', 'absent', 'absent');
});

test('a disk that fails just before the stat is noticed', async () => {
  const stat: ShardClient['stat'] = async (id, asked) => {
    await node.unmount(2);
    await node.untilStates('active', 'failed');
    return shards.stat(id, asked);
  };
  expect(await presencesOf({ ...shards, stat }, NODE, keys)).toEqual(['stored', 'unknown', 'unknown']);
});

test('a disk that returns just after the stat is noticed', async () => {
  await node.unmount(2);
  await node.untilStates('active', 'failed');
  const stat: ShardClient['stat'] = async (id, asked) => {
    const held = await shards.stat(id, asked);
    await node.mount(2);
    await node.untilStates('active', 'active');
    return held;
  };
  expect(await presencesOf({ ...shards, stat }, NODE, keys)).toEqual(['stored', 'unknown', 'unknown']);
});
