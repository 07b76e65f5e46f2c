// What leaves the stream, and what never does.

import { expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { publishedSequence as positionIn } from '../../../src/cluster/election/leader-lease.ts';
import { StreamTruncation } from '../../../src/metadata/space/stream-truncation.ts';
import { SUCCESSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { TestClock } from '../../support/test-clock.ts';

const KEEP = 4;

test('the record that names the previous stream is never truncated', async () => {
  const messages = [{ subject: SUCCESSION_SUBJECT, payload: Buffer.from('succession') }];
  for (let key = 0; key < 20; key += 1)
    messages.push({ subject: `$KV.s3.o.b.${key}`, payload: Buffer.from('record') });
  let left = 0;
  const lastOf = (subject) => {
    const at = messages.findLastIndex((message) => message.subject === subject);
    return at < left ? undefined : { ...messages[at], sequence: at + 1 };
  };
  const truncation = new StreamTruncation({
    log: {
      last: async (subject) => lastOf(subject),
      commit: async ({ subject, record, expected }) => {
        if (expected !== 'absent' && expected.revision !== lastOf(subject).sequence)
          return { kind: 'conflict' };
        return { kind: 'committed', revision: messages.push({ subject, payload: Buffer.from(record) }) };
      },
    },
    admin: {
      state: async () => ({
        firstSequence: left + 1,
        lastSequence: messages.length,
        messages: messages.length - left,
      }),
      limitSubjects: async () => undefined,
      truncate: async (_stream, upTo) => (left = upTo),
    },
    connection: { ask: async () => Buffer.from(JSON.stringify({ node: 1, applied: messages.length })) },
    comparison: { compare: async () => messages.length },
    self: nodeId(1),
    nodes: () => [{ id: nodeId(1) }],
    room: { isLow: false },
    keep: KEEP,
    clock: new TestClock(),
    logger: silentLogger,
    metrics: noMetrics,
  });
  for (let look = 0; look < 5; look += 1) await truncation.look();
  expect(left).toBeGreaterThan(KEEP);
  expect(lastOf('$KV.s3.o.b.0')).toBeUndefined();
  expect(lastOf(SUCCESSION_SUBJECT)?.payload.toString()).toBe('succession');
});

/** How far a stream of `messages` is truncated, by default an hour after the start. A node without a stream does not answer. */
async function leftOf({
  messages = 100,
  streams = ['ours', 'ours', 'ours'],
  publishedSequence = Infinity,
  isLow = false,
  hasQuorum = true,
  third = {},
  bytes = 0,
  more = {},
  waitedMs = 3_600_000,
}) {
  let left = 0;
  const clock = new TestClock();
  const truncation = new StreamTruncation({
    log: {
      last: async () => ({ sequence: messages, payload: Buffer.from('{"v":1,"upTo":0}') }),
      commit: async () => ({ kind: 'committed' }),
    },
    admin: {
      state: async () => ({ created: 'ours', firstSequence: 1, lastSequence: messages, messages, bytes }),
      truncate: async (_stream, upTo) => (left = upTo),
    },
    connection: {
      ask: async (subject) => {
        const node = Number(subject.at(-1));
        if (third.isFetching) third.fetchedBytes = clock.monotonicMs();
        if (node > streams.length) throw new Error('no responders');
        return Buffer.from(
          JSON.stringify({ node, stream: streams[node - 1], applied: messages, ...(node === 3 && third) }),
        );
      },
    },
    comparison: { compare: async () => (hasQuorum ? messages : undefined) },
    self: nodeId(1),
    nodes: () => [1, 2, 3].map((id) => ({ id })),
    room: { isLow },
    keep: 25,
    keepForStragglers: 125,
    publishedSequence: async () => publishedSequence,
    clock,
    logger: silentLogger,
    ...more,
    metrics: noMetrics,
  });
  if (third.applied !== undefined) await truncation.look();
  await clock.advance(waitedMs);
  await truncation.look();
  return left;
}

test.each([
  ['all views agree', {}, 75],
  ['only the first record is published', { publishedSequence: 1 }, 1],
  ['no majority of the views agrees', { hasQuorum: false }, 0],
  ['one view is of another stream', { streams: ['ours', 'ours', 'lost'], messages: 250 }, 125],
  ['one view is stalled', { third: { applied: 9, isStalled: true }, messages: 250 }, 125],
  ['one view has not moved for an hour', { third: { applied: 9 }, messages: 250 }, 125],
  ['one node is fetching a view', { third: { applied: 9, isFetching: true }, messages: 250 }, 9],
  ['the fetch of one node hangs', { third: { applied: 9, fetchedBytes: 5 }, messages: 250 }, 125],
  ['events are not published yet', { publishedSequence: 30 }, 30],
  ['the publisher is too far behind', { publishedSequence: 30, messages: 250 }, 125],
  ['a node was given up', { streams: ['ours', 'ours'] }, 0],
  ['it has missed too much', { streams: ['ours', 'ours'], messages: 250 }, 125],
  ['it is the turn of another node', { more: { self: 2 } }, 0],
  ['only a later node sees low capacity', { more: { self: 2 }, isLow: true }, 75],
  ['there is no room for stragglers', { streams: ['ours', 'ours'], publishedSequence: 30, isLow: true }, 75],
])('where %s (%j), records are truncated up to %d', async (_name, given, upTo) => {
  expect(await leftOf(given)).toBe(upTo);
});

test('records wait for a publisher that has not seen a notified bucket yet', async () => {
  const payload = Buffer.from(JSON.stringify({ v: 1, holder: '1.a', active: false, sequence: 30 }));
  expect(await leftOf({ publishedSequence: await positionIn({ read: async () => ({ payload }) }) })).toBe(30);
});

test('the servers are asked about a short stream only after it has grown, or when capacity is low', async () => {
  const [clock, stopping, room] = [new TestClock(), new AbortController(), { isLow: false }];
  let [applied, asked] = [1, 0];
  const state = async () => {
    asked += 1;
    return { messages: 0 };
  };
  const parts = { admin: { state }, applied: () => applied, room, keep: KEEP, clock };
  const running = new StreamTruncation({ ...parts, logger: silentLogger, metrics: noMetrics }).run(
    stopping.signal,
  );
  const askedInMinute = async () => {
    await clock.advance(60_000);
    return asked;
  };
  expect(await askedInMinute()).toBe(1);
  applied += 1;
  expect(await askedInMinute()).toBe(2);
  room.isLow = true;
  expect(await askedInMinute()).toBe(8);
  stopping.abort();
  await running;
});

test.each([
  [1, 36_000],
  [20_000, 0],
])('a stream of 100 MiB on a disk of %d GiB loses %d messages', async (gib, left) => {
  const disks = { smallestBytes: gib * 2 ** 30 };
  const more = { keep: 200_000, keepForStragglers: 1_000_000, disks };
  expect(await leftOf({ messages: 100_000, bytes: 100 * 2 ** 20, more })).toBe(left);
});

test.each([
  [1, 'a minute', 500_000, 0],
  [1, 'a minute', 600_000, 75_712],
  [1, 'an hour', 600_000, 75_712],
  [0.25, 'a minute', 200_000, 68_928],
  [4, 'a minute', 1_500_000, 0],
])(
  'with %d GiB of memory and a node down for %s, a stream of %d messages loses %d',
  async (gib, time, messages, left) => {
    const disks = { smallestBytes: Infinity, smallestMemoryBytes: gib * 2 ** 30 };
    const more = { keep: 200_000, keepForStragglers: 1_000_000, disks };
    const waitedMs = time === 'a minute' ? 60_000 : 3_600_000;
    expect(await leftOf({ messages, streams: ['ours', 'ours'], more, waitedMs })).toBe(left);
  },
);
