// A long pull lasts while its heartbeats arrive, and fails soon after they stop.

import { expect, test } from '@jest/globals';
import { WorkQueue } from '../../../../src/net/bus/jetstream/work-queue.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('one pull request lasts for minutes, and its loss is noticed after 22 s', async () => {
  const clock = new TestClock();
  const inboxes = new Set();
  let pulls = 0;
  const queue = new WorkQueue({
    connection: {
      subscribe: (_subject, inbox) => {
        inboxes.add(inbox);
        return { unsubscribe: () => inboxes.delete(inbox) };
      },
      nats: { publish: () => (pulls += 1) },
    },
    admin: { manager: { consumers: { add: async () => undefined } } },
    clock,
    stream: 'WORK',
    subject: 'work.1',
    name: 'worker',
  });
  let failure;
  const waiting = queue.next(600_000).catch((error) => (failure = error));
  for (let beat = 0; beat < 10; beat += 1) {
    await clock.advance(20_000);
    for (const { onMessage } of inboxes) onMessage({ headers: { code: 100 } });
  }
  await clock.advance(21_999);
  expect([pulls, inboxes.size, failure]).toEqual([1, 1, undefined]);
  await clock.advance(1);
  await waiting;
  expect([inboxes.size, failure.code]).toEqual([0, 'metadata-unavailable']);
});
