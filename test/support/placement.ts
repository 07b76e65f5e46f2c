// The ring and the rules of a bench that has no cluster record.

import { Pool } from '../../src/storage/placement/pool.ts';

const ONE_DISK = { disks: 1, capacityBytes: 1, since: 1 };

/** Each node is an id, or the fields in which it differs from an active node with a disk of each kind. */
export function ringWith(nodes: readonly (number | object)[], epoch = 1): Pool {
  const usual = { weight: 1, state: 'active', since: 1, kinds: { ssd: ONE_DISK, hdd: ONE_DISK } };
  return new Pool({
    epoch,
    nodes: nodes.map((node) => ({ ...usual, ...(typeof node === 'number' ? { id: node } : node) })),
  });
}

/** A cluster with this erasure code, and without storage classes. */
export function rulesWith({ k, m, floor = k }: { k: number; m: number; floor?: number }) {
  return { erasure: { dataShards: k, parityShards: m, writeFloor: floor, degradedWrites: true } };
}
