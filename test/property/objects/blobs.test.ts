import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { describe, expect, jest, test } from '@jest/globals';
import {
  bodyOf,
  collect,
  BorrowedBufferBody,
  type ByteRange,
  type IncomingBody,
} from '../../../src/base/core/body.ts';
import { errorCodeOf, PredastoreError } from '../../../src/base/core/errors.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import type { BlobContext } from '../../../src/objects/object-context.ts';
import { openBlob } from '../../../src/objects/read/read-blob.ts';
import { WriteRoom } from '../../../src/storage/placement/write-room.ts';
import { writeBlob, type WrittenBlob } from '../../../src/objects/write/write-blob.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { createErasureCode } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { clockWithoutTimeouts, TestClock } from '../../support/test-clock.ts';
import { MemoryShards } from '../../support/memory-shards.ts';
import { wantedLayout } from '../../../src/storage/placement/wanted-layout.ts';
import { ringWith, rulesWith } from '../../support/placement.ts';
import fc from '../../support/fast-check.ts';

function contextOf(shards: MemoryShards, k: number, m: number, floor = k): BlobContext {
  return {
    self: nodeId(1),
    rules: rulesWith({ k, m, floor }),
    ring: ringWith([...shards.stored.keys()]),
    bodyTurns: new BodyTurns(clockWithoutTimeouts()),
    erasureCode: createErasureCode,
    shards,
    clock: clockWithoutTimeouts(),
    random: systemRandom,
    logger: silentLogger,
  };
}

/** For nodes that stall, which only a timeout ends. A timeout that ends early costs only a further read. */
function timedContextOf(shards: MemoryShards, k: number, m: number): BlobContext {
  return { ...contextOf(shards, k, m), clock: new TestClock({ speed: 100 }) };
}

function write(context: BlobContext, body: IncomingBody): Promise<WrittenBlob> {
  const signal = new AbortController().signal;
  return writeBlob(
    context,
    { bucket: 'b', key: 'k', layout: wantedLayout(context.rules), body, signal },
    () => Buffer.from('record'),
  );
}

async function read(context: BlobContext, written: WrittenBlob, range: ByteRange): Promise<Buffer> {
  const opened = await openBlob(context, written.blob, range);
  if (opened.kind === 'gone') throw new Error('gone');
  return collect(new BorrowedBufferBody(range.end - range.start, opened.bytes).bytes, 100_000_000);
}

const codings = fc.constantFrom([1, 0], [1, 1], [2, 1], [3, 2], [4, 2], [5, 3]);
const sizes = fc.oneof(fc.integer({ min: 1, max: 20_000 }), fc.integer({ min: 1, max: 1_500_000 }));
const places = fc.tuple(
  fc.double({ min: 0, max: 0.999, noNaN: true }),
  fc.double({ min: 0, max: 1, noNaN: true }),
);

function rangeOf(size: number, [from, span]: [number, number]): ByteRange {
  const start = Math.floor(from * size);
  return { start, end: Math.min(size, start + 1 + Math.floor(span * size)) };
}

