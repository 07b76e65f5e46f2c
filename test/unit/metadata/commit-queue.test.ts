// Commits of many writers, against a stream with one replica whose server syncs each request in turn.

import { expect, test } from '@jest/globals';
import { METADATA_RETRY_TIMEOUT_MS } from '../../../src/base/core/limits.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { MetadataLog } from '../../../src/metadata/log/metadata-log.ts';
import { ModelFeed } from '../../support/model-feed.ts';
import { TestClock } from '../../support/test-clock.ts';

const BATCH_SYNCS = 6;
const UNANSWERED = { kind: 'unanswered', reason: 'timeout' };
const record = Buffer.from('{}');
const times = (length, make) => Array.from({ length }, (_, at) => make(at));

function startLog(syncMs, { commitLostAfterMs } = {}) {
  const clock = new TestClock();
  const model = new ModelFeed(clock);
  const stream = {
    stored: [],
    tombstones: new Set(),
    requests: [],
    timeouts: 0,
    isDown: false,
    isFull: false,
  };
  let freeMs = 0;
  // The server also stores a request whose sender has stopped waiting.
  const request = (messages, syncs, timeoutMs) =>
    new Promise((resolve) => {
      stream.requests.push(messages.length);
      const timer = clock.after(timeoutMs, () => ((stream.timeouts += 1), resolve(UNANSWERED)));
      if (stream.isDown) return;
      freeMs = Math.max(freeMs, clock.monotonicMs()) + syncs * syncMs;
      clock.after(freeMs - clock.monotonicMs(), () => {
        timer.cancel();
        if (stream.hasOtherWriter)
          stream.stored.push({
            subject: '$KV.s3._b.2',
            payload: Buffer.of(),
            sequence: stream.stored.length + 1,
          });
        const isRefused = ({ subject, expectedSequence, expectedStreamSequence = stream.stored.length }) =>
          (expectedSequence === 0 && stream.tombstones.has(subject)) ||
          expectedStreamSequence !== stream.stored.length;
        if (messages.some(isRefused)) return resolve({ kind: 'conflict' });
        const sequence = stream.stored.length + 1;
        stream.stored.push(...messages.map((message, at) => ({ ...message, sequence: sequence + at })));
        model.follow(stream.stored.slice(model.feed.position), stream.stored.length);
        return resolve({ kind: 'stored', sequence, duplicate: false });
      });
    });
  const log = new MetadataLog({
    client: {
      append: (message, timeoutMs) => request([message], 1, timeoutMs),
      appendBatch: ({ messages }, timeoutMs) => request(messages, BATCH_SYNCS, timeoutMs),
      extent: async () => ({ kind: 'extent', lastSequence: stream.stored.length }),
      info: async () => ({ kind: 'info', info: { state: { last_seq: Infinity, subjects: stream.guards } } }),
      last: async (subject) =>
        stream.tombstones.has(subject)
          ? { kind: 'message', message: { sequence: 1, payload: Buffer.of() } }
          : { kind: 'none' },
    },
    believesLeader: true,
    self: 1,
    feed: model.feed,
    trust: { throwIfFenced: () => undefined, check: async () => undefined, pictures: () => true, applied: 0 },
    room: {
      get isFull() {
        return stream.isFull;
      },
      refuses: () => stream.isFull,
      require: () => {
        throw new Error('no room');
      },
    },
    hasOneReplica: () => true,
    commitLostAfterMs,
    allowsGroups: () => !stream.isViewDamaged,
    clock,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
  /** Resolves with the outcome or the error, and with the time of the end. */
  const commit = (key, expected = 'any') =>
    log.commit({ subject: `$KV.s3.o.b.${key}`, record, expected }).then(
      ({ kind }) => ({ kind, atMs: clock.monotonicMs() }),
      ({ code, message }) => ({ kind: code ?? message, atMs: clock.monotonicMs() }),
    );
  const finish = async (commits) => (await Promise.all([Promise.all(commits), clock.advance(600_000)]))[0];
  return { clock, log, stream, view: model.view, commit, finish };
}

const kindsOf = (ends) => [...new Set(ends.map(({ kind }) => kind))];
const lastOf = (ends) => Math.max(...ends.map(({ atMs }) => atMs));

test('a lone commit takes one sync, after that of its guard', async () => {
  const { commit, finish } = startLog(20);
  expect(await finish([commit('a')])).toEqual([{ kind: 'committed', atMs: 40 }]);
});

test('each conditional commit of a lone writer takes one sync', async () => {
  const { stream, commit, finish } = startLog(20);
  const write = async () => [
    await commit('a', 'absent'),
    await commit('b', 'absent'),
    await commit('c', 'absent'),
  ];
  const [ends] = await finish([write()]);
  expect(ends).toEqual([40, 60, 80].map((atMs) => ({ kind: 'committed', atMs })));
  expect(stream.requests).toEqual([1, 1, 1, 1]);
});

test('conditional commits are batches while another node writes, and single messages afterwards', async () => {
  const { stream, commit, finish } = startLog(20);
  const write = async () => {
    const requests = [];
    for (const [key, hasOtherWriter] of [false, true, true, true, false, false].entries()) {
      stream.hasOtherWriter = hasOtherWriter;
      expect((await commit(key, 'absent')).kind).toBe('committed');
      requests.push(stream.requests.splice(0));
    }
    return requests;
  };
  // The first write and the refused one also write a guard.
  expect(await finish([write()])).toEqual([[[1, 1], [1, 1, 2], [2], [2], [2], [1]]]);
});

test('each conditional commit of four writers takes one sync', async () => {
  const { stream, commit, finish } = startLog(20);
  const write = async (writer) => {
    for (let round = 0; round < 10; round += 1) await commit(`${writer}-${round}`, 'absent');
  };
  await finish(times(4, write));
  expect(stream.requests).toEqual(Array(41).fill(1));
});

test.each(['any', 'absent'])(
  'with syncs of 100 ms, 1 to 512 writers that expect %s never fail, and more are never much slower',
  async (expected) => {
    let bestRate = 0;
    for (const writers of [1, 4, 8, 12, 16, 64, 512]) {
      const { stream, commit, finish } = startLog(100);
      const write = async (writer) => {
        const ends = [];
        for (let round = 0; round < 12; round += 1) ends.push(await commit(`${writer}-${round}`, expected));
        return ends;
      };
      const ends = (await finish(times(writers, write))).flat();
      expect([writers, kindsOf(ends), stream.timeouts]).toEqual([writers, ['committed'], 0]);
      const rate = ends.length / lastOf(ends);
      expect([writers, rate >= 0.8 * bestRate]).toEqual([writers, true]);
      bestRate = Math.max(bestRate, rate);
    }
  },
);

test('16 writers that store shards between their commits share the syncs of a slow disk', async () => {
  const { clock, stream, commit, finish } = startLog(10);
  const write = async (writer) => {
    for (let round = 0; round < 40; round += 1) {
      await clock.sleep(20);
      await commit(`${writer}-${round}`);
    }
  };
  await finish(times(16, write));
  const syncs = stream.requests.reduce((sum, messages) => sum + (messages === 1 ? 1 : BATCH_SYNCS), 0);
  expect(syncs / (16 * 40)).toBeLessThan(0.45);
});

test('a group stays within the batch limit of a server', async () => {
  const { stream, commit, finish } = startLog(1);
  expect(kindsOf(await finish(times(1200, (at) => commit(at))))).toEqual(['committed']);
  expect(Math.max(...stream.requests)).toBe(501);
});

test('with syncs of 250 ms, a single server gets no commit twice', async () => {
  const { stream, commit, finish } = startLog(250, { commitLostAfterMs: () => 6_000 });
  const ends = await finish([...times(200, () => commit('busy')), ...times(40, (at) => commit(at))]);
  expect([kindsOf(ends), stream.timeouts]).toEqual([['committed'], 0]);
});

test('revoking many guards repeats no message', async () => {
  const { log, stream, commit, finish } = startLog(100);
  await finish([commit('a')]);
  stream.guards = Object.fromEntries(times(64, (at) => [`$KV.s3._g.2.${at}`, 1]));
  await finish([log.revokeGuards(1)]);
  expect([stream.requests.length, stream.timeouts]).toEqual([2 + 64, 0]);
});

test('a commit that the view contradicts costs no sync', async () => {
  const { stream, commit, finish } = startLog(100);
  expect(kindsOf(await finish([commit('a').then(() => commit('a', 'absent'))]))).toEqual(['conflict']);
  expect(stream.requests).toHaveLength(2);
});

test('the barrier of a request does not wait for the syncs of other commits', async () => {
  const { log, stream, commit, finish } = startLog(100);
  const barrier = log.barrier();
  const committing = commit('a');
  const passing = barrier.pass().then(() => stream.stored.length);
  expect((await finish([passing, committing]))[0]).toBe(0);
});

test('writers of one key wait beyond the deadline without failing, and others pass them', async () => {
  const { stream, commit, finish } = startLog(100);
  const ends = await finish([...times(200, () => commit('busy')), ...times(20, (at) => commit(at))]);
  expect([kindsOf(ends), stream.timeouts]).toEqual([['committed'], 0]);
  expect(lastOf(ends)).toBeGreaterThan(METADATA_RETRY_TIMEOUT_MS);
  expect(lastOf(ends.slice(200))).toBeLessThan(4_000);
});

test('writers of one key are not starved by groups that keep coming', async () => {
  const { commit, finish } = startLog(100);
  const write = async (writer) => {
    for (let round = 0; round < 100; round += 1) await commit(`${writer}-${round}`);
  };
  const writers = times(64, write);
  const ends = await finish([...times(32, () => commit('busy')), ...writers]);
  expect(lastOf(ends.slice(0, 32))).toBeLessThan(8_000);
});

test('commits that the stream refuses do not defeat the same others again', async () => {
  const { stream, commit, finish } = startLog(100);
  const write = async (writer) => {
    const ends = [];
    for (let round = 0; round < 20; round += 1) {
      // The stream has a tombstone of this key, which the node has forgotten.
      if (writer < 8) stream.tombstones.add(`$KV.s3.o.b.${writer}-${round}`);
      ends.push(await commit(`${writer}-${round}`, 'absent'));
    }
    return ends;
  };
  expect(kindsOf((await finish(times(128, write))).flat())).toEqual(['committed']);
});

test('while the stream is down, the commits in the queue fail together', async () => {
  const { stream, commit, finish } = startLog(1);
  stream.isDown = true;
  const ends = await finish(times(200, () => commit('busy')));
  expect(kindsOf(ends)).toEqual(['metadata-unavailable']);
  expect(lastOf(ends)).toBeLessThan(1.5 * METADATA_RETRY_TIMEOUT_MS);
});

test('commits that waited while the metadata filled up are refused', async () => {
  const { stream, commit, finish } = startLog(1);
  const commits = times(100, (at) => commit(at));
  stream.isFull = true;
  expect((await finish(commits)).filter(({ kind }) => kind === 'no room')).toHaveLength(92);
});

test('commits whose group was refused while the metadata filled up are not sent again', async () => {
  const { stream, commit, finish } = startLog(1);
  stream.tombstones.has = (subject) => (stream.isFull ||= subject.endsWith('.50')) && subject.endsWith('.50');
  const ends = await finish(times(100, (at) => commit(at, 'absent')));
  expect(kindsOf(ends.slice(10))).toEqual(['no room']);
});

test('a corrupt row of the view fails only its own commit', async () => {
  const { stream, view, commit, finish } = startLog(1);
  stream.isViewDamaged = true;
  view.recordAt = (subject) => {
    if (subject.endsWith('.50')) throw new Error('corrupt');
  };
  const ends = await finish(times(100, (at) => commit(at, 'absent')));
  expect(ends.map(({ kind }) => kind)).toEqual(Array(100).fill('committed').with(50, 'corrupt'));
});
