// Which shards move when nodes come and go: the same answer everywhere, and no more than has to.

import { createHash } from 'node:crypto';
import { expect, test } from '@jest/globals';
import type { BlobRecord, RingMember } from '../../../../src/contracts/records.ts';
import { composeWriteId, nodeId, type NodeId } from '../../../../src/base/core/ids.ts';
import { isSpreading, moved, movesOf } from '../../../../src/storage/placement/shard-moves.ts';
import { withRepeats } from '../../../../src/storage/placement/spread.ts';
import { Pool } from '../../../../src/storage/placement/pool.ts';
import { hasBytes } from '../../../../src/storage/placement/stripes.ts';
import { failuresSurvived } from '../../../support/durability/survival.ts';
import fc from '../../../support/fast-check.ts';

const WIDTH = 3;
const SCENES = Number(process.env['MOVE_SCENES'] ?? 400);

function ringOf(epoch: number, nodes: readonly RingMember[]): Pool {
  return new Pool({ epoch, nodes });
}

function blobOn(nodes: readonly NodeId[], seed: number, epoch: number): BlobRecord {
  const random = Buffer.alloc(8);
  random.writeUInt32BE(seed);
  return {
    write: composeWriteId(1_700_000_000_000, nodeId(1), random),
    size: 1000,
    k: 2,
    m: 1,
    cell: 65_536,
    nodes: [...nodes],
    epoch,
  };
}

/** Five or more members, any of them draining as long as enough are left, some of them newer than the blob. */
const scenes = fc
  .record({
    states: fc.array(fc.boolean(), { minLength: 5, maxLength: 8 }),
    since: fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 8, maxLength: 8 }),
    blobEpoch: fc.integer({ min: 1, max: 9 }),
    epoch: fc.integer({ min: 1, max: 9 }),
    seed: fc.nat(0xffff_ffff),
    gone: fc.boolean(),
  })
  .filter(({ states }) => states.filter(Boolean).length >= WIDTH)
  .map(({ states, since, blobEpoch, epoch, seed, gone }) => {
    const members = states.map((active, at): RingMember => {
      const state = active ? 'active' : 'draining';
      return { id: nodeId(at + 1), weight: 1, state, since: since[at] ?? 1 };
    });
    const all = members.map(({ id }) => id).sort((a, b) => ((a * (seed + 7)) % 11) - ((b * (seed + 7)) % 11));
    const left = gone ? members.filter(({ id, state }) => id !== all[0] || state === 'active') : members;
    return { ring: ringOf(epoch, left), blob: blobOn(all.slice(0, WIDTH), seed, blobEpoch) };
  });

test('after every move has been made each shard is on an active node, none share one, and nothing moves again', () => {
  fc.assert(
    fc.property(scenes, ({ ring, blob }) => {
      const after = movesOf(blob, ring).reduce((now, move) => moved(now, move, ring), blob);
      expect(new Set(after.nodes).size).toBe(WIDTH);
      for (const node of after.nodes) expect(ring.members.get(node)?.state).toBe('active');
      expect(movesOf(after, ring)).toEqual([]);
    }),
    { numRuns: SCENES, seed: 1 },
  );
});

test('the moves can be made in any order, and made twice', () => {
  fc.assert(
    fc.property(scenes, ({ ring, blob }) => {
      const moves = movesOf(blob, ring);
      const forward = moves.reduce((now, move) => moved(now, move, ring), blob);
      const backward = [...moves, ...moves].reverse().reduce((now, move) => moved(now, move, ring), blob);
      expect(backward.nodes).toEqual(forward.nodes);
    }),
    { numRuns: SCENES, seed: 1 },
  );
});

test('a shard moves only if its node leaves or the ring assigns it to a new node', () => {
  fc.assert(
    fc.property(scenes, ({ ring, blob }) => {
      for (const { from, to } of movesOf(blob, ring)) {
        const leaves = ring.members.get(from)?.state !== 'active';
        const isNewcomer = (ring.members.get(to)?.since ?? 0) > blob.epoch;
        expect(leaves || (isNewcomer && ring.epoch > blob.epoch)).toBe(true);
      }
    }),
    { numRuns: SCENES, seed: 1 },
  );
});

const member = (id, more = {}) => ({ id: nodeId(id), weight: 1, state: 'active', since: 1, ...more });

/** Makes the moves one at a time, as nodes do, and plans again after each. */
function settle(blob, ring, pick = 0) {
  let now = blob;
  for (let steps = 0; movesOf(now, ring).length > 0; steps += 1) {
    expect(steps).toBeLessThan(4 * blob.nodes.length);
    const moves = movesOf(now, ring);
    now = moved(now, moves[pick % moves.length], ring);
  }
  return now;
}

