// Adds, changes, drains and removes nodes, and lets a node rejoin with a new key. It carries out an
// operator's request on the ring and on the cluster record.
//
// Invariants:
//   1. A node is removed only when no record refers to it, or by force when it is permanently lost. Its
//      shards are then rebuilt on other nodes.
//   2. A drain or a removal fails if the ring changed while its checks ran.
//   3. The shard count that permits a removal starts only when the node can no longer record a move to itself
//      (maintenance/shard-repairer.ts).
//   4. A node enters the cluster record before the ring, and leaves it after the ring. A removal can be
//      repeated while it runs, after an interruption and after its end, because its reply may be lost.
//   5. Once a removal is acknowledged, no commit counts a shard on that node
//      (objects/commit/removed-nodes.ts). An upload can still commit between the count and the removal, so
//      the node is counted again afterwards.

import { natsNodes } from '../contracts/config/config.ts';
import { isGatewayOnly } from '../contracts/config/settings/topology.ts';
import { messageOf } from '../base/core/errors.ts';
import { nodeId, type NodeId } from '../base/core/ids.ts';
import { invalidRequest, S3Error } from '../contracts/s3-errors.ts';
import type { ReplyOf, RequestOf } from '../contracts/operations.ts';
import type { NodeRecord, RingMember, RingRecord } from '../contracts/records.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { StatusCache } from './health/status-cache.ts';
import type { Survey } from '../objects/survey/survey.ts';
import { counted } from '../base/core/amounts.ts';
import type { ClusterRing } from './cluster-ring.ts';
import type { ClusterLayout } from './layout/cluster-layout.ts';
import { describeMembers } from './layout/describe-members.ts';
import { DrainCheck } from './drain-check.ts';
import { machineOfMember, withMachine } from './layout/machines.ts';
import {
  memberOf,
  withAdded,
  withDraining,
  without,
  withPlacement,
  type Departure,
  type Placement,
} from './layout/ring-edits.ts';
import { updateRing } from './layout/update-ring.ts';
import type { MetadataMembers } from './members/metadata-members.ts';

const CHANGED_MEANWHILE = 'the ring was changed by a concurrent request; check the nodes and try again';
/** What to do about a node that still holds shards, by its state. */
const REMEDIES = {
  active: 'drain it first',
  draining: 'it is draining, so wait until they have moved',
  outside: 'it is not in the ring, so add it and drain it',
};

export interface RingChangeParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly survey: Pick<Survey, 'recount'>;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  readonly layout: ClusterLayout;
  readonly members: Pick<MetadataMembers, 'release'>;
  readonly statuses: StatusCache;
}

type Request = RequestOf<'AdminMembership'>;
/** The shards on each node, as records name them. */
type Counts = ReadonlyMap<NodeId, number>;

export class RingChanges {
  readonly #parts: RingChangeParts;

  constructor(parts: RingChangeParts) {
    this.#parts = parts;
  }

  /**
   * Answers `s3.admin.membership`. Refusals are `InvalidRequest` and change nothing, except that a removal
   * may leave its node draining.
   */
  async answer(request: Request): Promise<ReplyOf<'AdminMembership'>> {
    const { action, node } = request;
    if (action === undefined)
      return describeMembers(this.#parts, request.count === true ? await this.#count() : undefined);
    if (node === undefined) throw invalidRequest('name the node');
    requireCoherent(request);
    const { metadata, ring, logger } = this.#parts;
    const id = nodeId(node);
    // The checks below read the local view, so it must contain every earlier change.
    await metadata.members.readRing();
    if (action !== 'remove') this.#requireStorage(id);
    const force = request.force === true;
    if (action === 'add') await this.#add(id, request);
    if (action === 'set') await this.#set(id, request);
    if (action === 'drain') await this.#drain(id, force);
    if (action === 'remove') await this.#remove(id, force);
    if (action === 'accept') await this.#accept(id);
    else logger.info('the ring was changed', { action, member: id, epoch: ring.epoch });
    return describeMembers(this.#parts);
  }

  #requireStorage(id: NodeId): void {
    const { layout, ring } = this.#parts;
    if (!ring.members.has(id) && layout.config.nodes.some((node) => node.id === id && isGatewayOnly(node)))
      throw invalidRequest(
        `node ${id} is a gateway without storage and holds no shards. It can only be removed`,
      );
  }

  async #add(id: NodeId, placement: Placement): Promise<void> {
    const { layout, metadata, ring } = this.#parts;
    const added = (record: RingRecord): RingRecord =>
      withAdded(record, this.#registered(id), this.#supported(id, placement), metadata.members.list());
    // A refusal must come before the first write.
    added(ring.record);
    await layout.change((record) => {
      const member = this.#registered(id);
      if (record.machines.some((machine) => machine.id === id)) return record;
      const listed = layout.file.nodes.find((node) => node.id === id);
      return withMachine(record, machineOfMember(member, listed));
    });
    await this.#update(added);
  }

  async #set(id: NodeId, placement: Placement): Promise<void> {
    const { metadata, ring } = this.#parts;
    memberOf(ring.record, id);
    const supported = this.#supported(id, placement);
    await this.#update((record) => withPlacement(record, id, supported, metadata.members.list()));
  }

