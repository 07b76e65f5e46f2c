import { describe, expect, test } from '@jest/globals';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { METADATA_SUBJECT_LIMIT, METADATA_RETRY_TIMEOUT_MS } from '../../../src/base/core/limits.ts';
import { MetadataLog } from '../../../src/metadata/log/metadata-log.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { TestClock } from '../../support/test-clock.ts';
import { ModelFeed } from '../../support/model-feed.ts';

test('after a pause of the machine, which stops one clock only, a commit is not sent again', async () => {
  const clock = new TestClock();
  let pausedMs = 0;
  let sent = 0;
  const log = new MetadataLog({
    client: {
      append: () => {
        sent += 1;
        pausedMs = 3_600_000;
        return Promise.resolve({ kind: 'unanswered', reason: 'timeout' });
      },
    },
    trust: { throwIfFenced: () => undefined, applied: 0 },
    room: { refuses: () => false },
    clock: {
      nowMs: () => clock.nowMs() + pausedMs,
      monotonicMs: () => clock.monotonicMs(),
      sleep: (ms: number, signal?: AbortSignal) => clock.sleep(ms, signal),
    },
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  } as never);
  const commit = log.commit({ subject: '$KV.s3.o.b.k', record: Buffer.from('{}'), expected: 'any' });
  const ended = expect(commit).rejects.toMatchObject({ code: 'metadata-unavailable' });
  for (let step = 0; step < 20; step += 1) await clock.advance(100);
  await ended;
  expect(sent).toBe(1);
});

