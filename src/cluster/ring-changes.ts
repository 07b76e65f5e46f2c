// Adds, drains and removes nodes, and lets a node rejoin with a new key. It validates an operator's request
// and writes the new ring by compare-and-set.
//
// Invariants:
//   1. A ring that is written has at least K + M active nodes.
//   2. A node is removed only when no record refers to it, or by force when it is permanently lost. Its
//      shards are then rebuilt on other nodes.
//   3. Of two concurrent changes, one fails with an error.
//   4. The shard count that permits a removal starts only when the node can no longer record a move to itself
//      (maintenance/shard-repairer.ts).

import { messageOf } from '../core/errors.ts';
import { nodeId, type NodeId } from '../core/ids.ts';
import { S3Error } from '../contracts/s3-errors.ts';
import type { ReplyOf, RequestOf } from '../contracts/operations.ts';
import type { RingMember, RingRecord } from '../contracts/records.ts';
import { Barrier } from '../metadata/log/barrier.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import type { ClusterRing } from './cluster-ring.ts';

const BREATH_MS = 1;
const CHANGED_MEANWHILE = 'the ring was changed by a concurrent request; check the nodes and try again';

export interface RingChangeParts {
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  /** K + M: nodes that a new object needs. */
  readonly width: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Action = NonNullable<RequestOf<'AdminMembership'>['action']>;
/** Shards of each node, as records name them. */
type Counts = ReadonlyMap<NodeId, number>;

export class RingChanges {
  readonly #parts: RingChangeParts;
  /** A walk takes a minute for a million objects, and most of the thread: one at a time. */
  readonly #walks = new Barrier(() => this.#walk());

  constructor(parts: RingChangeParts) {
    this.#parts = parts;
  }

  /**
   * What `s3.admin.membership` is answered with. Refusals are `InvalidRequest` and change nothing, except
   * that a removal may leave its node draining.
   */
  async answer(request: RequestOf<'AdminMembership'>): Promise<ReplyOf<'AdminMembership'>> {
    const { action, node } = request;
    if (action === undefined)
      return describeMembers(this.#parts, request.count === true ? await this.#walks.pass() : undefined);
    if (node === undefined) throw refusal('name the node');
    if (action === 'remove' && request.force !== true) await this.#prepareRemoval(nodeId(node), request);
    await this.#act(action, nodeId(node), request);
    return describeMembers(this.#parts);
  }

  /**
   * An active node may have copied shards that it has not recorded yet, so it is drained and counted again.
   */
  async #prepareRemoval(id: NodeId, request: RequestOf<'AdminMembership'>): Promise<void> {
    const { ring, metadata } = this.#parts;
    if (!ring.members.has(id)) return;
    if (ring.members.get(id)?.state === 'active') {
      await this.#requireEmpty(id, ring.record.epoch);
      await this.#act('drain', id, request);
    }
    if (ring.members.get(id)?.state !== 'draining') throw refusal(CHANGED_MEANWHILE);
    const { epoch } = ring.record;
    await metadata.members.enforceRing();
    await this.#requireEmpty(id, epoch);
  }

  async #requireEmpty(id: NodeId, epoch: number): Promise<void> {
    const { ring } = this.#parts;
    const named = (await this.#walks.pass()).get(id) ?? 0;
    if (named > 0) {
      const isActive = ring.members.get(id)?.state === 'active';
      const remedy = isActive ? 'drain it first' : 'it is draining, so wait until they have moved';
      throw refusal(
        `${named} shards are on node ${id}: ${remedy}, or force the removal if the node is permanently lost`,
      );
    }
    if (ring.record.epoch !== epoch) throw refusal(CHANGED_MEANWHILE);
  }

  async #act(action: Action, id: NodeId, request: RequestOf<'AdminMembership'>): Promise<void> {
    const { metadata, ring, logger } = this.#parts;
    if (action === 'accept') {
      if (!(await metadata.members.forget(id))) throw refusal(`node ${id} is not a member`);
      logger.warn('removed a member record: the node may rejoin with a new key', { member: id });
      return;
    }
    const before = ring.record;
    const nodes = this.#changed(action, id, request);
    const active = nodes.filter(({ state }) => state === 'active').length;
    if (active < this.#parts.width)
      throw refusal(`${active} active nodes would be left; data + parity need ${this.#parts.width}`);
    await this.#write({ ...before, nodes });
    logger.warn('the ring was changed', { action, member: id, epoch: before.epoch + 1 });
    // From now on its key opens nothing.
    if (action === 'remove') await metadata.members.forget(id);
  }

  #changed(action: Action, id: NodeId, request: RequestOf<'AdminMembership'>): readonly RingMember[] {
    const { nodes } = this.#parts.ring.record;
    if (action === 'add') return this.#withAdded(id, request);
    if (!nodes.some((node) => node.id === id)) throw refusal(`node ${id} is not in the ring`);
    if (action === 'drain')
      return nodes.map((node) => (node.id === id ? { ...node, state: 'draining' } : node));
    return nodes.filter((node) => node.id !== id);
  }