describe('a blob', () => {
  test('has the epoch of the ring that placed it, also if the ring changed during the write', async () => {
    const context = contextOf(new MemoryShards(3, 1), 2, 1);
    const writing = write(context, bodyOf(randomBytes(200_000)));
    context.ring = ringWith([1, 2, 4], 2);
    const { blob } = await writing;
    expect([blob.epoch, [...blob.nodes].sort()]).toEqual([1, [1, 2, 3]]);
  });

  test('reads back any range byte for byte with any M nodes gone', async () => {
    const cases = fc.record({
      coding: codings,
      size: sizes,
      places: fc.array(places, { minLength: 3, maxLength: 3 }),
      seed: fc.nat(),
    });
    await fc.assert(
      fc.asyncProperty(cases, async ({ coding: [k = 1, m = 0], size, places, seed }) => {
        const shards = new MemoryShards(k + m, 1 + (seed % (k + m)));
        const context = contextOf(shards, k, m);
        const bytes = randomBytes(size);
        const written = await write(context, bodyOf(bytes));
        expect(written.digests.etag).toBe(createHash('md5').update(bytes).digest('hex'));
        for (let lost = 0; lost < m; lost += 1)
          shards.fault(1 + ((seed + lost) % (k + m)), { refuses: true });
        for (const place of places) {
          const range = rangeOf(size, place);
          expect((await read(context, written, range)).equals(bytes.subarray(range.start, range.end))).toBe(
            true,
          );
        }
      }),
      { numRuns: 60 },
    );
  });

  test('is read intact when nodes disconnect or stall in the middle', async () => {
    const cases = fc.record({
      coding: fc.constantFrom([2, 1], [3, 2], [4, 2]),
      size: fc.integer({ min: 200_000, max: 2_000_000 }),
      after: fc.nat(600_000),
      seed: fc.nat(),
    });
    await fc.assert(
      fc.asyncProperty(cases, async ({ coding: [k = 1, m = 0], size, after, seed }) => {
        const shards = new MemoryShards(k + m, 1 + (seed % (k + m)));
        const context = timedContextOf(shards, k, m);
        const bytes = randomBytes(size);
        const written = await write(context, bodyOf(bytes));
        for (let lost = 0; lost < m; lost += 1) {
          const fault = seed % 2 === lost % 2 ? { breaksAfterBytes: after } : { stallsReadAfterBytes: after };
          shards.fault(1 + ((seed + lost) % (k + m)), fault);
        }
        expect((await read(context, written, { start: 0, end: size })).equals(bytes)).toBe(true);
      }),
      { numRuns: 25 },
    );
  });

  test('that is closed while it waits for a shard opens no other shard', async () => {
    const shards = new MemoryShards(3);
    const context = timedContextOf(shards, 2, 1);
    const written = await write(context, bodyOf(randomBytes(500_000)));
    for (const node of [1, 2, 3]) shards.fault(node, { stallsReadAfterBytes: 0 });
    const opened = await openBlob(context, written.blob, { start: 0, end: 500_000 });
    if (opened.kind === 'gone') throw new Error('gone');
    const readsBefore = shards.reads.length;
    const waiting = opened.bytes[Symbol.asyncIterator]().next();
    opened.close();
    await expect(waiting).rejects.toMatchObject({ code: 'cancelled' });
    expect([shards.reads.length, shards.openDownloads]).toEqual([readsBefore, 0]);
  });

  test('is written degraded while the write floor is met, however M nodes fail, and reads back', async () => {
    const faults = fc.constantFrom<object>(
      { down: true },
      { refuses: true },
      { breaksAfterBytes: 70_000 },
      { stallsWrites: true },
      { stallsCommit: true },
    );
    const cases = fc.record({
      coding: fc.constantFrom([2, 1], [3, 2]),
      size: sizes,
      fault: faults,
      seed: fc.nat(),
    });
    await fc.assert(
      fc.asyncProperty(cases, async ({ coding: [k = 1, m = 0], size, fault, seed }) => {
        const shards = new MemoryShards(k + m, 1 + (seed % (k + m)));
        const context = timedContextOf(shards, k, m);
        for (let lost = 0; lost < m; lost += 1) shards.fault(1 + ((seed + lost) % (k + m)), fault);
        const bytes = randomBytes(size);
        const written = await write(context, bodyOf(bytes));
        expect((await read(context, written, { start: 0, end: size })).equals(bytes)).toBe(true);
        for (const index of written.blob.missing ?? []) {
          const node = written.blob.nodes[index]!;
          expect(shards.stored.get(node)!.has(`${written.blob.write}/${index}`)).toBe(false);
        }
      }),
      { numRuns: 40 },
    );
  });

  test('that is written while nodes are away survives the loss of any M others', async () => {
    const cases = fc.record({
      coding: fc.constantFrom([2, 1], [3, 1], [3, 2], [5, 3]),
      size: fc.oneof(sizes, fc.integer({ min: 1, max: 70_000 })),
      seed: fc.nat(),
    });
    await fc.assert(
      fc.asyncProperty(cases, async ({ coding: [k = 1, m = 0], size, seed }) => {
        const shards = new MemoryShards(k + m, 1 + (seed % (k + m)));
        const context = contextOf(shards, k, m);
        const nodeAt = (step: number) => 1 + ((seed + step) % (k + m));
        const away = 1 + (seed % m);
        for (let step = 1; step <= away; step += 1) shards.fault(nodeAt(step), { down: true });
        const bytes = randomBytes(size);
        const written = await write(context, bodyOf(bytes));
        shards.faults.clear();
        for (let step = 1; step <= m; step += 1) shards.fault(nodeAt(away + step), { refuses: true });
        expect(written.blob.missing).toBeUndefined();
        expect((await read(context, written, { start: 0, end: size })).equals(bytes)).toBe(true);
      }),
      { numRuns: 40 },
    );
  });

  test.each([
    [3, 2, 4, [1, 2]],
    [2, 1, 3, [1]],
  ])('of %i+%i is not narrowed to pass a floor of %i', async (k, m, floor, away) => {
    const shards = new MemoryShards(k + m, 3);
    for (const node of away) shards.fault(node, { down: true });
    await expect(write(contextOf(shards, k, m, floor), bodyOf(Buffer.alloc(300_000)))).rejects.toMatchObject({
      code: 'shards-unavailable',
    });
  });

  test.each([1, 2, 3])('of 2+2 on three machines keeps its parity without machine %i', async (away) => {
    const shards = new MemoryShards(3, 1 + (away % 3));
    const nodes = [1, 2, 3].map((id) => ({ id, weight: 1, state: 'active', since: 1, disks: 2 }));
    shards.fault(away, { down: true });
    const context = { ...contextOf(shards, 2, 2), ring: ringWith(nodes) };
    const { blob } = await write(context, bodyOf(Buffer.alloc(300_000)));
    // The machine with two of the four shards leaves too few places for a narrower code.
    const isStacked = blob.nodes.filter((node) => node === away).length === 2;
    expect([blob.k, blob.missing?.length]).toEqual(isStacked ? [2, 2] : [1, undefined]);
  });

  test.each([
    [300, 2],
    [60_000, 1],
    [5_000_000, 1],
  ])('of %i bytes keeps its parity if it is the first to meet an outage', async (size, k) => {
    for (const away of [2, 3]) {
      const shards = new MemoryShards(3, 1);
      shards.fault(away, { refuses: true, unconnected: true });
      const { blob } = await write(contextOf(shards, 2, 1), bodyOf(Buffer.alloc(size)));
      expect([blob.k, blob.m, blob.missing]).toEqual([k, 1, undefined]);
    }
  });

  test('with spare nodes is written whole although a chosen node refuses', async () => {
    const shards = new MemoryShards(5);
    const context = contextOf(shards, 2, 1);
    shards.fault(2, { refuses: true });
    shards.fault(4, { refuses: true });
    const written = await write(context, bodyOf(randomBytes(300_000)));
    expect(written.blob.missing).toBeUndefined();
    expect(shards.shardCount()).toBe(3);
  });

  test('is refused below the write floor, and leaves nothing behind', async () => {
    const shards = new MemoryShards(5);
    const context = contextOf(shards, 3, 2, 4);
    shards.fault(1, { refuses: true });
    shards.fault(2, { refuses: true });
    await expect(write(context, bodyOf(randomBytes(300_000)))).rejects.toMatchObject({
      code: 'shards-unavailable',
    });
    shards.faults.clear();
    await nextTurn();
    expect(shards.shardCount()).toBe(0);
  });

  test('leaves no shard behind that was stored before the write failed, confirmed or not', async () => {
    const shards = new MemoryShards(5);
    shards.fault(1, { losesAnswer: true });
    shards.fault(2, { losesAnswer: true });
    const written = write(contextOf(shards, 3, 2, 4), bodyOf(randomBytes(300_000)));
    await expect(written).rejects.toMatchObject({ code: 'shards-unavailable' });
    await nextTurn();
    expect(shards.shardCount()).toBe(0);
  });

  test.each([
    ['ends early', 'body-incomplete', -1],
    ['goes on', 'body-too-long', 1],
  ])('whose body %s is refused and leaves nothing behind', async (_what, code, difference) => {
    const shards = new MemoryShards(3);
    const bytes = randomBytes(300_000);
    const body = { ...bodyOf(bytes), lengthBytes: bytes.length - difference };
    const outcome = await write(contextOf(shards, 2, 1), body).catch(errorCodeOf);
    expect(outcome).toBe(code);
    await nextTurn();
    expect(shards.shardCount()).toBe(0);
  });

  test.each([
    [{ algorithm: 'md5' as const, digest: Buffer.alloc(16) }, 'body-digest-mismatch'],
    [{ algorithm: 'crc32c' as const, digest: Buffer.alloc(4) }, 'body-digest-mismatch'],
    [{ algorithm: 'sha256' as const, digest: Buffer.alloc(32), signedPayload: true }, 'body-sha256-mismatch'],
  ])('whose digest is not the one claimed (%j) is refused', async (claim, code) => {
    const shards = new MemoryShards(3);
    const body = { ...bodyOf(randomBytes(100_000)), announced: [claim.algorithm], claims: () => [claim] };
    expect(await write(contextOf(shards, 2, 1), body).catch(errorCodeOf)).toBe(code);
  });

  test('whose shards are all gone is reported as gone, not as empty', async () => {
    const shards = new MemoryShards(3);
    const context = contextOf(shards, 2, 1);
    const written = await write(context, bodyOf(randomBytes(100_000)));
    shards.stored.forEach((map) => map.clear());
    expect((await openBlob(context, written.blob, { start: 0, end: 10 })).kind).toBe('gone');
  });

  test('a small range touches one shard, a whole read prefers the shards of its own node', async () => {
    const shards = new MemoryShards(3);
    const context = contextOf(shards, 2, 1);
    const written = await write(context, bodyOf(randomBytes(1_048_576)));
    await read(context, written, { start: 70_000, end: 74_096 });
    expect(shards.reads).toHaveLength(1);
    shards.reads.length = 0;
    await read(context, written, { start: 0, end: 1_048_576 });
    expect(shards.reads).toHaveLength(2);
    expect(shards.reads.some((entry) => entry.node === nodeId(1))).toBe(true);
  });
});

