// Counts the requests and messages with which commits reach a real stream with one replica. Its server syncs
// for each request, so these counts are the budget for its syncs.

import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { GroupCommit } from '../../../src/metadata/log/group-commit.ts';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

const CLIENTS = 32;
const { appendBatch } = StreamClient.prototype;
const condition = () => true;
const planes = new MetadataPlanes();
let nats, objects, addresses, revisions, singles, batches;
let tests = 0;

const forAll = (call) => Promise.all(addresses.map(call));
const revisionsOf = (found) => found.map((one) => one?.revision);
const currentRevisions = async () => revisionsOf(await forAll((address) => objects.get(address)));
const put = (address) => objects.put(address, someObject(), { expected: 'any', condition });
const putIfUnchanged = (address, at) =>
  objects.put(address, someObject(), { expected: { revision: revisions[at] }, condition });
const putVersion = (address, at) =>
  objects.change(address, {
    head: someObject(),
    archived: someObject(),
    expected: { revision: revisions[at] },
    condition,
  });
const remove = (address) => objects.remove(address, 'request', { expected: 'any', condition });

/** The number of messages in each request. */
const requests = () => [
  ...singles.mock.calls.filter(([{ subject }]) => /^\$KV\.s3\.(o|_g)\./.test(subject)).map(() => 1),
  ...batches.mock.calls.map(([{ messages }]) => messages.length),
];
const sum = (counts) => counts.reduce((a, b) => a + b, 0);

beforeAll(async () => {
  nats = await startNats();
  objects = (await planes.open(nats.urls, 1)).plane.objects;
});
beforeEach(async () => {
  tests += 1;
  addresses = Array.from({ length: CLIENTS }, (_, at) => ({ bucketId: 'b', key: `${tests} ${at}` }));
  // This also writes a guard for each client.
  await forAll(put);
  revisions = await currentRevisions();
  singles = jest.spyOn(StreamClient.prototype, 'append');
  batches = jest.spyOn(StreamClient.prototype, 'appendBatch');
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test.each([
  ['plain writes', 32, 1, put],
  ['deletions', 32, 1, remove],
  ['conditional writes', 2, 2, putIfUnchanged],
  ['versioned overwrites', 2, 3, putVersion],
])('32 concurrent %s take %i requests, and each has %i messages', async (_name, count, messages, write) => {
  const outcomes = await forAll(write);
  expect(outcomes.filter(({ kind }) => kind !== 'committed')).toEqual([]);
  expect([requests().length, sum(requests())]).toEqual([count, CLIENTS * messages]);
  expect(await currentRevisions()).toEqual(write === remove ? Array(CLIENTS) : revisionsOf(outcomes));
});

test('more messages than a batch may have are divided', async () => {
  const sizes = [];
  const groups = new GroupCommit({
    appendBatch: async ({ messages }) => ({ kind: 'stored', sequence: sizes.push(messages.length) }),
  });
  const pair = (at) => ['a', 'b'].map((name) => ({ subject: name + at, payload: Buffer.of() }));
  await Promise.all(Array.from({ length: 550 }, (_, at) => groups.appendBatch({ messages: pair(at) })));
  expect(sizes).toEqual([2, 500, 500, 98]);
});

test('a commit that the stream refuses does not make the others of its group fail', async () => {
  let winner;
  batches.mockImplementationOnce(appendBatch).mockImplementationOnce(async function (...request) {
    winner = await objects.put(addresses[9], someObject(), { revision: revisions[9] });
    return appendBatch.apply(this, request);
  });
  const outcomes = await forAll(putIfUnchanged);
  expect(outcomes[9]).toEqual({ kind: 'conflict' });
  expect(await currentRevisions()).toEqual(revisionsOf(outcomes.with(9, winner)));
});

test('writers that race for a key do not make a group fail', async () => {
  const outcomes = await forAll((_address, at) => putIfUnchanged(addresses[at % 30], at % 30));
  expect(outcomes.filter(({ kind }) => kind === 'committed')).toHaveLength(30);
  expect(batches.mock.calls.map(([{ messages }]) => messages.length)).toEqual([2, 58, 2, 2]);
});

test('commits that reuse the guards of an answered group are merged while a contended one is slow', async () => {
  let answer;
  const slow = new Promise((resolve) => (answer = resolve));
  batches
    .mockImplementationOnce(appendBatch)
    .mockImplementationOnce(appendBatch)
    .mockImplementationOnce(function (...request) {
      return slow.then(() => appendBatch.apply(this, request));
    });
  const writes = addresses.map((_address, at) => putIfUnchanged(addresses[at % 31], at % 31));
  await Promise.all(writes.slice(0, 31));
  const queued = jest.spyOn(GroupCommit.prototype, 'appendBatch');
  const others = forAll(({ key }) =>
    objects.put({ bucketId: 'other', key }, someObject(), { expected: 'absent', condition }),
  );
  await until(() => queued.mock.calls.length === CLIENTS);
  answer();
  await Promise.all([others, ...writes]);
  expect(batches.mock.calls.map(([{ messages }]) => messages.length)).toEqual([2, 60, 2, 64]);
});

test.each([
  ['is stored, but its answer is lost', 62, () => ({ kind: 'unanswered', reason: 'lost' })],
  ['is stored, but a former leader refuses it', 62, () => ({ kind: 'conflict' })],
  ['is torn by a power loss', 55, () => ({ kind: 'unanswered', reason: 'lost' })],
])('each commit is stored once if its group %s', async (_name, kept, answer) => {
  batches.mockImplementationOnce(appendBatch).mockImplementationOnce(async function (batch, timeoutMs) {
    if (kept > 0)
      await appendBatch.call(this, { ...batch, messages: batch.messages.slice(0, kept) }, timeoutMs);
    return answer();
  });
  expect(revisionsOf(await forAll(putIfUnchanged))).toEqual(await currentRevisions());
  const repeated = CLIENTS - 1 - Math.floor(kept / 2);
  expect(batches).toHaveBeenCalledTimes(2 + repeated);
});

test.each([
  ['does not fit', 'conflict', async () => ({ kind: 'full', reason: 'full' })],
  ['is invalid', 'unanswered', () => Promise.reject(new Error('too large'))],
])('a group that %s gives its commits the outcome %s, which is not final', async (_name, kind, answer) => {
  const groups = new GroupCommit({ appendBatch: jest.fn(answer).mockResolvedValueOnce({ kind: 'stored' }) });
  const sending = ['a', 'b', 'c'].map((subject) =>
    groups.appendBatch({ messages: [{ subject, payload: Buffer.of() }] }),
  );
  expect(await Promise.all(sending)).toMatchObject([{ kind: 'stored' }, { kind }, { kind }]);
});
