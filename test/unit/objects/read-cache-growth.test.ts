// The fragment cache spends memory and copies only on data that clients read again.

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
  let stores = 0;
  /** Reads one fragment as a client does. True for a hit. */
  const read = (write, start) => {
    const range = { start, end: start + FRAGMENT_BYTES };
    if (cache.copyTo({ write, start, bytes }, range) === undefined) return true;
    const kind = cache.noteMiss(write, range);
    if (kind === 'unpromising') return false;
    stores += 1;
    cache.store({ write, start, bytes }, { account: 'account', readEnd: range.end, kind });
    return false;
  };
  /** Reads blobs of 1 MiB, and returns the share of hits. */
  const scan = (mib, name = 'blob') => {
    let hits = 0;
    for (let at = 0; at < mib * MIB; at += FRAGMENT_BYTES)
      if (read(`${name}${Math.floor(at / MIB)}`, at % MIB)) hits += 1;
    return (hits * FRAGMENT_BYTES) / (mib * MIB);
  };
  const usedMib = () => gauges.predastore_read_cache_bytes / MIB;
  return { read, scan, usedMib, storedMib: () => (stores * FRAGMENT_BYTES) / MIB };
}

test('data that is read once is stored only up to the initial size', () => {
  const { scan, usedMib, storedMib } = growingCache();
  scan(20);
  expect([usedMib(), storedMib()]).toEqual([2, 2]);
});

test('a working set that fits into the capacity is cached after three passes', () => {
  const { scan } = growingCache();
  expect([scan(6), scan(6), scan(6), scan(6)].at(-1)).toBe(1);
});

test('a cycle that is longer than the capacity does not make the cache grow', () => {
  const { scan, usedMib } = growingCache();
  for (let pass = 0; pass < 6; pass += 1) scan(10);
  expect(usedMib()).toBe(2);
});

test.each([
  { setMib: 7, hitsMin: 0.95, usedMibMax: 8 },
  { setMib: 12, hitsMin: 0.55, usedMibMax: 8 },
  { setMib: 160, hitsMin: 0, usedMibMax: 2 },
])('random reads of $setMib MiB take at most $usedMibMax MiB', ({ setMib, hitsMin, usedMibMax }) => {
  const { read, usedMib } = growingCache();
  let seed = 7;
  const next = () => (seed = (seed * 48_271) % 2_147_483_647) % ((setMib * MIB) / FRAGMENT_BYTES);
  const hits = Array.from({ length: 10_000 }, () => read('blob', next() * FRAGMENT_BYTES));
  expect(hits.slice(-2000).filter(Boolean).length / 2000).toBeGreaterThan(hitsMin);
  expect(usedMib()).toBeLessThanOrEqual(usedMibMax);
});

test('a hot set is cached from its second read, even after a scan', () => {
  const { scan } = growingCache();
  scan(20);
  expect([scan(1, 'hot'), scan(1, 'hot'), scan(1, 'hot')]).toEqual([0, 0, 1]);
});

test('the cache shrinks when its hits end, and grows again for the next working set', () => {
  const { scan, usedMib } = growingCache();
  for (let pass = 0; pass < 4; pass += 1) scan(6);
  expect(usedMib()).toBeGreaterThanOrEqual(6);
  scan(20, 'once');
  expect(usedMib()).toBe(2);
  expect([1, 2, 3, 4].map(() => scan(6, 'next')).at(-1)).toBe(1);
});

test('a new working set replaces one that fills the capacity', () => {
  const { scan } = growingCache();
  for (let pass = 0; pass < 4; pass += 1) scan(7.5);
  expect([1, 2, 3, 4].map(() => scan(6, 'next')).at(-1)).toBe(1);
});
