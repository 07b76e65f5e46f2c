// Who may go on with the work of a node that is gone, and when.

import { expect, test } from '@jest/globals';
import { LeaderLease } from '../../../src/events/leader-lease.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a node takes its own lease at once after a restart, and that of another one when it has ended', async () => {
  const clock = new ManualClock();
  let kept;
  const values = {
    read: () => Promise.resolve(kept),
    write: ({ value, expectedSequence }) => {
      if ((kept?.sequence ?? 0) !== expectedSequence) return Promise.resolve({ kind: 'conflict' });
      kept = { payload: value, sequence: expectedSequence + 1 };
      return Promise.resolve({ kind: 'written', sequence: kept.sequence });
    },
  };
  const take = (holder) => {
    const taking = { position: undefined };
    const { signal } = new AbortController();
    void new LeaderLease({ values, clock, holder })
      .take(signal)
      .then((position) => (taking.position = position));
    return taking;
  };
  const before = new LeaderLease({ values, clock, holder: 'n1.before' });
  expect(await before.hold({ active: true, sequence: 7 })).toBe(true);
  const other = take('n12.other');
  const again = take('n1.again');
  await clock.advance(0);
  expect([other.position, again.position]).toEqual([undefined, { active: true, sequence: 7 }]);
  expect(await before.hold({ active: true, sequence: 8 })).toBe(false);
  for (let second = 0; second < 30; second += 1) await clock.advance(1_000);
  expect(other.position).toEqual({ active: true, sequence: 7 });
});