const mostOf = (values) => Math.max(...values.map((one) => values.filter((other) => other === one).length));

test('moves end with the blob spread as well as nodes, disks and failure domains permit', () => {
  const members = fc.array(
    fc.record({
      disks: fc.integer({ min: 1, max: 4 }),
      domain: fc.constantFrom('a', 'b', 'c', 'd'),
      since: fc.integer({ min: 1, max: 2 }),
    }),
    { minLength: 1, maxLength: 8 },
  );
  const holders = fc.array(fc.nat(8), { minLength: 6, maxLength: 6 });
  fc.assert(
    fc.property(members, holders, fc.nat(0xffff_ffff), (list, places, seed) => {
      const all = list.map((more, at) => member(at + 1, more));
      fc.pre(ringOf(1, all).slots >= 6);
      const ring = ringOf(2, all);
      // Node 9 was removed. No other node holds more shards than it has disks.
      const nodes = places.map((at, index) => {
        const earlier = places.slice(0, index).filter((other) => other === at).length;
        return earlier < (all[at]?.disks ?? 0) ? nodeId(at + 1) : nodeId(9);
      });
      const after = settle({ ...blobOn(nodes, seed, 1), k: 4, m: 2 }, ring, seed).nodes;
      for (const id of after)
        expect(after.filter((node) => node === id).length).toBeLessThanOrEqual(ring.members.get(id).disks);
      const fresh = withRepeats(ring.order(Buffer.alloc(32, seed)), 6, ring.members).slice(0, 6);
      expect(mostOf(after)).toBe(mostOf(fresh));
      const domainsOf = (ids) => ids.map((id) => ring.members.get(id).domain);
      if (all.length >= 6) expect(mostOf(domainsOf(after))).toBe(mostOf(domainsOf(fresh)));
    }),
    { numRuns: 500, seed: 33 },
  );
});

/** The fraction of all shards that moves when `before` becomes `after`, by receiving node. */
function movedShares(before, after, width) {
  const [old, now] = [ringOf(1, before), ringOf(2, after)];
  const shares = {};
  const blobs = 4_000;
  for (let seed = 0; seed < blobs; seed += 1) {
    const placed = old.order(createHash('sha256').update(`key ${seed}`).digest()).slice(0, width);
    settle(blobOn(placed, seed, 1), now, seed).nodes.forEach((node, index) => {
      if (node !== placed[index]) shares[node] = (shares[node] ?? 0) + 1 / (blobs * width);
    });
  }
  return shares;
}

test.each([3, 6])('a seventh equal node receives at most 1.2 times its share, at width %d', (width) => {
  const six = [1, 2, 3, 4, 5, 6].map((id) => member(id));
  const shares = movedShares(six, [...six, member(7, { since: 2 })], width);
  expect(Object.keys(shares)).toEqual(['7']);
  expect(shares[7] * 7).toBeGreaterThan(0.8);
  expect(shares[7] * 7).toBeLessThan(1.2);
});

test('nodes that join together all receive their share', () => {
  const three = [1, 2, 3].map((id) => member(id));
  const shares = movedShares(three, [...three, ...[4, 5, 6].map((id) => member(id, { since: 2 }))], 3);
  for (const id of [4, 5, 6]) expect(shares[id] * 6).toBeGreaterThan(0.8);
});

test('a node whose weight doubles receives about what it has gained', () => {
  const others = [2, 3, 4, 5, 6, 7, 8, 9].map((id) => member(id));
  const grown = member(1, { weight: 2, grown: { epoch: 2, from: 1 } });
  const shares = movedShares([member(1), ...others], [grown, ...others], 3);
  expect(Object.keys(shares)).toEqual(['1']);
  expect(shares[1]).toBeGreaterThan(0.04);
  expect(shares[1]).toBeLessThan(2 / 10 - 1 / 9);
});

test('shards that a write put anywhere spread over the failure domains without a ring change', () => {
  const domains = fc.array(fc.constantFrom('a', 'b', 'c', 'd'), { minLength: 6, maxLength: 9 });
  fc.assert(
    fc.property(domains, fc.integer({ min: 2, max: 6 }), fc.nat(0xffff_ffff), (names, width, seed) => {
      const ring = ringOf(
        1,
        names.map((domain, at) => member(at + 1, { domain })),
      );
      const domainsOf = (ids) => ids.map((id) => ring.members.get(id).domain);
      const blob = blobOn([...ring.members.keys()].slice(0, width), seed, 1);
      const fresh = blobOn(ring.order(Buffer.alloc(32, seed)).slice(0, width), seed, 1);
      expect(movesOf(fresh, ring)).toEqual([]);
      expect(movesOf(blob, ring).filter((move) => !isSpreading(blob, move, ring))).toEqual([]);
      expect(mostOf(domainsOf(settle(blob, ring, seed).nodes))).toBe(mostOf(domainsOf(fresh.nodes)));
    }),
    { numRuns: 1_000, seed: 43 },
  );
});

