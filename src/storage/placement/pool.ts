// A pool is the disks of one kind, or all disks, under one version of the ring. It chooses the nodes of a new
// blob, and gives the failures that a layout or a blob tolerates. pool-space.ts adds the free space, and
// shard-moves.ts corrects a placement later.
//
// Invariant: a pool never changes, and all nodes and releases derive the same pool from the same ring record.

import { sumOf } from '../../base/core/amounts.ts';
import { present } from '../../base/core/assert.ts';
import type { DiskChoice, DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { BlobRecord, RingDisks, RingMember, RingRecord } from '../../contracts/records.ts';
import type { ShardClient } from '../shards/shard-client.ts';
import type { BlobLayout } from './blob-layout.ts';
import { toleranceOf } from './blob-tolerance.ts';
import { createRing, weightOf, type Ring } from './ring.ts';
import { byDomainTurn, failuresTolerated, slotsOf, withRepeats } from './spread.ts';

type RingNodes = Pick<RingRecord, 'epoch' | 'nodes' | 'unitBytes'>;

/** The ring in force, which may change between two calls. The pool of all disks is one that does not. */
export interface PlacementRing {
  readonly epoch: number;
  readonly members: ReadonlyMap<NodeId, RingMember>;
  /** The pool of a layout or a blob, which may have no members. By default, that of all disks. */
  poolOf(disks?: DiskChoice): Pool;
  /** Whether the local view shows that a node was removed. Absent: the ring never changes. */
  hasLeft?(node: NodeId): boolean;
  /** The cluster chooses its code itself, so no blob without parity moves to even out the nodes. */
  readonly hasAutomaticCode?: boolean;
}

/** A blob that is about to be written. */
export interface NewBlob {
  readonly layout: BlobLayout & { readonly floor: number };
  /** The node that takes the first of several full copies, if it is active in the pool. */
  readonly home?: NodeId | undefined;
  /**
   * Where nodes share a failure domain, no node stands in for one that is down. A client's write takes such
   * a substitute, and a move spreads its shards later. A rewrite deletes a blob that may be spread better,
   * and it can wait.
   */
  readonly isStrict?: boolean;
  /** Nodes that count as down, because they have just failed to store these bytes. */
  readonly avoided?: readonly NodeId[] | undefined;
  /** Corrects the order of the ring for the room of the nodes. */
  readonly steer?: ((order: readonly NodeId[]) => readonly NodeId[]) | undefined;
}

export interface NodeChoice {
  /** Node of shard 0 … K+M-1. */
  readonly nodes: readonly NodeId[];
  /** The nodes that would have been chosen if all were up. */
  readonly planned: readonly NodeId[];
  /** Every active node once, in the order of preference. */
  readonly order: readonly NodeId[];
  readonly isUp: (node: NodeId) => boolean;
  /** Nodes that are up and were not needed, to replace one that fails at once. */
  readonly spares: readonly NodeId[];
  /** Nodes that have just lost their connection, and are probably down. Empty unless the others suffice. */
  readonly skipped: readonly NodeId[];
  /** Shards for which the kind has no disk left. A node with only one disk would not refuse them. */
  readonly surplus: readonly number[];
}

export class Pool implements PlacementRing {
  readonly epoch: number;
  /** Undefined: disks of every kind. */
  readonly kind: DiskKind | undefined;
  /** The nodes that have disks in the pool, weighted and counted by those disks. */
  readonly members: ReadonlyMap<NodeId, RingMember>;
  readonly #record: RingNodes;
  /** Shared by all pools of the record. */
  readonly #pools: Map<DiskKind | undefined, Pool>;
  /** Built on first use, because that is expensive and most checks need no order. */
  #ring: Ring | undefined;

  /** Given only the record, this is the pool of all disks. The others come from `poolOf`. */
  constructor(record: RingNodes, kind?: DiskKind, pools = new Map<DiskKind | undefined, Pool>()) {
    this.epoch = record.epoch;
    this.kind = kind;
    this.members = new Map(membersOfKind(record, kind).map((member) => [member.id, member]));
    this.#record = record;
    this.#pools = pools.set(kind, this);
  }

  poolOf(disks?: DiskChoice): Pool {
    return this.#pools.get(disks?.diskKind) ?? new Pool(this.#record, disks?.diskKind, this.#pools);
  }

  /** The same pool in a ring that lacks these nodes. */
  without(ids: readonly NodeId[]): Pool {
    const nodes = this.#record.nodes.filter(({ id }) => !ids.includes(id));
    return new Pool({ ...this.#record, nodes }, this.kind);
  }

  /** The members that take new shards. */
  get active(): readonly RingMember[] {
    return [...this.members.values()].filter(({ state }) => state === 'active');
  }

  /** Active nodes that have not reported their kinds of disk, as after a rebuild of the metadata. */
  get unreported(): readonly NodeId[] {
    return this.#record.nodes.flatMap(({ id, state, kinds }) => (state === 'active' && !kinds ? id : []));
  }

  /** The widest erasure code (K + M) that the active members can hold. */
  get slots(): number {
    return sumOf(this.active, slotsOf);
  }

  /** Whether two active members are in the same failure domain. */
  get hasSharedDomain(): boolean {
    const domains = this.active.flatMap(({ domain }) => domain ?? []);
    return new Set(domains).size < domains.length;
  }

  isActive(node: NodeId): boolean {
    return this.members.get(node)?.state === 'active';
  }

  /** A node without a failure domain is a domain of its own. */
  domainOf(node: NodeId): string | NodeId {
    return this.members.get(node)?.domain ?? node;
  }

  /** Every active node once, in the order of preference for a hash. */
  order(hash: Uint8Array): readonly NodeId[] {
    if (this.#ring === undefined) {
      const { epoch, active } = this;
      // A ring without an active node cannot be written (ring-edits.ts); one that was edited by hand keeps
      // its nodes.
      const nodes = active.length > 0 || this.kind !== undefined ? active : this.#record.nodes;
      if (nodes.length === 0) return [];
      this.#ring = createRing({ epoch, nodes });
    }
    return this.#ring.order(hash);
  }

  /**
   * Assigns the shards of a new blob to nodes; undefined if the pool has no active node. `indices` are the
   * shards that hold bytes.
   *
   * Nodes that are up come first, in the order of the ring, and the others fill the remaining places.
   * Non-empty shards are assigned before empty ones and data before parity, so an unavailable node costs a
   * parity shard rather than a data shard. A node with a hung disk comes last among those that are up.
   */
  choose(
    blob: NewBlob,
    hash: Uint8Array,
    indices: readonly number[],
    links: Pick<ShardClient, 'condition' | 'isRedialled' | 'hasHungDisk'>,
  ): NodeChoice | undefined {
    const { k, m, floor } = blob.layout;
    const answers = (node: NodeId): boolean =>
      links.condition(node) !== 'down' && blob.avoided?.includes(node) !== true;
    const all = this.#orderFor(blob, hash);
    const order = withRepeats(this.#preferred(blob, all, answers), k + m, this.members);
    if (order.length === 0) return undefined;
    const doubtful = order.filter((node) => links.isRedialled(node));
    const sound = order.filter((node) => links.condition(node) === 'up' && !doubtful.includes(node));
    const skipped = sound.length >= floor ? doubtful : [];
    const isUp = (node: NodeId): boolean => answers(node) && !skipped.includes(node);
    const stores = (node: NodeId): boolean => !links.hasHungDisk(node, blob.layout);
    const candidates = firstThose(isUp, order.every(stores) ? order : firstThose(stores, order));
    let nextEmpty = indices.length;
    const nodes = Array.from({ length: k + m }, (_, index) =>
      present(candidates[indices.includes(index) ? indices.indexOf(index) : nextEmpty++], 'a node'),
    );
    const surplus = this.kind === undefined ? [] : this.#surplusOf(indices, nodes);
    const planned = withRepeats(all, k + m, this.members).slice(0, k + m);
    return {
      nodes,
      planned,
      order: all,
      isUp,
      spares: candidates.slice(k + m).filter(isUp),
      skipped,
      surplus,
    };
  }

  /** The node failures that a blob tolerates if it is written now. */
  nodeFailures({ k, m }: BlobLayout): number {
    const nodes = this.active.map(({ id }) => id);
    return failuresTolerated(withRepeats(nodes, k + m, this.members).slice(0, k + m), m);
  }

  /** The node failures with which a write still stores `floor` shards. It uses any node that is up. */
  writeFailures({ k, m, floor }: NewBlob['layout']): number {
    const nodes = this.active.length;
    return nodes >= k + m ? nodes - floor : this.nodeFailures({ k: floor, m: k + m - floor });
  }

  /** The figures of `toleranceOf` that no rewrite or optional move may lower. */
  failuresToleratedBy(blob: BlobRecord): readonly number[] {
    const { shards, disks, nodes, domains } = toleranceOf(blob, this.poolOf());
    return [shards, disks, nodes, domains];
  }

  #orderFor({ layout, home, steer }: NewBlob, hash: Uint8Array): readonly NodeId[] {
    let order = this.order(hash);
    if (layout.fullCopy === true) order = this.#spreadFrom((node) => node === home, order);
    return steer?.(order) ?? order;
  }

  #spreadFrom(isFirst: (node: NodeId) => boolean, order: readonly NodeId[]): readonly NodeId[] {
    return byDomainTurn(firstThose(isFirst, order).map((id) => this.members.get(id) ?? { id }));
  }

  #preferred(
    { layout, isStrict = false }: NewBlob,
    all: readonly NodeId[],
    answers: (node: NodeId) => boolean,
  ): readonly NodeId[] {
    // The further copies are spread over the domains that are up, beginning after that of the first.
    const order = layout.fullCopy === true && !isStrict ? this.#spreadFrom(answers, all) : all;
    return isStrict && this.hasSharedDomain ? order.slice(0, layout.k + layout.m) : order;
  }

  /** Those of the shards whose node has been given one for each of its disks already. */
  #surplusOf(indices: readonly number[], nodes: readonly NodeId[]): readonly number[] {
    return indices.filter((index, at) => {
      const node = present(nodes[index], 'the node of a shard');
      const earlier = indices.slice(0, at).filter((other) => nodes[other] === node);
      return earlier.length >= slotsOf(this.members.get(node));
    });
  }
}

