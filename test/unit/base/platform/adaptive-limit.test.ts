// How many objects `predastore import` copies concurrently.

import { setImmediate } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { AdaptiveLimit } from '../../../../src/base/platform/adaptive-limit.ts';

test('copies more objects concurrently while they are quick, and fewer while they are slow', async () => {
  let nowMs = 0;
  const limit = new AdaptiveLimit({ monotonicMs: () => nowMs }, 2, 8);
  const running: (() => void)[] = [];
  const copy = (): Promise<void> => new Promise((resolve) => running.push(resolve));
  const copies = Array.from({ length: 26 }, () => limit.run(copy));
  const counts = [];
  for (const takesMs of [10, 10, 10, 5000, 5000, 5000]) {
    await setImmediate();
    counts.push(running.length);
    nowMs += takesMs;
    for (const finish of running.splice(0)) finish();
  }
  await Promise.all(copies);
  expect(counts).toEqual([2, 4, 8, 8, 2, 2]);
});
