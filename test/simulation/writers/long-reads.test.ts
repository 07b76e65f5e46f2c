// A request that reads for longer than every grace period keeps its data, and only for as long as it runs.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import './model/real-io.ts';

const { bodyOf, collect, releaseBody } = await import('../../../src/base/core/body.ts');
const { testAdmission } = await import('../../support/admission.ts');
const { verifiableBytes } = await import('../../support/verifiable-bytes.ts');
const { Cluster } = await import('./cluster.ts');

const KIB = 1024;
/** Both grace periods of the orphan collector with their intervals, and the wait for a silent node. */
const GRACES_MS = 50_000;
const BLOB_BYTES = 200 * KIB;
const BYTES = Buffer.from(verifiableBytes(2 * BLOB_BYTES));
const signal = new AbortController().signal;

let cluster;
let bucket;
/** The first node reads, and has no shards. The second one changes the objects. */
let reader, other;

const at = (key, more = {}) => ({
  bucket,
  key,
  conditions: {},
  headers: {},
  meta: {},
  requestId: key,
  ...more,
});
const put = (key, bytes) => other.objects.put(at(key), bodyOf(bytes), signal);
const remove = (key) => other.objects.remove(at(key));
const bytesOf = ({ body }) => collect(body.bytes, BYTES.length);
const isStored = ({ write }) =>
  [...cluster.shards.stored.values()].some((held) => [...held.keys()].some((name) => name.startsWith(write)));

beforeEach(async () => {
  cluster = new Cluster(1_000_000);
  await cluster.start();
  [reader, other] = cluster.nodes;
  const declared = { name: 'films', account: '1', region: 'here', public: false };
  bucket = await cluster.run(() => other.buckets.declare(declared));
});
afterEach(() => cluster.close());

/** Stores BYTES in two blobs, as an upload in parts or an append does, and returns the blobs. */
async function putInTwoBlobs(key) {
  const { record } = await put(key, BYTES.subarray(0, BLOB_BYTES));
  const rest = await put('rest', BYTES.subarray(BLOB_BYTES));
  const blobs = [...record.blobs, ...rest.record.blobs];
  const whole = { ...record, size: BYTES.length, blobs };
  await other.metadata.objects.put({ bucketId: bucket.id, key }, whole, 'any');
  await remove('rest');
  return blobs;
}

/** Delivers the first chunk, and the others after `resumed`. */
const pausing = (resumed) => (body) => ({
  lengthBytes: body.lengthBytes,
  bytes: (async function* () {
    for await (const chunk of body.bytes) {
      yield chunk;
      await resumed;
    }
  })(),
});

async function download(key, more = {}, limits = {}) {
  const admission = await testAdmission({ clock: reader.process.clock, ...limits }).admit(undefined);
  return (await reader.objects.get(at(key, { admission, ...more }))).body;
}

/** Each reads `key` at the given pace, and returns the bytes that the client ends up with. */
const REQUESTS = {
  GET: async (key, pace) => bytesOf({ body: pace(await download(key)) }),
  'GET without memory for read-ahead': async (key, pace) =>
    bytesOf({ body: pace(await download(key, {}, { budgetBytes: 512 * KIB })) }),
  'GET of a range': async (key, pace) => {
    const body = pace(await download(key, { range: 'bytes=10-' }));
    return Buffer.concat([BYTES.subarray(0, 10), await bytesOf({ body })]);
  },
  "the node's own GET, as for replication": async (key, pace) =>
    bytesOf({ body: pace((await reader.objects.get(at(key))).body) }),
  'CopyObject that encrypts': async (key, pace) => {
    const customerKey = { bytes: Buffer.alloc(32, 1) };
    const source = at(key, { pace });
    await reader.multipart.copy(at(`${key} copy`, { source, customerKey }), signal);
    return bytesOf(await other.objects.get(at(`${key} copy`, { customerKey })));
  },
  UploadPartCopy: async (key, pace) => {
    const { uploadId } = await reader.multipart.create(at(`${key} copy`, { account: '1' }));
    const upload = at(`${key} copy`, { uploadId });
    await reader.multipart.uploadPartCopy({ ...upload, number: 1 }, at(key, { pace }), signal);
    await reader.multipart.complete({ ...upload, parts: [] });
    return bytesOf(await other.objects.get(upload));
  },
};

