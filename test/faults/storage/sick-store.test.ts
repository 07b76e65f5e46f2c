import { afterEach, describe, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { STORAGE_DRAIN_MS } from '../../../src/base/core/limits.ts';
import { appendWhole, type ShardStore } from '../../../src/storage/segments/shard-store.ts';
import { TestClock } from '../../support/test-clock.ts';
import { hashOf, keyOf } from '../../support/segment-stores.ts';
import { getShard, putShard, REMOTE, SELF, ShardNodes } from '../../support/shard-nodes.ts';
import { until } from '../../support/until.ts';

let nodes: ShardNodes | undefined;
afterEach(async () => {
  await nodes?.close();
  nodes = undefined;
});

/** A node frees the place of an aborted transfer only after its disk has answered. */
async function onceAdmitted(transfer) {
  let result;
  await until(async () => {
    result = await transfer();
    return true;
  });
  return result;
}

/** The engine with some of its methods replaced. */
function sick(overrides: (store: ShardStore) => Partial<ShardStore>): (store: ShardStore) => ShardStore {
  return (store) => {
    const changed = overrides(store);
    return {
      append: (request) => store.append(request),
      putSmall: (shard) => appendWhole({ append: changed.append ?? store.append.bind(store) }, shard),
      read: (key, range) => store.read(key, range),
      readShort: (key, range) => store.readShort(key, range),
      stat: (key) => store.stat(key),
      record: (key) => store.record(key),
      verify: (key) => store.verify(key),
      keys: (after, limit) => store.keys(after, limit),
      delete: (keys) => store.delete(keys),
      list: (after, limit) => store.list(after, limit),
      status: () => store.status(),
      compact: () => store.compact(),
      rotateMasterKey: (masterKey) => store.rotateMasterKey(masterKey),
      close: () => store.close(),
      ...changed,
    };
  };
}

/** Reads break off after their first chunk. */
const corrupt = sick((store) => ({
  readShort: () => {
    throw new PredastoreError('shard-corrupt', 'fragment 0 does not authenticate');
  },
  read: async (key, range) => {
    const reader = await store.read(key, range);
    if (reader === undefined) return undefined;
    return {
      stat: reader.stat,
      close: () => reader.close(),
      bytes: async function* () {
        for await (const chunk of reader.bytes()) {
          yield chunk;
          throw new PredastoreError('shard-corrupt', 'fragment 32 does not authenticate');
        }
      },
    };
  },
}));

describe.each([
  ['a remote node', REMOTE],
  ['this process', SELF],
])('an error of the engine of %s keeps its name', (_where, place) => {
  test.each(['store-full', 'store-failed', 'store-closed'] as const)('%s on append', async (code) => {
    nodes = await ShardNodes.start({
      wrapStore: sick(() => ({ append: () => Promise.reject(new PredastoreError(code, 'as told')) })),
    });
    for (const lengthBytes of [100, 3_000_000]) {
      await expect(putShard(nodes.client, place, keyOf(1), lengthBytes)).rejects.toMatchObject({ code });
    }
    expect(nodes.client.condition(place)).toBe('up');
  });

  test.each([100, 3_000_000])('corruption found while %i bytes are read', async (lengthBytes) => {
    nodes = await ShardNodes.start({ wrapStore: corrupt });
    await putShard(nodes.client, place, keyOf(1), lengthBytes);
    const reading = getShard(nodes.client, place, keyOf(1), { start: 0, end: lengthBytes });
    await expect(reading).rejects.toMatchObject({ code: 'shard-corrupt' });
  });

  test('a bug is reported as `internal`, and the node keeps running', async () => {
    nodes = await ShardNodes.start({
      wrapStore: sick(() => ({ stat: () => Promise.reject(new TypeError('oops')) })),
    });
    const asking = nodes.client.stat(place, [keyOf(1)]);
    await expect(asking).rejects.toThrow('oops');
    await putShard(nodes.client, place, keyOf(1), 10);
  });
});

describe('a storage node at its limits', () => {
  test('refuses small uploads as overloaded when its slots and queue are full, and still serves reads', async () => {
    nodes = await ShardNodes.start({ uploadsMax: 1 });
    const { client } = nodes;
    await putShard(client, SELF, keyOf(9), 10);
    const put = (number: number) =>
      client.put(SELF, { key: keyOf(number), objectHash: hashOf(keyOf(number)), lengthBytes: 100 });
    const held = await put(1);
    const line = put(2);
    await expect(put(3)).rejects.toMatchObject({ code: 'overloaded' });
    expect(await getShard(client, SELF, keyOf(9), { start: 0, end: 10 })).toHaveLength(10);
    held.abort(new Error('gone'));
    (await line).abort(new Error('gone'));
    await putShard(client, SELF, keyOf(3), 100);
  });

  test('serves small shards while slow clients hold every large transfer, and refuses more of those at once', async () => {
    nodes = await ShardNodes.start({ uploadsMax: 1, readsMax: 1, largeTransfersMax: 1 });
    const { client } = nodes;
    const whole = { start: 0, end: 5_000_000 };
    await putShard(client, REMOTE, keyOf(9), whole.end);
    const upload = await client.put(REMOTE, {
      key: keyOf(1),
      objectHash: hashOf(keyOf(1)),
      lengthBytes: 100_000,
    });
    await upload.write(Buffer.alloc(50_000));
    const reading = await client.get(REMOTE, keyOf(9), whole);
    await expect(putShard(client, REMOTE, keyOf(2), 100_000)).rejects.toMatchObject({ code: 'overloaded' });
    await expect(client.get(REMOTE, keyOf(9), whole)).rejects.toMatchObject({ code: 'overloaded' });
    await putShard(client, REMOTE, keyOf(3), 100);
    expect(await getShard(client, REMOTE, keyOf(9), { start: 0, end: 10 })).toHaveLength(10);
    expect(client.condition(REMOTE)).toBe('up');
    upload.abort(new Error('gone'));
    if (reading.kind === 'found') reading.download.cancel();
  });

  test('keeps an upload whose client needs five minutes for a stripe', async () => {
    const serverClock = new TestClock();
    nodes = await ShardNodes.start({ serverClock });
    const upload = await nodes.client.put(REMOTE, {
      key: keyOf(1),
      objectHash: hashOf(keyOf(1)),
      lengthBytes: 100_000,
    });
    await upload.write(Buffer.alloc(50_000));
    await until(async () => (await nodes.remoteStore.status()).pinnedSegments === 1);
    await serverClock.advance(5 * 60_000);
    await upload.write(Buffer.alloc(50_000));
    await upload.commit(Buffer.from('{}'));
    expect(await nodes.remoteStore.status()).toMatchObject({ shards: 1, pinnedSegments: 0 });
  });

  test('releases every slot, however its operations end', async () => {
    nodes = await ShardNodes.start({ largeTransfersMax: 2, uploadsMax: 1, readsMax: 1 });
    const { client } = nodes;
    for (const place of [REMOTE, SELF]) {
      for (let turn = 0; turn < 5; turn += 1) {
        const key = keyOf(turn);
        const upload = await client.put(place, { key, objectHash: hashOf(key), lengthBytes: 200_000 });
        await upload.write(Buffer.alloc(100_000));
        upload.abort(new Error('gone'));
        await onceAdmitted(() => putShard(client, place, key, 600_000));
        const outcome = await onceAdmitted(() => client.get(place, key, { start: 0, end: 600_000 }));
        if (outcome.kind === 'absent') throw new Error('absent');
        if (turn % 2 === 0) for await (const _chunk of outcome.download.bytes) break;
        outcome.download.cancel();
        await getShard(client, place, keyOf(77), { start: 0, end: 1 });
        await expect(getShard(client, place, key, { start: 0, end: 600_001 })).rejects.toThrow();
        expect(await client.stat(place, [key])).toEqual([true]);
      }
    }
  });
});

describe('a storage node that shuts down', () => {
  test('lets running operations end and refuses new ones', async () => {
    nodes = await ShardNodes.start();
    const { client } = nodes;
    const upload = await client.put(REMOTE, {
      key: keyOf(1),
      objectHash: hashOf(keyOf(1)),
      lengthBytes: 100_000,
    });
    await upload.write(Buffer.alloc(50_000));
    await new Promise((resolve) => setImmediate(resolve));
    const closing = nodes.servers.get(REMOTE)!.close();
    await expect(client.stat(REMOTE, [keyOf(1)])).rejects.toMatchObject({ code: 'store-closed' });
    await upload.write(Buffer.alloc(50_000));
    await upload.commit(Buffer.from('{}'));
    await closing;
    expect(await nodes.remoteStore.stat(keyOf(1))).toBeDefined();
  });

  test('does not wait forever for a peer that hangs', async () => {
    const serverClock = new TestClock();
    nodes = await ShardNodes.start({ serverClock });
    const upload = await nodes.client.put(REMOTE, {
      key: keyOf(1),
      objectHash: hashOf(keyOf(1)),
      lengthBytes: 100_000,
    });
    await upload.write(Buffer.alloc(50_000));
    await serverClock.advance(0);
    const closing = nodes.servers.get(REMOTE)!.close();
    await serverClock.advance(STORAGE_DRAIN_MS);
    await closing;
    await expect(upload.write(Buffer.alloc(50_000))).rejects.toMatchObject({ code: 'store-closed' });
    expect(await nodes.remoteStore.stat(keyOf(1))).toBeUndefined();
  });
});
