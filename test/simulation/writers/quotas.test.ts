// Quotas on three nodes: exact for one client at a time, and bounded for concurrent ones.

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster, SECRET } = await import('./cluster.ts');
const { s3ErrorOf } = await import('../../../src/contracts/s3-error-of.ts');
const { bodyOf } = await import('../../../src/base/core/body.ts');
const { composeVersionId } = await import('../../../src/base/core/ids.ts');
const { MARKERS_AND_UPLOADS_ALLOWANCE } = await import('../../../src/metadata/quota/quota-gate.ts');
const { View } = await import('../../../src/metadata/view/view.ts');
const { SeededChance } = await import('../../support/seeded-chance.ts');
const { ServiceBench } = await import('../../support/service-bench.ts');
const { QuotaModel } = await import('./quota-model.ts');

const SEEDS = Number(process.env.QUOTA_SEEDS ?? 2);
const STEPS = 120;
const REFUSED = 'QuotaExceeded';
const cluster = new Cluster(1_000_000);
const keyService = {
  choose: async (owner) => ({ arn: `arn:aws:kms:here:${owner}:key/1`, generation: 1, secret: SECRET }),
  describe: () => ({ arn: '', alias: '' }),
};
let services;
let accounts = 0;
let account;
let Bucket;

const ask = async (node, operation, parameters, body?) =>
  (await services[node].ask(operation, parameters, { account, body })).result;
const outcomeOf = (request) =>
  request.then(
    () => 'OK',
    (error) => s3ErrorOf(error).code,
  );
const put = (node, Key, body) =>
  outcomeOf(ask(node, 'PutObject', { Bucket, Key }, typeof body === 'number' ? 'x'.repeat(body) : body));
