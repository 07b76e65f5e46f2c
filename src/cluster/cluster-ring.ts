// Tracks the current placement ring: the ring in the metadata if there is one, otherwise the ring of the
// configuration file.
//
// Invariant: a ring change takes effect on this node as soon as its view receives it, and new writes use it
// at once.

import type { RingMember, RingRecord } from '../contracts/records.ts';
import { storageNodes, type Config } from '../contracts/config/config.ts';
import type { DiskKind } from '../base/core/disk-kind.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { MemberTable } from '../metadata/metadata-store.ts';
import type { MoveRing } from '../objects/repair/shard-moves.ts';
import { createRing, type Ring } from '../storage/shards/ring.ts';
import { withMachineDomains } from './layout/machine-domains.ts';
import { hasKinds, membersOfKind, withKinds } from './layout/ring-kinds.ts';

export class ClusterRing implements MoveRing {
  readonly #configured: RingRecord;
  readonly #members: MemberTable;
  readonly #listeners: (() => void)[] = [];
  #inForce: {
    readonly record: RingRecord;
    readonly ring: Ring;
    readonly byId: ReadonlyMap<NodeId, RingMember>;
  };
  /** Built when a kind is first asked for. */
  #byKind: MoveRing | undefined;

  constructor(config: Config, members: MemberTable) {
    this.#configured = ringOfConfig(config);
    this.#members = members;
    this.#inForce = built(this.#current());
    members.onChange(() => {
      const before = this.epoch;
      const record = this.#current();
      if (record !== this.#inForce.record) this.#inForce = built(record);
      this.#byKind = undefined;
      if (this.epoch !== before) for (const listener of this.#listeners) listener();
    });
  }

  /** Calls `listener` after every change, for as long as the node runs. */
  onEpoch(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get epoch(): number {
    return this.#inForce.record.epoch;
  }

  get record(): RingRecord {
    return this.#inForce.record;
  }

  /** Until the stored ring has kinds, those that the nodes have published apply. */
  get recordWithKinds(): RingRecord {
    const { record } = this;
    return hasKinds(record) ? record : withKinds(record, this.#members.list());
  }

  get members(): ReadonlyMap<NodeId, RingMember> {
    return this.#inForce.byId;
  }

  order(hash: Uint8Array): readonly NodeId[] {
    return this.#inForce.ring.order(hash);
  }

  ofKind(diskKind: DiskKind | undefined): MoveRing {
    if (diskKind === undefined) return this;
    this.#byKind ??= moveRingOf(this.recordWithKinds);
    return this.#byKind.ofKind(diskKind);
  }

  /** Without a ring in the metadata, a node that this node's file lacks may well be in the other files. */
  hasLeft(id: NodeId): boolean {
    const { ring } = this.#members;
    if (ring === undefined) return this.#members.cluster?.record.removed.includes(id) === true;
    return !ring.record.nodes.some((node) => node.id === id);
  }

  #current(): RingRecord {
    return this.#members.ring?.record ?? this.#configured;
  }
}

/** Builds the ring record that corresponds to the configuration file. */
export function ringOfConfig(config: Config): RingRecord {
  const nodes = storageNodes(config).map(({ id, storage: { weight, domain } }) => ({
    id,
    weight,
    ...(domain === undefined ? {} : { domain }),
    state: 'active' as const,
    since: config.ringEpoch,
  }));
  return { v: 1, epoch: config.ringEpoch, nodes: withMachineDomains(nodes, config.nodes), changed: '' };
}

/** A ring that is not in force, to plan moves with. */
export function moveRingOf(record: RingRecord): MoveRing {
  const { epoch } = record;
  const rings = new Map<DiskKind | undefined, MoveRing>();
  const unreported = record.nodes.flatMap(({ id, state, kinds }) => (state === 'active' && !kinds ? id : []));
  const build = (diskKind: DiskKind | undefined): MoveRing => {
    const nodes = membersOfKind(record, diskKind);
    const active = nodes.filter(({ state }) => state === 'active');
    const ring = active.length > 0 ? createRing({ epoch, nodes: active }) : undefined;
    const members = new Map(nodes.map((node) => [node.id, node]));
    return { epoch, members, unreported, order: (hash) => ring?.order(hash) ?? [], ofKind };
  };
  function ofKind(diskKind: DiskKind | undefined): MoveRing {
    const ring = rings.get(diskKind) ?? build(diskKind);
    rings.set(diskKind, ring);
    return ring;
  }
  return ofKind(undefined);
}

function built(record: RingRecord): {
  record: RingRecord;
  ring: Ring;
  byId: ReadonlyMap<NodeId, RingMember>;
} {
  const active = record.nodes.filter(({ state }) => state === 'active');
  // A ring without an active node cannot be written (ring-edits.ts); one that was edited by hand keeps its
  // nodes.
  const ring = createRing({ epoch: record.epoch, nodes: active.length > 0 ? active : record.nodes });
  return { record, ring, byId: new Map(record.nodes.map((node) => [node.id, node])) };
}
