// Moves between storage classes yield to small requests, unless the SSDs need their space back.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { NARROW, ReencodingBench, WIDE } from '../../../support/reencoding-bench.ts';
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

/** A blob is watched from its first new shard until its commit. */
function countMovesAtOnce() {
  const moves = { running: 0, highest: 0 };
  const { objects } = bench.plane;
  const watchWrite = objects.watchWrite.bind(objects);
  jest.spyOn(objects, 'watchWrite').mockImplementation((writeId) => {
    const watch = watchWrite(writeId);
    moves.running += 1;
    moves.highest = Math.max(moves.highest, moves.running);
    const end = () => {
      moves.running -= 1;
      watch.end();
    };
    return { isMarkedOrphan: () => watch.isMarkedOrphan(), end };
  });
  return moves;
}

test.each([
  ['one blob at a time while a node serves small requests', { isServing: true, isSingle: true }],
  ['many at once in an idle cluster', { isServing: false, isSingle: false }],
  ['many at once while an SSD is nearly full', { isServing: true, full: 'ssd', isSingle: false }],
])(
  'a node moves %s',
  async (_name, { isServing, full, isSingle }) => {
    const inClass = { properties: { storageClass: COLD.name } };
    for (const key of 'abcdef') await bench.put(key, verifiableBytes(1_000), inClass);
    bench.fullKinds.add(full);
    const observe = async () => {
      const observation = await bench.observe();
      const other = [9, { serves_small_requests: isServing }];
      return { ...observation, reports: new Map([...observation.reports, other]) };
    };
    const moves = countMovesAtOnce();
    await bench.plane.blobs.catchUp();
    bench.setCode(NARROW, { rules: { erasure, storageClasses: [COLD], isCodeSet: false } });
    const reencoder = bench.startReencoder(undefined, { observe });
    await until(async () => reencoder.totals.blobs === 6, WAIT_MS);
    expect(moves.highest === 1).toBe(isSingle);
  },
  WAIT_MS,
);
