// Admission control on a manual clock: fair slots, the memory budget, and real transfers within it.

import { createHash } from 'node:crypto';
import { describe, expect, jest, test } from '@jest/globals';
import { budgetBytesFor } from '../../../../src/net/admission/memory-budget.ts';
import { MemoryRelease } from '../../../../src/net/admission/memory-release.ts';
import { SYSTEM_ACCOUNT } from '../../../../src/net/admission/shares.ts';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { OPERATION_WAIT_MAX_MS, OPERATIONS_RUNNING_MAX } from '../../../../src/base/core/limits.ts';
import { testAdmission } from '../../../support/admission.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { ObjectBench } from '../../../support/object-bench.ts';

const [KIB, MIB] = [2 ** 10, 2 ** 20];
const OVERLOADED = { code: 'overloaded' };

function setUp(options = {}) {
  const clock = new TestClock();
  return { clock, admission: testAdmission({ clock, ...options }) };
}

/** Starts `count` attempts. The lists fill as they succeed or fail. */
function many(count, attempt) {
  const outcomes = { admitted: [], refused: [] };
  for (let n = 0; n < count; n += 1) {
    attempt().then(
      (value) => outcomes.admitted.push(value),
      ({ code }) => outcomes.refused.push(code),
    );
  }
  return outcomes;
}

async function upload(admission, account, bytes = 8 * MIB, lengthBytes = bytes) {
  const request = await admission.admit(account);
  await request.reserveUpload(bytes, lengthBytes);
  return request;
}

