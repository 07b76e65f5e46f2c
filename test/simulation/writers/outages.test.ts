// Reads and commits stay correct when a view lags, a leader is cut off, or the stream is truncated meanwhile.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { GIVEN_UP_MS } from './model/real-io.ts';

const { Cluster, KEPT_MESSAGES } = await import('./cluster.ts');
const { SCENARIOS } = await import('./scenarios.ts');
const { ViewFollower } = await import('../../../src/metadata/recovery/view-follower.ts');
const { StreamClient } = await import('../../../src/net/bus/jetstream/stream-client.ts');
const { someObject } = await import('../../support/sample-records.ts');

const KEY = { bucketId: 'bucket', key: 'key' };
const [OURS, THEIRS] = [someObject({ etag: 'ours' }), someObject({ etag: 'theirs' })];
const UNAVAILABLE = { code: 'metadata-unavailable' };
const { append, appendBatch } = StreamClient.prototype;
let cluster;
/** The object tables of two nodes. The NATS server of the first one leads. */
let first;
let second;

beforeEach(async () => {
  cluster = new Cluster(KEPT_MESSAGES);
  await cluster.start();
  [first, second] = cluster.nodes.map(({ metadata }) => metadata.objects);
});
afterEach(() => {
  jest.restoreAllMocks();
  return cluster.close();
});

function delayViews(): void {
  const { apply } = ViewFollower.prototype;
  jest.spyOn(ViewFollower.prototype, 'apply').mockImplementation(async function (batch) {
    await cluster.time.sleep(500);
    return apply.call(this, batch);
  });
}

function cutOffLeader(): void {
  const [leader, ...followers] = cluster.servers.all;
  for (const follower of followers) cluster.servers.cut(leader, follower);
}

/** The next object record is stored, but its node learns that only from its view. */
function loseNextAnswer(meanwhile): void {
  const spy = jest.spyOn(StreamClient.prototype, 'append');
  spy.mockImplementation(async function (message, timeoutMs) {
    const outcome = await append.call(this, message, timeoutMs);
    if (!message.subject.startsWith('$KV.s3.o.') || outcome.kind !== 'stored') return outcome;
    spy.mockRestore();
    await meanwhile();
    return { kind: 'unanswered', reason: 'the answer was lost' };
  });
}

test('a read waits for a view that lags', () =>
  cluster.run(async () => {
    delayViews();
    await second.put(KEY, THEIRS, 'any');
    expect(first.peek(KEY)).toBeUndefined();
    expect(await first.get(KEY)).toMatchObject({ record: THEIRS });
  }));

test('a commit with a new guard checks its condition against every earlier commit', () =>
  cluster.run(async () => {
    // The guards of the start expire.
    await cluster.time.sleep(6_000);
    delayViews();
    await second.put(KEY, THEIRS, 'any');
    const condition = () => first.peek(KEY) === undefined;
    expect(condition()).toBe(true);
    expect(await first.put(KEY, OURS, { expected: 'any', condition })).toEqual({ kind: 'conflict' });
  }));

test('a node whose leader is cut off neither reads nor commits', () =>
  cluster.run(async () => {
    await first.get(KEY);
    cutOffLeader();
    await second.put(KEY, THEIRS, 'any');
    expect(cluster.servers.all[0].isLeader).toBe(true);
    await expect(first.get(KEY)).rejects.toMatchObject(UNAVAILABLE);
    await expect(first.put(KEY, OURS, 'any')).rejects.toMatchObject(UNAVAILABLE);
  }));

test('a commit whose answer is lost is not repeated over a later one', () =>
  cluster.run(async () => {
    loseNextAnswer(() => second.put(KEY, THEIRS, 'any'));
    expect(await first.put(KEY, OURS, 'any')).toMatchObject({ kind: 'committed' });
    expect(await first.get(KEY)).toMatchObject({ record: THEIRS });
  }));

test('a PUT whose outcome stays unknown fails, and keeps its shards', () =>
  cluster.run(async () => {
    const [writer, other] = cluster.nodes;
    const bucket = await other.buckets.declare({
      name: 'bucket',
      account: '1',
      region: 'here',
      public: false,
    });
    const place = { writer, other, bucket };
    await SCENARIOS.PUT.prepare(place);
    await writer.metadata.blobs.catchUp();
    loseNextAnswer(cutOffLeader);
    await expect(SCENARIOS.PUT.act(place)).rejects.toMatchObject(UNAVAILABLE);
    cluster.servers.restoreLinks();
    await cluster.time.sleep(5_000);
    await SCENARIOS.PUT.check(place, 'stored');
  }));

test.each(['the first', 'a later'])(
  'a delayed creation does not replace a record that %s truncation has removed',
  (which) =>
    cluster.run(async () => {
      if (which === 'a later') await cluster.truncateAll();
      jest
        .spyOn(StreamClient.prototype, 'appendBatch')
        .mockImplementationOnce(async function (batch, timeoutMs) {
          await second.put(KEY, THEIRS, 'any');
          await cluster.truncateAll();
          return appendBatch.call(this, batch, timeoutMs);
        });
      expect(await first.put(KEY, OURS, 'absent')).toEqual({ kind: 'conflict' });
      expect(await first.get(KEY)).toMatchObject({ record: THEIRS });
    }),
);

test('a view that lacks truncated records is neither continued nor given to a node with an empty disk', () =>
  cluster.run(async () => {
    const [current, emptied, outdated] = cluster.machines;
    await cluster.truncateAll();
    outdated.kill();
    await second.put(KEY, THEIRS, 'any');
    await cluster.time.sleep(GIVEN_UP_MS);
    await cluster.truncateAll(cluster.nodes.slice(0, 2));
    current.process.freeze();
    emptied.empty();
    outdated.start();
    emptied.start();
    await cluster.time.sleep(10_000);
    expect([emptied, outdated].filter(({ plane }) => plane !== undefined).map(({ id }) => id)).toEqual([]);
    current.process.thaw();
    for (const machine of [emptied, outdated]) {
      while (machine.plane === undefined) await cluster.time.sleep(100);
      expect(await machine.plane.objects.get(KEY)).toMatchObject({ record: THEIRS });
    }
  }));
