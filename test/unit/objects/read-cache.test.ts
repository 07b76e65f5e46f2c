// Short reads of clients come from the fragment cache: the right bytes, in bounded memory, and never in place
// of a check that the shards or the keys would fail.

import { randomBytes } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { Admission } from '../../../src/net/admission/admission.ts';
import { readCacheBytesFor } from '../../../src/net/admission/memory-budget.ts';
import { MemoryRelease } from '../../../src/net/admission/memory-release.ts';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { CachedReads } from '../../../src/objects/read/cache/cached-reads.ts';
import { FragmentCache } from '../../../src/objects/read/cache/fragment-cache.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

class CacheBench extends ObjectBench {
  readonly values = {};
  isCongested = false;

  constructor(capacityBytes = 16 * MIB) {
    super();
    const nameOf = (name) => name.replace(/^predastore_read_(cache_)?|_total$/g, '');
    const metrics = {
      counter: (name) => ({
        add: (by) => (this.values[nameOf(name)] = (this.values[nameOf(name)] ?? 0) + by),
      }),
      gauge: (name) => ({ set: (value) => (this.values[nameOf(name)] = value) }),
    };
    this.cache = new FragmentCache({ capacityBytes, metrics, logger: silentLogger });
    const options = { cache: this.cache, metrics, isCongested: () => this.isCongested };
    this.context.cachedReads = new CachedReads(this.context, options);
    this.admission = new Admission({
      clock: clockWithoutTimeouts(),
      metrics: noMetrics,
      budgetBytes: 256 * MIB,
      uploadsMax: 10,
      utilizationMeter: () => () => 0,
      pressure: () => undefined,
    });
  }

  async store(key, lengthBytes, more = {}) {
    const bytes = randomBytes(lengthBytes);
    const request = { ...this.at(key), conditions: {}, headers: {}, meta: {}, requestId: this.requestId() };
    await this.objects.put({ ...request, ...more }, bodyOf(bytes), this.signal);
    return bytes;
  }

  /** Opens a range as a client does. */
  async open(key, start, lengthBytes, more = {}) {
    const admission = await this.admission.admit('111111111111');
    const range = `bytes=${start}-${start + lengthBytes - 1}`;
    try {
      return await this.objects.get({ ...this.at(key), conditions: {}, admission, range, ...more });
    } finally {
      admission.end();
    }
  }

  async range(...read) {
    const outcome = await this.open(...read);
    if (outcome.kind !== 'found') throw new Error(outcome.kind);
    return collect(outcome.body.bytes, 8 * MIB);
  }

  async scan(key, bytes, stepBytes, more = {}) {
    for (let at = 0; at < bytes.length; at += stepBytes) {
      const read = await this.range(key, at, stepBytes, more);
      if (!read.equals(bytes.subarray(at, at + stepBytes))) throw new Error(`wrong bytes at ${at}`);
      // A real client's next request comes in a later iteration of the event loop.
      await new Promise(setImmediate);
    }
  }

  async shardReadsOf(work) {
    const before = this.shards.reads.length;
    await work();
    return this.shards.reads.length - before;
  }
}