describe('request slots', () => {
  test('a flood leaves slots for others, and its excess is refused in bounded time', async () => {
    const { clock, admission } = setUp();
    const flood = many(3_000, async () => admission.admit('a'));
    await clock.advance(0);
    expect(flood.admitted.length).toBeGreaterThan(200);
    expect(flood.admitted.length).toBeLessThan(OPERATIONS_RUNNING_MAX);
    expect(flood.refused.length).toBeGreaterThan(700);
    const others = [
      many(1, async () => admission.admit(SYSTEM_ACCOUNT)),
      many(1, async () => admission.admit('b')),
    ];
    await clock.advance(250);
    expect(others.map(({ admitted }) => admitted.length)).toEqual([1, 1]);
    await clock.advance(OPERATION_WAIT_MAX_MS);
    expect(flood.refused).toEqual(Array(3_000 - flood.admitted.length).fill('overloaded'));
    expect(admission.recentRefusal).toContain('slot');
  });

  test.each(['a', SYSTEM_ACCOUNT])(
    'a read of account %s does not wait behind its changes',
    async (account) => {
      const { clock, admission } = setUp();
      const changes = many(512, async () => admission.admit(account));
      const read = many(1, async () => admission.admit(account, undefined, true));
      await clock.advance(0);
      expect(changes.admitted.length).toBeLessThanOrEqual(OPERATIONS_RUNNING_MAX);
      expect(read.admitted).toHaveLength(1);
    },
  );

  test.each([true, false])(
    'a flood (reads: %s) leaves turns for the other kind of request',
    async (isRead) => {
      const { clock, admission } = setUp({ utilizationMeter: () => () => 1 });
      (await admission.admit(SYSTEM_ACCOUNT)).end();
      const flood = many(100, async () => admission.admit('a', undefined, isRead));
      const other = many(1, async () => admission.admit('b', undefined, !isRead));
      await clock.advance(0);
      flood.admitted[0].end();
      await clock.advance(0);
      expect(other.admitted).toHaveLength(1);
    },
  );

  test('beside the system account, tenants take turns and run as many as keep the loop mostly idle', async () => {
    let utilization = 1;
    const { clock, admission } = setUp({ utilizationMeter: () => () => utilization });
    const running = [];
    const client = (account) =>
      Promise.resolve(admission.admit(account)).then((request) => running.push({ account, request }));
    /** Ends every running request each 10 ms, and lets its client send the next one. */
    const run = async (rounds) => {
      const batches = [];
      for (let round = 0; round < rounds; round += 1) {
        (await admission.admit(SYSTEM_ACCOUNT)).end();
        await clock.advance(10);
        batches.push(running.map(({ account }) => account));
        for (const { account, request } of running.splice(0)) {
          request.end();
          void client(account);
        }
      }
      return batches;
    };
    (await admission.admit(SYSTEM_ACCOUNT)).end();
    for (let n = 0; n < 200; n += 1) void client('flood');
    for (let n = 0; n < 2; n += 1) void client('modest');
    for (const batch of (await run(40)).slice(-10)) expect(batch.sort()).toEqual(['flood', 'modest']);
    utilization = 0.2;
    expect((await run(120)).at(-1)).toHaveLength(202);
  });

  test('beside the system account few transfers of tenants run, and small requests pass them', async () => {
    const { clock, admission } = setUp({ utilizationMeter: () => () => 1 });
    (await admission.admit(SYSTEM_ACCOUNT)).end();
    (await admission.admit('a')).end();
    await clock.advance(500);
    const uploads = many(40, () => upload(admission, 'a'));
    const small = many(1, async () => admission.admit('a'));
    await clock.advance(10);
    expect([uploads.admitted.length, small.admitted.length]).toEqual([1, 1]);
    const next = uploads.admitted[0].beforeMoving(2 * MIB);
    await clock.advance(10);
    expect([next instanceof Promise, uploads.admitted.length]).toEqual([true, 2]);
  });

  test('a request leaves the queue when its caller is gone, and none is taken under pressure', async () => {
    const node = { pressure: undefined };
    const { clock, admission } = setUp({ pressure: () => node.pressure });
    const { admitted } = many(OPERATIONS_RUNNING_MAX, async () => admission.admit(SYSTEM_ACCOUNT));
    const caller = new AbortController();
    const gone = many(1, async () => admission.admit(SYSTEM_ACCOUNT, caller.signal));
    const queued = many(1, async () => admission.admit(SYSTEM_ACCOUNT));
    caller.abort();
    node.pressure = 'memory';
    await expect(async () => admission.admit(SYSTEM_ACCOUNT)).rejects.toMatchObject(OVERLOADED);
    await clock.advance(0);
    admitted[0].end();
    await clock.advance(0);
    expect([gone.refused, queued.admitted.length]).toEqual([['cancelled'], 1]);
  });

  test('pressure spares the system account for as long as it refuses tenants', async () => {
    const { clock, admission } = setUp({ pressure: () => 'memory' });
    await expect(async () => admission.admit('tenant')).rejects.toMatchObject(OVERLOADED);
    expect(await admission.admit(SYSTEM_ACCOUNT)).toBeDefined();
    await clock.advance(5_000);
    await expect(async () => admission.admit(SYSTEM_ACCOUNT)).rejects.toMatchObject(OVERLOADED);
  });

  test('a lack of CPU time refuses tenants, but never the system account', async () => {
    const { admission } = setUp({ pressure: () => 'event-loop' });
    expect(await admission.admit(SYSTEM_ACCOUNT)).toBeDefined();
    await expect(async () => admission.admit('tenant')).rejects.toMatchObject(OVERLOADED);
  });
});

