// The change feed of a busy node lets other work run, and watchers that are behind keep their progress.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { objectSubject } from '../../../../src/metadata/subjects.ts';
import { nextTurn } from '../../../../src/base/platform/clock.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { ChangeFeed } from '../../../../src/s3/watch/change-feed.ts';
import { PositionTokens } from '../../../../src/s3/watch/position-tokens.ts';
import { clockWithoutTimeouts } from '../../../support/test-clock.ts';

const bucket = { id: '0123456789abcdef0123456789abcdef', name: 'photos' };
const pointAt = (sequence) => ({ sequence, storedMs: sequence });
const deletion = (sequence) => ({
  ...pointAt(sequence),
  subject: objectSubject(bucket.id, `key-${sequence}`),
  payload: Buffer.alloc(0),
});
const sequences = (from, to) => Array.from({ length: to - from + 1 }, (_, at) => from + at);

/** The stream has a deletion at every sequence up to `last`. */
function startFeed(last, options = {}) {
  let listener;
  const messages = {
    ...{ stream: 's', end: pointAt(last), truncatedTo: 0, requireUsable: () => undefined },
    listen: (next) => (listener = next),
    read: async ({ from, to, take }) => sequences(from, to).every((sequence) => take(deletion(sequence))),
  };
  const completeness = { problem: () => undefined, completeFrom: () => 1 };
  const feed = new ChangeFeed({
    metadata: { messages, completeness, buckets: { accessState: () => '' }, accessKeys: new Map() },
    ...{
      tokens: new PositionTokens(Buffer.alloc(32)),
      clock: clockWithoutTimeouts(),
      metrics: noMetrics,
      ...options,
    },
  });
  const positionAt = (sequence) => feed.positionOf(bucket, pointAt(sequence));
  const poll = (after, prefix = '') =>
    feed.poll({
      ...{ bucket, prefix, since: positionAt(after), limit: 1_000, waitMs: 30_000 },
      ...{ account: 'a', accessKeyId: '', signal: new AbortController().signal },
    });
  const deliver = (count) => {
    const batch = sequences(messages.end.sequence + 1, messages.end.sequence + count).map(deletion);
    messages.end = pointAt(messages.end.sequence + count);
    listener.onMessages(batch);
  };
  return { messages, positionAt, poll, deliver };
}

test('a burst for many watchers is answered over several turns of the event loop, without a gap', async () => {
  const { poll, deliver } = startFeed(1, { recentBytesMax: 2_000 });
  let answered = 0;
  const polls = sequences(1, 20).map(() => poll(1).finally(() => (answered += 1)));
  await nextTurn();
  deliver(500);
  await nextTurn();
  expect(answered).toBeLessThan(polls.length);
  // This drops the burst from memory while some of the polls still wait for their turn.
  deliver(1);
  const keys = sequences(2, 502).map((sequence) => `key-${sequence}`);
  for (const { changes } of await Promise.all(polls)) {
    expect(changes.length).toBeGreaterThan(0);
    expect(changes.map(({ change }) => change.key)).toEqual(keys.slice(0, changes.length));
  }
});

test('a poll that is far behind returns its progress if a later read of the stream fails', async () => {
  const { messages, positionAt, poll } = startFeed(20_000);
  const { read } = messages;
  messages.read = (request) =>
    request.from === 1
      ? read(request)
      : Promise.reject(new PredastoreError('metadata-unavailable', 'silent'));
  expect(await poll(1, 'quiet/')).toEqual({ changes: [], position: positionAt(4_097), isTruncated: true });
  await expect(poll(4_097, 'quiet/')).rejects.toThrow('silent');
});