describe('a small blob', () => {
  test('has the shards that the erasure code gives, however its body is divided', async () => {
    const cases = fc.record({ coding: codings, size: fc.integer({ min: 1, max: 65_536 }), cut: fc.nat() });
    await fc.assert(
      fc.asyncProperty(cases, async ({ coding: [k = 1, m = 0], size, cut }) => {
        const shards = new MemoryShards(k + m);
        const calls = jest.spyOn(shards, 'putSmall');
        const context = contextOf(shards, k, m);
        const bytes = randomBytes(size);
        const parts = [bytes.subarray(0, cut % size), bytes.subarray(cut % size)];
        const written = await write(context, { ...bodyOf(bytes), bytes: Readable.from(parts) });
        expect(calls).toHaveBeenCalledTimes(shards.shardCount());
        for (const node of written.blob.nodes.slice(0, m)) shards.fault(node, { refuses: true });
        expect((await read(context, written, { start: 0, end: size })).equals(bytes)).toBe(true);
      }),
      { numRuns: 40 },
    );
  });

  test.each([{ refuses: true }, { full: true }, { losesAnswer: true }])(
    'goes to spare nodes if chosen ones fail (%j)',
    async (fault) => {
      const shards = new MemoryShards(5);
      const context = contextOf(shards, 2, 1);
      const [first, second] = (await write(context, bodyOf(randomBytes(60_000)))).blob.nodes;
      for (const node of [first!, second!]) shards.fault(node, fault);
      const { blob } = await write(context, bodyOf(randomBytes(60_000)));
      expect(blob.missing).toBeUndefined();
      expect(blob.nodes.filter((node) => node === first || node === second)).toEqual([]);
      blob.nodes.forEach((node, index) =>
        expect(shards.stored.get(node)!.has(`${blob.write}/${index}`)).toBe(true),
      );
    },
  );

  test('keeps its bytes unchanged for a call that has failed but may still read them', async () => {
    const shards = new MemoryShards(3);
    const context = contextOf(shards, 1, 1);
    const calls = jest.spyOn(shards, 'putSmall').mockRejectedValueOnce(new Error('the disk hangs'));
    const bytes = randomBytes(60_000);
    await write(context, bodyOf(bytes));
    await write(context, bodyOf(randomBytes(60_000)));
    expect(bytes.equals(calls.mock.calls[0]![1].bytes)).toBe(true);
  });

  test('lists the shard of a node that stalls as missing', async () => {
    const shards = new MemoryShards(3);
    shards.fault(2, { stallsCommit: true });
    const { blob } = await write(timedContextOf(shards, 2, 1), bodyOf(randomBytes(60_000)));
    expect(blob.missing).toEqual([blob.nodes.indexOf(nodeId(2))]);
  });

  test.each([
    [{ losesAnswer: true }, 'shards-unavailable'],
    [{ full: true }, 'store-full'],
  ])('is refused below the write floor (%j), and leaves nothing on any node', async (fault, code) => {
    const shards = new MemoryShards(5);
    for (const node of [1, 2, 3, 4]) shards.fault(node, fault);
    expect(await write(contextOf(shards, 2, 1), bodyOf(randomBytes(60_000))).catch(errorCodeOf)).toBe(code);
    expect(shards.shardCount()).toBe(0);
  });

  test.each([
    ['body-incomplete', { lengthBytes: 4097 }],
    ['body-too-long', { lengthBytes: 4095 }],
    ['body-digest-mismatch', { claims: () => [{ algorithm: 'md5' as const, digest: Buffer.alloc(16) }] }],
  ])('with a wrong body (%s) reaches no node', async (code, change) => {
    const shards = new MemoryShards(3);
    const calls = jest.spyOn(shards, 'putSmall');
    const body = { ...bodyOf(randomBytes(4096)), ...change };
    expect(await write(contextOf(shards, 2, 1), body).catch(errorCodeOf)).toBe(code);
    expect(calls).not.toHaveBeenCalled();
  });
});

