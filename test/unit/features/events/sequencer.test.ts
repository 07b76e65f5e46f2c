// The sequencer of an event rises through every way of going back, however a receiver compares it.

import { expect, test } from '@jest/globals';
import { sequencerOf } from '../../../../src/features/events/sequencer.ts';

const NOW_MS = Date.UTC(2027, 0, 1);
const historyAt = (sinceMs, upTo, earlierMs) => ({ id: 'any', sinceMs, upTo, earlierMs });

test('it rises as text, as an integer and as a double', () => {
  const all = [
    sequencerOf(9_000_000_000, undefined),
    sequencerOf(101, historyAt(NOW_MS, 100, 0)),
    sequencerOf(102, historyAt(NOW_MS, 100, 0)),
    sequencerOf(500_000, historyAt(NOW_MS, 100, 0)),
    // The same backup a second later, a rebuild from shards, and a recovery with a clock that is behind.
    sequencerOf(101, historyAt(NOW_MS + 1000, 100, 0)),
    sequencerOf(2, historyAt(NOW_MS + 2000, 1, 0)),
    sequencerOf(3, historyAt(NOW_MS + 2001, 2, NOW_MS + 2000)),
    sequencerOf(2, historyAt(Date.UTC(2250, 0, 1), 1, 0)),
  ];
  for (const one of all) expect(one).toMatch(/^[0-9A-F]{16}$/);
  for (const read of [String, (text) => BigInt.asIntN(64, BigInt(`0x${text}`)), (text) => parseInt(text, 16)])
    expect(all.slice(1).filter((one, before) => read(one) <= read(all[before]))).toEqual([]);
});

test('an event from before a recovery keeps its value', () => {
  const second = historyAt(NOW_MS, 100, 0);
  expect(sequencerOf(100, second)).toBe(sequencerOf(100, undefined));
  expect(sequencerOf(200, historyAt(NOW_MS + 5000, 200, NOW_MS))).toBe(sequencerOf(200, second));
});

test('it is the sequence if there was no recovery', () => {
  expect(sequencerOf(420, undefined)).toBe('00000000000001A4');
});
