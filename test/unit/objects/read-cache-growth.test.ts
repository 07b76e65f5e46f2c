// The fragment cache takes more than its initial size only for data that clients read again.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { FragmentCache } from '../../../src/objects/read/cache/fragment-cache.ts';

const MIB = 1024 * 1024;
const FRAGMENT_BYTES = 8192;

function growingCache() {
  const gauges = {};
  const gauge = (name) => ({ set: (value) => (gauges[name] = value) });
  const cache = new FragmentCache({
    capacityBytes: 8 * MIB,
    initialBytes: 2 * MIB,
    metrics: { counter: (...named) => noMetrics.counter(...named), gauge },
    logger: silentLogger,
  });
  const bytes = Buffer.alloc(FRAGMENT_BYTES);
  /** Reads the start of a blob as a client does, and returns the share of hits. */
  const scan = (mib) => {
    let hits = 0;
    for (let start = 0; start < mib * MIB; start += FRAGMENT_BYTES) {
      if (cache.has('blob', start)) hits += 1;
      else cache.store({ write: 'blob', start, bytes }, 'account', start + FRAGMENT_BYTES);
    }
    return (hits * FRAGMENT_BYTES) / (mib * MIB);
  };
  return { scan, usedMib: () => gauges.predastore_read_cache_bytes / MIB };
}

test('data that is read once takes only the initial size', () => {
  const { scan, usedMib } = growingCache();
  scan(20);
  expect(usedMib()).toBe(2);
});

test('a working set that fits into the capacity is cached after three passes', () => {
  const { scan } = growingCache();
  expect([scan(6), scan(6), scan(6), scan(6)].at(-1)).toBe(1);
});

test('a larger working set does not take more than the capacity', () => {
  const { scan, usedMib } = growingCache();
  for (let pass = 0; pass < 4; pass += 1) scan(12);
  expect(usedMib()).toBe(8);
});