describe('the memory budget', () => {
  test('follows the memory limit', () => {
    const budgets = [128, 640, 1024, 2048, 65_536].map((limit) => budgetBytesFor(limit * MIB) >>> 20);
    expect(budgets).toEqual([64, 211, 422, 985, 2048]);
  });

  test('long uploads that fill it block neither other requests nor short uploads nor downloads', async () => {
    const { clock, admission } = setUp();
    const uploads = many(300, () => upload(admission, 'a'));
    await clock.advance(2_000);
    expect(uploads.admitted.length).toBeGreaterThan(48);
    expect(admission.reservedBytes).toBeLessThan(512 * MIB);
    (await upload(admission, 'a', MIB, 200 * KIB)).end();
    (await (await admission.admit('a')).reserveDownload(112 * KIB, 100 * MIB)).release();
    (await upload(admission, SYSTEM_ACCOUNT)).end();
    await clock.advance(20_000);
    expect(uploads.refused).toEqual(Array(300 - uploads.admitted.length).fill('overloaded'));
    for (const request of uploads.admitted) request.end();
    expect(admission.reservedBytes).toBe(0);
  });

  test('a busy node starts few uploads at full speed, and neither slow nor endless ones keep others out', async () => {
    const { clock, admission } = setUp({ utilizationMeter: () => () => 1 });
    const reserve = async (account) => (await admission.admit(account)).reserveUpload(8 * MIB, 1024 * MIB);
    const { admitted } = many(100, () => reserve('a'));
    await clock.advance(2_000);
    expect(admitted).toHaveLength(20);
    const system = many(1, () => reserve(SYSTEM_ACCOUNT));
    admitted[0].shrink(368 * KIB);
    admitted[1].release();
    await clock.advance(0);
    expect([admitted.length, system.admitted.length]).toEqual([22, 1]);
    await clock.advance(20_000);
    const later = many(30, () => reserve('a'));
    await clock.advance(9_000);
    expect(later.admitted).toHaveLength(18);
  });

  test('slow downloads start two reads at a time, and more while those wait for their shards', async () => {
    const { clock, admission } = setUp();
    const request = await admission.admit('a');
    let started = 0;
    for (let n = 0; n < 20; n += 1) void request.readOnDemand(() => new Promise(() => (started += 1)));
    await clock.advance(0);
    expect(started).toBe(2);
    await clock.advance(1_000);
    expect(started).toBe(8);
  });

  test('among many transfers, only a client that has proven fast gets read-ahead', async () => {
    const request = await setUp().admission.admit('a');
    const download = () => request.reserveDownload(112 * KIB, 100 * MIB);
    expect((await download()).tryGrow(8 * MIB, 'speculative')).toBe(true);
    const last = (await Promise.all(Array.from({ length: 200 }, download))).at(-1);
    expect([last.tryGrow(8 * MIB, 'speculative'), last.tryGrow(8 * MIB, 'read-ahead')]).toEqual([
      false,
      true,
    ]);
  });

  test('an upload that has become fast gets memory before new ones, or goes on without it', async () => {
    const { clock, admission } = setUp();
    const slow = async () => (await admission.admit('a')).reserveUpload(368 * KIB, 100 * MIB);
    const resumed = await Promise.all(Array.from({ length: 8 }, slow));
    const { admitted } = many(100, () => upload(admission, 'a'));
    await clock.advance(2_000);
    const [before, grown] = [admitted.length, resumed.map((reservation) => reservation.grow(8 * MIB))];
    admitted[0].end();
    await clock.advance(10_000);
    expect([await grown[0], await grown.at(-1)]).toEqual([true, false]);
    expect(admitted).toHaveLength(before);
  });

  test('two tenants that keep uploading converge to equal shares', async () => {
    const { clock, admission } = setUp();
    const running = [];
    const client = (account) =>
      upload(admission, account).then((request) => running.push({ account, request }));
    for (const account of ['a', 'b']) for (let n = 0; n < 100; n += 1) void client(account);
    for (let n = 0; n < 200; n += 1) {
      await clock.advance(1);
      const { account, request } = running.shift();
      request.end();
      void client(account);
    }
    const share = running.filter(({ account }) => account === 'b').length / running.length;
    expect(share).toBeCloseTo(0.5, 1);
  });
});

