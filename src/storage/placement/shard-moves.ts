// Computes which shards of a blob must move to another node after a membership change, or because a write
// had to place them while a node or a disk was away. The functions are pure.
//
// Invariants:
//   V1. The ring under which a blob was written or last moved causes no rebalancing of that blob, unless a
//       node holds several of its shards, or a failure domain holds more of them than it needs to.
//   V2. A node receives a second shard of a blob only if every other node has one, and only if it has a disk
//       for each.
//   V3. Shards leave nodes that are draining or removed, and nodes and failure domains that hold more of the
//       blob than they need to. A node that joined or gained weight receives only its share.
//   V4. All nodes compute the same moves from the same record and ring, so they need no coordination.
//   V5. Moves end: each one empties a leaving node, relieves a node with more shards than disks, spreads the
//       blob better, or reaches a preferred node without spreading it worse.
//   V6. A blob that names a kind of disk moves within the pool of that kind, so its shards leave a node that
//       has no such disk any more. They stay on a node whose kinds are not known.
//   V7. Empty shards take places too, but no move crowds the shards that hold bytes for their sake.
//   V8. A blob without parity stays on its active node, unless an operator has chosen the erasure code.

import { createHash } from 'node:crypto';
import type { BlobRecord } from '../../contracts/records.ts';
import { writerOf, type NodeId } from '../../base/core/ids.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import { differsOnlyInKind, type BlobLayout } from './blob-layout.ts';
import { isWeaker, toleranceOf } from './blob-tolerance.ts';
import type { Pool, PlacementRing } from './pool.ts';
import { countOf, slotsOf } from './spread.ts';
import { hasBytes } from './stripes.ts';

export interface ShardMove {
  readonly index: number;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The most shards of the blob that `to` may hold afterwards. Absent: one. */
  readonly limit?: number;
}

/** The node that received the write of these bytes. Its clients are the most likely readers. */
export function homeNodeOf(blob: BlobRecord): NodeId {
  return writerOf(originOf(blob));
}

export function movesOf(blob: BlobRecord, ring: PlacementRing): readonly ShardMove[] {
  const pool = ring.poolOf(blob);
  const isSettled = blob.epoch >= pool.epoch || (blob.m === 0 && ring.hasAutomaticCode === true);
  const isActive = (node: NodeId): boolean => pool.isActive(node);
  const isCrowded = hasCrowdedDomain(blob, pool);
  if (isSettled && !isCrowded && blob.nodes.every(isActive) && !hasRepeats(blob.nodes)) return [];
  const plan = new MovePlan(blob, pool);
  plan.leaveInactiveNodes(pool.unreported);
  plan.spreadOverNodes();
  if (!isSettled || isCrowded) plan.spreadOverDomains();
  if (!isSettled) plan.fillNewNodes();
  return plan.moves;
}

/**
 * Whether the move relieves a crowded failure domain or disk with a node that was a member when the blob was
 * placed. Any other move follows from a change of the ring.
 */
export function isSpreading(blob: BlobRecord, { from, to }: ShardMove, ring: PlacementRing): boolean {
  const pool = ring.poolOf(blob);
  const [source, target] = [pool.members.get(from), pool.members.get(to)];
  if (source?.state !== 'active' || target === undefined || target.since > blob.epoch) return false;
  const domains = blob.nodes.map((id) => pool.domainOf(id));
  return (
    countOf(from, blob.nodes) > slotsOf(source) ||
    countOf(pool.domainOf(from), domains) - countOf(pool.domainOf(to), domains) > 1
  );
}

/**
 * A write replaces a node that is away with any other. Every node asks this of every new blob, so it does not
 * walk the ring.
 */
function hasCrowdedDomain({ nodes }: BlobRecord, pool: Pool): boolean {
  const domains = nodes.map((id) => pool.domainOf(id));
  if (!hasRepeats(domains)) return false;
  const most = Math.max(...domains.map((domain) => countOf(domain, domains)));
  return pool.active.some(({ id }) => !nodes.includes(id) && countOf(pool.domainOf(id), domains) + 1 < most);
}

function hasRepeats(values: readonly unknown[]): boolean {
  return new Set(values).size < values.length;
}

/** Counts the shards of a node or of its failure domain, by default after the moves planned so far. */
type Load = (id: NodeId, nodes?: readonly NodeId[]) => number;

/** Applies moves to a copy of the blob's node list, so that each decision sees the earlier ones. */
class MovePlan {
  readonly #blob: BlobRecord;
  readonly #pool: Pool;
  readonly #hash: Buffer;
  readonly #order: readonly NodeId[];
  readonly #nodes: NodeId[];

