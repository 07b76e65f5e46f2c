// The replacement of a damaged view catches up on a slow disk, while clients keep writing.

import { expect, test } from '@jest/globals';
import { shortenBacklog, writeRemainder } from '../../../src/metadata/recovery/view-backlog.ts';
import { TestClock } from '../../support/test-clock.ts';

/**
 * Clients make one change a second, and 100 are not written yet. `writtenAt` gives the position of the
 * replacement after so many seconds. With `hasGaps`, nothing counts as written before the replacement has
 * reached the end of the stream. Resolves with the number of changes that remain.
 */
async function remainderOf(
  writtenAt,
  { stall = undefined, isFollowing = true, hasGaps = false, wait = shortenBacklog } = {},
) {
  const clock = new TestClock();
  const current = { position: 100 };
  const view = { position: { applied: 0 } };
  const isWritten = (target) => view.position.applied >= (hasGaps ? current.position : target);
  const isWrittenWithin = async (target, limitMs) => {
    for (let waitedMs = 0; waitedMs < limitMs && !isWritten(target); waitedMs += 1_000) {
      clock.skip(1_000);
      current.position += 1;
      if (current.position > 3_600) throw new Error('still waiting after an hour');
      if (isFollowing) feed.position = current.position;
      view.position.applied = Math.min(feed.position, writtenAt(clock.nowMs() / 1_000));
    }
    return isWritten(target);
  };
  const feed = { position: 1, stall, isWrittenWithin };
  await wait({ current, view, feed, clock, signal: new AbortController().signal });
  return current.position - view.position.applied;
}

test.each([false, true])('reads do not wait while a long backlog shrinks (gaps: %s)', async (hasGaps) => {
  expect(await remainderOf((seconds) => 1.25 * seconds, { hasGaps })).toBeLessThanOrEqual(8);
});

test('a disk that takes 10 s for every transaction leaves one transaction', async () => {
  expect(await remainderOf((seconds) => 90 + seconds - (seconds % 10))).toBe(10);
});

test.each([
  ['faster than this disk writes', (seconds) => seconds / 2, {}],
  ['reduce the writes', (seconds) => seconds / 2, { hasGaps: true }],
  ['clients change the metadata faster', (seconds) => seconds, { wait: writeRemainder }],
  ['cannot be written: no space', () => 0, { stall: 'no space' }],
  ['does not follow the stream', (seconds) => seconds, { isFollowing: false }],
])('a replacement that cannot catch up reports "%s"', async (message, writtenAt, faults) => {
  await expect(remainderOf(writtenAt, faults)).rejects.toThrow(message);
});