test.each([1, 2])('a commit of %i records is not sent after a pause beyond its deadline', async (count) => {
  const clock = new TestClock();
  let pausedMs = 0;
  let sent = 0;
  const connection = {
    outbox: { turn: async () => (pausedMs = 3_600_000) },
    nats: { publish: () => undefined },
    request: async () => ((sent += 1), { data: Buffer.from('{}') }),
  };
  const log = new MetadataLog({
    client: new StreamClient(connection, 'KV_s3'),
    trust: { throwIfFenced: () => undefined, applied: 0 },
    room: { refuses: () => false },
    clock: { nowMs: () => pausedMs, monotonicMs: () => 0, sleep: (ms, signal) => clock.sleep(ms, signal) },
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
  const commit = { subject: '$KV.s3.o.b.k', record: Buffer.from('{}'), expected: 'any' };
  const ended = expect(log.commitAll(Array(count).fill(commit))).rejects.toMatchObject({
    code: 'metadata-unavailable',
  });
  await clock.advance(1_000);
  await ended;
  expect(sent).toBe(0);
});

test('a read that is under way when the log is closed does not try until its deadline', async () => {
  const clock = new TestClock();
  let asked = 0;
  const last = (): Promise<object> => {
    asked += 1;
    if (asked > 1_000) void clock.advance(METADATA_RETRY_TIMEOUT_MS);
    return Promise.resolve({ kind: 'unanswered', reason: 'no connection' });
  };
  const log = new MetadataLog({
    client: { last },
    trust: { throwIfFenced: () => undefined },
    room: { refuses: () => false },
    clock,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  } as never);
  const reading = log.last('$KV.s3.b.photos');
  const ended = expect(reading).rejects.toMatchObject({ code: 'store-closed' });
  await clock.advance(0);
  log.close();
  await ended;
  expect(asked).toBeLessThan(3);
});

describe('the end position of the stream', () => {
  const LED = { leader: 'n1', term: 3, logEnd: 20, isApplied: true };

  /** What the leader and its quorum answer, question by question; the last one of each for ever. */
  function logOver(extents, leaderships = [LED]) {
    const clock = new TestClock();
    const next = (answers) => (answers.length > 1 ? answers.shift() : answers[0]);
    const trust = { applied: 5, pictures: (created) => created === 'then', throwIfFenced: () => undefined };
    const log = new MetadataLog({
      client: {
        extent: async () => ({ kind: 'extent', created: 'then', group: 'g', leader: 'n1', ...next(extents) }),
      },
      leadership: { ask: async () => next(leaderships) },
      trust,
      room: { refuses: () => false },
      clock,
      random: systemRandom,
      logger: silentLogger,
      metrics: noMetrics,
    });
    const outcome = async () => {
      const settled = log.extent().catch((error) => error.code);
      for (let step = 0; step < 40; step += 1) await clock.advance(METADATA_RETRY_TIMEOUT_MS / 32);
      return settled;
    };
    return { log, outcome, trust };
  }

  test('is taken from a leader whose term a quorum confirms', async () => {
    expect(await logOver([{ lastSequence: 9 }]).log.extent()).toBe(9);
  });

  test('is queried again if the leader is behind our view', async () => {
    expect(
      await logOver([
        { lastSequence: 4 },
        { lastSequence: 4 },
        { lastSequence: 4 },
        { lastSequence: 6 },
      ]).outcome(),
    ).toBe(6);
  });

  test('is not reported for a stream other than the one that the view follows', async () => {
    expect(await logOver([{ created: 'anew', lastSequence: 9 }]).outcome()).toBe('metadata-unavailable');
  });

  test('is not trusted from a leader without a quorum, or if the quorum follows another leader', async () => {
    expect(await logOver([{ lastSequence: 9 }], [undefined]).outcome()).toBe('metadata-unavailable');
    expect(await logOver([{ lastSequence: 9, leader: 'n2' }]).outcome()).toBe('metadata-unavailable');
  });

  test('is queried from the new leader after an election', async () => {
    const { outcome } = logOver(
      [{ lastSequence: 7 }, { lastSequence: 7 }, { lastSequence: 8 }, { lastSequence: 9 }],
      [LED, { ...LED, term: 4 }],
    );
    expect(await outcome()).toBe(9);
  });

  /** What the stream is said to have, question by question, where each answer of the stream itself is one higher than the one before. */
  async function answersOver(leaderships, meanwhile = () => undefined) {
    const { log, trust } = logOver(
      [{ lastSequence: 6 }, { lastSequence: 7 }, { lastSequence: 8 }, { lastSequence: 9 }],
      leaderships,
    );
    const answers = [await log.extent()];
    meanwhile(trust);
    return [...answers, await log.extent()];
  }

  test('is known without a query while the log of the leader is unchanged', async () => {
    expect(await answersOver([LED])).toEqual([8, 8]);
  });

  test('is queried when the log has grown, or another leader has a log of the same length', async () => {
    expect(await answersOver([LED, LED, { ...LED, logEnd: 21 }])).toEqual([8, 9]);
    expect(await answersOver([LED, LED, { ...LED, term: 4 }])).toEqual([8, 9]);
  });

  test('is queried when our view has advanced, or when the leader had not applied its whole log', async () => {
    expect(await answersOver([LED], (trust) => (trust.applied = 9))).toEqual([8, 9]);
    expect(await answersOver([{ ...LED, isApplied: false }])).toEqual([8, 9]);
  });
});

test('commits that the stream acknowledges at a position that the view has passed are not trusted', async () => {
  const lost = new Error('the stream went backwards');
  const stored = { kind: 'stored', sequence: 7 };
  const log = new MetadataLog({
    client: { append: async () => stored, appendBatch: async () => stored },
    trust: {
      throwIfFenced: () => undefined,
      applied: 9,
      check: (sequence: number, applied: number) =>
        sequence > applied ? Promise.resolve() : Promise.reject(lost),
    },
    room: { refuses: () => false },
    clock: new TestClock(),
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  } as never);
  const commit = { subject: '$KV.s3.o.b.k', record: Buffer.from('ours'), expected: 'absent' } as const;
  await expect(log.commit(commit)).rejects.toBe(lost);
  await expect(log.commitAll([commit, { ...commit, subject: '$KV.s3.o.b.l' }])).rejects.toBe(lost);
});

test('an unanswered attempt can no longer be stored once the next one is sent', async () => {
  const clock = new TestClock();
  const follower = new ModelFeed(clock);
  const sent = [];
  const stored = [];
  const log = new MetadataLog({
    client: {
      append: async (message) => {
        sent.push(message);
        if (sent.length === 2) return { kind: 'unanswered', reason: 'timeout' };
        stored.push({ messageId: '', ...message, sequence: stored.length + 1 });
        follower.follow(stored, stored.length);
        return { kind: 'stored', sequence: stored.length };
      },
    },
    self: 1,
    trust: { throwIfFenced: () => undefined, applied: 0, check: async () => undefined },
    room: { refuses: () => false },
    feed: follower.feed,
    clock,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
  const commit = log.commit({ subject: '$KV.s3.o.b.k', record: undefined, expected: 'any' });
  for (let step = 0; step < 5; step += 1) await clock.advance(100);
  expect(await commit).toEqual({ kind: 'committed', revision: 3 });
  const guard = '$KV.s3._g.1.0';
  expect(sent).toMatchObject([
    { subject: guard },
    { expectedSubject: guard, expectedSequence: 1 },
    { subject: guard },
    { expectedSubject: guard, expectedSequence: 2 },
  ]);
});

describe('a commit that was refused', () => {
  const SUBJECT = '$KV.s3.o.b.k';
  const OTHER = '$KV.s3.v.b.k';
  const NOT_ANSWERED = { kind: 'unanswered', reason: 'timeout' };
  const REFUSED = { kind: 'conflict' };

  /** A stream whose messages the test writes, and whose answers it scripts. The view is given what is there whenever that is asked for. */
  class ScriptedStream {
    clock = new TestClock();
    follower = new ModelFeed(this.clock);
    kept = [];
    sent = [];

    /** What happens at each try, and what is answered; the last one is a refusal. */
    constructor(tries) {
      const take = async (message) => {
        this.sent.push(message.expectedSequence);
        return (tries.shift() ?? (() => REFUSED))(message.messageId, this);
      };
      const find = (message) => (message === undefined ? { kind: 'none' } : { kind: 'message', message });
      this.log = new MetadataLog({
        client: {
          append: take,
          appendBatch: take,
          last: async (subject) => find(this.kept.findLast((message) => message.subject === subject)),
          extent: async () => {
            const lastSequence = this.kept.at(-1)?.sequence ?? 0;
            this.follower.follow(this.kept, lastSequence);
            return { kind: 'extent', created: '', leader: '', group: '', lastSequence };
          },
        },
        believesLeader: true,
        trust: {
          throwIfFenced: () => undefined,
          applied: 0,
          check: async () => undefined,
          pictures: () => true,
        },
        room: { refuses: () => false },
        feed: this.follower.feed,
        clock: this.clock,
        random: systemRandom,
        logger: silentLogger,
        metrics: noMetrics,
      });
      this.store(4, 'before', OTHER);
      this.store(5);
      this.follower.follow(this.kept, 5);
    }

    /** Others write, or we do. */
    store(sequence, messageId = `other-${sequence}`, subject = SUBJECT) {
      this.kept.push({ sequence, subject, messageId, payload: Buffer.from('x') });
    }

    async outcome(work) {
      const settled = work.catch((error) => error.code);
      for (let step = 0; step < 40; step += 1) await this.clock.advance(METADATA_RETRY_TIMEOUT_MS / 32);
      return settled;
    }
  }

  const overRevision5 = { subject: SUBJECT, record: Buffer.from('ours'), expected: { revision: 5 } };
  const both = [overRevision5, { subject: OTHER, record: undefined, expected: { revision: 4 } }];

  test.each([
    ['by its own first attempt, which is not visible yet', [() => NOT_ANSWERED, () => REFUSED]],
    ['by a leader that was cut off, and not taken by the next one yet', [() => REFUSED]],
  ])('%s, is tried again', async (_, before) => {
    const stream = new ScriptedStream([...before, (own, there) => (there.store(6, own), REFUSED)]);
    expect(await stream.outcome(stream.log.commit(overRevision5))).toEqual({
      kind: 'committed',
      revision: 6,
    });
    expect(new Set(stream.sent)).toEqual(new Set([5]));
  });

  test('counts as committed if the stream has it, even if others have overwritten it since', async () => {
    const one = new ScriptedStream([(own, there) => (there.store(6, own), there.store(7), REFUSED)]);
    expect(await one.outcome(one.log.commit(overRevision5))).toEqual({ kind: 'committed', revision: 6 });
    const two = new ScriptedStream([
      (own, there) => {
        there.store(6, own);
        there.store(7, own, OTHER);
        there.store(8);
        there.store(9, 'other-9', OTHER);
        return REFUSED;
      },
    ]);
    expect(await two.outcome(two.log.commitAll(both))).toEqual({ kind: 'committed', revision: 6 });
  });

  test('is a conflict when another writer was first', async () => {
    const one = new ScriptedStream([(_, there) => (there.store(6), NOT_ANSWERED)]);
    expect(await one.outcome(one.log.commit(overRevision5))).toEqual({ kind: 'conflict' });
    const two = new ScriptedStream([(_, there) => (there.store(9, 'x', OTHER), REFUSED)]);
    expect(await two.outcome(two.log.commitAll(both))).toEqual({ kind: 'conflict' });
  });

  test('is an error, not a conflict, if it may be among the messages that the view missed', async () => {
    const stream = new ScriptedStream([
      (_, there) => {
        for (let sequence = 7; sequence < 7 + METADATA_SUBJECT_LIMIT; sequence += 1) there.store(sequence);
        return REFUSED;
      },
    ]);
    expect(await stream.outcome(stream.log.commit(overRevision5))).toBe('metadata-unavailable');
    const few = new ScriptedStream([(_, there) => (there.store(7), REFUSED)]);
    expect(await few.outcome(few.log.commit(overRevision5))).toEqual({ kind: 'conflict' });
  });
});

test.each([
  [false, 0],
  [true, 1],
])('where capacity refuses changes: %s, a barrier purges older ones %i times', async (isRefused, purges) => {
  const purged = [];
  const log = new MetadataLog({
    client: {
      append: async () => ({ kind: 'stored', sequence: 9 }),
      thin: async (subject) => (purged.push(subject), { kind: 'thinned' }),
    },
    self: 1,
    trust: { throwIfFenced: () => undefined, applied: 0, check: async () => undefined },
    room: { refuses: () => isRefused },
    clock: new TestClock(),
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
  expect(await log.mark()).toBe(9);
  expect(purged).toEqual(Array(purges).fill('$KV.s3._b.1'));
});

test.each([
  ['the stream of the view', { created: 'then', lastSequence: 5 }, 'fulfilled', 1],
  ['a stream that was created again', { created: 'now', lastSequence: 5 }, 'rejected', 0],
  ['a stream that is behind the view', { created: 'then', lastSequence: 4 }, 'rejected', 0],
])('a probe appends only to the stream that the view follows: %s', async (_name, found, status, appends) => {
  const clock = new TestClock();
  let appended = 0;
  const log = new MetadataLog({
    client: {
      extent: async () => ({ kind: 'extent', ...found }),
      append: async () => ((appended += 1), { kind: 'stored', sequence: 6 }),
    },
    trust: { applied: 5, pictures: (created) => created === 'then', throwIfFenced() {}, check() {} },
    room: { refuses: () => false },
    ...{ self: 1, clock, random: systemRandom, logger: silentLogger, metrics: noMetrics },
  });
  const probing = Promise.allSettled([log.probe()]);
  await clock.advance(2 * METADATA_RETRY_TIMEOUT_MS);
  expect([(await probing)[0].status, appended]).toEqual([status, appends]);
});
