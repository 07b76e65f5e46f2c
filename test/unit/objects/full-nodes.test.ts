// Writes that meet full nodes, where a node holds several shards, a shard is empty, or a full node is away.

import { expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { errorCodeOf } from '../../../src/base/core/errors.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import { writeBlob } from '../../../src/objects/write/write-blob.ts';
import { toleranceOf } from '../../../src/storage/placement/blob-tolerance.ts';
import { Pool } from '../../../src/storage/placement/pool.ts';
import { WriteRoom } from '../../../src/storage/placement/write-room.ts';
import { createErasureCode } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { MemoryShards } from '../../support/memory-shards.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const TWO_MACHINES = [{ disks: 2 }, { disks: 2 }];
/** Such a node takes no shard of a narrowed write. */
const NEARLY_FULL = { free_bytes: 2 ** 28 };

/** The code is K+1. `reported` overrides what a node says about its disks. */
function clusterOf(members, k: number) {
  const nodes = members.map((one, at) => ({ id: at + 1, weight: 1, state: 'active', since: 1, ...one }));
  const [ring, shards] = [new Pool({ epoch: 1, nodes }), new MemoryShards(nodes.length)];
  const state = { nowMs: 0, reported: {} };
  const statusOf = ({ id, disks = 1 }) => ({
    disks: Array.from({ length: disks }, (_, at) => ({
      state: 'active',
      file_system: `${id}/${at}`,
      capacity_bytes: 2 ** 31,
      free_bytes: 2 ** 30,
      room_bytes: shards.faults.get(id)?.full ? 0 : 2 ** 30,
      ...state.reported[id],
    })),
  });
  const ofAll = async () =>
    new Map(nodes.map((node) => [node.id, shards.condition(node.id) === 'up' ? statusOf(node) : undefined]));
  const parts = {
    self: 1,
    ring,
    shards,
    random: systemRandom,
    logger: silentLogger,
    clock: clockWithoutTimeouts(),
  };
  const room = new WriteRoom({
    ...parts,
    statuses: { ofAll },
    config: { watermark: { full: 0.05, nearFull: 0.15 } },
    clock: {
      monotonicMs: () => state.nowMs,
      sleep: async (ms) => void (state.nowMs += ms),
      after: () => ({ cancel: () => {} }),
    },
  });
  const context = {
    ...parts,
    room,
    erasureCode: createErasureCode,
    bodyTurns: new BodyTurns(clockWithoutTimeouts()),
  };
  const write = async (size = 60_000, afterMs = 31_000) => {
    state.nowMs += afterMs;
    const [body, { signal }] = [bodyOf(Buffer.alloc(size)), new AbortController()];
    const request = { bucket: 'b', key: 'k', layout: { k, m: 1, floor: k }, body, signal };
    const outcome = await writeBlob(context, request, () => Buffer.alloc(1)).then(
      ({ blob }) => `survives ${toleranceOf(blob, ring).domains}, lacks ${blob.missing?.length ?? 0}`,
      errorCodeOf,
    );
    await nextTurn();
    return outcome;
  };
  return { ring, shards, room, state, write };
}

test.each([1, 2])('a tiny blob is not stored on one machine because node %i is full', async (full) => {
  const { shards, write } = clusterOf(TWO_MACHINES, 2);
  shards.fault(full, { full: true });
  expect(await write(1)).toBe('store-full');
});

test.each([1, 2, 3, 4])('a tiny blob stays in two racks although node %i is full', async (full) => {
  const { shards, write } = clusterOf(
    ['a', 'a', 'b', 'b'].map((domain) => ({ domain })),
    2,
  );
  shards.fault(full, { full: true });
  expect(await write(1)).toBe('survives 1, lacks 0');
});

test.each([
  ['two copies', 1, {}],
  ['a shard on every node', 2, {}],
  ['an earlier release', 2, { room_bytes: undefined, file_system: undefined, free_bytes: 1 }],
])('the restart of a full node lets no write pass without parity, with %s', async (_name, k, reported) => {
  const { shards, state, write } = clusterOf([{}, {}, {}], k);
  state.reported = { 1: NEARLY_FULL, 3: reported };
  shards.fault(2, { full: k === 1 });
  shards.fault(3, { full: true });
  expect([await write(), await write()]).toEqual(['store-full', 'store-full']);
  shards.fault(3, { down: true });
  expect([await write(), await write(), await write(300_000)]).toEqual(Array(3).fill('store-full'));
  // Deletions may have made room by now.
  expect(await write(60_000, 600_000)).toBe('survives 0, lacks 1');
});

test.each([
  ['an outage', { down: true }, {}],
  ['a failed disk', { refuses: true }, { state: 'failed', room_bytes: 0 }],
])('%s allows degraded writes once the node has had room again', async (_name, fault, reported) => {
  const { shards, state, write } = clusterOf([{}, {}, {}], 2);
  shards.fault(3, { full: true });
  expect([await write(), await write()]).toEqual(['store-full', 'store-full']);
  shards.fault(3, {});
  expect(await write()).toBe('survives 1, lacks 0');
  shards.fault(3, fault);
  state.reported = { 1: NEARLY_FULL, 3: reported };
  expect([await write(), await write()]).toEqual(Array(2).fill('survives 0, lacks 1'));
});

test('a node that refuses only its second shard gets one shard of the next attempt', async () => {
  const { shards, write } = clusterOf(TWO_MACHINES, 2);
  await write(300_000);
  const [tight] = [...shards.stored].find(([, held]) => held.size === 2);
  const [put, seen] = [shards.put.bind(shards), new Set()];
  shards.put = (node, request) => {
    if (node === tight) {
      shards.fault(node, { fullLater: seen.has(request.key.writeId) });
      seen.add(request.key.writeId);
    }
    return put(node, request);
  };
  expect([await write(300_000, 0), await write(300_000, 0)]).toEqual([
    'shards-unavailable',
    'survives 0, lacks 0',
  ]);
});

test.each([60_000, 300_000])(
  'a write of %i bytes is narrowed only if no node gets nearly full',
  async (size) => {
    const { shards, state, write } = clusterOf([{}, {}, {}], 2);
    shards.fault(3, { down: true });
    state.reported[2] = { free_bytes: 0.15 * 2 ** 31 + size + 1 };
    expect(await write(size)).toBe('survives 1, lacks 0');
    state.reported[2] = { free_bytes: 0.15 * 2 ** 31 + size - 1 };
    expect(await write(size)).toBe('survives 0, lacks 1');
  },
);

test('a narrowed write that meets a full node is repeated with smaller shards', async () => {
  const { shards, write } = clusterOf([{}, {}, {}], 2);
  shards.fault(3, { down: true });
  const put = shards.put.bind(shards);
  shards.put = (node, request) => {
    shards.fault(2, { fullLater: request.lengthBytes > 200_000 });
    return put(node, request);
  };
  expect([await write(300_000), await write(300_000, 0)]).toEqual([
    'shards-unavailable',
    'survives 0, lacks 1',
  ]);
});

test('the refusal of a large shard does not hide that of a small one', () => {
  const { ring, room } = clusterOf([{}, {}], 1);
  for (const shardBytes of [100, 10_000]) room.noteRefusal(ring, { node: 1, shardBytes, otherShards: 0 });
  expect([room.fits(ring, 2, 99), room.fits(ring, 2, 100)]).toEqual([true, false]);
});

test('a node that has stored a shard since its refusal does not count as full in an outage', async () => {
  const { shards, state, write } = clusterOf([{}, {}, {}], 2);
  state.reported[1] = NEARLY_FULL;
  shards.fault(3, { full: true });
  expect([await write(), await write()]).toEqual(['store-full', 'store-full']);
  shards.fault(3, {});
  expect(await write(60_000, 100)).toBe('survives 1, lacks 0');
  shards.fault(3, { down: true });
  expect([await write(), await write()]).toEqual(Array(2).fill('survives 0, lacks 1'));
});
