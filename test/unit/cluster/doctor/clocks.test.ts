import { expect, test } from '@jest/globals';
import { checkOffset, measureOffset } from '../../../../src/cluster/doctor/clocks.ts';

const NOW_MS = Date.parse('2026-06-01');

test.each([
  ['a small error is a warning for that node alone', [0, 3_000, 0], ['ok', 'warning', 'ok']],
  ['a large error is a failure of that node alone', [0, -600_000, 0], ['ok', 'failed', 'ok']],
  [
    "a wrong clock on the operator's machine is not blamed on the nodes",
    [3_600_000, 3_600_100],
    ['ok', 'ok'],
  ],
  ['of two nodes, the one that disagrees with this machine is blamed', [-600_000, 0], ['failed', 'ok']],
  ['a single clock is not reported as correct', [0], ['unknown']],
])('%s', (_title, offsetsMs, results) => {
  const all = offsetsMs.map((offsetMs) => ({ offsetMs, errorMs: 0 }));
  expect(all.map((own) => checkOffset(own, all).result)).toEqual(results);
});

test('a slow answer is not mistaken for a wrong clock, nor for a right one', async () => {
  let elapsedMs = 0;
  const slow = { nowMs: () => NOW_MS + elapsedMs, monotonicMs: () => elapsedMs };
  const offset = await measureOffset(async () => NOW_MS + (elapsedMs += 10_000), slow);
  const exact = { offsetMs: 0, errorMs: 0 };
  expect(checkOffset(offset, [exact, { ...exact }, offset]).result).toBe('unknown');
});
