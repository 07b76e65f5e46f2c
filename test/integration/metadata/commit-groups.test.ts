// Counts the requests and messages with which waiting commits reach a real stream, and checks that each commit
// keeps its own outcome when its group fails.

import { setTimeout } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { METADATA_SUBJECT_LIMIT, METADATA_REQUEST_TIMEOUT_MS } from '../../../src/base/core/limits.ts';
import { CommitQueue } from '../../../src/metadata/log/commit-queue.ts';
import { Guards } from '../../../src/metadata/log/guards.ts';
import { ViewFeed } from '../../../src/metadata/log/view-feed.ts';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBucket, someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { TestClock } from '../../support/test-clock.ts';
import { until } from '../../support/until.ts';

const KEYS = 16;
const LOST = { kind: 'unanswered', reason: 'lost' };
const { append, appendBatch } = StreamClient.prototype;
let plane, other, stores, bucket, addresses, revisions, singles, batches, singlesMax, queue;
let tests = 0;

const forAll = (call) => Promise.all(addresses.map(call));
const kindsOf = (outcomes) => outcomes.map(({ kind }) => kind);
const revisionsOf = (found) => found.map((one) => one?.revision);
const all = (value) => Array(KEYS).fill(value);
const current = () => forAll((address) => other.objects.get(address));
const remaining = async () => (await current()).filter(Boolean);
const holds = () => true;

const put = (address) => plane.objects.put(address, someObject(), { expected: 'any', condition: holds });
const unchanged = (at) => ({ expected: { revision: revisions[at] }, condition: holds });
const putIfUnchanged = (address, at) => plane.objects.put(address, someObject(), unchanged(at));
const putVersion = (address, at) =>
  plane.objects.change(address, { head: someObject(), archived: someObject(), ...unchanged(at) });
const removeRecord = (address, expected: unknown = 'any', condition = holds) =>
  plane.objects.remove(address, 'request', { expected, condition });
const remove = ({ key }, more = {}) =>
  stores.objects.remove({ bucket, key, conditions: {}, requestId: key, bulk: { id: 'bulk' }, ...more });
const removeViewed = (address) => remove(address, { isViewCurrent: true });
const expire = (address, at) => remove(address, { expiry: { revision: revisions[at], isInForce: holds } });

/** Calls `call` for each key while other commits keep the server busy, so that all their commits wait. */
async function together(call) {
  await until(() => queue.isIdle);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  singles.mockImplementation(async function (message, timeoutMs) {
    if (message.subject.includes('.busy.')) await released;
    return append.call(this, message, timeoutMs);
  });
  const queued = jest.spyOn(CommitQueue.prototype, 'send').mockClear();
  const busy = Array.from({ length: singlesMax }, (_, at) => put({ bucketId: 'busy', key: `${at}` }));
  const outcomes = Promise.all(addresses.map((address, at) => call(address, at).catch((error) => error)));
  await until(() => queued.mock.calls.length >= singlesMax + KEYS);
  release();
  await Promise.all(busy);
  return outcomes;
}

/** The number of messages in each request for the keys. */
const requests = () => [
  ...singles.mock.calls.filter(([{ subject }]) => /^\$KV\.s3\.[ov]\.(?!busy)/.test(subject)).map(() => 1),
  ...batches.mock.calls.map(([{ messages }]) => messages.length),
];

async function setVersioning(versioning) {
  bucket = { ...bucket, versioning };
  await other.buckets.put(bucket, { revision: (await other.buckets.get(bucket.name)).revision });
  await plane.buckets.get(bucket.name);
}

