// The numbers that derive from a change of history, if a clock is wrong or several nodes record one recovery.

import { expect, test } from '@jest/globals';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { sequencerOf } from '../../../src/features/events/sequencer.ts';
import { HISTORY } from '../../../src/metadata/records/kinds.ts';
import { beginHistory } from '../../../src/metadata/recovery/history.ts';
import { nextNumber } from '../../../src/metadata/snapshots/snapshot-numbers.ts';

const NOW_MS = Date.UTC(2027, 0, 1);
const YEAR_MS = 365 * 86_400_000;

/** Returns a function that records a recovery in one stream, after its mark. */
function stream() {
  let last;
  return async (upTo, nowMs) => {
    const commit = async ({ record }) => {
      last = { sequence: upTo + 2, payload: Buffer.from(record) };
    };
    const log = { last: async () => last, commit };
    const parts = { log, view: { decoded: {} }, clock: { nowMs: () => nowMs }, random: systemRandom };
    await beginHistory(parts, upTo, 'any');
    return HISTORY.decode(last.payload);
  };
}

test.each([
  ['was ahead at the first recovery', NOW_MS + YEAR_MS, NOW_MS],
  ['is behind at the second recovery', NOW_MS, NOW_MS - YEAR_MS],
])('no number repeats if the clock %s', async (_name, firstMs, secondMs) => {
  const recover = stream();
  const first = await recover(100, firstMs);
  const kept = nextNumber(0, first, NOW_MS).number;
  const second = await recover(200, secondMs);
  expect(sequencerOf(203, second) > sequencerOf(1_000_000, first)).toBe(true);
  expect(nextNumber(kept, second, NOW_MS).number).toBeGreaterThan(kept + 100_000);
});

test('no snapshot number repeats if the clock shows 1970 at the first recovery', async () => {
  expect(nextNumber(3, await stream()(100, 60_000), NOW_MS).number).toBeGreaterThan(100_000);
});

test('two nodes that record one recovery begin one history', async () => {
  const recover = stream();
  const [first, second] = [await recover(100, NOW_MS), await recover(100, NOW_MS + 5)];
  expect([sequencerOf(100, second), second]).toEqual([sequencerOf(100, undefined), first]);
});

test('a copy that ends with the record of a history is recovered into another', async () => {
  const recover = stream();
  expect((await recover(100, NOW_MS)).id).not.toBe((await recover(102, NOW_MS + 5)).id);
});