function firstThose(isFirst: (node: NodeId) => boolean, nodes: readonly NodeId[]): readonly NodeId[] {
  return [...nodes.filter(isFirst), ...nodes.filter((node) => !isFirst(node))];
}

/**
 * The nodes that have disks of a kind, as if they had no others. A weight that does not follow capacity
 * applies to every kind.
 */
function membersOfKind(ring: RingNodes, kind: DiskKind | undefined): readonly RingMember[] {
  if (kind === undefined) return ring.nodes;
  const disksOf = ({ kinds }: RingMember): RingDisks | undefined =>
    kinds?.[kind]?.disks === 0 ? undefined : kinds?.[kind];
  const sizes = ring.nodes.flatMap((node) => disksOf(node)?.capacityBytes ?? []).sort((a, b) => a - b);
  const unitBytes = sizes[Math.floor(sizes.length / 2)] ?? 0;
  const followsCapacity = ring.unitBytes !== undefined && unitBytes > 0;
  return ring.nodes.flatMap((node) => {
    const own = disksOf(node);
    if (own === undefined) return [];
    const member = { ...node, disks: own.disks, since: Math.max(node.since, own.since) };
    return followsCapacity && node.fixedWeight !== true ? weighed(member, own, unitBytes) : member;
  });
}

function weighed(
  { grown: _ofAllKinds, ...member }: RingMember,
  own: RingDisks,
  unitBytes: number,
): RingMember {
  const grown = own.grown && { epoch: own.grown.epoch, from: weightOf(own.grown.fromBytes / unitBytes) };
  return { ...member, weight: weightOf(own.capacityBytes / unitBytes), ...(grown && { grown }) };
}
