// No snapshot number has two meanings, whichever state a recovery restores.

import { expect, test } from '@jest/globals';
import {
  SNAPSHOT_NUMBER_MAX,
  snapshotBucketName,
  snapshotNumberIn,
} from '../../../src/contracts/snapshots.ts';
import { nextNumber } from '../../../src/metadata/snapshots/snapshot-numbers.ts';
import fc from '../../support/fast-check.ts';

const NOW_MS = Date.UTC(2027, 0, 1);
const historyAt = (sinceMs) => ({ id: 'any', sinceMs, upTo: 0 });

test('numbers only rise, also after bursts of snapshots and repeated restores of one state', () => {
  const step = fc.record({ snapshots: fc.nat(50), pauseMs: fc.nat(2000), restored: fc.nat() });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const counters = [0];
      let [nowMs, last, history] = [NOW_MS, 0, undefined];
      for (const { snapshots, pauseMs, restored } of steps) {
        for (let count = 0; count < snapshots; count += 1) {
          const { number, waitMs } = nextNumber(last, history, nowMs);
          expect(number).toBeGreaterThan(counters.at(-1));
          [nowMs, last] = [nowMs + waitMs, number];
          counters.push(number);
        }
        nowMs += pauseMs;
        [last, history] = [counters[restored % counters.length], historyAt(nowMs)];
      }
    }),
  );
});

test('a store that never went back counts from 1 without waiting', () => {
  expect(nextNumber(0, undefined, NOW_MS)).toEqual({ number: 1, waitMs: 0 });
});

test.each([0, Date.UTC(2500, 0, 1)])(
  'a recovery that a wrong clock has dated %i stops no snapshot',
  (sinceMs) => {
    const { number, waitMs } = nextNumber(7, historyAt(sinceMs), NOW_MS);
    expect([number > 7, number < SNAPSHOT_NUMBER_MAX - 1e8, waitMs]).toEqual([true, true, 0]);
    const name = snapshotBucketName({ id: 'f'.repeat(32), name: 'n'.repeat(63) }, number);
    expect([name.length, snapshotNumberIn(name)]).toEqual([63, number]);
  },
);