const limit = (quota) => ask(2, 'AdminSetQuota', { bucket: Bucket, ...quota });
const usage = async () => (await ask(2, 'ListBucketUsage', { BucketName: Bucket })).Buckets[0];
const version = (Status) => ask(2, 'PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });
const story = (body) => () => cluster.run(body);
const range = (length) => Array.from({ length }, (_, index) => index);

/** A body that sends nothing until it is finished or cut. */
function slowBody(size) {
  const body = { ...bodyOf(Buffer.alloc(size)), wasRead: false };
  const released = new Promise((finish, fail) => {
    Object.assign(body, { finish, cut: () => fail(new Error('the connection was cut')) });
  });
  body.bytes = (async function* () {
    body.wasRead = true;
    await released;
    yield Buffer.alloc(size);
  })();
  return body;
}

beforeAll(async () => {
  await cluster.start();
  services = cluster.nodes.map(
    ({ metadata, objects, multipart, buckets, view }) =>
      new ServiceBench({ objects, multipart, buckets, view, keyService, usage: metadata.usage }),
  );
});
afterAll(() => cluster.close());
beforeEach(
  story(async () => {
    accounts += 1;
    account = String(accounts).padStart(12, '0');
    Bucket = `bucket-${accounts}`;
    await ask(0, 'CreateBucket', { Bucket });
  }),
);
afterEach(() => jest.restoreAllMocks());

test.each(range(SEEDS))(
  'random requests to random nodes are admitted exactly if they fit (seed %d)',
  (seed) =>
    cluster.run(async () => {
      const chance = new SeededChance(seed);
      const model = new QuotaModel(chance, account, (...request) => ask(chance.integer(0, 2), ...request));
      await model.begin([`${Bucket}-a`, `${Bucket}-b`]);
      for (let step = 0; step < STEPS; step += 1) {
        const { what, fits, send } = model.next();
        expect([step, what, await outcomeOf(send())]).toEqual([step, what, fits ? 'OK' : REFUSED]);
        // Asking makes a node write its view, which would hide a check that relies on outdated rows.
        if (chance.chance(0.1)) expect(await model.reported()).toMatchObject(model.expected());
      }
      expect(model.refusals).toBeGreaterThan(5);
    }),
);

describe('a full bucket', () => {
  beforeEach(
    story(async () => {
      await limit({ quota_bytes: 100, quota_objects: 1 });
      expect(await put(0, 'key', 100)).toBe('OK');
    }),
  );

  test(
    'refuses a body without reading it',
    story(async () => {
      const body = slowBody(1);
      expect([await put(0, 'other', body), body.wasRead]).toEqual([REFUSED, false]);
    }),
  );

  test(
    'stays exact while one node is the only writer and proves its view with its commits',
    story(async () => {
      const [{ view, process }] = cluster.nodes;
      const writeAlone = async (size) => {
        for (let puts = 0; view.barrier().probableEnd() === undefined; puts += 1) {
          expect([await put(0, 'key', size), puts < 100]).toEqual(['OK', true]);
        }
      };
      const afterMissing = async (change, request) => {
        process.freeze();
        await change();
        const ending = request();
        await cluster.time.sleep(10);
        process.thaw();
        return ending;
      };
      await writeAlone(100);
      const remove = () => ask(1, 'DeleteObject', { Bucket, Key: 'key' });
      expect(await afterMissing(remove, () => put(0, 'other', 100))).toBe('OK');
      await ask(1, 'DeleteObject', { Bucket, Key: 'other' });
      await limit({ quota_bytes: 100 });
      await writeAlone(1);
      const fill = () => put(1, 'other', 99);
      expect(await afterMissing(fill, () => put(0, 'third', 1))).toBe(REFUSED);
    }),
  );

  test.each(['Enabled', 'Suspended'])(
    'accepts a replica that it already has, and refuses a new one (%s)',
    (status) =>
      cluster.run(async () => {
        await version(status);
        await limit({ quota_objects: 2 });
        const [{ objects, buckets }] = cluster.nodes;
        const bucket = await buckets.head(Bucket);
        const send = (atMs) => {
          const versionId = composeVersionId(atMs, Buffer.alloc(16, 1), undefined);
          const replica = { versionId, modified: new Date(atMs).toISOString() };
          const request = {
            bucket,
            key: 'key',
            conditions: {},
            headers: {},
            meta: {},
            requestId: 'r',
            replica,
          };
          return outcomeOf(objects.put(request, bodyOf(Buffer.from('x')), new AbortController().signal));
        };
        expect([await send(2_000), await send(2_000), await send(1_000)]).toEqual(['OK', 'OK', REFUSED]);
      }),
  );
});

test(
  'delete markers and open uploads have a limit, which never prevents the deletion of an object',
  story(async () => {
    await version('Enabled');
    await put(0, 'key', 1);
    const real = View.prototype.usage;
    jest.spyOn(View.prototype, 'usage').mockImplementation(function (bucketId) {
      const counted = real.call(this, bucketId);
      return { ...counted, deleteMarkers: counted.deleteMarkers + MARKERS_AND_UPLOADS_ALLOWANCE };
    });
    await limit({ quota_objects: 2 });
    const begin = (node) => ask(node, 'CreateMultipartUpload', { Bucket, Key: 'upload' });
    const remove = (node, Key, more = {}) => ask(node, 'DeleteObject', { Bucket, Key, ...more });
    await begin(0);
    const { VersionId } = await remove(1, 'absent');
    expect([await outcomeOf(begin(2)), await outcomeOf(remove(0, 'absent'))]).toEqual([REFUSED, REFUSED]);
    await remove(1, 'key');
    expect(await put(2, 'new', 1)).toBe(REFUSED);
    await remove(0, 'absent', { VersionId });
    expect(await put(2, 'new', 1)).toBe('OK');
  }),
);

test(
  'far from the quota a write neither waits for the view to be written nor reads other buckets',
  story(async () => {
    for (const index of range(5)) await ask(0, 'CreateBucket', { Bucket: `${Bucket}-${index}` });
    await ask(0, 'AdminSetQuota', { account, quota_bytes: 1_000 });
    await put(0, 'first', 1);
    const reads = jest.spyOn(View.prototype, 'usage');
    const transactions = jest.spyOn(View.prototype, 'apply');
    const startMs = cluster.time.nowMs;
    for (const index of range(20)) expect(await put(0, `key-${index}`, 1)).toBe('OK');
    expect(new Set(reads.mock.calls.flat()).size).toBeLessThanOrEqual(1);
    const timed = 3 * Math.ceil((cluster.time.nowMs - startMs) / 250);
    expect(transactions.mock.calls.length).toBeLessThanOrEqual(timed);
    await ask(0, 'AdminSetQuota', { account });
    reads.mockClear();
    expect([await put(0, 'last', 1), reads.mock.calls]).toEqual(['OK', []]);
  }),
);

describe.each(['bucket', 'account'])('concurrent writes under the quota of the %s', (owner) => {
  const admitted = async (writes) => (await Promise.all(writes)).filter((code) => code === 'OK').length;
  const startPart = async () => {
    const { UploadId } = await ask(0, 'CreateMultipartUpload', { Bucket, Key: 'upload' });
    const part = { Bucket, Key: 'upload', UploadId };
    return (node, PartNumber, body) => outcomeOf(ask(node, 'UploadPart', { ...part, PartNumber }, body));
  };
  beforeEach(
    story(() =>
      ask(0, 'AdminSetQuota', { [owner]: owner === 'bucket' ? Bucket : account, quota_bytes: 100 }),
    ),
  );

  test(
    'fill it exactly on one node',
    story(async () => {
      const part = await startPart();
      await put(0, 'source', 10);
      const CopySource = `${Bucket}/source`;
      const writes = range(8).flatMap((index) => [
        put(0, `put-${index}`, 10),
        part(0, index + 1, 'x'.repeat(10)),
        outcomeOf(ask(0, 'CopyObject', { Bucket, Key: `copy-${index}`, CopySource })),
      ]);
      expect(await admitted(writes)).toBe(9);
      const { Bytes, PartBytes } = await usage();
      expect(Bytes + PartBytes).toBe(100);
    }),
  );

  test(
    'take at most the free room on each node',
    story(async () => {
      await put(0, 'first', 70);
      const count = await admitted(range(30).map((index) => put(index % 3, `key-${index}`, 10)));
      expect(count).toBeGreaterThanOrEqual(3);
      expect(count).toBeLessThanOrEqual(9);
      expect(await put(1, 'late', 1)).toBe(REFUSED);
    }),
  );

  test.each(['object', 'part'])('keep the reservation of a slow %s until it is aborted', (kind) =>
    cluster.run(async () => {
      const part = await startPart();
      const body = slowBody(60);
      const slow = kind === 'part' ? part(0, 1, body) : put(0, 'slow', body);
      await cluster.time.sleep(500);
      expect([await put(0, 'a', 41), await put(0, 'a', 40)]).toEqual([REFUSED, 'OK']);
      body.cut();
      expect(await slow).not.toBe('OK');
      expect(await put(0, 'b', 60)).toBe('OK');
    }),
  );

  test.each(['object', 'part'])('refuse a slow %s at its commit if another node took its room', (kind) =>
    cluster.run(async () => {
      const part = await startPart();
      const shards = () => [...cluster.shards.stored.values()].flatMap((held) => [...held.keys()]);
      const body = slowBody(60);
      const slow = kind === 'part' ? part(0, 1, body) : put(0, 'slow', body);
      await cluster.time.sleep(500);
      expect(await put(1, 'fast', 60)).toBe('OK');
      await cluster.time.sleep(500);
      const before = shards();
      body.finish();
      expect(await slow).toBe(REFUSED);
      await cluster.time.sleep(100);
      expect(before).toEqual(expect.arrayContaining(shards()));
      expect(await put(0, 'rest', 40)).toBe('OK');
    }),
  );

  test(
    'admit a retry while the first attempt still hangs',
    story(async () => {
      const body = slowBody(100);
      const hanging = put(0, 'key', body);
      await cluster.time.sleep(500);
      expect(await put(0, 'key', 100)).toBe('OK');
      body.cut();
      await hanging;
    }),
  );
});
