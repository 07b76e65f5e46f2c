// How old the status of another node may be, and which callers share a request for it.

import { expect, test } from '@jest/globals';
import { nextTurn } from '../../../../src/base/platform/clock.ts';
import { StatusCache } from '../../../../src/cluster/health/status-cache.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** Each request waits until the test answers it. */
function bench() {
  const clock = new TestClock();
  const sent = [];
  const statuses = new StatusCache((node) => new Promise((answer) => sent.push({ node, answer })), clock);
  return { clock, sent, statuses };
}

test('a report, or a silence, is used again only by callers that accept its age', async () => {
  const { clock, sent, statuses } = bench();
  const reports = [statuses.ofAll([1, 2], 1_000), statuses.ofAll([1, 2], 1_000)];
  sent[0].answer('old');
  sent[1].answer(undefined);
  await clock.advance(999);
  reports.push(statuses.ofAll([1, 2], 1_000));
  for (const report of reports) expect([...(await report).values()]).toEqual(['old', undefined]);
  await clock.advance(60_000);
  expect(sent).toHaveLength(2);
  const later = statuses.of(1, 60_000);
  sent[2].answer('new');
  expect(await later).toBe('new');
});

test('callers that accept no age share a request that is sent after their calls', async () => {
  const { sent, statuses } = bench();
  const reports = [statuses.of(1), statuses.of(1), statuses.of(1)];
  sent[0].answer('before');
  await nextTurn();
  expect(sent).toHaveLength(2);
  sent[1].answer('after');
  expect(await Promise.all(reports)).toEqual(['before', 'after', 'after']);
});

test('an unanswered request delays the next one briefly, and those to other nodes not at all', async () => {
  const { clock, sent, statuses } = bench();
  void statuses.of(1);
  const [again, other] = [statuses.of(1), statuses.of(2)];
  sent[1].answer('other');
  expect(await other).toBe('other');
  await clock.advance(100);
  sent[2].answer('returned');
  expect(await again).toBe('returned');
  sent[0].answer(undefined);
  expect(await statuses.of(1, 1_000)).toBe('returned');
});