  async #drain(id: NodeId, force: boolean): Promise<void> {
    const { ring, layout, statuses } = this.#parts;
    const record = ring.recordWithKinds;
    const draining = withDraining(record, this.#departure(id, force));
    if (!force && memberOf(record, id).state === 'active') {
      const check = new DrainCheck(id, draining);
      await this.#count(check);
      await check.requireFeasible(statuses, layout.config.watermark);
    }
    await this.#updateFrom(record.epoch, (current) => withDraining(current, this.#departure(id, force)));
  }

  async #remove(id: NodeId, force: boolean): Promise<void> {
    const { ring, layout, metadata } = this.#parts;
    const wasInRing = ring.members.has(id);
    try {
      if (wasInRing || layout.record?.removed.includes(id) !== true) await this.#takeOut(id, force);
    } catch (error) {
      if (!wasInRing || ring.members.has(id)) throw error;
      // Another request has taken the node out of the ring meanwhile.
      return this.#remove(id, force);
    }
    // From now on the other nodes refuse its key.
    await metadata.members.forget(id);
  }

  /** Takes a node out of the ring, the metadata members and the cluster record. */
  async #takeOut(id: NodeId, force: boolean): Promise<void> {
    const { ring, layout, metadata, members } = this.#parts;
    const isKnown = [...layout.config.nodes, ...metadata.members.list()].some((node) => node.id === id);
    if (!isKnown) memberOf(ring.record, id);
    this.#requireNoHostedNodes(id);
    if (ring.members.has(id)) {
      const epoch = force ? ring.epoch : await this.#prepareRemoval(id);
      // A refusal that is known already must come before the metadata role moves.
      without(ring.record, this.#departure(id, force));
      await members.release(id, { force });
      const member = memberOf(ring.record, id);
      await this.#updateFrom(epoch, (record) => without(record, this.#departure(id, force)));
      await metadata.members.enforceRing();
      if (!force) await this.#requireStillEmpty(member);
    } else {
      // The file of another node, or an earlier ring, may have placed shards on a node outside this ring.
      await metadata.members.enforceRing();
      if (!force) await this.#requireEmpty(id);
      await members.release(id, { force });
    }
    await layout.change((record) => {
      if (ring.members.has(id)) throw invalidRequest(CHANGED_MEANWHILE);
      this.#requireNoHostedNodes(id);
      if (natsNodes(layout.config).some((node) => node.id === id))
        throw invalidRequest(`node ${id} has just become a metadata member. Try again`);
      const machines = record.machines.filter((machine) => machine.id !== id);
      return { ...record, machines, removed: [...new Set([...record.removed, id])] };
    });
  }

  #requireNoHostedNodes(id: NodeId): void {
    const { config } = this.#parts.layout;
    const hosted = config.nodes.filter(({ runBy }) => runBy === id).map((node) => node.id);
    if (hosted.length > 0)
      throw invalidRequest(
        `the process of node ${id} also runs node ${hosted.join(', ')}. Remove that first`,
      );
  }

  /**
   * An active node may have copied shards that it has not recorded yet, so it is drained and counted again.
   * Returns the epoch in which it was found empty.
   */
  async #prepareRemoval(id: NodeId): Promise<number> {
    const { ring, metadata } = this.#parts;
    if (memberOf(ring.record, id).state === 'active') {
      const { epoch } = ring;
      await this.#requireEmpty(id);
      await this.#updateFrom(epoch, (record) => withDraining(record, this.#departure(id, false)));
    }
    if (ring.members.get(id)?.state !== 'draining') throw invalidRequest(CHANGED_MEANWHILE);
    const { epoch } = ring;
    await metadata.members.enforceRing();
    await this.#requireEmpty(id);
    return epoch;
  }

  /** Takes a node that has just left the ring back if it received shards, so that its drain continues. */
  async #requireStillEmpty(member: RingMember): Promise<void> {
    const { id } = member;
    const named = (await this.#count()).get(id) ?? 0;
    if (named === 0) return;
    await this.#update((record) => {
      const isSettled = this.#parts.layout.record?.removed.includes(id) === true;
      if (isSettled || record.nodes.some((node) => node.id === id)) return record;
      return { ...record, nodes: [...record.nodes, member].sort((a, b) => a.id - b.id) };
    });
    throw invalidRequest(
      `${counted(named, 'shard')} arrived on node ${id} during its removal: ${REMEDIES.draining}`,
    );
  }

  async #requireEmpty(id: NodeId): Promise<void> {
    const record = this.#parts.ring.recordWithKinds;
    const state = record.nodes.find((node) => node.id === id)?.state ?? 'outside';
    const check = state === 'draining' ? new DrainCheck(id, record) : undefined;
    const named = (await this.#count(check)).get(id) ?? 0;
    if (named === 0) return;
    const shards = `${counted(named, 'shard is', 'shards are')} on node ${id}`;
    if (check?.obstacle !== undefined)
      throw invalidRequest(`${shards}, and its drain cannot finish: ${check.obstacle}`);
    throw invalidRequest(
      `${shards}: ${REMEDIES[state]}, or force the removal if the node is permanently lost`,
    );
  }

  async #accept(id: NodeId): Promise<void> {
    const { metadata, logger } = this.#parts;
    if (!(await metadata.members.forget(id))) throw invalidRequest(`node ${id} is not a member`);
    logger.info('removed a member record: the node may rejoin with a new key', { member: id });
  }

  #registered(id: NodeId): NodeRecord {
    const { layout, metadata } = this.#parts;
    if (layout.record?.removed.includes(id) === true)
      throw invalidRequest(`node ${id} was removed, and ids are not used again. Give the machine a new id`);
    const member = metadata.members.list().find((record) => record.id === id);
    if (member === undefined)
      throw invalidRequest(`node ${id} has not registered with the cluster: start it first`);
    return member;
  }

  #supported(id: NodeId, placement: Placement): Placement {
    if (placement.auto_weight !== true || this.#registered(id).capacityBytes !== undefined) return placement;
    throw invalidRequest(
      `node ${id} has not reported its capacity. Upgrade and start it, or give a number as weight`,
    );
  }

  #departure(id: NodeId, force: boolean): Departure {
    const { erasure, storageClasses } = this.#parts.layout.config;
    return { id, force, erasure, storageClasses };
  }

  async #update(edit: (ring: RingRecord) => RingRecord): Promise<void> {
    const { layout, metadata, clock } = this.#parts;
    await updateRing({ config: layout.config, members: metadata.members, clock }, edit);
  }

  #updateFrom(epoch: number, edit: (ring: RingRecord) => RingRecord): Promise<void> {
    return this.#update((ring) => {
      if (ring.epoch !== epoch) throw invalidRequest(CHANGED_MEANWHILE);
      return edit(ring);
    });
  }

  /** Counts in a scan that begins after this call, and shows every blob of that scan to `check`. */
  async #count(check?: DrainCheck): Promise<Counts> {
    try {
      const { shards, isOutdated } = await this.#parts.survey.recount(check?.add.bind(check));
      if (isOutdated) throw new Error('this node has just replaced its copy of it. Try again');
      return shards;
    } catch (error) {
      throw new S3Error('ServiceUnavailable', `the metadata cannot be counted: ${messageOf(error)}`);
    }
  }
}

function requireCoherent(request: Request): void {
  const weights = [request.weight !== undefined, request.auto_weight === true].filter(Boolean).length;
  const domains = [request.domain !== undefined, request.default_domain === true].filter(Boolean).length;
  if (weights > 1 || domains > 1) throw invalidRequest('give either a value or its default, not both');
  if (request.action === 'set' && weights + domains === 0) throw invalidRequest('give a weight or a domain');
}