async function moveShards(_key, blobs) {
  for (const { write } of blobs) {
    await cluster.nodes[0].repairer.adopt(write, { index: 0, from: 2, to: 1 });
    await cluster.nodes[1].repairer.adopt(write, { index: 1, from: 3, to: 2 });
  }
}

const CHANGES = {
  overwritten: (key) => put(key, Buffer.from('new')),
  deleted: remove,
  'moved, and its old nodes have left': async (key, blobs) => {
    await moveShards(key, blobs);
    for (const { write } of blobs) {
      await cluster.shards.remove(2, [{ writeId: write, index: 0 }]);
      await cluster.shards.remove(3, [{ writeId: write, index: 1 }]);
    }
  },
  'moved, and deleted later': async (key, blobs) => {
    await moveShards(key, blobs);
    await cluster.time.sleep(GRACES_MS);
    await remove(key);
  },
};

test.each(Object.keys(CHANGES))('every long request ends well when its object is %s', (change) =>
  cluster.run(async () => {
    const keys = Object.keys(REQUESTS);
    const blobs = [];
    for (const key of keys) blobs.push(await putInTwoBlobs(key));
    const unread = await putInTwoBlobs('unread');
    let resume;
    const pace = pausing(new Promise((resolve) => (resume = resolve)));
    const outcomes = keys.map((key) =>
      REQUESTS[key](key, pace).then(
        (bytes) => [key, bytes.equals(BYTES)],
        ({ message }) => [key, message],
      ),
    );
    await cluster.time.sleep(1_000);
    await Promise.all(keys.map((key, one) => CHANGES[change](key, blobs[one])));
    await remove('unread');
    await cluster.time.sleep(GRACES_MS);
    expect(unread.filter(isStored)).toEqual([]);
    resume();
    expect(await Promise.all(outcomes)).toEqual(keys.map((key) => [key, true]));
    await Promise.all(keys.map(remove));
    await cluster.time.sleep(GRACES_MS);
    expect(blobs.flat().filter(isStored)).toEqual([]);
  }),
);

const ENDS = {
  'its client leaves': (body) => releaseBody(body),
  'it makes no progress for 15 minutes': () => cluster.time.sleep(15 * 60_000),
  'its node is killed': () => cluster.machines[0].kill(),
  'its node is frozen': () => reader.process.freeze(),
  'the disks are full': () => (cluster.areDisksFull = true),
};

test.each(Object.keys(ENDS))('a read keeps no space after %s', (end) =>
  cluster.run(async () => {
    const blobs = await putInTwoBlobs('key');
    const { body } = await reader.objects.get(at('key'));
    await remove('key');
    await cluster.time.sleep(GRACES_MS);
    expect(blobs.filter(isStored)).toEqual(blobs);
    await ENDS[end](body);
    await cluster.time.sleep(GRACES_MS);
    expect(blobs.filter(isStored)).toEqual([]);
  }),
);

test('a read keeps its data while its node is silent for a few seconds', () =>
  cluster.run(async () => {
    await putInTwoBlobs('key');
    const found = await reader.objects.get(at('key'));
    await remove('key');
    await cluster.time.sleep(8_000);
    reader.process.freeze();
    await cluster.time.sleep(14_000);
    reader.process.thaw();
    await cluster.time.sleep(GRACES_MS);
    expect((await bytesOf(found)).equals(BYTES)).toBe(true);
  }));

test('a read that began after a move does not keep the shards in their old places', () =>
  cluster.run(async () => {
    const blobs = await putInTwoBlobs('key');
    const stored = () => [...cluster.shards.stored.values()].flatMap((held) => [...held.keys()]);
    const shardsOf = ({ write }) => stored().filter((name) => name.startsWith(write)).length;
    const before = blobs.map(shardsOf);
    await moveShards('key', blobs);
    const found = await reader.objects.get(at('key'));
    await cluster.time.sleep(GRACES_MS);
    expect(blobs.map(shardsOf)).toEqual(before);
    expect((await bytesOf(found)).equals(BYTES)).toBe(true);
  }));