  constructor(blob: BlobRecord, pool: Pool) {
    this.#blob = blob;
    this.#pool = pool;
    // The hash is that of the write, not of the key: every record that names the blob must agree.
    this.#hash = createHash('sha256').update(blob.write, 'latin1').digest();
    this.#order = pool.order(this.#hash);
    this.#nodes = [...blob.nodes];
  }

  get moves(): readonly ShardMove[] {
    return this.#blob.nodes.flatMap((from, index) => {
      const to = this.#nodes[index] ?? from;
      const limit = this.#load(to);
      return to === from ? [] : [{ index, from, to, ...(limit > 1 && { limit }) }];
    });
  }

  leaveInactiveNodes(except: readonly NodeId[]): void {
    this.#nodes.forEach((from, index) => {
      if (!this.#pool.isActive(from) && !except.includes(from))
        this.#nodes[index] = this.#bestTarget() ?? from;
    });
  }

  spreadOverNodes(): void {
    for (const [index, from] of this.#unmoved(this.#load)) {
      const to = this.#load(from) > 1 ? this.#bestTarget() : undefined;
      // It has drained a disk, or its only disk took a second shard while that of another node had failed.
      const lacksDisk = this.#load(from) > slotsOf(this.#pool.members.get(from));
      if (to === undefined) continue;
      const relieves = (loadOf: Load): boolean => this.#excess(loadOf, from, to) > (lacksDisk ? 0 : 1);
      const isDue = relieves(this.#load);
      if (!isDue && !lacksDisk) continue;
      if ((isDue && relieves(this.#withBytes(this.#load))) || this.#keepsTolerance(index, to, lacksDisk))
        this.#nodes[index] = to;
    }
  }

  /** Whether the blob survives as much as now after this move, with and without those planned so far. */
  #keepsTolerance(index: number, to: NodeId, onlyOfNodes: boolean): boolean {
    const figuresOn = (nodes: readonly NodeId[]): readonly number[] => {
      const blob = { ...this.#blob, nodes, missing: [] };
      return onlyOfNodes ? [toleranceOf(blob, this.#pool).nodes] : this.#pool.failuresToleratedBy(blob);
    };
    const before = figuresOn(this.#blob.nodes);
    return ![this.#nodes, this.#blob.nodes].some((nodes) =>
      isWeaker(figuresOn(nodes.with(index, to)), before),
    );
  }

  /** Whether the domain of `from` has more than `margin` shards more than that of `to`, and V7 holds. */
  #relievesDomain({ index, from, to }: ShardMove, margin: number): boolean {
    if (this.#excess(this.#domainLoad, from, to) <= margin) return false;
    if (!hasBytes(this.#blob, index)) return true;
    // This move may come long before that of a shard on a leaving node.
    const loads = [this.#domainLoad, this.#domainLoadWithLeaving];
    return loads.every((loadOf) => this.#excess(this.#withBytes(loadOf), from, to) > 0);
  }

  spreadOverDomains(): void {
    for (const [index, from] of this.#unmoved(this.#domainLoad)) {
      const to = this.#domainLoad(from) > 1 ? this.#bestTarget() : undefined;
      if (to === undefined || !this.#isFree(to)) continue;
      if (this.#relievesDomain({ index, from, to }, 1)) this.#nodes[index] = to;
    }
  }

  /** A node that would have been given a shard takes one from a node that would have been given none. */
  fillNewNodes(): void {
    const preferred = this.#order.slice(0, this.#nodes.length);
    // The copy on the node that received a full-copy blob is there for that node's readers.
    const home = this.#blob.fullCopy && homeNodeOf(this.#blob);
    const spare = this.#order
      .slice(this.#nodes.length)
      .filter((id) => id !== home)
      .reverse();
    for (const to of preferred) {
      if (!this.#isFree(to) || !this.#isNew(to)) continue;
      const keepsSpread = (index: number, from = to): boolean =>
        this.#isSameDomain(from, to) || this.#relievesDomain({ index, from, to }, 0);
      const index = spare
        .map((from) => this.#blob.nodes.indexOf(from))
        .find((at, rank) => at >= 0 && this.#nodes[at] === spare[rank] && keepsSpread(at, spare[rank]));
      if (index !== undefined) this.#nodes[index] = to;
    }
  }

  /** A node whose weight has risen counts as new for the share of the blobs that it has gained. */
  #isNew(id: NodeId): boolean {
    const { since = 0, weight = 1, grown } = this.#pool.members.get(id) ?? {};
    if (since > this.#blob.epoch) return true;
    if (grown === undefined || grown.epoch <= this.#blob.epoch) return false;
    // The ring uses the first bytes of the hash, so the last ones are independent of the order.
    return this.#hash.readUInt32BE(28) / 2 ** 32 >= grown.from / weight;
  }

  /** The node with a free disk that holds the fewest shards, then that of the least used domain. */
  #bestTarget(): NodeId | undefined {
    return this.#order
      .filter((id) => this.#load(id) < slotsOf(this.#pool.members.get(id)))
      .sort((a, b) => this.#load(a) - this.#load(b) || this.#domainLoad(a) - this.#domainLoad(b))[0];
  }

  /** The shards that no move concerns yet, those with the highest `loadOf` their node first. */
  #unmoved(loadOf: Load): readonly (readonly [number, NodeId])[] {
    return [...this.#blob.nodes.entries()]
      .filter(([index, node]) => this.#nodes[index] === node)
      .sort(([first, a], [second, b]) => loadOf(b) - loadOf(a) || second - first);
  }

  /**
   * How many more shards `from` has than `to`. Nodes make their moves in any order, so this is the lower of
   * the values with and without the moves planned so far.
   */
  #excess(loadOf: Load, from: NodeId, to: NodeId): number {
    return Math.min(
      ...[this.#nodes, this.#blob.nodes].map((nodes) => loadOf(from, nodes) - loadOf(to, nodes)),
    );
  }

  #isFree(id: NodeId): boolean {
    return !this.#nodes.includes(id) && !this.#blob.nodes.includes(id);
  }

  readonly #load: Load = (id, nodes = this.#nodes) => countOf(id, nodes);

  /** Shards on leaving nodes do not count, because they are about to move. */
  readonly #domainLoad: Load = (id, nodes = this.#nodes) =>
    nodes.filter((node) => this.#pool.isActive(node) && this.#isSameDomain(node, id)).length;

  readonly #domainLoadWithLeaving: Load = (id, nodes = this.#nodes) =>
    nodes.filter((node) => this.#isSameDomain(node, id)).length;

  #withBytes(loadOf: Load): Load {
    return (id, nodes = this.#nodes) =>
      loadOf(
        id,
        nodes.filter((_, index) => hasBytes(this.#blob, index)),
      );
  }

  #isSameDomain(one: NodeId, other: NodeId): boolean {
    return this.#pool.domainOf(one) === this.#pool.domainOf(other);
  }
}

/**
 * The blob in a layout that differs only in the kind of disk, after the fewest moves between nodes. Undefined
 * if it lacks a shard, would tolerate fewer failures, or cannot be spread in one round of moves.
 */
export function relabelled(source: BlobRecord, to: BlobLayout, ring: PlacementRing): BlobRecord | undefined {
  if (!differsOnlyInKind(source, to) || source.missing !== undefined) return undefined;
  const { diskKind: _before, ...rest } = source;
  // With the current epoch, no shard moves merely because the other pool prefers other nodes.
  const labelled = { ...rest, ...(to.diskKind && { diskKind: to.diskKind }), epoch: ring.epoch };
  const blob = movesOf(labelled, ring).reduce<BlobRecord>((one, move) => moved(one, move, ring), labelled);
  const pool = ring.poolOf(to);
  const fits = (id: NodeId): boolean =>
    pool.isActive(id) && countOf(id, blob.nodes) <= slotsOf(pool.members.get(id));
  if (isWeaker(pool.failuresToleratedBy(blob), pool.failuresToleratedBy(source))) return undefined;
  if (!blob.nodes.every(fits) || movesOf(blob, ring).length > 0) return undefined;
  return movesOf(source, ring).length > 0 ? { ...blob, epoch: source.epoch } : blob;
}

/**
 * Returns the blob after a move, or the same object if the move no longer applies. The blob gets the epoch of
 * the ring with its last move, because that epoch ends its rebalancing.
 */
export function moved(blob: BlobRecord, move: ShardMove, ring: PlacementRing): BlobRecord {
  const { index, from, to, limit = 1 } = move;
  if (blob.nodes[index] !== from || blob.nodes.filter((node) => node === to).length >= limit) return blob;
  const { missing = [], ...rest } = blob;
  const left = missing.filter((other) => other !== index);
  const nodes = blob.nodes.map((node, at) => (at === index ? to : node));
  const after = { ...rest, nodes, ...(left.length === 0 ? {} : { missing: left }) };
  return movesOf(after, ring).length > 0 ? after : { ...after, epoch: Math.max(blob.epoch, ring.epoch) };
}