describe.each([
  [60_000, { full: true }],
  [300_000, { full: true }],
  [300_000, { fullLater: true }],
])('a write of %i bytes that meets a node with %j', (size, fault) => {
  /** Runs once with each node as the full one, so that the order of the ring does not matter. */
  async function outcomes(domains: readonly string[], next = {}) {
    const results = [];
    for (const at of domains.keys()) {
      const shards = new MemoryShards(domains.length);
      const members = domains.map((domain, n) => ({
        id: n + 1,
        domain,
        weight: 1,
        state: 'active',
        since: 1,
      }));
      const context = { ...contextOf(shards, 2, 1), ring: ringWith(members) };
      context.room = new WriteRoom({ ...context, statuses: { ofAll: async () => new Map() } });
      shards.fault(at + 1, fault);
      shards.fault(((at + 1) % domains.length) + 1, next);
      const attempt = () => write(context, bodyOf(randomBytes(size))).catch(errorCodeOf);
      let result = await attempt();
      if (fault.fullLater && result === 'shards-unavailable') result = await attempt();
      expect(result.blob?.nodes ?? []).not.toContain(at + 1);
      results.push(`${result.blob ? 'stored' : result} ${shards.shardCount()}`);
    }
    return results;
  }

  test.each([{}, { refuses: true }])('is refused without a spare, and leaves nothing (%j)', async (next) => {
    expect(await outcomes(['a', 'b', 'c'], next)).toEqual(Array(3).fill('store-full 0'));
  });

  test('takes only a spare that keeps the shards in different failure domains', async () => {
    expect(await outcomes(['a', 'a', 'b', 'c'])).toEqual([
      'stored 3',
      'stored 3',
      'store-full 0',
      'store-full 0',
    ]);
  });

  test.each([{ down: true }, { refuses: true }])('is degraded while its spare is away (%j)', async (next) => {
    expect(await outcomes(['a', 'b', 'c', 'd'], next)).toEqual(Array(4).fill('stored 2'));
  });
});

