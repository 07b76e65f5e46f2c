// The sequencer of an event rises through every way of going back, however a receiver compares it.

import { expect, test } from '@jest/globals';
import { sequencerOf } from '../../../../src/features/events/sequencer.ts';

const NOW_MS = Date.UTC(2027, 0, 1);
const historyAt = (sinceMs, upTo, earlierMs) => ({ id: 'any', sinceMs, upTo, earlierMs });
const at = (sequence, history, clusterVersion = 6) => sequencerOf(sequence, { history, clusterVersion });

test('it rises as text, as an integer and as a double', () => {
  const all = [
    at(9_000_000_000, undefined),
    at(101, historyAt(NOW_MS, 100, 0)),
    at(102, historyAt(NOW_MS, 100, 0)),
    at(500_000, historyAt(NOW_MS, 100, 0)),
    // The same backup a second later, a rebuild from shards, and a recovery with a clock that is behind.
    at(101, historyAt(NOW_MS + 1000, 100, 0)),
    at(2, historyAt(NOW_MS + 2000, 1, 0)),
    at(3, historyAt(NOW_MS + 2001, 2, NOW_MS + 2000)),
    at(2, historyAt(Date.UTC(2250, 0, 1), 1, 0)),
  ];
  for (const one of all) expect(one).toMatch(/^[0-9A-F]{16}$/);
  for (const read of [String, (text) => BigInt.asIntN(64, BigInt(`0x${text}`)), (text) => parseInt(text, 16)])
    expect(all.slice(1).filter((one, before) => read(one) <= read(all[before]))).toEqual([]);
});

test('an event from before a recovery keeps its value', () => {
  const second = historyAt(NOW_MS, 100, 0);
  expect(at(100, second)).toBe(at(100, undefined));
  expect(at(200, historyAt(NOW_MS + 5000, 200, NOW_MS))).toBe(at(200, second));
});

test('it is that of earlier releases without a recovery, and while their nodes may publish', () => {
  expect([at(420, undefined), at(420, historyAt(NOW_MS, 100), 5)]).toEqual(Array(2).fill('00000000000001A4'));
});
