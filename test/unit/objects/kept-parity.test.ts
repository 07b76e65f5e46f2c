// A write keeps its parity although it learns only while it is under way that a node has gone.

import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { copyBytes, uploadBytes } from '../../../src/objects/transfer-memory.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { ringWith, rulesWith } from '../../support/placement.ts';

const NODES = [1, 2, 3];
const SIZES = [100, 200_000, 3_000_000];
let bench;

const request = (more = {}) => ({
  ...{ ...bench.at('k'), conditions: {}, headers: {}, meta: {}, requestId: bench.requestId() },
  ...more,
});

/** The node that failed is back, and repair has not run. */
async function expectToSurviveAnyNode(bytes: Buffer, more = {}) {
  for (const lost of NODES) {
    bench.shards.faults.clear();
    bench.shards.fault(lost, { down: true });
    const { body } = await bench.objects.get(request(more), bench.signal);
    expect(Buffer.from(await collect(body.bytes, bytes.length)).equals(bytes)).toBe(true);
  }
}

/** Calls `act` when the write begins to read its own shards. */
function beforeReading(act: () => void) {
  const get = bench.shards.get.bind(bench.shards);
  jest.spyOn(bench.shards, 'get').mockImplementationOnce((...call) => (act(), get(...call)));
}

beforeEach(() => {
  bench = new ObjectBench();
});

describe.each([
  ['refuses its shard', { refuses: true }],
  ['breaks off', { breaksAfterBytes: 50 }],
])('a node that %s', (_how, fault) => {
  test.each(SIZES.flatMap((size) => NODES.map((node) => [size, node])))(
    'costs %i bytes no parity, if it is node %i',
    async (size, node) => {
      const bytes = randomBytes(size);
      bench.shards.fault(node, fault);
      expect(await bench.put('k', bytes)).toMatchObject({ kind: 'stored', missingShards: 0 });
      expect(bench.shards.shardCount()).toBe(2);
      await expectToSurviveAnyNode(bytes);
    },
  );
});

test('an encrypted part keeps its parity', async () => {
  const [bytes, customerKey] = [randomBytes(3_000_000), { bytes: randomBytes(32) }];
  const { uploadId } = await bench.multipart.create(request({ account: '111122223333', customerKey }));
  bench.shards.fault(3, { breaksAfterBytes: 500_000 });
  const part = request({ uploadId, number: 1, customerKey });
  await bench.multipart.uploadPart(part, bodyOf(bytes), bench.signal);
  await bench.multipart.complete(request({ uploadId, parts: [], customerKey }));
  await expectToSurviveAnyNode(bytes, { customerKey });
});

test.each(SIZES.slice(1))('%i bytes stay a degraded write if the second attempt fails', async (size) => {
  const bytes = randomBytes(size);
  bench.shards.fault(3, { refuses: true });
  beforeReading(() => bench.shards.fault(2, { full: true }));
  expect(await bench.put('k', bytes)).toMatchObject({ kind: 'stored', missingShards: 1 });
  expect(bench.shards.shardCount()).toBe(2);
  expect(bench.shards.openDownloads).toBe(0);
  const { body } = await bench.objects.get(request(), bench.signal);
  expect(Buffer.from(await collect(body.bytes, size)).equals(bytes)).toBe(true);
});

describe('the second attempt', () => {
  const SIZE = 3_000_000;
  let reserveUpload;

  function put() {
    bench.shards.fault(3, { refuses: true });
    const admission = { reserveUpload, beforeMoving: () => undefined };
    return bench.put('k', { ...bodyOf(randomBytes(SIZE)), admission });
  }

  beforeEach(() => {
    reserveUpload = jest.fn(async (bytes) => ({ bytes, shrink: () => {}, release: () => {} }));
  });

  test('reserves the memory for reading and writing', async () => {
    expect(await put()).toMatchObject({ missingShards: 0 });
    expect(reserveUpload.mock.calls.map(([bytes]) => bytes)).toEqual([uploadBytes(SIZE), copyBytes(SIZE)]);
  });

  test('reads nothing if the node has no memory for it', async () => {
    reserveUpload
      .mockImplementationOnce(reserveUpload.getMockImplementation())
      .mockRejectedValueOnce(new PredastoreError('overloaded', 'no memory'));
    expect(await put()).toMatchObject({ kind: 'stored', missingShards: 1 });
    expect(bench.shards.reads).toEqual([]);
  });
});

test('a client that leaves during the second attempt leaves no shards', async () => {
  const client = new AbortController();
  bench.shards.fault(3, { refuses: true });
  beforeReading(() => client.abort(new Error('gone')));
  const body = bodyOf(randomBytes(3_000_000));
  await expect(bench.objects.put(request(), body, client.signal)).rejects.toThrow('gone');
  expect(bench.shards.shardCount()).toBe(0);
});

test('nothing is read back if the other nodes cannot hold the parity', async () => {
  bench.context.rules = rulesWith({ k: 1, m: 1 });
  bench.context.ring = ringWith([1, 2]);
  bench.shards.fault(2, { refuses: true });
  expect(await bench.put('k', randomBytes(200_000))).toMatchObject({ missingShards: 1 });
  expect(bench.shards.reads).toEqual([]);
});