test.each([1, 2, 3])('a tiny blob gives its empty shard to the full node %i', async (full) => {
  const shards = new MemoryShards(3);
  shards.fault(full, { full: true });
  const { blob } = await write(contextOf(shards, 2, 1), bodyOf(randomBytes(1)));
  expect([blob.missing, blob.nodes[1], shards.shardCount()]).toEqual([undefined, full, 2]);
});

test.each([
  ['is left out', 3, [3], [1, 2]],
  ['is replaced by a spare one', 4, [3], [1, 2, 4]],
  ['is waited for where the others are too few', 3, [2, 3], [1, 2, 3]],
])('a node that is being dialled again %s', async (_, nodes, redialled, holders) => {
  const shards = new MemoryShards(nodes);
  for (const node of redialled) shards.fault(node, { redialled: true });
  const { blob } = await write(contextOf(shards, 2, 1), bodyOf(randomBytes(200_000)));
  expect(blob.nodes.filter((_node, index) => !blob.missing?.includes(index)).sort()).toEqual(holders);
});

test.each([
  ['is replaced by a spare one', 4, 2, false],
  ['is avoided with a narrower code', 3, 2, false],
  ['is still tried if nothing else helps, because it may have other disks', 2, 1, true],
])('a node that reports a hung disk %s', async (_, nodes, k, isUsed) => {
  for (let hung = 1; hung <= k + 1; hung += 1) {
    const shards = Object.assign(new MemoryShards(nodes), { hasHungDisk: (node) => node === hung });
    const { blob } = await write(contextOf(shards, k, 1), bodyOf(randomBytes(200_000)));
    expect([blob.nodes.includes(hung), blob.missing]).toEqual([isUsed, undefined]);
  }
});

