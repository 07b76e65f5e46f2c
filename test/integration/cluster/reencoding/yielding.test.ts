// Re-encoding yields to small requests, unless the SSDs of a cluster with classes need their space back.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { NARROW, ReencodingBench, WIDE } from '../../../support/reencoding-bench.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';
import { verifiableBytes } from '../../../support/verifiable-bytes.ts';

const WAIT_MS = 90_000;
const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const COLD = { name: 'GLACIER_IR', diskKind: 'hdd', code: WIDE };
let bench: ReencodingBench;

beforeEach(async () => {
  bench = await ReencodingBench.start();
}, WAIT_MS);
afterEach(() => bench.close());

/** Counts the copies that have been admitted and have not ended. */
function countMovesAtOnce(scheduler) {
  const moves = { highest: 0 };
  const admit = scheduler.admit.bind(scheduler);
  jest.spyOn(scheduler, 'admit').mockImplementation(async (...request) => {
    const job = await admit(...request);
    moves.highest = Math.max(moves.highest, ...scheduler.entries.map(({ running }) => running));
    return job;
  });
  return moves;
}

test.each([
  ['one blob at a time while a node serves small requests', { isServing: true, isSingle: true }],
  ['one blob at a time after rs set, too', { isServing: true, hasClasses: false, isSingle: true }],
  ['many at once in an idle cluster', { isServing: false, isSingle: false }],
  ['many at once while an SSD is nearly full', { isServing: true, full: 'ssd', isSingle: false }],
])(
  'a node moves %s',
  async (_name, { isServing, full, hasClasses = true, isSingle }) => {
    const inClass = { properties: { storageClass: COLD.name } };
    for (const key of 'abcdef') await bench.put(key, verifiableBytes(1_000), inClass);
    bench.fullKinds.add(full);
    // Its time stands still, so no copy loses its turn on a slow machine.
    const scheduler = unlimitedScheduler(new TestClock({ hasRealTimers: true }));
    scheduler.load = () => ({
      smallRequestAgeMs: isServing ? 20_000 : Infinity,
      isRebuildingElsewhere: false,
    });
    const moves = countMovesAtOnce(scheduler);
    await bench.plane.blobs.catchUp();
    if (hasClasses)
      bench.setCode(NARROW, {
        rules: { erasure, storageClasses: [COLD], isCodeSet: false },
        bytesPerSecond: Infinity,
      });
    else bench.setCode(WIDE, { bytesPerSecond: Infinity });
    const reencoder = bench.startReencoder(undefined, { scheduler });
    await until(async () => reencoder.totals.blobs === 6, WAIT_MS);
    expect(moves.highest === 1).toBe(isSingle);
  },
  WAIT_MS,
);
