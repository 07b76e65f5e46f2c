// Applies an operator's request to the placement ring, or refuses it. The functions are pure.
//
// Invariant: a ring that is returned can hold every shard of a new object, in every storage class
// that the ring before it could hold.

import type { RequestOf } from '../../contracts/operations.ts';
import type { NodeRecord, RingMember, RingRecord } from '../../contracts/records.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { STORAGE_CLASS_DEFAULT, type ClassSettings } from '../../contracts/storage-classes.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { Pool } from '../../storage/placement/pool.ts';
import { classLayoutsOf, type WantedLayout } from '../../storage/placement/wanted-layout.ts';
import { counted } from '../../base/core/amounts.ts';
import { narrowerCodeAdvice } from './narrower-code.ts';
import { withMachineDomains } from './machine-domains.ts';
import { byCapacity, reweighed } from './weights.ts';

export type Placement = Pick<
  RequestOf<'AdminMembership'>,
  'weight' | 'auto_weight' | 'domain' | 'default_domain'
>;

export function memberOf(ring: RingRecord, id: NodeId): RingMember {
  const member = ring.nodes.find((node) => node.id === id);
  if (member === undefined) throw invalidRequest(`node ${id} is not in the ring`);
  return member;
}

/** Adds a registered node, by default with the weight and domain of its own file, or ends its drain. */
export function withAdded(
  ring: RingRecord,
  own: NodeRecord,
  placement: Placement,
  members: readonly NodeRecord[],
): RingRecord {
  const { id, weight, domain, disks = 1 } = own;
  const known = ring.nodes.find((node) => node.id === id);
  if (known?.state === 'active')
    throw invalidRequest(`node ${id} is already active. Use "predastore node set ${id}" to change it`);
  const fresh = {
    id,
    weight: weight ?? 1,
    ...(weight !== undefined && { fixedWeight: true }),
    ...(domain !== undefined && { domain }),
    ...(disks > 1 && { disks }),
  };
  // A node that was draining counts as new too, so that the shards that left it come back.
  const added: RingMember = { ...(known ?? fresh), state: 'active', since: ring.epoch + 1 };
  const nodes = [...ring.nodes.filter((node) => node !== known), added].sort((a, b) => a.id - b.id);
  const grown = { ...ring, nodes };
  return withPlacement(disks > 1 ? byCapacity(grown) : grown, id, placement, members);
}

/** Changes the weight or the failure domain of a node. */
export function withPlacement(
  before: RingRecord,
  id: NodeId,
  placement: Placement,
  members: readonly NodeRecord[],
): RingRecord {
  const ring = placement.auto_weight === true ? byCapacity(before) : before;
  const changed = withDomain(withWeight(memberOf(ring, id), placement), placement);
  const nodes = ring.nodes.map((node) => (node.id === id ? changed : node));
  return reweighed({ ...ring, nodes: withMachineDomains(nodes, members) }, members);
}

function withWeight(node: RingMember, { weight, auto_weight: isAutomatic }: Placement): RingMember {
  if (weight !== undefined) return { ...node, weight, fixedWeight: true };
  const { fixedWeight: _, ...automatic } = node;
  return isAutomatic === true ? automatic : node;
}

function withDomain(node: RingMember, { domain, default_domain: isDefault }: Placement): RingMember {
  if (domain !== undefined) return { ...node, domain };
  const { domain: _, ...alone } = node;
  return isDefault === true ? alone : node;
}

export interface Departure extends ClassSettings {
  readonly id: NodeId;
  /** Accepts that new objects tolerate fewer failed nodes afterwards. */
  readonly force: boolean;
}

export function withDraining(ring: RingRecord, departure: Departure): RingRecord {
  const leaving = memberOf(ring, departure.id);
  const nodes = ring.nodes.map((node) => (node === leaving ? { ...node, state: 'draining' as const } : node));
  const after = { ...ring, nodes };
  for (const layout of classLayoutsOf(departure)) {
    const before = new Pool(ring).poolOf(layout);
    if (before.isActive(departure.id))
      requireEnoughNodes(before, new Pool(after).poolOf(layout), layout, departure);
  }
  return after;
}

export function without(ring: RingRecord, departure: Departure): RingRecord {
  const { nodes } = withDraining(ring, departure);
  return { ...ring, nodes: nodes.filter(({ id }) => id !== departure.id) };
}

function requireEnoughNodes(before: Pool, after: Pool, layout: WantedLayout, { id, force }: Departure): void {
  const { name, k, m } = layout;
  const { slots, kind } = after;
  const active = after.active.length;
  const scope = kind === undefined ? '' : ` for the storage class ${name} (${kind})`;
  if (slots < k + m) {
    const left =
      slots === active
        ? counted(active, 'active node')
        : `${counted(slots, 'disk')} on ${counted(active, 'active node')}`;
    const advice = narrowerCodeAdvice(layout, slots, force);
    const choice = advice === undefined ? '' : `, or ${advice}`;
    throw invalidRequest(
      `${left} would be left${scope}; data + parity need ${k + m}. Add a node first${choice}. Then repeat the command`,
    );
  }
  const [now, then] = [before.nodeFailures({ k, m }), after.nodeFailures({ k, m })];
  if (then >= now || force) return;
  const command = name === STORAGE_CLASS_DEFAULT ? 'rs set' : 'class set';
  const remedy = `Add a node first, or choose a narrower code with "predastore ${command}"`;
  throw invalidRequest(
    `without node ${id}, nodes would hold several shards of an object${scope}, and the node failures tolerated would fall from ${now} to ${then}. ${remedy}, or accept that with "predastore node drain ${id} --force"`,
  );
}
