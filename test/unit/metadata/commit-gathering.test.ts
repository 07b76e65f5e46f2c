// Counts the syncs that a server with one replica needs for the commits of a few writers.

import { expect, test } from '@jest/globals';
import { CommitQueue } from '../../../src/metadata/log/commit-queue.ts';
import { TestClock } from '../../support/test-clock.ts';

/** As nats-server 2.15.4 needs them. */
const BATCH_SYNCS = 9;
const COMMITS_EACH = 40;

/** The server stores one request at a time. Between two commits, a writer needs one or two shard syncs. */
function slowServer({ syncMs = 10, isBatch = false, hasOneReplica = true }) {
  const clock = new TestClock();
  const counts = { syncs: 0, commits: 0, heldMs: 0 };
  let freeMs = 0;
  const store = async (tries, syncs) => {
    counts.syncs += syncs;
    counts.commits += tries.length;
    counts.heldMs = Math.max(counts.heldMs, ...tries.map(({ sentMs }) => clock.monotonicMs() - sentMs));
    freeMs = Math.max(freeMs, clock.monotonicMs()) + syncs * syncMs;
    await clock.sleep(freeMs - clock.monotonicMs());
    return tries.map(() => 'stored');
  };
  const queue = new CommitQueue({
    sendAlone: async (one) =>
      (await store([one], isBatch || one.places[0].subject.startsWith('alone') ? BATCH_SYNCS : 1))[0],
    sendGroup: (group) => store(group, BATCH_SYNCS),
    mayJoinGroup: ({ places }) => !places[0].subject.startsWith('alone'),
    isBatch: ({ places }) => isBatch || places[0].subject.startsWith('alone'),
    avoidsBatch: () => false,
    hasOneReplica: () => hasOneReplica,
    clock,
  });
  const write = async (writer, subjectOf) => {
    for (let at = 0; at < COMMITS_EACH; at += 1) {
      await clock.sleep(syncMs * (writer === 0 ? 1 : 2));
      const places = [{ subject: subjectOf(writer, at), record: undefined }];
      await queue.send({ places, sentMs: clock.monotonicMs() }, false);
    }
  };
  const run = async (writers, subjectOf = (writer, at) => `${writer}.${at}`) => {
    Object.assign(counts, { syncs: 0, commits: 0, heldMs: 0 });
    const writing = Promise.all(Array.from({ length: writers }, (_, writer) => write(writer, subjectOf)));
    await clock.advance(600_000);
    await writing;
    expect([counts.commits, queue.isIdle, clock.pending]).toEqual([writers * COMMITS_EACH, true, 0]);
    return { syncsEach: counts.syncs / counts.commits, heldMs: counts.heldMs };
  };
  return run;
}

test.each([
  [16, 'plain', 0.6],
  [64, 'plain', 0.2],
  [4, 'versioned', 2.6],
  [16, 'versioned', 0.65],
])('%i %s writers on a slow disk need at most %d syncs for a commit', async (writers, kind, syncsMax) => {
  const { syncsEach } = await slowServer({ isBatch: kind === 'versioned' })(writers);
  expect(syncsEach).toBeLessThanOrEqual(syncsMax);
});

test.each([
  ['a lone writer', 1, {}],
  ['a lone versioned writer', 1, { isBatch: true }],
  ['writers that a batch would not save any sync', 8, {}],
  ['writers of a replicated stream', 16, { hasOneReplica: false }],
])('%s never wait in the queue', async (_name, writers, server) => {
  expect((await slowServer(server)(writers)).heldMs).toBe(0);
});

test('a lone writer does not wait for the writers that have left', async () => {
  const run = slowServer({});
  await run(16);
  expect(await run(1)).toEqual({ syncsEach: 1, heldMs: 0 });
});

test('writers of one key, which cannot form a group, wait only for each other', async () => {
  expect((await slowServer({})(16, () => 'one')).heldMs).toBeLessThanOrEqual(8 * 10);
});

test('nothing is gathered on a fast disk', async () => {
  expect((await slowServer({ syncMs: 1 })(10)).syncsEach).toBeGreaterThan(0.95);
});

test('writers that cannot join a group do not make the others wait for one', async () => {
  const subjectOf = (writer, at) => `${writer < 2 ? 'alone' : 'plain'}.${writer}.${at}`;
  expect((await slowServer({})(3, subjectOf)).heldMs).toBeLessThanOrEqual(2 * BATCH_SYNCS * 10);
});
