// What a small PUT or a DELETE sends to the metadata stream, and what it waits for.

import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster } = await import('./cluster.ts');
const { StreamClient } = await import('../../../src/net/bus/jetstream/stream-client.ts');
const { StreamExtent } = await import('../../../src/metadata/log/stream-extent.ts');
const { ViewFollower } = await import('../../../src/metadata/recovery/view-follower.ts');
const { ViewWriter } = await import('../../../src/metadata/view/view-writer.ts');
const { ServiceBench } = await import('../../support/service-bench.ts');

/** Longer than a guard stays usable. */
const IDLE_MS = 6_000;

const cluster = new Cluster(1_000_000);
let service;
let Bucket;
let buckets = 0;
let keys = 0;

/** Set within a request, because the nodes also query the stream for their maintenance. */
const inRequest = new AsyncLocalStorage();
/** Every key is new, so that no node reclaims a blob and revokes the guards for that. */
const put = () =>
  inRequest.run(true, () => service.ask('PutObject', { Bucket, Key: `key-${keys++}` }, { body: 'small' }));
const story = (steps) => () => cluster.run(steps);

beforeAll(async () => {
  await cluster.start();
  const [{ objects, multipart, buckets, view, metadata }] = cluster.nodes;
  service = new ServiceBench({ objects, multipart, buckets, view, usage: metadata.usage });
});
afterAll(() => cluster.close());
beforeEach(
  story(async () => {
    buckets += 1;
    Bucket = `bucket-${buckets}`;
    await service.ask('CreateBucket', { Bucket });
    // Makes this node the only writer.
    for (let puts = 0; puts < 20; puts += 1) await put();
    await cluster.time.sleep(100);
  }),
);
afterEach(() => jest.restoreAllMocks());

/** Returns a function that tells what was sent since: `o` is an object, `_g` a guard, `query` a barrier. */
function recordRequests() {
  const appends = jest.spyOn(StreamClient.prototype, 'append');
  const { ask } = StreamExtent.prototype;
  const queries = [];
  jest.spyOn(StreamExtent.prototype, 'ask').mockImplementation(function () {
    if (inRequest.getStore() === true) queries.push('query');
    return ask.call(this);
  });
  return () => [...appends.mock.calls.map(([{ subject }]) => subject.split('.')[2]), ...queries];
}

/** Stops the delivery of messages to all views. Returns the function that resumes it. */
function holdViews() {
  const { apply } = ViewFollower.prototype;
  let resume;
  const resumed = new Promise((resolve) => (resume = resolve));
  jest.spyOn(ViewFollower.prototype, 'apply').mockImplementation(async function (batch) {
    await resumed;
    return apply.call(this, batch);
  });
  return resume;
}

/** Runs `step` before each shard is committed. */
function beforeShardCommits(step) {
  const { put: open } = cluster.shards;
  jest.spyOn(cluster.shards, 'put').mockImplementation(async (...parameters) => {
    const upload = await open.apply(cluster.shards, parameters);
    const { commit } = upload;
    upload.commit = (record) => step().then(() => commit.call(upload, record));
    return upload;
  });
}

/** Like a PUT that passed its barrier before it stored its body. */
function putWithoutBarrier() {
  const [{ objects, metadata }] = cluster.nodes;
  const bucket = metadata.viewedBucket(Bucket).record;
  const request = { bucket, key: 'key', conditions: {}, headers: {}, meta: {}, requestId: 'request' };
  const body = { lengthBytes: 1, bytes: [Buffer.from('x')], announced: [], claims: () => [] };
  return objects.put(request, body, new AbortController().signal);
}

async function endsWithin(limitMs, request) {
  return Promise.race([request.then(() => true), cluster.time.sleep(limitMs).then(() => false)]);
}

test(
  'a read of a missing key passes no second barrier for its bucket',
  story(async () => {
    const barriers = jest.spyOn(cluster.nodes[0].metadata.buckets, 'get');
    const reading = inRequest.run(true, () => service.ask('HeadObject', { Bucket, Key: 'missing' }));
    await expect(reading).rejects.toMatchObject({ code: 'NoSuchKey' });
    expect(barriers).not.toHaveBeenCalled();
  }),
);

test(
  'occasional PUTs after a burst do not write the guards of the burst again',
  story(async () => {
    await Promise.all(Array.from({ length: 16 }, put));
    const sent = recordRequests();
    for (let puts = 0; puts < 20; puts += 1) {
      await cluster.time.sleep(1_000);
      await put();
    }
    expect(sent().filter((kind) => kind !== 'query')).toEqual(Array(20).fill('o'));
  }),
);

