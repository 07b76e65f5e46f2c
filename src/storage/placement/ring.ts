// The placement ring, which gives each object an order of preferred nodes. It uses consistent hashing with
// virtual nodes and spreads shards over failure domains. pool.ts skips the nodes that
// are down. Readers find shards through the object record, never through the ring.
//
// Invariants:
//   R1. The order depends only on node ids, weights, domains and the hash of the object, not on the epoch.
//   R2. Every node appears exactly once. No domain appears for the n-th time until every other domain has
//       appeared n-1 times or has no nodes left.
//   R3. When a node joins or leaves, the other nodes keep their relative order as far as the domains permit.

import { createHash } from 'node:crypto';
import { assert, present } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { RING_POINTS_PER_NODE, RING_WEIGHT_MAX, RING_WEIGHT_MIN } from '../../base/core/limits.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { byDomainTurn } from './spread.ts';

export interface RingNode {
  readonly id: NodeId;
  /** Share of the data relative to the other nodes: 1 is usual, 2 takes twice as much. */
  readonly weight: number;
  /** The failure domain, such as a rack or a host. A node without one is a domain of its own. */
  readonly domain?: string;
}

export interface RingSettings {
  /** Counts changes of membership; written into every blob record. */
  readonly epoch: number;
  readonly nodes: readonly RingNode[];
}

export interface Ring {
  readonly epoch: number;
  /** Every node once, most preferred first. `hash` is uniform: a SHA-256 of which 6 bytes are used. */
  order(hash: Uint8Array): readonly NodeId[];
}

/** Bytes of a hash that make a position: 48 bits are exact in a number and make collisions negligible. */
const POSITION_BYTES = 6;
const POSITIONS_PER_DIGEST = Math.floor(32 / POSITION_BYTES);

/** File systems on equal disks differ slightly in size. */
const WEIGHT_DIGITS = 2;

interface Point {
  readonly position: number;
  /** Index into the list of nodes. */
  readonly node: number;
}

class HashRing implements Ring {
  readonly epoch: number;
  readonly #nodes: readonly RingNode[];
  readonly #points: readonly Point[];

  constructor(settings: RingSettings) {
    this.epoch = settings.epoch;
    // Sorted, so that the order of lines in a configuration file does not matter.
    this.#nodes = [...settings.nodes].sort((a, b) => a.id - b.id);
    this.#points = this.#nodes
      .flatMap((node, index) => pointsOf(node).map((position) => ({ position, node: index })))
      .sort((a, b) => a.position - b.position || a.node - b.node);
  }

  order(hash: Uint8Array): readonly NodeId[] {
    return byDomainTurn(this.#walk(positionAt(hash, 0)));
  }

  /** The nodes in the order in which a walk around the ring first meets them. */
  #walk(position: number): RingNode[] {
    const met = new Uint8Array(this.#nodes.length);
    const walk: RingNode[] = [];
    for (let at = this.#firstPointAt(position); walk.length < met.length; at += 1) {
      const { node } = present(this.#points[at % this.#points.length], 'point');
      if (met[node] === 1) continue;
      met[node] = 1;
      walk.push(present(this.#nodes[node], 'node'));
    }
    return walk;
  }

  #firstPointAt(position: number): number {
    let low = 0;
    let high = this.#points.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (present(this.#points[middle], 'point').position < position) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function pointsOf(node: RingNode): number[] {
  const count = Math.max(1, Math.round(RING_POINTS_PER_NODE * node.weight));
  const positions: number[] = [];
  for (let block = 0; positions.length < count; block += 1) {
    const digest = createHash('sha256').update(`predastore ring 1/${node.id}/${block}`).digest();
    for (let i = 0; i < POSITIONS_PER_DIGEST && positions.length < count; i += 1) {
      positions.push(positionAt(digest, i * POSITION_BYTES));
    }
  }
  return positions;
}

function positionAt(bytes: Uint8Array, offset: number): number {
  assert(bytes.length >= offset + POSITION_BYTES, 'the hash is too short for a position');
  let position = 0;
  for (let i = 0; i < POSITION_BYTES; i += 1) position = position * 256 + (bytes[offset + i] ?? 0);
  return position;
}

/** The weight of a capacity, which is given in multiples of the one that has weight 1. */
export function weightOf(units: number): number {
  return Math.min(RING_WEIGHT_MAX, Math.max(RING_WEIGHT_MIN, Number(units.toPrecision(WEIGHT_DIGITS))));
}

/**
 * Builds the ring of a cluster. Deterministic: the same nodes give the same orders on every machine, for
 * ever.
 */
export function createRing(settings: RingSettings): Ring {
  const seen = new Set<NodeId>();
  for (const node of settings.nodes) {
    if (seen.has(node.id))
      throw new PredastoreError('invalid-config', `node ${node.id} is in the ring twice`);
    seen.add(node.id);
    if (!(node.weight > 0 && node.weight <= RING_WEIGHT_MAX)) {
      throw new PredastoreError(
        'invalid-config',
        `the weight of node ${node.id} must be above 0 and at most ${RING_WEIGHT_MAX}`,
      );
    }
  }
  if (seen.size === 0) throw new PredastoreError('invalid-config', 'a ring needs a node');
  return new HashRing(settings);
}
