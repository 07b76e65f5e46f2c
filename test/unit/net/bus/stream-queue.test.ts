// Many concurrent requests for events do not time out on a NATS server with a slow disk.

import { afterEach, expect, jest, test } from '@jest/globals';
import { TimeoutError } from '@nats-io/transport-node';
import { within } from '../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { EventLog } from '../../../../src/features/events/event-log.ts';
import { BacklogStream } from '../../../../src/features/webhooks/backlog-stream.ts';
import { KvBucket } from '../../../../src/net/bus/jetstream/kv-bucket.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { StreamQueue } from '../../../../src/net/bus/stream-queue.ts';
import { TestClock } from '../../../support/test-clock.ts';

const SYNC_MS = 100;
const REQUESTS = 64;
const EVENT = { account: '1', sequence: 0, orderedBy: '', document: {} };

afterEach(() => jest.restoreAllMocks());

test.each([
  ['publications', ({ log }) => log.publish(EVENT)],
  ['appends to the backlog', ({ backlog }) => backlog.append(EVENT)],
  ['reads of the backlog', ({ backlog }) => backlog.first({})],
  ['removals from the backlog', ({ backlog }) => backlog.remove(1)],
])('concurrent %s succeed on a server that takes one sync for each', async (_name, send) => {
  const clock = new TestClock();
  let seq = 0;
  const request = () => {
    seq += 1;
    const data = Buffer.from(JSON.stringify({ seq, message: { seq } }));
    const reply = clock.sleep(seq * SYNC_MS - clock.monotonicMs()).then(() => ({ data }));
    return within(clock, 2_000, reply, () => new Error('timeout'));
  };
  const admin = { ensureLike: async () => undefined, manager: { streams: { deleteMessage: request } } };
  jest.spyOn(StreamAdmin, 'open').mockResolvedValue(admin);
  const connection = { request, clock, nats: { info: {} }, outbox: { turn: () => undefined } };
  const backlog = new BacklogStream({ connection, table: { get: () => ({ id: 'hook' }) } });
  const log = new EventLog(connection);
  const all = Promise.allSettled(Array.from({ length: REQUESTS }, () => send({ log, backlog })));
  await clock.advance(REQUESTS * SYNC_MS);
  expect((await all).filter(({ status }) => status === 'rejected').length).toBe(0);
  expect(seq).toBe(REQUESTS);
});

test('an overloaded KV bucket refuses new keys unsent, and still renews a lease', async () => {
  const clock = new TestClock();
  let seq = 0;
  const request = (_subject, _payload, { timeout }) => {
    seq += 1;
    const data = Buffer.from(JSON.stringify({ seq }));
    const reply = clock.sleep(seq * SYNC_MS - clock.monotonicMs()).then(() => ({ data }));
    return within(clock, timeout, reply, () => new Error('timeout'));
  };
  jest.spyOn(StreamAdmin, 'open').mockResolvedValue({ ensureLike: async () => ({}) });
  const nats = { info: {}, isClosed: () => false, isDraining: () => false };
  const connection = { request, clock, nats, outbox: { turn: () => undefined } };
  const settings = { bucket: 'leases', whenFull: 'forget' };
  const bucket = new KvBucket({ connection, clock, random: systemRandom, settings });
  const write = (expectedSequence) => bucket.write({ key: 'key', value: Buffer.of(1), expectedSequence });
  const all = Promise.allSettled([...Array(256).fill(0), 1].map(write));
  await clock.advance(60_000);
  const ends = (await all).map(({ value, reason }) => value?.kind ?? reason.code);
  expect(ends).toEqual(
    Array(257)
      .fill('written')
      .fill('overloaded', seq - 1, 256),
  );
});

test('the first write to a KV bucket succeeds although the creation of its stream times out once', async () => {
  const clock = new TestClock();
  const ensureLike = jest.fn().mockRejectedValueOnce(new TimeoutError()).mockResolvedValue({});
  jest.spyOn(StreamAdmin, 'open').mockResolvedValue({ ensureLike });
  const request = async () => ({ data: Buffer.from(JSON.stringify({ seq: 1 })) });
  const nats = { info: {}, isClosed: () => false, isDraining: () => false };
  const connection = { request, clock, nats, outbox: { turn: () => undefined } };
  const settings = { bucket: 'answers', whenFull: 'forget' };
  const bucket = new KvBucket({ connection, clock, random: systemRandom, settings });
  const outcome = bucket.write({ key: 'key', value: Buffer.of(1), expectedSequence: 0 }).catch(String);
  await clock.advance(2_000);
  expect(await outcome).toEqual({ kind: 'written', sequence: 1 });
});

test('a cluster gets all requests at once', () => {
  const queue = new StreamQueue({ clock: new TestClock(), nats: { info: { cluster: 'three' } } });
  const request = jest.fn(() => new Promise(() => undefined));
  for (let n = 0; n < REQUESTS; n += 1) void queue.run(request);
  expect(request).toHaveBeenCalledTimes(REQUESTS);
});

test.each([
  ['a slow server gets few requests at once', SYNC_MS, 8],
  ['a fast server gets all requests at once', 1, REQUESTS],
])('%s', async (_title, syncMs, expected) => {
  const clock = new TestClock();
  const queue = new StreamQueue({ clock, nats: { info: {} } });
  for (let round = 0; round < 100; round += 1) await queue.run(async () => clock.skip(syncMs));
  const request = jest.fn(() => new Promise(() => undefined));
  for (let n = 0; n < REQUESTS; n += 1) void queue.run(request);
  await clock.advance(0);
  expect(request).toHaveBeenCalledTimes(expected);
});

test('a request whose turn comes too late is not sent', async () => {
  const clock = new TestClock();
  const queue = new StreamQueue({ clock, nats: { info: {} } });
  const request = jest.fn(() => clock.sleep(31_000));
  const all = Promise.allSettled(Array.from({ length: 9 }, () => queue.run(request)));
  await clock.advance(62_000);
  expect((await all).at(-1).reason).toMatchObject({ code: 'overloaded' });
  expect(request).toHaveBeenCalledTimes(8);
});