test(
  'after a pause, the guard is written while the shards are, and serves as the barrier',
  story(async () => {
    await cluster.time.sleep(IDLE_MS);
    const sent = recordRequests();
    const sentMeanwhile = [];
    beforeShardCommits(async () => sentMeanwhile.push(sent()));
    await put();
    expect(sentMeanwhile).toEqual([['_g'], ['_g']]);
    expect(sent()).toEqual(['_g', 'o']);
  }),
);

test(
  'a guard whose write took longer than a guard stays usable is not used',
  story(async () => {
    await cluster.time.sleep(IDLE_MS);
    const { append } = StreamClient.prototype;
    const sent = recordRequests();
    StreamClient.prototype.append.mockImplementationOnce(async function (...parameters) {
      const outcome = await append.apply(this, parameters);
      await cluster.time.sleep(IDLE_MS + 1_000);
      return outcome;
    });
    beforeShardCommits(() => cluster.time.sleep(IDLE_MS));
    await putWithoutBarrier();
    expect(sent()).toEqual(['_g', '_g', 'o']);
    await cluster.time.sleep(IDLE_MS);
  }),
);

test(
  'a PUT is answered before the view has its record, and the next one still needs no barrier',
  story(async () => {
    const sent = recordRequests();
    const resume = holdViews();
    const isAnswered = await endsWithin(1_000, put());
    beforeShardCommits(async () => {
      resume();
      await cluster.time.sleep(10);
    });
    await put();
    expect(isAnswered).toBe(true);
    expect(sent()).toEqual(['o', 'o']);
  }),
);

test(
  'a PUT that directly follows the mark of a bucket deletion takes the mark back',
  story(async () => {
    const [{ metadata }, other] = cluster.nodes;
    const { record: bucket, revision } = metadata.viewedBucket(Bucket);
    const resume = holdViews();
    const marking = other.metadata.buckets.put({ ...bucket, state: 'deleting' }, { revision });
    await cluster.time.sleep(100);
    const markedAt = cluster.stream.lastSequence;
    const writing = putWithoutBarrier();
    const isAnswered = await endsWithin(100, writing);
    const writtenAt = cluster.stream.lastSequence;
    resume();
    await Promise.all([marking, writing]);
    expect([isAnswered, writtenAt]).toEqual([false, markedAt + 1]);
    expect((await other.metadata.buckets.get(Bucket)).record.state).toBe('active');
  }),
);

test(
  'a DELETE passes one barrier, and its repetition writes nothing even if the view lags',
  story(async () => {
    const Key = `key-${keys - 1}`;
    const remove = () => inRequest.run(true, () => service.ask('DeleteObject', { Bucket, Key }));
    const sent = recordRequests();
    const resume = holdViews();
    await remove();
    const sentByFirst = sent();
    await Promise.all([remove(), cluster.time.sleep(100).then(resume)]);
    expect(sentByFirst).toEqual(['o', 'query']);
    expect(sent().filter((kind) => kind !== 'query')).toEqual(['o']);
  }),
);

const writeOnce = (keys) => ({ fastReads: { rules: [{ keys, writeOnce: true }], leaseMs: 250 } });

test.each([
  ['a quota', false, { quota: { bytes: 1_000_000 } }],
  ['a write-once rule for the key', false, writeOnce('key')],
  ['a write-once rule for other keys', true, writeOnce('chunks/*')],
])('in a bucket with %s, a PUT is answered before the view has its record: %s', (_, expected, settings) =>
  cluster.run(async () => {
    const [{ buckets: store }] = cluster.nodes;
    await store.revise(await store.head(Bucket), (bucket) => ({ ...bucket, settings }));
    await put();
    await cluster.time.sleep(100);
    const resume = holdViews();
    const writing = putWithoutBarrier();
    const isAnswered = await endsWithin(100, writing);
    resume();
    await writing;
    expect(isAnswered).toBe(expected);
  }),
);

// This test comes last, because the reclaiming of its part revokes the guards.
test(
  'the parts of an upload show its last part and its end, and wait for no other row',
  story(async () => {
    const [{ metadata }] = cluster.nodes;
    const object = { Bucket, Key: 'parts' };
    const { UploadId } = (await service.ask('CreateMultipartUpload', object)).result;
    const address = { bucketId: metadata.viewedBucket(Bucket).record.id, key: 'parts', uploadId: UploadId };
    const count = async () => (await metadata.uploads.parts(address, 0, 10)).parts.length;
    await service.ask('UploadPart', { ...object, UploadId, PartNumber: 1 }, { body: 'part' });
    expect(await count()).toBe(1);
    await put();
    const flushes = jest.spyOn(ViewWriter.prototype, 'flush');
    expect([await count(), flushes.mock.calls.length]).toEqual([1, 0]);
    await service.ask('AbortMultipartUpload', { ...object, UploadId });
    expect(await count()).toBe(0);
  }),
);
