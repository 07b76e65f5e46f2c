// The replacement of a damaged view catches up on a slow disk, while clients keep writing.

import { expect, test } from '@jest/globals';
import { shortenBacklog } from '../../../src/metadata/recovery/view-backlog.ts';
import { TestClock } from '../../support/test-clock.ts';

/**
 * Clients make one change a second, and 100 are not written yet. `writtenAt` gives the position of the
 * replacement after so many seconds. Resolves with the number of changes that remain.
 */
async function remainderOf(writtenAt, { stall = undefined, isFollowing = true } = {}) {
  const clock = new TestClock();
  const current = { position: 100 };
  const view = { position: { applied: 0 } };
  const isWrittenWithin = async (target, limitMs) => {
    for (let waitedMs = 0; waitedMs < limitMs && view.position.applied < target; waitedMs += 1_000) {
      clock.skip(1_000);
      current.position += 1;
      if (current.position > 3_600) throw new Error('still waiting after an hour');
      if (isFollowing) feed.position = current.position;
      view.position.applied = Math.min(feed.position, writtenAt(clock.nowMs() / 1_000));
    }
    return view.position.applied >= target;
  };
  const feed = { position: 1, stall, isWrittenWithin };
  await shortenBacklog({ current, view, feed, clock, signal: new AbortController().signal });
  return current.position - view.position.applied;
}

test('reads do not wait while the backlog is long and shrinks', async () => {
  expect(await remainderOf((seconds) => 1.25 * seconds)).toBeLessThanOrEqual(8);
});

test('a disk that takes 10 s for every transaction leaves one transaction', async () => {
  expect(await remainderOf((seconds) => 90 + seconds - (seconds % 10))).toBe(10);
});

test.each([
  ['faster than this disk writes', (seconds) => seconds / 2, {}],
  ['cannot be written: no space', () => 0, { stall: 'no space' }],
  ['does not follow the stream', (seconds) => seconds, { isFollowing: false }],
])('a replacement that cannot catch up reports "%s"', async (message, writtenAt, faults) => {
  await expect(remainderOf(writtenAt, faults)).rejects.toThrow(message);
});
