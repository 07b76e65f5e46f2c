// Several disks behind one shard store: where shards go, and how they are found, listed and deleted.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { DiskNode, systemError } from '../../../support/disk-node.ts';
import { bytesOf, hashOf, keyOf, load, recordOf, store } from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const GIB = 2 ** 30;
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

test('shards of all disks are read, listed in key order and deleted, also after a restart', async () => {
  await node.start(3);
  const keys = numbers(90).map((number) => keyOf(number));
  await Promise.all(keys.map((key, at) => store(node.store, key, at % 9 === 0 ? 100_000 : 500)));
  await node.restart();
  expect(Math.min(...node.shards)).toBeGreaterThan(0);
  expect(await node.store.keys(undefined, 1000)).toEqual(keys);
  expect((await node.store.list(keys[9], 25)).map(({ key }) => key)).toEqual(keys.slice(10, 35));
  for (const [at, key] of keys.entries()) {
    expect((await load(node.store, key))!.equals(bytesOf(key, at % 9 === 0 ? 100_000 : 500))).toBe(true);
    expect(await node.store.record(key)).toEqual(recordOf(key));
  }
  expect(await node.store.delete([...keys.slice(0, 60), keyOf(999)])).toBe(60);
  expect((await node.store.status()).shards).toBe(30);
  expect(await node.store.read(keys[0]!)).toBeUndefined();
});

test('concurrent shards of one write get different disks, and one too many is refused', async () => {
  await node.start(3);
  for (const number of numbers(20)) {
    const keys = [0, 1, 2, 3].map((index) => keyOf(number, index));
    const outcomes = await Promise.allSettled(keys.map((key) => store(node.store, key, 100)));
    expect(keys.flatMap((key) => node.holders(key)).sort()).toEqual([1, 2, 3]);
    expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
      { reason: { code: 'store-failed' } },
    ]);
  }
  await node.restart();
  await expect(store(node.store, keyOf(1, 9), 100)).rejects.toThrow('another shard of the same object');
});

test('an aborted shard frees its disk for another shard of the write', async () => {
  await node.start(2);
  await store(node.store, keyOf(1, 0), 100);
  const key = keyOf(1, 1);
  await (await node.store.append({ key, objectHash: hashOf(key), lengthBytes: 1 })).abort();
  await store(node.store, keyOf(1, 2), 100);
  expect(node.shards).toEqual([1, 1]);
});

/** Stores two shards of a write while the first disk that syncs a shard fails every such sync. */
async function putBesideFailingSync(lengthBytes: number) {
  // Every disk gets its segment now, because a sync that fails while one is created only refuses the writer.
  for (const { id } of node.disks.all) await store(node.store, keyOf(2, id), lengthBytes);
  let failing: number | undefined;
  for (const { id } of node.disks.all)
    node.hooks.set(node.path(id), (operation, path) => {
      if (operation === 'datasync' && /\.(seg|idx)$/.test(path) && (failing ??= id) === id)
        throw systemError('EIO');
      return undefined;
    });
  const keys = [keyOf(1, 0), keyOf(1, 1)];
  const outcomes = await Promise.allSettled(
    keys.map((key) => {
      const [bytes, record] = [bytesOf(key, lengthBytes), recordOf(key)];
      return node.store.putSmall({ key, objectHash: hashOf(key), lengthBytes, bytes, record });
    }),
  );
  const errors = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : []));
  return { keys, failing, errors, holders: keys.flatMap((key) => node.holders(key)) };
}

test.each([10, 200_000])('a spare disk takes a shard of %i bytes whose sync has failed', async (bytes) => {
  await node.start(3);
  const { keys, failing, errors, holders } = await putBesideFailingSync(bytes);
  expect(errors).toEqual([]);
  expect(holders.toSorted()).toEqual([1, 2, 3].filter((disk) => disk !== failing));
  for (const key of keys) expect(await load(node.store, key)).toEqual(bytesOf(key, bytes));
});

test('a shard whose sync has failed does not go to the disk of another shard of its write', async () => {
  await node.start(2);
  const { failing, errors, holders } = await putBesideFailingSync(10);
  expect(errors).toEqual(['store-failed']);
  expect(holders).toEqual([1, 2].filter((disk) => disk !== failing));
});

test('a node with one disk accepts a second shard of a write', async () => {
  await node.start();
  await store(node.store, keyOf(1, 0), 100);
  await node.rebuild(keyOf(1, 1), 100);
  expect(node.shards).toEqual([2]);
});

test('a moved shard may share a disk only with a leftover', async () => {
  await node.start(2);
  for (const index of [0, 1]) await store(node.store, keyOf(1, index), 100);
  await expect(node.rebuild(keyOf(1, 2), 100)).rejects.toMatchObject({ code: 'store-failed' });
  node.link.isLeftover = ({ index }) => Promise.resolve(index === 1);
  await node.rebuild(keyOf(1, 2), 100);
  expect(node.holders(keyOf(1, 2))).toEqual(node.holders(keyOf(1, 1)));
});

test('a key is committed once, whichever disks its writers have', async () => {
  await node.start(3);
  for (const key of numbers(20).map((number) => keyOf(number))) {
    const outcomes = await Promise.allSettled([store(node.store, key, 100), store(node.store, key, 100)]);
    expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
      { reason: { code: 'shard-exists' } },
    ]);
    await node.rebuild(key, 100);
    expect(node.holders(key)).toHaveLength(1);
  }
});

test('new shards follow free space, and a full disk is read but not written', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0.15, full: 0.05 } };
  const free = (disk: number, gib: number) =>
    node.spaces.set(node.path(disk), { totalBytes: 100 * GIB, availableBytes: gib * GIB });
  free(1, 14);
  free(2, 86);
  await node.start(2);
  await Promise.all(numbers(500).map((number) => store(node.store, keyOf(number), 10)));
  const [small, large] = node.shards as [number, number];
  expect(small).toBeGreaterThan(10);
  expect(small).toBeLessThan(110);
  expect(node.status).toMatchObject({ capacity_bytes: 200 * GIB, free_bytes: 100 * GIB });
  free(2, 1);
  await until(() => Promise.resolve(node.status.free_bytes === 15 * GIB));
  await Promise.all(numbers(50).map((number) => store(node.store, keyOf(1000 + number), 10)));
  expect(node.shards).toEqual([small + 50, large]);
  for (const number of numbers(50)) expect(await load(node.store, keyOf(number))).toHaveLength(10);
  free(1, 1);
  await until(() =>
    store(node.store, keyOf(5000), 10).then(
      async () => (await node.store.delete([keyOf(5000)])) < 0,
      (error: { code: string }) => error.code === 'store-full',
    ),
  );
  expect(node.states).toEqual(['active', 'active']);
});

test('two directories on one file system get a warning, and its capacity counts once', async () => {
  await node.start();
  const { capacity_bytes: capacity } = node.status;
  const reply = await node.add(2);
  expect(reply.warnings).toEqual([expect.stringContaining('same file system as disk 1')]);
  expect(reply.capacity_bytes).toBe(capacity);
  expect(node.offers.at(-1)).toEqual({ capacityBytes: capacity, disks: 2 });
});