describe.each([
  [1, 8],
  [3, 32],
])('a stream on %i servers', (servers, inFlight) => {
  const planes = new MetadataPlanes();
  let nats;

  beforeAll(async () => {
    singlesMax = inFlight;
    nats = await startNats({ servers });
    // After slow syncs the queue gathers commits, and forms other groups (commit-gathering.test.ts). With a
    // clock that stands still, no sync seems slow.
    const clock = new TestClock({ startMs: Date.now(), hasRealTimers: true });
    plane = (await planes.open(nats.urls, 1, undefined, { clock })).plane;
    other = (await planes.open(nats.urls, 2)).plane;
  }, 60_000);
  beforeEach(async () => {
    tests += 1;
    stores = new ObjectBench();
    Object.assign(stores.context, { metadata: plane });
    bucket = someBucket(`bucket-${tests}`);
    await plane.buckets.put(bucket, 'absent');
    addresses = Array.from({ length: KEYS }, (_, at) => ({ bucketId: bucket.id, key: `${tests} ${at}` }));
    const queued = jest.spyOn(CommitQueue.prototype, 'send');
    await forAll(put);
    queue = queued.mock.contexts.at(-1);
    revisions = revisionsOf(await forAll((address) => plane.objects.get(address)));
    singles = jest.spyOn(StreamClient.prototype, 'append');
    batches = jest.spyOn(StreamClient.prototype, 'appendBatch');
  });
  afterEach(() => void jest.restoreAllMocks());
  afterAll(async () => {
    await planes.closeAll();
    await nats.stop();
  });

  test('commits that need not wait stay single messages', async () => {
    await until(() => queue.isIdle);
    await Promise.all(addresses.slice(0, 8).map(put));
    expect(requests()).toEqual(Array(8).fill(1));
  });

  if (servers === 1)
    describe('a lone conditional write', () => {
      const isLone = ({ expectedStreamSequence }) => expectedStreamSequence !== undefined;

      /** `send` replaces the write's first try. It gets a function that sends that try. */
      async function writeAlone(send, condition = holds) {
        // A node sends batches until a write has shown that no other node is writing.
        await until(async () => {
          singles.mockClear();
          revisions[1] = (await putIfUnchanged(addresses[1], 1)).revision;
          return (
            singles.mock.calls.some(([message]) => isLone(message)) &&
            batches.mock.calls.splice(0).length === 0
          );
        });
        let isSent = false;
        singles.mockImplementation(function (message, timeoutMs) {
          const sendTry = () => append.call(this, { ...message, isExpired: undefined }, timeoutMs);
          if (isSent || !isLone(message)) return sendTry();
          isSent = true;
          return send(sendTry);
        });
        const outcome = await plane.objects.put(addresses[0], someObject(), { ...unchanged(0), condition });
        expect(isSent).toBe(true);
        return outcome;
      }
      const revisionNow = async () => (await other.objects.get(addresses[0]))?.revision;

      test('does not replace a record that its view lacks', async () => {
        let theirs;
        const outcome = await writeAlone(async (sendTry) => {
          theirs = await other.objects.put(addresses[0], someObject(), 'any');
          return sendTry();
        });
        expect([outcome.kind, await revisionNow()]).toEqual(['conflict', theirs.revision]);
      });

      test('succeeds although another key is written first', async () => {
        const outcome = await writeAlone(async (sendTry) => {
          await other.objects.put(addresses[2], someObject(), 'any');
          return sendTry();
        });
        expect(outcome).toEqual({ kind: 'committed', revision: await revisionNow() });
      });

      test('is not repeated if its answer is lost', async () => {
        let stored;
        const outcome = await writeAlone(async (sendTry) => {
          stored = await sendTry();
          return LOST;
        });
        expect(outcome).toEqual({ kind: 'committed', revision: await revisionNow() });
        if (stored.kind === 'stored') expect(outcome.revision).toBe(stored.sequence);
      });

      test('cannot be stored after it was given up, even if the stream was too full for a new guard', async () => {
        let sendLate;
        const outcome = await writeAlone(
          async (sendTry) => {
            sendLate = sendTry;
            singles.mockResolvedValueOnce({ kind: 'full', reason: 'maximum bytes exceeded' });
            return LOST;
          },
          () => sendLate === undefined,
        );
        expect([outcome, await sendLate()]).toEqual([{ kind: 'conflict' }, { kind: 'conflict' }]);
        expect(await revisionNow()).toBe(revisions[0]);
      });
    });

  test.each([
    ['plain writes', 1, put],
    ['conditional writes', 1, putIfUnchanged],
    ['versioned overwrites', 2, putVersion],
  ])('%s share one request and one guard', async (_name, messages, write) => {
    const outcomes = await together(write);
    expect(requests()).toEqual([KEYS * messages + 1]);
    expect(revisionsOf(await current())).toEqual(outcomes.map(({ revision }) => revision));
  });

  test.each([
    ['deletions', removeViewed],
    ['expirations', expire],
  ])('bulk %s share one request and one guard', async (_name, call) => {
    expect(kindsOf(await together(call))).toEqual(all('removed'));
    expect(requests()).toEqual([KEYS + 1]);
    expect(await remaining()).toEqual([]);
  });

  test('delete markers and expirations of versions share requests and guards', async () => {
    await setVersioning('Enabled');
    expect(await together(removeViewed)).toMatchObject(all({ kind: 'removed', deleteMarker: true }));
    expect(requests()).toEqual([2 * KEYS + 1]);
    const archived = await forAll((address) => plane.versions.get({ ...address, version: 'null' }));
    for (const versions of [archived, await current()]) {
      jest.clearAllMocks();
      const outcomes = await together((address, at) => {
        const { record, revision } = versions[at];
        const expiry = { revision, isInForce: holds };
        return remove(address, { versionId: record.versionId ?? 'null', expiry });
      });
      expect(kindsOf(outcomes)).toEqual(all('removed'));
      expect(requests()).toEqual([KEYS + 1]);
    }
    expect(await remaining()).toEqual([]);
  });

  test('an object that is replaced while its group is on its way stays, and the others go', async () => {
    batches.mockImplementationOnce(async function (...request) {
      await other.objects.put(addresses[9], someObject(), { revision: revisions[9] });
      return appendBatch.apply(this, request);
    });
    const outcomes = await together((address, at) => removeRecord(address, { revision: revisions[at] }));
    expect(kindsOf(outcomes)).toEqual(all('committed').with(9, 'conflict'));
    expect(await remaining()).toHaveLength(1);
  });

  test('a condition that fails costs the others nothing', async () => {
    const outcomes = await together((address, at) => removeRecord(address, 'any', () => at !== 9));
    expect(kindsOf(outcomes)).toEqual(all('committed').with(9, 'conflict'));
    expect(requests()).toEqual([KEYS]);
    expect(await remaining()).toHaveLength(1);
  });

  test('writers that race for a key do not make a group fail', async () => {
    const outcomes = await together((_address, at) => putIfUnchanged(addresses[at % 14], at % 14));
    expect(kindsOf(outcomes)).toEqual(all('committed').fill('conflict', 14));
    expect(requests()[0]).toBe(15);
  });

  test('a group that arrives after versioning was enabled destroys no version', async () => {
    batches.mockImplementationOnce(async function (...request) {
      await setVersioning('Enabled');
      await other.buckets.enforce((await other.buckets.get(bucket.name)).revision);
      return appendBatch.apply(this, request);
    });
    expect(await together(removeViewed)).toMatchObject(all({ kind: 'removed', deleteMarker: true }));
    const archived = await forAll((address) => other.versions.get({ ...address, version: 'null' }));
    expect(archived).not.toContain(undefined);
  });

  test.each([
    ['its answer is lost', LOST],
    ['a former leader refuses it', { kind: 'conflict' }],
    ['a former leader reports a full stream', { kind: 'full', reason: 'maximum bytes exceeded' }],
  ])('a group that is stored is not repeated if %s', async (_name, answer) => {
    let stored;
    batches.mockImplementationOnce(async function (...request) {
      stored = await appendBatch.apply(this, request);
      await other.objects.put(addresses[0], someObject(), 'any');
      return answer;
    });
    expect(await together((address) => removeRecord(address))).toEqual(
      addresses.map((_, at) => ({ kind: 'committed', revision: stored.sequence + 1 + at })),
    );
    expect(await remaining()).toHaveLength(1);
  });

  test.each([
    ['plain', put],
    ['conditional', putIfUnchanged],
  ])('each %s write is stored once if a power loss tears its group', async (_name, write) => {
    let stored;
    batches.mockImplementationOnce(async function (batch, timeoutMs) {
      stored = await appendBatch.call(this, { ...batch, messages: batch.messages.slice(0, 6) }, timeoutMs);
      return LOST;
    });
    const written = revisionsOf(await together(write));
    expect(written.slice(0, 5)).toEqual([1, 2, 3, 4, 5].map((at) => stored.sequence + at));
    expect(revisionsOf(await current())).toEqual(written);
  });

  test('the commits of a group that the client rejects are sent alone in the end', async () => {
    batches.mockRejectedValue(new Error('too large'));
    expect(kindsOf(await together(put))).toEqual(all('committed'));
  });

  test('a refused deletion is not repeated if the view may have skipped it', async () => {
    const skipped = { messageId: '', own: [], others: METADATA_SUBJECT_LIMIT, gaps: 1, end: () => undefined };
    batches.mockImplementationOnce(async function (...request) {
      await appendBatch.apply(this, request);
      await other.objects.put(addresses[0], someObject(), 'any');
      return { kind: 'conflict' };
    });
    const [outcome] = await together((address, at) => {
      if (at === 0) jest.spyOn(ViewFeed.prototype, 'watch').mockReturnValueOnce(skipped);
      return removeRecord(address);
    });
    expect(outcome.message).toContain('outcome of the metadata commit is unknown');
    expect(await remaining()).toHaveLength(1);
  });

  test('a group that was given up cannot be stored later', async () => {
    batches.mockResolvedValueOnce(LOST);
    const outcomes = await together((address) =>
      removeRecord(address, 'any', () => batches.mock.calls.length === 0),
    );
    expect(kindsOf(outcomes)).toEqual(all('conflict'));
    const late = await appendBatch.apply(batches.mock.contexts[0], batches.mock.calls[0]);
    expect(late).toEqual({ kind: 'conflict' });
    expect(await remaining()).toHaveLength(KEYS);
  });

  test('no commit is repeated while its group can still be stored', async () => {
    batches.mockResolvedValueOnce(LOST);
    jest.spyOn(Guards.prototype, 'renew').mockRejectedValueOnce(new Error('no quorum'));
    expect(await together((address) => removeRecord(address))).toEqual(all(new Error('no quorum')));
    expect(requests()).toEqual([KEYS + 1]);
  });
});

test('a single server gets a commit again after its restart, but not while it is slow', async () => {
  const planes = new MetadataPlanes();
  const nats = await startNats({ servers: 1 });
  const [server] = nats.servers;
  try {
    plane = (await planes.open(nats.urls, 1)).plane;
    await put({ bucketId: 'bucket', key: 'first' });
    const renewals = jest.spyOn(Guards.prototype, 'renew');
    server.pause();
    const slow = put({ bucketId: 'bucket', key: 'slow' });
    await setTimeout(METADATA_REQUEST_TIMEOUT_MS + 300);
    server.resume();
    expect([(await slow).kind, renewals.mock.calls.length]).toEqual(['committed', 0]);
    server.pause();
    const [lost] = await Promise.all([put({ bucketId: 'bucket', key: 'lost' }), server.restart('SIGKILL')]);
    expect(lost.kind).toBe('committed');
  } finally {
    await planes.closeAll();
    await nats.stop();
  }
}, 60_000);
