import { expect, test } from '@jest/globals';
import { BatchDelay } from '../../../../src/base/platform/batch-delay.ts';
import { TestClock } from '../../../support/test-clock.ts';

async function waitAfter(batches, cpuUtilization, sinceMs = 0) {
  const clock = new TestClock();
  const company = new BatchDelay(clock, () => cpuUtilization);
  for (const count of batches) company.begin(count);
  await clock.advance(sinceMs);
  return company.waitMs();
}

test('on a busy machine callers are batched, for at most 15 ms since the last batch began', async () => {
  expect(await waitAfter([500, 500], 1)).toBe(15);
  expect(await waitAfter([5, 5], 1, 10)).toBe(5);
  expect(await waitAfter([5, 5], 1, 20)).toBe(0);
});

test('a caller does not wait on an idle machine, or when it is alone', async () => {
  expect(await waitAfter([5, 5], 0.5)).toBe(0);
  expect(await waitAfter([], 1)).toBe(0);
  expect(await waitAfter([5, 5, 1, 1, 1, 1, 1], 1)).toBe(0);
});
