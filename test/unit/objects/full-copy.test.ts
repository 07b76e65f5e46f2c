// The code, the placement, the reads and the moves of blobs that are stored as full copies.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { composeWriteId } from '../../../src/base/core/ids.ts';
import { WriteRoom } from '../../../src/storage/placement/write-room.ts';
import { packBlobs, unpackBlobs } from '../../../src/metadata/records/blob-pack.ts';
import { decodeBucket, decodeNode, decodeObject } from '../../../src/metadata/records/record-codec.ts';
import { packRecord, unpackRecord } from '../../../src/metadata/rows/packed-record.ts';
import { planRead } from '../../../src/objects/read/read-plan.ts';
import { moved, movesOf } from '../../../src/storage/placement/shard-moves.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { runInSlices } from '../../../src/base/platform/steps.ts';
import { StatusCache } from '../../../src/cluster/health/status-cache.ts';
import { BlobShards } from '../../../src/objects/write/blob-shards.ts';
import { Pool } from '../../../src/storage/placement/pool.ts';
import { wantedLayout } from '../../../src/storage/placement/wanted-layout.ts';
import { rulesWith } from '../../support/placement.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const HASHES = Array.from({ length: 100 }, (_, n) => createHash('sha256').update(`${n}`).digest());

function ringOf(...members: object[]) {
  const nodes = members.map((more, at) => ({ id: at + 1, weight: 1, state: 'active', since: 1, ...more }));
  return new Pool({ v: 1, epoch: 2, nodes, changed: '' });
}

function writing(ring, { down = [], ...more } = {}) {
  const shards = {
    condition: (node) => (down.includes(node) ? 'down' : 'up'),
    isRedialled: () => false,
    isLeftOut: () => false,
    hasHungDisk: () => false,
  };
  return { self: 1, ring, shards, clock: clockWithoutTimeouts(), ...more };
}

/** The nodes that take copy number `index` of some object. */
function holders(context, index: number) {
  const layout = wantedLayout(rulesWith({ k: 2, m: 1 }), undefined, { fullCopy: true });
  const shape = { sizeBytes: 1_000, k: 1, m: 1, cellBytes: 65_536 };
  const nodes = HASHES.map((hash, at) => {
    const blob = { bucket: 'b', key: `${at}`, writeId: composeWriteId(1, 1, hash), layout };
    return new BlobShards(context, blob, shape).firstNode(index);
  });
  return [...new Set(nodes)].sort();
}

function blobOf(hash: Buffer) {
  const write = composeWriteId(1, 1, hash);
  return { write, size: 1_000_000, k: 1, m: 1, cell: 65_536, epoch: 1, nodes: [1, 2], fullCopy: true };
}

test.each([
  [{ k: 2, m: 1, floor: 2 }, 1],
  [{ k: 2, m: 1, floor: 3 }, 2],
  [{ k: 4, m: 2, floor: 5 }, 2],
  [{ k: 1, m: 0, floor: 1 }, 1],
])('a write under %j survives as many losses with %i copies', (coding, floor) => {
  expect(wantedLayout(rulesWith(coding), undefined, { fullCopy: true })).toMatchObject({
    k: 1,
    m: coding.m,
    floor,
    fullCopy: true,
  });
});

test('the second copy leaves the failure domain of the first, also while a node is down', () => {
  const ring = ringOf({ domain: 'a' }, { domain: 'a' }, { domain: 'b' }, { domain: 'b' });
  expect(holders(writing(ring), 0)).toEqual([1]);
  expect(holders(writing(ring), 1)).toEqual([3, 4]);
  expect(holders(writing(ring, { down: [3] }), 1)).toEqual([4]);
});

test('a draining node takes no copy', () => {
  expect(holders(writing(ringOf({ state: 'draining' }, {}, {})), 0)).toEqual([2, 3]);
});

test.each([
  [[0.3, 0.5, 0.5], [1]],
  [[0.1, 0.1, 0.1], [1]],
  [
    [0.2, 0.5, 0.5],
    [1, 2, 3],
  ],
  [
    [0.04, 0.05, 0.05],
    [1, 2, 3],
  ],
])('with the free fractions %j, the first copies go to %j', async (free, expected) => {
  const ask = async (id) => ({ free_fraction: free[id - 1] });
  const config = { watermark: { full: 0.05 } };
  const parts = {
    ring: ringOf({}, {}, {}),
    config,
    statuses: new StatusCache(ask, clockWithoutTimeouts()),
    clock: clockWithoutTimeouts(),
    logger: silentLogger,
  };
  const more = { room: new WriteRoom(parts) };
  holders(writing(ringOf({}, {}, {}), more), 0);
  await nextTurn();
  expect(holders(writing(ringOf({}, {}, {}), more), 0)).toEqual(expected);
});

test('the holder of any copy reads exactly the range from its own disk, without decoding', () => {
  const range = { start: 65_000, end: 70_000 };
  for (const own of [0, 1]) {
    const plan = planRead(blobOf(HASHES[0]), range, new Set(), (at) => ({
      local: at === own,
      condition: 'up',
    }));
    expect(plan).toEqual({ kind: 'direct', sources: [{ index: own, range }], degradedShards: 0 });
  }
});

test('the first copy stays when a node joins, and leaves when its node drains', () => {
  const sources = (ring) =>
    new Set(HASHES.flatMap((hash) => movesOf(blobOf(hash), ring).map(({ from }) => from)));
  expect(sources(ringOf({}, {}, {}, { since: 2 }))).toEqual(new Set([2]));
  expect(sources(ringOf({ state: 'draining' }, {}, {}))).toEqual(new Set([1]));
});

test('copies that a write had to put on one machine are moved apart, and the first one stays', () => {
  const blob = { ...blobOf(HASHES[0]), epoch: 2 };
  const ring = ringOf({ domain: 'a' }, { domain: 'a' }, { domain: 'b' });
  const moves = movesOf(blob, ring);
  expect(moves).toEqual([{ index: 1, from: 2, to: 3 }]);
  expect(movesOf(moved(blob, moves[0], ring), ring)).toEqual([]);
  expect(movesOf(blob, ringOf({ domain: 'a' }, { domain: 'a' }, { domain: 'a' }))).toEqual([]);
});

test('a packed record distinguishes full copies from other blobs with the same code', async () => {
  const { fullCopy: _mark, ...unmarked } = blobOf(HASHES[1]);
  const blobs = [blobOf(HASHES[0]), unmarked, blobOf(HASHES[2])];
  expect(unpackBlobs(await runInSlices(packBlobs({ blobs }))).blobs).toEqual(blobs);
});

test('the golden records are read, also after the view has packed them', () => {
  const read = (name: string) =>
    unpackRecord(
      packRecord(readFileSync(new URL(`../../golden/fast-read-records/${name}.json`, import.meta.url))),
    );
  expect(decodeObject(read('object-v1')).blobs).toMatchObject([
    { k: 1, m: 1, nodes: [2, 1], fullCopy: true },
  ]);
  expect(decodeObject(read('packed-v1')).blobs.map(({ fullCopy }) => fullCopy)).toEqual([true, undefined]);
  expect(decodeBucket(read('bucket-v1')).settings.fastReads).toEqual({
    rules: [{ keys: '*/chunks/*', writeOnce: true, fullCopy: true }],
    leaseMs: 100,
  });
  expect(decodeNode(read('node-v1')).id).toBe(1);
});