describe('transfers', () => {
  const BYTES = createHash('shake256', { outputLength: 5 * MIB + 1234 })
    .update('seed')
    .digest();

  async function downloading(options, question = {}, withoutLag = undefined) {
    const { clock, admission } = setUp(options);
    clock.withoutLag = withoutLag;
    const bench = new ObjectBench(clock);
    const { customerKey } = question;
    const put = { ...bench.at('a'), conditions: {}, headers: {}, meta: {}, requestId: 'r', customerKey };
    await bench.objects.put(put, bodyOf(BYTES), bench.signal);
    const get = async () => {
      const request = await admission.admit('a');
      const found = bench.objects.get({ ...bench.at('a'), conditions: {}, admission: request, ...question });
      return (await found.finally(() => request.end())).body;
    };
    return { clock, admission, bench, get };
  }

  const next = async ({ bytes }) => (await bytes[Symbol.asyncIterator]().next()).value;

  test('a range of 1 MiB is ready as a whole before its first byte is sent, within its reservation', async () => {
    const { admission, get } = await downloading({}, { range: `bytes=4096-${4096 + MIB - 1}` });
    const body = await get();
    const release = body.retain();
    const window = await body.take(body.windowBytes());
    expect(window.length).toBe(MIB);
    expect(Buffer.concat(window.parts).equals(BYTES.subarray(4096, 4096 + MIB))).toBe(true);
    expect(admission.reservedBytes).toBeGreaterThan(MIB);
    release();
    expect(admission.reservedBytes).toBe(0);
  });

  test.each([
    ['an object', {}, 0],
    [
      'a range of an encrypted object',
      { range: 'bytes=70001-', customerKey: { bytes: Buffer.alloc(32) } },
      70_001,
    ],
  ])(
    'a slow reader of %s holds no shard, and gets read-ahead back when it is fast',
    async (_, question, start) => {
      const { clock, admission, bench, get } = await downloading({}, question);
      const body = await get();
      const parts = [await next(body)];
      expect([admission.reservedBytes, bench.shards.openDownloads]).toEqual([8 * MIB, 2]);
      for (let step = 0; step < 3; step += 1) {
        await clock.advance(4_000);
        parts.push(await next(body));
      }
      await clock.advance(0);
      expect([admission.reservedBytes, bench.shards.openDownloads]).toEqual([112 * KIB, 0]);
      for (let step = 0; step < 40; step += 1) parts.push(await next(body));
      expect(bench.shards.openDownloads).toBe(2);
      parts.push(await collect(body.bytes, Infinity));
      expect(Buffer.concat(parts).equals(BYTES.subarray(start))).toBe(true);
      await clock.advance(0);
      expect([admission.reservedBytes, bench.shards.openDownloads]).toEqual([0, 0]);
    },
  );

  test.each([
    ['an object', {}, 0],
    ['an encrypted range', { range: 'bytes=70001-', customerKey: { bytes: Buffer.alloc(32) } }, 70_001],
  ])(
    'a reader that borrows %s is within its reservation up to the last piece',
    async (_, question, start) => {
      const { clock, admission, bench, get } = await downloading({}, question);
      const body = await get();
      body.bytes.borrow({ isSlow: false });
      const copies = [];
      let isSlow = true;
      for await (const piece of body.bytes) {
        const copy = Buffer.from(piece);
        if (isSlow) await clock.advance(4_000);
        // The reader stays slow until it has lost its read-ahead, and has read a few cells on demand.
        isSlow &&= copies.length < 12 || admission.reservedBytes > 112 * KIB;
        if (isSlow && copies.length > 0) expect(bench.shards.openDownloads).toBe(0);
        expect([copy.equals(piece), admission.reservedBytes >= piece.length]).toEqual([true, true]);
        copies.push(copy);
      }
      expect([isSlow, Buffer.concat(copies).equals(BYTES.subarray(start))]).toEqual([false, true]);
      await clock.advance(0);
      expect([admission.reservedBytes, bench.shards.openDownloads]).toEqual([0, 0]);
    },
  );

  test('a reader that borrows a piece every four minutes is not taken for gone', async () => {
    const { clock, get } = await downloading({});
    const { bytes } = await get();
    bytes.borrow({ isSlow: false });
    let lengthBytes = 0;
    for await (const { length } of bytes) {
      lengthBytes += length;
      if (lengthBytes < MIB) await clock.advance(4 * 60_000);
    }
    expect(lengthBytes).toBe(BYTES.length);
  });

  test.each([
    ['stops before its first read', (reader) => reader.return()],
    ['stops within a window', (reader) => reader.next().then(() => reader.return())],
    [
      'meets an error',
      async (reader, { clock, bench }) => {
        await clock.advance(1_000);
        for (const stored of bench.shards.stored.values()) stored.clear();
        const failure = expect(reader.next()).rejects.toMatchObject({ code: expect.any(String) });
        await clock.advance(60_000);
        await failure;
      },
    ],
  ])('a reader that borrows and %s returns its memory', async (_, read) => {
    const parts = await downloading({});
    const { bytes } = await parts.get();
    bytes.borrow({ isSlow: false });
    await read(bytes[Symbol.asyncIterator](), parts);
    expect(parts.admission.reservedBytes).toBe(0);
  });

  test('every admitted download finishes in a full budget, and the next one is refused', async () => {
    const { admission, get } = await downloading({ budgetBytes: MIB }, { range: 'bytes=0-999999' });
    const bodies = [];
    const untilRefused = async () => {
      for (;;) bodies.push(await get());
    };
    await expect(untilRefused()).rejects.toMatchObject(OVERLOADED);
    expect(bodies).toHaveLength(8);
    for (const { bytes } of bodies)
      expect((await collect(bytes, Infinity)).equals(BYTES.subarray(0, 1_000_000))).toBe(true);
    expect(admission.reservedBytes).toBe(0);
  });

  test.each([
    ['is idle', () => undefined],
    ['stops in the middle of a cell', async ({ body }) => (await body.take(KIB)).length],
  ])(
    'a slow reader that %s opens the shards of a replaced object within the grace, even if the node lags',
    async (_, disturb) => {
      const lagFree = new TestClock();
      const { clock, bench, get } = await downloading({}, {}, lagFree);
      const body = await get();
      await lagFree.advance(1_000);
      expect(bench.shards.openDownloads).toBe(0);
      await bench.put('a', 'replaced');
      const skipped = (await disturb({ body })) ?? 0;
      await clock.advance(9_000);
      expect(bench.shards.openDownloads).toBe(2);
      expect((await collect(body.bytes, Infinity)).equals(BYTES.subarray(skipped))).toBe(true);
    },
  );

  test('a slow reader in the last cell of a replaced object keeps that cell open in a full budget', async () => {
    const { clock, bench, get } = await downloading({ budgetBytes: 200 * KIB }, { range: 'bytes=0-131071' });
    const body = await get();
    await body.take(64 * KIB);
    await body.take(KIB);
    await bench.put('a', 'replaced');
    await clock.advance(15_000);
    expect(bench.shards.openDownloads).toBe(1);
  });

  test.each([
    ['its tags change', 0, (record) => ({ current: { ...record, tags: { a: 'b' } } })],
    ['it becomes a noncurrent version', 0, (record) => ({ archived: record })],
    [
      'its shards move',
      2,
      (record) => ({
        current: { ...record, blobs: record.blobs.map((blob) => ({ ...blob, nodes: [4, 5, 6] })) },
      }),
    ],
  ])('when %s, slow readers of an object keep %i shards open each', async (_, shards, change) => {
    const { clock, bench, get } = await downloading({});
    const { held, archive, objects } = bench.metadata;
    const readers = [await get(), await get(), await get()];
    await clock.advance(1_000);
    const [[name, { record, revision }]] = held;
    const { current, archived } = change(record);
    held.set(name, { record: current ?? { ...record, blobs: [] }, revision: revision + 1 });
    if (archived) archive.set(`${name}\0null`, { record: archived, revision: revision + 2 });
    const decoded = jest.spyOn(objects, 'peek');
    await clock.advance(15_000);
    expect(bench.shards.openDownloads).toBe(shards * readers.length);
    expect(decoded.mock.results.filter(({ value }) => value).length).toBeLessThanOrEqual(2);
    held.clear();
    archive.clear();
    await clock.advance(6_000);
    expect(bench.shards.openDownloads).toBe(2 * readers.length);
  });

  test('a slow reader switches to the re-encoded blob, and keeps no shard open meanwhile', async () => {
    const { clock, bench, get } = await downloading({});
    const body = await get();
    await clock.advance(1_000);
    const { held } = bench.metadata;
    const [[name, { record }]] = held;
    const { write: origin } = record.blobs[0];
    await bench.put('a', BYTES);
    const { record: again, revision } = held.get(name);
    held.set(name, { record: { ...record, blobs: [{ ...again.blobs[0], origin }] }, revision: revision + 1 });
    await clock.advance(15_000);
    expect(bench.shards.openDownloads).toBe(0);
    held.clear();
    for (const stored of bench.shards.stored.values())
      for (const key of stored.keys()) if (key.startsWith(origin)) stored.delete(key);
    expect((await collect(body.bytes, Infinity)).equals(BYTES)).toBe(true);
  });

  test('a download that is closed or forgotten returns its memory', async () => {
    const { clock, admission, get } = await downloading({});
    const [closed] = [await get(), await get()];
    const done = closed.retain();
    await closed.bytes[Symbol.asyncIterator]().return();
    await clock.advance(20 * 60_000);
    expect(admission.reservedBytes).toBeGreaterThan(0);
    done();
    expect(admission.reservedBytes).toBe(0);
  });

  test('an upload is not read before it is admitted, and holds one stripe while its client is slow', async () => {
    const { clock, admission } = setUp({ budgetBytes: 12 * MIB });
    const bench = new ObjectBench(clock);
    const [blocker, request] = [await upload(admission, 'a'), await admission.admit('a')];
    const reserved = [];
    async function* bytes() {
      for (let at = 0; at < BYTES.length; at += 50_000) {
        if (at >= 700_000 && at < 900_000) await clock.sleep(1_000);
        reserved.push(admission.reservedBytes);
        yield BYTES.subarray(at, at + 50_000);
      }
    }
    const put = bench.put('a', { ...bodyOf(BYTES), bytes: bytes(), admission: request });
    await clock.advance(1_000);
    expect(reserved).toEqual([]);
    blocker.end();
    while (reserved.length < 20) await clock.advance(250);
    expect((await put).kind).toBe('stored');
    expect(reserved.filter((bytes, at) => bytes !== reserved[at - 1])).toEqual([8 * MIB, 368 * KIB, 8 * MIB]);
    expect((await bench.read('a')).equals(BYTES)).toBe(true);
  });
});

test('memory is released once when the node is idle after a burst, and repeatedly near the limit', () => {
  const state = { utilization: 0, reserved: 0, calls: [] };
  const release = new MemoryRelease({
    reservedBytes: () => state.reserved,
    utilization: () => state.utilization,
    collect: () => state.calls.push('collect'),
    trim: () => state.calls.push('trim'),
  });
  const during = (seconds, memoryMib, change = {}) => {
    Object.assign(state, change);
    for (let n = 0; n < seconds; n += 1)
      release.observe({ memoryBytes: memoryMib * MIB, memoryLimitBytes: 1024 * MIB });
    return state.calls.splice(0);
  };
  expect(during(60, 100)).toEqual([]);
  expect(during(60, 500, { utilization: 0.9, reserved: 300 * MIB })).toEqual([]);
  expect(during(60, 500, { utilization: 0.1 })).toEqual(['collect', 'trim']);
  expect(during(60, 500, { reserved: 0 })).toEqual(['collect', 'trim']);
  expect(during(15, 900, { utilization: 1 })).toEqual(['collect', 'trim', 'collect', 'trim']);
});
