// The reuse of a slow count of transitions.

import { expect, test } from '@jest/globals';
import { TransitionPreview } from '../../../../src/features/storage-classes/transition-preview.ts';
import { TestClock } from '../../../support/test-clock.ts';

const NOTHING = { objects: 0, bytes: 0 };

/** Every count takes a minute, and the first `failures` of them fail. */
function slowPreview(failures: number) {
  const clock = new TestClock();
  const seen = { counts: 0 };
  const list = async () => {
    seen.counts += 1;
    clock.skip(60_000);
    if (seen.counts <= failures) throw new Error('the metadata has no leader');
    return [];
  };
  const config = { maintenance: { lifecycle: { enabled: true } } };
  const preview = new TransitionPreview({ config, metadata: { buckets: { list } }, clock });
  return { count: () => preview.into('STANDARD_IA'), seen };
}

test('a slow count is reused', async () => {
  const { count, seen } = slowPreview(0);
  expect([await count(), await count(), seen.counts]).toEqual([NOTHING, NOTHING, 1]);
});

test('a slow count that failed is repeated by the next request', async () => {
  const { count } = slowPreview(1);
  await expect(count()).rejects.toThrow(/no leader/);
  expect(await count()).toEqual(NOTHING);
});