test('two shards on the only disk of a node are separated when another node has a free disk again', () => {
  const blob = { ...blobOn([1, 2, 2].map(nodeId), 0, 1), size: 1e6 };
  expect(movesOf(blob, ringOf(1, [member(1), member(2)]))).toEqual([]);
  const ring = ringOf(2, [member(1, { disks: 2 }), member(2)]);
  expect(isSpreading(blob, movesOf(blob, ring)[0], ring)).toBe(true);
  expect(settle(blob, ring).nodes).toEqual([1, 2, 1]);
});

test('the shard of a drained disk goes to an equally loaded node, unless fewer nodes could then fail', () => {
  const blob = { ...blobOn([1, 1, 2, 2, 3, 3].map(nodeId), 0, 1), k: 4, m: 2, size: 1e6 };
  const ring = ringOf(2, [member(1), member(2, { disks: 3 }), member(3, { disks: 2 })]);
  expect(movesOf(blob, ring)).toEqual([]);
  expect(settle({ ...blob, k: 3, m: 3 }, ring).nodes).toEqual([1, 2, 2, 2, 3, 3]);
});

function domainsSurvived(blob, ring) {
  const holders = blob.nodes.filter((_, index) => hasBytes(blob, index));
  return failuresSurvived(
    holders.map((id) => ring.domainOf(id)),
    blob.m,
  );
}

test('rebalancing and spreading never make a small blob survive fewer failed domains', () => {
  const members = fc.array(
    fc.record({ domain: fc.constantFrom('a', 'b', 'c'), since: fc.integer({ min: 1, max: 2 }) }),
    { minLength: 6, maxLength: 9 },
  );
  const shapes = fc.record({
    k: fc.integer({ min: 2, max: 4 }),
    m: fc.integer({ min: 1, max: 2 }),
    size: fc.constantFrom(100, 10_000),
  });
  fc.assert(
    fc.property(members, shapes, fc.nat(0xffff_ffff), (list, shape, seed) => {
      const ring = ringOf(
        2,
        list.map((more, at) => member(at + 1, more)),
      );
      const survived = (blob) => domainsSurvived(blob, ring);
      const blob = { ...blobOn([...ring.members.keys()].slice(0, shape.k + shape.m), seed, 1), ...shape };
      const states = [blob];
      for (const move of movesOf(blob, ring))
        for (const before of states.slice()) {
          states.push(moved(before, move, ring));
          expect(survived(states.at(-1))).toBeGreaterThanOrEqual(survived(blob));
        }
      expect(survived(settle(blob, ring, seed))).toBeGreaterThanOrEqual(survived(blob));
    }),
    { numRuns: 500, seed: 7 },
  );
});

test('no shard leaves an active node for a domain that a draining node still crowds', () => {
  const members = fc.array(
    fc.record({ domain: fc.constantFrom('a', 'b', 'c', 'd'), since: fc.integer({ min: 1, max: 2 }) }),
    { minLength: 6, maxLength: 7 },
  );
  fc.assert(
    fc.property(members, fc.constantFrom(100, 1e6), fc.nat(0xffff_ffff), (list, size, seed) => {
      const ring = ringOf(
        2,
        list.map((more, at) => member(at + 1, { ...more, ...(at === 0 && { state: 'draining' }) })),
      );
      const blob = { ...blobOn([1, 2, 3, 4].map(nodeId), seed, 1), m: 2, size };
      for (const move of movesOf(blob, ring).filter(({ from }) => from !== 1))
        expect(domainsSurvived(moved(blob, move, ring), ring)).toBeGreaterThanOrEqual(
          domainsSurvived(blob, ring),
        );
      expect(settle(blob, ring, seed).nodes).not.toContain(1);
    }),
    { numRuns: 500, seed: 8 },
  );
});

test('a crowded node gives up an empty shard if its full one would join the other copy', () => {
  const blob = { ...blobOn([2, 1, 1, 1].map(nodeId), 0, 1), k: 3 };
  const ring = ringOf(2, [member(1, { disks: 3 }), member(2, { disks: 2 })]);
  expect(settle(blob, ring).nodes).toEqual([2, 1, 2, 1]);
});