function seeded(seed) {
  return (below) => Math.floor(((seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647) * below);
}

describe('the read cache', () => {
  test('serves a repeated read without shards, and a new write with its own bytes', async () => {
    const bench = new CacheBench();
    const first = await bench.store('a', 100_001);
    await bench.range('a', 0, 100_001);
    for (const node of [1, 2, 3]) bench.shards.fault(node, { down: true });
    expect((await bench.range('a', 99_000, 1001)).equals(first.subarray(99_000))).toBe(true);
    expect(bench.values).toMatchObject({ hits: 1, misses: 1, hit_bytes: 1001 });
    bench.shards.faults.clear();
    const second = await bench.store('a', 100_001);
    expect((await bench.range('a', 0, 100_001)).equals(second)).toBe(true);
  });

  test('returns the right bytes for any range of a degraded object while it evicts', async () => {
    const bench = new CacheBench(MIB);
    const bytes = await bench.store('a', 2 * MIB + 12_345);
    bench.shards.fault(bench.record('a').blobs[0].nodes[0], { down: true });
    const below = seeded(7);
    for (let round = 0; round < 100; round += 1) {
      const reads = Array.from({ length: 4 }, async () => {
        const [start, length] = [below(bytes.length), 1 + below(2 ** below(19))];
        return (await bench.range('a', start, length)).equals(bytes.subarray(start, start + length));
      });
      expect(await Promise.all(reads)).not.toContain(false);
    }
    expect(bench.values.hits).toBeGreaterThan(50);
    expect(bench.values.bytes).toBe(MIB);
    expect(bench.values.corrupt).toBeUndefined();
    expect(bench.shards.openDownloads).toBe(0);
  });

  test('keeps the bytes of a slow client intact while their fragments are evicted', async () => {
    const bench = new CacheBench(MIB);
    const [bytes, other] = [await bench.store('a', 200 * KIB), await bench.store('b', 2 * MIB)];
    await bench.range('a', 0, bytes.length);
    const slow = await bench.open('a', 0, bytes.length);
    for (let pass = 0; pass < 2; pass += 1) await bench.scan('b', other, 200 * KIB);
    bench.cache.clear();
    await bench.scan('b', other, 200 * KIB);
    expect((await collect(slow.body.bytes, MIB)).equals(bytes)).toBe(true);
  });

  test("is bypassed by long reads and by the node's own reads", async () => {
    const bench = new CacheBench();
    await bench.store('a', MIB);
    await bench.range('a', 0, MIB);
    expect(bench.values.bytes).toBeUndefined();
    await bench.range('a', 0, 100);
    expect(await bench.shardReadsOf(() => bench.read('a', { range: 'bytes=0-99' }))).toBe(1);
  });

  test('lets concurrent misses share one shard read, and stores nothing of a failed one', async () => {
    const bench = new CacheBench();
    const bytes = await bench.store('a', 4 * KIB);
    const together = () => Promise.allSettled([1, 2, 3].map(() => bench.range('a', 0, bytes.length)));
    for (const node of [1, 2, 3]) bench.shards.fault(node, { breaksAfterBytes: 0 });
    expect((await together()).map(({ status }) => status)).toEqual(Array(3).fill('rejected'));
    bench.shards.faults.clear();
    bench.shards.reads.length = 0;
    expect((await together()).map(({ value }) => value.equals(bytes))).toEqual([true, true, true]);
    expect(bench.shards.reads).toHaveLength(1);
  });

  test('holds an SSE-C object encrypted, and refuses a wrong key on a hit', async () => {
    const bench = new CacheBench();
    const customerKey = { bytes: randomBytes(32) };
    const bytes = await bench.store('a', 20_000, { customerKey });
    await bench.range('a', 0, 20_000, { customerKey });
    expect((await bench.range('a', 8191, 33, { customerKey })).equals(bytes.subarray(8191, 8224))).toBe(true);
    expect(bench.values.hits).toBe(1);
    await expect(bench.range('a', 0, 9, { customerKey: { bytes: randomBytes(32) } })).rejects.toThrow('key-');
    const span = { write: bench.record('a').blobs[0].write, start: 0, bytes: Buffer.alloc(20_000) };
    expect(bench.cache.copyTo(span, { start: 0, end: 20_000 })).toBeUndefined();
    expect(span.bytes.includes(bytes.subarray(0, 16))).toBe(false);
  });

  test('reads the shards again when a cached bit has flipped', async () => {
    const bench = new CacheBench();
    const bytes = await bench.store('a', 16 * KIB);
    const { write } = bench.record('a').blobs[0];
    await bench.range('a', 0, bytes.length);
    // The target of a copy is handed the memory of the cache, which is the only way to reach it.
    const spy = { length: 8 * KIB, subarray: () => target };
    const target = Object.assign(Buffer.from(bytes.subarray(0, 8 * KIB)), { set: (slot) => (slot[77] ^= 1) });
    bench.cache.copyTo({ write, start: 0, bytes: spy }, { start: 0, end: 1 });
    expect((await bench.range('a', 0, bytes.length)).equals(bytes)).toBe(true);
    expect(bench.values).toMatchObject({ corrupt: 1, misses: 2 });
    expect(await bench.shardReadsOf(() => bench.range('a', 0, bytes.length))).toBe(0);
  });

  test('keeps what was read twice during a scan in small steps', async () => {
    const bench = new CacheBench(MIB);
    await bench.store('hot', 200 * KIB);
    for (let pass = 0; pass < 2; pass += 1) await bench.range('hot', 0, 200 * KIB);
    await bench.scan('cold', await bench.store('cold', 2 * MIB), 4 * KIB);
    expect(await bench.shardReadsOf(() => bench.range('hot', 0, 200 * KIB))).toBe(0);
  });

  test("keeps an account's fragments while another account reads far more, twice", async () => {
    const bench = new CacheBench(MIB);
    await bench.store('mine', 200 * KIB);
    await bench.range('mine', 0, 200 * KIB);
    await bench.store('theirs', 4 * MIB);
    const bucket = { ...bench.bucket, account: '222222222222' };
    for (let read = 0; read < 64; read += 1)
      await bench.range('theirs', (read >> 1) * 128 * KIB, 128 * KIB, { bucket });
    expect(await bench.shardReadsOf(() => bench.range('mine', 0, 200 * KIB))).toBe(0);
  });
});

describe('read-ahead', () => {
  test.each([4112, 64 * KIB, 256 * KIB])('turns a sequence of %i-byte reads into hits', async (stepBytes) => {
    const bench = new CacheBench();
    await bench.scan('a', await bench.store('a', 2 * MIB + 5), stepBytes);
    expect(bench.values.misses).toBeLessThanOrEqual(4);
    expect(bench.values.ahead_used_bytes).toBe(bench.values.ahead_bytes);
    expect(bench.shards.openDownloads).toBe(0);
  });

  test('stays within its window', async () => {
    const bench = new CacheBench();
    const bytes = await bench.store('a', 4 * MIB);
    await bench.scan('a', bytes.subarray(0, 10), 1);
    expect(bench.values.ahead_bytes).toBeLessThanOrEqual(40 * KIB);
    await bench.scan('a', bytes.subarray(0, MIB), 64 * KIB);
    await bench.context.cachedReads.stop();
    expect(bench.values.ahead_bytes).toBeGreaterThan(MIB);
    expect(bench.values.ahead_bytes).toBeLessThanOrEqual(2 * MIB);
  });

  test('is not started by random reads, on a congested node, or after the stop', async () => {
    const bench = new CacheBench();
    const bytes = await bench.store('a', 4 * MIB);
    const below = seeded(11);
    for (let read = 0; read < 300; read += 1) {
      await bench.range('a', below(1024) * 4 * KIB, 4 * KIB);
      await new Promise(setImmediate);
    }
    bench.isCongested = true;
    await bench.scan('a', bytes.subarray(0, MIB), 64 * KIB);
    bench.isCongested = false;
    await bench.context.cachedReads.stop();
    await bench.scan('a', bytes, 64 * KIB);
    expect(bench.values.ahead_bytes).toBeUndefined();
  });

  test.each([
    ['fails', () => Promise.reject(new Error('the disk failed'))],
    ['hangs', () => new Promise(() => {})],
  ])('neither fails nor blocks a client when it %s', async (_, fault) => {
    const bench = new CacheBench();
    const bytes = await bench.store('a', MIB);
    const get = bench.shards.get.bind(bench.shards);
    let faults = 0;
    bench.shards.get = (node, key, range) =>
      range.end - range.start > 8 * KIB && ++faults ? fault() : get(node, key, range);
    await bench.scan('a', bytes.subarray(0, 256 * KIB), 8 * KIB);
    expect(faults).toBeGreaterThan(0);
  });
});

describe('the memory of the cache', () => {
  test('follows the memory limit', () => {
    const sizes = [128, 1024, 4096, 65_536].map((limit) => readCacheBytesFor(limit * MIB) / MIB);
    expect(sizes).toEqual([0, 48, 240, 512]);
  });

  test('is released near the limit, but not merely because the node is idle', () => {
    const calls = [];
    const collect = (isNearLimit) => calls.push(isNearLimit);
    const release = new MemoryRelease({
      reservedBytes: () => 0,
      utilization: () => 0,
      collect,
      trim: () => {},
    });
    for (const mib of [100, ...Array(19).fill(400), 800])
      release.observe({ memoryBytes: mib * MIB, memoryLimitBytes: 1024 * MIB });
    expect(calls).toEqual([false, true]);
  });
});