  #withAdded(id: NodeId, request: RequestOf<'AdminMembership'>): readonly RingMember[] {
    const { ring, metadata } = this.#parts;
    const { nodes, epoch } = ring.record;
    const known = nodes.find((node) => node.id === id);
    if (known?.state === 'active') throw refusal(`node ${id} is already active`);
    if (!metadata.members.list().some((member) => member.id === id))
      throw refusal(`node ${id} has not registered with the cluster: start it first`);
    const { weight = known?.weight ?? 1, domain = known?.domain } = request;
    const place = domain === undefined ? {} : { domain };
    // Also one that was draining is new: what left it in the meantime comes back.
    const added: RingMember = { id, weight, ...place, state: 'active', since: epoch + 1 };
    return [...nodes.filter((node) => node.id !== id), added].sort((a, b) => a.id - b.id);
  }

  async #write(record: RingRecord): Promise<void> {
    const { metadata, clock } = this.#parts;
    const current = metadata.members.ring;
    const changed = new Date(clock.nowMs()).toISOString();
    const next = { ...record, epoch: record.epoch + 1, changed };
    const expected = current === undefined ? 'absent' : { revision: current.revision };
    const outcome = await metadata.members.changeRing(next, expected);
    if (outcome.kind !== 'committed') throw refusal(CHANGED_MEANWHILE);
  }

  /** In a view that has caught up. */
  async #walk(): Promise<Counts> {
    const { metadata, clock } = this.#parts;
    try {
      await metadata.blobs.catchUp();
    } catch (error) {
      throw new S3Error('ServiceUnavailable', `the metadata cannot be counted: ${messageOf(error)}`);
    }
    const counts = new Map<NodeId, number>();
    for (const page of metadata.blobs.pages()) {
      for (const { blobs } of page) {
        for (const node of new Set(blobs.flatMap(({ nodes }) => nodes))) {
          counts.set(node, (counts.get(node) ?? 0) + 1);
        }
      }
      await clock.sleep(BREATH_MS);
    }
    return counts;
  }
}

/** The ring in force and every node that has introduced itself, from the local view. */
export function describeMembers(
  { metadata, ring }: Pick<RingChangeParts, 'metadata' | 'ring'>,
  counts?: Counts,
): ReplyOf<'AdminMembership'> {
  const members = new Map(metadata.members.list().map((member) => [member.id, member]));
  const { epoch, nodes, changed } = ring.record;
  const ids = [...new Set([...nodes.map(({ id }) => id), ...members.keys()])].sort((a, b) => a - b);
  return {
    epoch,
    source: metadata.members.ring === undefined ? 'configuration' : 'metadata',
    changed,
    nodes: ids.map((id) => {
      const member = members.get(id);
      const inRing = ring.members.get(id);
      const shards = counts === undefined ? {} : { shards: counts.get(id) ?? 0 };
      return {
        node: id,
        state: inRing?.state ?? 'outside',
        weight: inRing?.weight ?? 0,
        domain: inRing?.domain ?? '',
        since: inRing?.since ?? 0,
        address: member === undefined ? '' : `${member.host}:${member.port}`,
        ...shards,
      };
    }),
  };
}

function refusal(message: string): S3Error {
  return new S3Error('InvalidRequest', message);
}
