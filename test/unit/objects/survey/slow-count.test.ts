// When a count of the records is reused, and when it is repeated.

import { expect, test } from '@jest/globals';
import { SlowCount } from '../../../../src/objects/survey/slow-count.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** Each count returns its number, and the first `failures` of them fail. */
function countOf(tookMs: number, failures = 0) {
  const clock = new TestClock();
  let counts = 0;
  const count = new SlowCount(clock, async () => {
    counts += 1;
    clock.skip(tookMs);
    if (counts <= failures) throw new Error('the metadata has no leader');
    return counts;
  });
  return { count, clock };
}

test('a quick count is repeated for each request', async () => {
  const { count } = countOf(10);
  expect([await count.result(), await count.result()]).toEqual([1, 2]);
});

test('a slow count is reused until it is old', async () => {
  const { count, clock } = countOf(60_000);
  expect([await count.result(), await count.result()]).toEqual([1, 1]);
  clock.skip(21 * 60_000);
  expect(await count.result()).toBe(2);
});

test('a count that failed is reported, and repeated by the next request', async () => {
  const { count } = countOf(60_000, 1);
  await expect(count.result()).rejects.toThrow(/no leader/);
  expect(await count.result()).toBe(2);
});
