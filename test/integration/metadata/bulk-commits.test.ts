// Counts the requests and messages with which bulk deletions reach a real replicated stream, and checks that
// each deletion keeps its own outcome when its group fails.

import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { METADATA_HISTORY } from '../../../src/base/core/limits.ts';
import { Guards } from '../../../src/metadata/log/guards.ts';
import { ViewFeed } from '../../../src/metadata/log/view-feed.ts';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBucket, someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { ObjectBench } from '../../support/object-bench.ts';

/** A node starts this many bulk deletions at once. */
const KEYS = 16;
const { appendBatch } = StreamClient.prototype;
const planes = new MetadataPlanes();
let nats, plane, other, stores, bucket, addresses, revisions, singles, batches;
let tests = 0;

const forAll = (call) => Promise.all(addresses.map(call));
const kindsOf = (outcomes) => outcomes.map(({ kind }) => kind);
const all = (value) => Array(KEYS).fill(value);
const remaining = async () => (await forAll((address) => other.objects.get(address))).filter(Boolean);
const remove = ({ key }, more = {}) =>
  stores.objects.remove({ bucket, key, conditions: {}, requestId: key, bulk: { id: 'bulk' }, ...more });
const removeViewed = (address) => remove(address, { isViewCurrent: true });
const isInForce = () => true;
const expire = (address, at) => remove(address, { expiry: { revision: revisions[at], isInForce } });
/** Commits below the object store, so that all commits certainly begin together. */
const commit = (address, expected: unknown = 'any', condition = () => true) =>
  plane.objects.remove(address, 'request', { expected, condition, isBulk: true });

/** The number of messages in each request, without the writes of guards. */
const requests = () => [
  ...singles.mock.calls.filter(([{ subject }]) => /^\$KV\.s3\.[ov]\./.test(subject)).map(() => 1),
  ...batches.mock.calls.map(([{ messages }]) => messages.length),
];

/** The first key passes its read barrier alone, so it may also get a batch of its own. */
function expectTwoBatchesOf(messagesOfKey) {
  const sizes = requests();
  expect(sizes.length).toBeLessThanOrEqual(2);
  expect(sizes.reduce((a, b) => a + b)).toBe(KEYS * messagesOfKey + sizes.length);
}

async function setVersioning(versioning) {
  bucket = { ...bucket, versioning };
  await plane.buckets.put(bucket, { revision: (await plane.buckets.get(bucket.name)).revision });
  await plane.buckets.get(bucket.name);
}

