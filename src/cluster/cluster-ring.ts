// Tracks the current placement ring: the ring in the metadata if there is one, otherwise the ring of the
// configuration file.
//
// Invariant: a ring change takes effect on this node as soon as its view receives it, and new writes use it
// at once.

import type { RingMember, RingRecord } from '../contracts/records.ts';
import { storageNodes, type Config } from '../contracts/config/config.ts';
import type { DiskChoice } from '../base/core/disk-kind.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { MemberTable } from '../metadata/tables/member-table.ts';
import { usesAllDisks } from '../storage/placement/blob-layout.ts';
import { Pool, type PlacementRing } from '../storage/placement/pool.ts';
import { hasAutomaticCode } from './layout/code-choice.ts';
import { withMachineDomains } from './layout/machine-domains.ts';
import { hasKinds, withKinds } from './layout/ring-kinds.ts';

export class ClusterRing implements PlacementRing {
  readonly #configured: RingRecord;
  readonly #members: MemberTable;
  readonly #listeners: (() => void)[] = [];
  #inForce: { readonly record: RingRecord; readonly pool: Pool };
  /** Has the kinds of disk. Built when a kind is first asked for. */
  #withKinds: Pool | undefined;
  #hasAutomaticCode: boolean;

  constructor(config: Config, members: MemberTable) {
    this.#configured = ringOfConfig(config);
    this.#members = members;
    const first = this.#current();
    this.#inForce = { record: first, pool: new Pool(first) };
    this.#hasAutomaticCode = hasAutomaticCode(members);
    members.onChange(() => {
      const [before, wasAutomatic] = [this.epoch, this.#hasAutomaticCode];
      this.#hasAutomaticCode = hasAutomaticCode(members);
      const record = this.#current();
      if (record !== this.#inForce.record) this.#inForce = { record, pool: new Pool(record) };
      this.#withKinds = undefined;
      // The choice of 1+0 releases the moves that have waited for parity.
      const releasesMoves =
        wasAutomatic &&
        !this.#hasAutomaticCode &&
        record.nodes.length > 1 &&
        config.erasure.parityShards === 0;
      if (this.epoch !== before || releasesMoves) for (const listener of this.#listeners) listener();
    });
  }

  /** Calls `listener` after every change, for as long as the node runs. */
  onEpoch(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get epoch(): number {
    return this.#inForce.record.epoch;
  }

  get hasAutomaticCode(): boolean {
    return this.#hasAutomaticCode;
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
    return this.#inForce.pool.members;
  }

  poolOf(disks?: DiskChoice): Pool {
    if (disks === undefined || usesAllDisks(disks)) return this.#inForce.pool;
    this.#withKinds ??= new Pool(this.recordWithKinds);
    return this.#withKinds.poolOf(disks);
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
