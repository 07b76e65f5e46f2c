// Reads of older messages never hide a truncation, and one account cannot take all readers.

import { expect, test } from '@jest/globals';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { StreamBacklog } from '../../../../src/s3/watch/stream-backlog.ts';
import { TestClock } from '../../../support/test-clock.ts';

const { signal } = new AbortController();
const barrier = (sequence) => ({
  subject: '$KV.s3._b.1',
  payload: Buffer.alloc(0),
  sequence,
  storedMs: sequence,
});

test.each([
  ['truncation has passed the reader', 14, undefined],
  ['barriers were purged', 11, 16],
])('a read that skips from 11 to 15 because %s', async (_cause, truncatedTo, end) => {
  const messages = {
    truncatedTo: 0,
    read: async ({ take }) => {
      for (const sequence of [10, 11, 15, 16]) take(barrier(sequence));
      messages.truncatedTo = truncatedTo;
    },
  };
  const backlog = new StreamBacklog({ messages, clock: new TestClock(), metrics: noMetrics });
  expect((await backlog.rangeAt({ after: 10, upTo: 16, account: 'a', signal }))?.end.sequence).toBe(end);
});

test('while the read of one account hangs, its other polls get SlowDown and another account is served', async () => {
  const clock = new TestClock();
  const read = ({ to, take }) =>
    to === 20 ? new Promise(() => undefined) : Promise.resolve([take(barrier(to - 1)), take(barrier(to))]);
  const backlog = new StreamBacklog({ messages: { truncatedTo: 0, read }, clock, metrics: noMetrics });
  const rangeAt = (after, account) => backlog.rangeAt({ after, upTo: after + 1, account, signal });
  void rangeAt(19, 'a');
  const refusal = rangeAt(19, 'a').catch(({ code }) => code);
  expect((await rangeAt(29, 'b')).end.sequence).toBe(30);
  await clock.advance(5_000);
  expect(await refusal).toBe('SlowDown');
});
