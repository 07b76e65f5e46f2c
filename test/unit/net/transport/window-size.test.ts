// The size of a send window, from given round trips.

import { expect, test } from '@jest/globals';
import { KIB, MIB } from '../../../../src/base/core/limits.ts';
import { WindowSize } from '../../../../src/net/transport/framing/window-size.ts';

/** A full window on a link of 1 ms gets 300 receipts. Both lists are used in a cycle. */
function sizeAfter(tripsMs: number[], gapsMs: number[]): WindowSize {
  const size = new WindowSize();
  let nowMs = 1;
  size.measure({ position: 0, sentMs: 0 }, 0, nowMs);
  for (let count = 1; count <= 300; count += 1) {
    const position = count * 32 * KIB;
    nowMs += gapsMs[count % gapsMs.length]!;
    size.wasReached = true;
    size.measure({ position, sentMs: nowMs - tripsMs[count % tripsMs.length]! }, position, nowMs);
  }
  return size;
}

test('a few short round trips do not hide a queue', () => {
  expect(sizeAfter([2, 20, 20, 20], [5]).bytes).toBeLessThan(64 * KIB);
});

test('receipts that arrive together enlarge the window only after a long wait', () => {
  expect(sizeAfter([20], [20, 0, 0, 0]).bytes).toBeLessThan(64 * KIB);
  expect(sizeAfter([60], [60, 0, 0, 0]).bytes).toBeGreaterThan(128 * KIB);
});

test('after a pause the window is small, and doubles with each round trip of an empty link', () => {
  const size = sizeAfter([1], [0.1]);
  expect(size.bytes).toBeGreaterThan(MIB);
  size.restart({ position: 10 * MIB, sentMs: 5_000 });
  expect(size.bytes).toBe(64 * KIB);
  size.wasReached = true;
  size.measure({ position: 10 * MIB + 32 * KIB, sentMs: 5_000 }, 10 * MIB + 64 * KIB, 5_001);
  expect(size.bytes).toBeGreaterThanOrEqual(128 * KIB);
});