describe.each([60_000, 5_000_000])('a write of %i bytes under load', (size) => {
  const busy = new PredastoreError('overloaded', 'busy');

  /** Calls `hinder` before each such step of the node that is asked first. */
  async function writeWith(nodes: number, step: string, hinder, shards = new MemoryShards(nodes)) {
    const clock = new TestClock({ speed: 1000 });
    const put = shards.put.bind(shards);
    let first;
    shards.put = async (node, request) => {
      const upload = await put(node, request);
      if (node !== (first ??= node)) return upload;
      if (step === 'put') await hinder(clock);
      return { ...upload, [step]: (bytes) => hinder(clock).then(() => upload[step](bytes)) };
    };
    // Time passes only in pauses, so a busy machine does not shorten the wait for a busy node.
    let pausedMs = 0;
    const sleep = async (delayMs: number) => void (pausedMs += delayMs);
    const times = { nowMs: () => 0, monotonicMs: () => pausedMs, sleep, after: clock.after.bind(clock) };
    const { blob } = await write({ ...contextOf(shards, 2, 1), clock: times }, bodyOf(Buffer.alloc(size)));
    return blob.missing?.length ?? 0;
  }

  test.each(['write', 'commit'])('waits for a node whose %s takes 20 s', async (step) => {
    expect(await writeWith(3, step, (clock) => clock.sleep(20_000))).toBe(0);
  });

  test('asks a busy node again, or uses a spare', async () => {
    expect(await writeWith(3, 'put', jest.fn().mockRejectedValueOnce(busy))).toBe(0);
    expect(await writeWith(4, 'put', () => Promise.reject(busy))).toBe(0);
  });

  test.each(['put', 'write', 'commit'])('fails if a node stays too busy for its %s', async (step) => {
    await expect(writeWith(3, step, () => Promise.reject(busy))).rejects.toBe(busy);
  });

  test('goes on without a node that is busy because its disk hangs', async () => {
    const shards = Object.assign(new MemoryShards(3), {
      isLeftOut: (_node, _disks, waitedMs) => waitedMs === Infinity,
    });
    expect(await writeWith(3, 'put', () => Promise.reject(busy), shards)).toBe(1);
  });

  test('uses nodes that are left out if the floor needs them', async () => {
    const shards = Object.assign(new MemoryShards(3), { isLeftOut: () => true, condition: () => 'down' });
    const context = contextOf(shards, 2, 1, 3);
    expect((await write(context, bodyOf(Buffer.alloc(size)))).blob.missing).toBeUndefined();
  });
});
