import { expect, test } from '@jest/globals';
import { untilMembersDiscard } from '../../../../src/cluster/node-recovery/discard-stream.ts';
import { TestClock } from '../../../support/test-clock.ts';

test.each([
  ['decides 6 s later, as after a lost request', (ms) => ({ isDiscarding: ms >= 6_000 }), 6_000],
  [
    'restarts before its decision was seen',
    (ms) => (ms === 1_000 ? undefined : { isDiscarding: false }),
    1_000,
  ],
  ['runs release 0.5.0', () => ({}), 0],
  ['never decides', () => ({ isDiscarding: false }), 20_000],
])('a member that gives up the stream waits as long as needed for one that %s', async (_, reportAt, ms) => {
  const clock = new TestClock();
  const ask = (id) => Promise.resolve(id === 2 ? { isDiscarding: true } : reportAt(clock.nowMs()));
  const ended = untilMembersDiscard([2, 3], ask, clock).then(() => clock.nowMs());
  await clock.advance(30_000);
  expect(await ended).toBe(ms);
});