beforeAll(async () => {
  nats = await startNats({ servers: 3 });
  plane = (await planes.open(nats.urls, 1)).plane;
  other = (await planes.open(nats.urls, 2)).plane;
}, 60_000);
beforeEach(async () => {
  tests += 1;
  stores = new ObjectBench();
  Object.assign(stores.context, { metadata: plane });
  bucket = someBucket(`bucket-${tests}`);
  await plane.buckets.put(bucket, 'absent');
  addresses = Array.from({ length: KEYS }, (_, at) => ({ bucketId: bucket.id, key: `${tests} ${at}` }));
  await forAll((address) => plane.objects.put(address, someObject(), 'any'));
  revisions = (await forAll((address) => plane.objects.get(address))).map(({ revision }) => revision);
  singles = jest.spyOn(StreamClient.prototype, 'append');
  batches = jest.spyOn(StreamClient.prototype, 'appendBatch');
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('plain deletions share one request and one guard', async () => {
  expect(kindsOf(await forAll(removeViewed))).toEqual(all('removed'));
  expect(requests()).toEqual([KEYS + 1]);
  expect(await remaining()).toEqual([]);
});

test('expirations share requests and guards', async () => {
  expect(kindsOf(await forAll(expire))).toEqual(all('removed'));
  expectTwoBatchesOf(1);
  expect(await remaining()).toEqual([]);
});

test('delete markers and expirations of versions share requests and guards', async () => {
  await setVersioning('Enabled');
  expect(await forAll(removeViewed)).toMatchObject(all({ kind: 'removed', deleteMarker: true }));
  expectTwoBatchesOf(2);
  const archived = await forAll((address) => plane.versions.get({ ...address, version: 'null' }));
  for (const versions of [archived, await forAll((address) => plane.objects.get(address))]) {
    jest.clearAllMocks();
    const outcomes = await forAll((address, at) => {
      const { record, revision } = versions[at];
      return remove(address, { versionId: record.versionId ?? 'null', expiry: { revision, isInForce } });
    });
    expect(kindsOf(outcomes)).toEqual(all('removed'));
    // Each of the three read barriers can divide the keys.
    expect(requests().length).toBeLessThanOrEqual(4);
  }
  expect(await remaining()).toEqual([]);
});

test('a deletion that is not one of many stays a single message', async () => {
  await forAll((address) => remove(address, { bulk: undefined }));
  expect(batches).not.toHaveBeenCalled();
});

test('an object that is replaced while its group is on its way stays, and the others go', async () => {
  batches.mockImplementationOnce(async function (...request) {
    await other.objects.put(addresses[9], someObject(), { revision: revisions[9] });
    return appendBatch.apply(this, request);
  });
  const outcomes = await forAll((address, at) => commit(address, { revision: revisions[at] }));
  expect(kindsOf(outcomes)).toEqual(all('committed').with(9, 'conflict'));
  expect(await remaining()).toHaveLength(1);
});

test('a condition that fails only refuses its own commit', async () => {
  const outcomes = await forAll((address, at) => commit(address, 'any', () => at !== 9));
  expect(kindsOf(outcomes)).toEqual(all('committed').with(9, 'conflict'));
  expect(await remaining()).toHaveLength(1);
});

test('a group that arrives after versioning was enabled destroys no version', async () => {
  batches.mockImplementationOnce(async function (...request) {
    await setVersioning('Enabled');
    await other.buckets.enforce((await other.buckets.get(bucket.name)).revision);
    return appendBatch.apply(this, request);
  });
  expect(await forAll(removeViewed)).toMatchObject(all({ kind: 'removed', deleteMarker: true }));
  expect(await forAll((address) => other.versions.get({ ...address, version: 'null' }))).not.toContain(
    undefined,
  );
});

test.each([
  ['its answer is lost', { kind: 'unanswered', reason: 'lost' }],
  ['a former leader refuses it', { kind: 'conflict' }],
])('a group that is stored is not repeated if %s', async (_name, answer) => {
  let stored;
  batches.mockImplementationOnce(async function (...request) {
    stored = await appendBatch.apply(this, request);
    return answer;
  });
  const outcomes = await forAll((address) => commit(address));
  expect(outcomes).toEqual(
    addresses.map((_, at) => ({ kind: 'committed', revision: stored.sequence + 1 + at })),
  );
  expect(requests()).toEqual([KEYS + 1]);
});

test('a lone deletion that is stored spares a newer write if a former leader reports a full stream', async () => {
  batches.mockImplementationOnce(async function (...request) {
    await appendBatch.apply(this, request);
    await other.objects.put(addresses[0], someObject(), 'any');
    return { kind: 'full', reason: 'maximum bytes exceeded' };
  });
  expect(await commit(addresses[0])).toMatchObject({ kind: 'committed' });
  expect(await remaining()).toHaveLength(KEYS);
});

test('a refused deletion is not repeated if the view may have skipped it', async () => {
  const skipped = { messageId: '', own: [], others: METADATA_HISTORY, gaps: 1, end: () => undefined };
  jest.spyOn(ViewFeed.prototype, 'watch').mockReturnValueOnce(skipped);
  batches.mockImplementationOnce(async function (...request) {
    await appendBatch.apply(this, request);
    await other.objects.put(addresses[0], someObject(), 'any');
    return { kind: 'conflict' };
  });
  await expect(commit(addresses[0])).rejects.toThrow('outcome of the metadata commit is unknown');
  expect(await remaining()).toHaveLength(KEYS);
});

test('a group that was given up cannot be stored later', async () => {
  batches.mockResolvedValueOnce({ kind: 'unanswered', reason: 'delayed' });
  expect(
    kindsOf(await forAll((address) => commit(address, 'any', () => batches.mock.calls.length === 0))),
  ).toEqual(all('conflict'));
  const late = await appendBatch.apply(batches.mock.contexts[0], batches.mock.calls[0]);
  expect(late).toEqual({ kind: 'conflict' });
  expect(await remaining()).toHaveLength(KEYS);
});

test('no commit is repeated while its group can still be stored', async () => {
  batches.mockResolvedValueOnce({ kind: 'unanswered', reason: 'delayed' });
  jest.spyOn(Guards.prototype, 'renew').mockRejectedValueOnce(new Error('no quorum'));
  const results = await Promise.allSettled(addresses.map((address) => commit(address)));
  expect(results).toMatchObject(all({ status: 'rejected' }));
  expect(requests()).toEqual([KEYS + 1]);
});
