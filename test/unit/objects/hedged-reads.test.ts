// A node that does not answer costs a read its hedge delay, not a timeout, and soon nothing at all; slow is not dead.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { PeerLatency } from '../../../src/storage/shards/client/peer-latency.ts';
import { testAdmission } from '../../support/admission.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { TestClock } from '../../support/test-clock.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const BYTES = 400_000;

describe('the latency of a node', () => {
  let pace: PeerLatency;
  beforeEach(() => {
    pace = new PeerLatency();
  });

  test('the hedge delay follows the 95th percentile, within its bounds', () => {
    expect(pace.hedgeDelayMs).toBe(250);
    for (let n = 0; n < 128; n += 1) pace.answered(1, 0);
    expect(pace.hedgeDelayMs).toBe(25);
    for (let n = 0; n < 128; n += 1) pace.answered(n % 10 === 0 ? 60 : 20, 0);
    expect(pace.hedgeDelayMs).toBe(180);
    expect(pace.medianMs(0)).toBe(20);
    for (let n = 0; n < 128; n += 1) pace.answered(5_000, 0);
    expect(pace.hedgeDelayMs).toBe(1_000);
  });

  test('three unanswered hedges mark a node slow, it is tried every two seconds, and one answer clears the mark', () => {
    for (let n = 0; n < 3; n += 1) expect(pace.hedge(1_000)).toBe(true);
    expect(pace.isSlow).toBe(true);
    expect([0, 1, 1_999, 2_000].map((nowMs) => pace.takeTrial(nowMs))).toEqual([true, false, false, true]);
    pace.answered(3, 2_000);
    expect(pace.isSlow).toBe(false);
  });

  test('slowness and old latencies are forgotten five seconds after the last answer of a node', () => {
    expect(pace.medianMs(0)).toBeUndefined();
    for (let n = 0; n < 128; n += 1) pace.answered(80, 1_000);
    expect(pace.medianMs(5_999)).toBe(80);
    expect(pace.medianMs(6_000)).toBeUndefined();
    pace.answered(2, 6_000);
    expect(pace.medianMs(6_000)).toBe(2);
  });

  test('hedges have a budget', () => {
    let allowed = 0;
    for (let n = 0; n < 100; n += 1) if (pace.hedge(0)) allowed += 1;
    expect(allowed).toBe(20);
    expect(pace.hedge(999)).toBe(false);
    expect(pace.hedge(2_000)).toBe(true);
  });
});

describe('a node that hangs', () => {
  let bench: ObjectBench;
  let bytes: Buffer;
  let clock: TestClock;
  beforeEach(async () => {
    clock = new TestClock();
    bench = new ObjectBench(clock);
    bytes = verifiableBytes(BYTES);
    await bench.put('key', bytes);
  });

  /** The test hangs if the read needs more time than that. */
  async function readWithin(limitMs: number): Promise<void> {
    const [found] = await Promise.all([bench.read('key'), clock.advance(limitMs)]);
    expect(found.equals(bytes)).toBe(true);
  }

  test('delays the first reads by the hedge delay and later ones not at all, and is used again when it answers', async () => {
    for (let n = 0; n < 20; n += 1) await readWithin(0);
    const remote = bench.shards.reads.find(({ node }) => !bench.shards.isLocal(node)).node;
    bench.shards.fault(remote, { stallsGet: true });
    for (let n = 0; n < 3; n += 1) await readWithin(250);
    bench.shards.pace(remote).takeTrial(clock.monotonicMs());
    bench.shards.reads.length = 0;
    for (let n = 0; n < 5; n += 1) await readWithin(0);
    expect(bench.shards.reads.filter(({ node }) => node === remote).length).toBe(0);
    bench.shards.fault(remote, {});
    bench.shards.pace(remote).answered(1, clock.monotonicMs());
    bench.shards.reads.length = 0;
    await readWithin(0);
    expect(bench.shards.reads.map(({ node }) => node)).toContain(remote);
  });

  test('is waited for when there is no alternative', async () => {
    bench.shards.fault(3, { down: true });
    const slow = bench.shards.pace(nodeId(2));
    for (let n = 0; n < 3; n += 1) slow.hedge(0);
    await readWithin(0);
  });
});

describe('a short read whose shard does not answer', () => {
  async function stalledBench(clock: TestClock) {
    const bench = new ObjectBench(clock);
    const bytes = verifiableBytes(BYTES);
    await bench.put('key', bytes);
    const [node] = bench.record('key')!.blobs[0]!.nodes;
    bench.shards.fault(node, { stallsGet: true });
    const admission = await testAdmission().admit(undefined);
    const read = () => bench.read('key', { range: 'bytes=100-4195', admission });
    return { bench, admission, pace: bench.shards.pace(node), read, expected: bytes.subarray(100, 4196) };
  }

  test('is rebuilt from the other shards', async () => {
    const { read, expected } = await stalledBench(new TestClock());
    expect(await read()).toEqual(expected);
  });

  test.each(['bytes=100-4195', undefined])('is not reported as degraded (range %s)', async (range) => {
    const clock = new TestClock();
    const { bench, admission } = await stalledBench(clock);
    const getting = bench.objects.get({ ...bench.at('key'), conditions: {}, range, admission });
    const [outcome] = await Promise.all([getting, clock.advance(1_000)]);
    expect(outcome).toMatchObject({ kind: 'found', degradedShards: 0 });
  });

  test('is rebuilt after the stall timeout if the node has no hedges left', async () => {
    const clock = new TestClock();
    const { pace, read, expected } = await stalledBench(clock);
    pace.hedge = () => false;
    const [found] = await Promise.all([read(), clock.advance(60_000)]);
    expect(found).toEqual(expected);
  });
});
