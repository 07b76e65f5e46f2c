// Decides from the nodes' own reports whether the cluster can take an erasure code, and whether re-encoding
// can proceed. The functions are pure. Each returns a sentence with cause and remedy, or undefined.

import type { Config } from '../../contracts/config/config.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { RingMember } from '../../contracts/records.ts';
import { sumOf } from '../../base/core/amounts.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { counted, nodeList } from '../health/phrases.ts';
import { isReady } from '../health/shard-state.ts';
import { classHasRoom, reportOfKind } from '../../storage/shards/class-room.ts';
import { shardSlots } from '../../storage/shards/placement.ts';
import { codeName, type Code } from './codes.ts';
import { hasSharedDomain } from './strict-placement.ts';

const GIB = 1024 ** 3;

const START_OR_REMOVE = 'Start every node, or remove a lost one with "predastore node remove ID --force".';

export interface ObservedNode {
  readonly id: NodeId;
  /** Absent: the node is not in the ring. It stores no new shards, but it serves reads. */
  readonly member: RingMember | undefined;
  /** Absent: the node does not answer. */
  readonly status: ReplyOf<'AdminStatus'> | undefined;
}

export interface Observation {
  readonly nodes: readonly ObservedNode[];
  readonly watermark: Config['watermark'];
  /** Why some node could not read re-encoded objects. */
  readonly missingSupport?: string | undefined;
  /** The members of the ring of one kind of disk. */
  readonly membersOf: (diskKind: DiskKind) => ReadonlyMap<NodeId, RingMember> | undefined;
  /** The nodes are described as if they had only disks of this kind. */
  readonly diskKind?: DiskKind;
}

/** The factor by which the stored shards will grow, or the bytes that will be added to them. */
export type Growth = number | { readonly addedBytes: number };

/** The cluster as a storage class on disks of this kind sees it. */
export function ofKind(observation: Observation, diskKind: DiskKind | undefined): Observation {
  if (diskKind === undefined) return observation;
  const members = observation.membersOf(diskKind);
  const nodes = observation.nodes.map(({ id, status }): ObservedNode => {
    const member = members?.get(id);
    if (status === undefined) return { id, member, status };
    const disks = (status.disks ?? []).filter(({ kind }) => kind === diskKind);
    const report = reportOfKind(status, diskKind);
    const space = report && {
      capacity_bytes: report.capacity_bytes,
      used_bytes: report.used_bytes,
      free_bytes: report.free_bytes,
      free_fraction: report.capacity_bytes === 0 ? 1 : report.free_bytes / report.capacity_bytes,
    };
    return { id, member, status: { ...status, disks, ...space } };
  });
  return { ...observation, nodes, diskKind };
}

/** The nodes that share the work. */
export function workersOf({ nodes }: Observation): readonly NodeId[] {
  return nodes.filter((node) => node.member !== undefined && isUp(node)).map(({ id }) => id);
}

/**
 * Whether moves between classes must yield to clients. A move uses the CPU of every node that holds one of
 * its shards, so the requests of all nodes count. Free space on the SSDs has priority over latency.
 */
export function mustYield({ nodes, watermark }: Observation): boolean {
  const isShortOfSsd = nodes
    .flatMap(({ status }) => status?.disks ?? [])
    .some(
      (disk) => disk.kind === 'ssd' && disk.free_bytes < disk.capacity_bytes * watermark.nearFullFraction,
    );
  return !isShortOfSsd && nodes.some(({ status }) => status?.serves_small_requests === true);
}

/** Why `rs set` must refuse the code. */
export function refusalOf(observation: Observation, code: Code, growth: Growth): string | undefined {
  const { nodes } = observation;
  const width = code.k + code.m;
  const slots = slotsIn(nodes);
  if (slots < width) {
    const cause = `RS ${codeName(code)} needs ${width} ${placesOf(observation)}, but the cluster has ${slots} active`;
    return `${cause}. Add machines or disks, or choose a code with at most ${counted(slots, 'shard')}.`;
  }
  const down = nodes.filter((node) => node.member !== undefined && !isUp(node)).map(({ id }) => id);
  if (down.length > 0) return `No ready answer came from ${nodeList(down)}. ${START_OR_REMOVE}`;
  return observation.missingSupport ?? missingRoom(observation, code, growth);
}

/** Why no blob should be re-encoded right now. */
export function obstacleOf(observation: Observation, code: Code): string | undefined {
  const up = observation.nodes.filter(isUp);
  const width = code.k + code.m;
  const slots = slotsIn(up);
  if (slots < width)
    return `RS ${codeName(code)} needs ${width} ${placesOf(observation)}, but only ${slots} can take shards now. Start the others, or add more.`;
  const needed = neededNodesDown(observation.nodes, width);
  if (needed.length > 0)
    return `The new shards cannot be spread safely without ${nodeList(needed)}. ${START_OR_REMOVE}`;
  const reserve = reserveOf(observation);
  const full = up.filter((node) => isActive(node) && (node.status?.free_fraction ?? 1) < reserve);
  if (full.length === 0 && hasDiskForEachShard(observation, code)) return observation.missingSupport;
  const place =
    full.length === 0
      ? `too many ${placesOf(observation)}`
      : `${disksOf(observation)}${nodeList(full.map(({ id }) => id))}`;
  return `Less than ${percent(reserve)} is free on ${place}. Re-encoding continues when the old shards have been reclaimed, or when space is added.`;
}

/** A node can have room on a kind of disk, and yet too few such disks with room for its shards of a blob. */
function hasDiskForEachShard(observation: Observation, { k, m }: Code): boolean {
  const { nodes, diskKind } = observation;
  if (diskKind === undefined) return true;
  const members = nodes.flatMap(({ member }) => member ?? []);
  const reportOf = (node: NodeId) => nodes.find(({ id }) => id === node)?.status?.disks;
  return classHasRoom({ k, m, diskKind }, members, reportOf, reserveOf(observation));
}

/**
 * The active nodes that are down, unless others can take their shards. Further disks of a machine cannot
 * (shards/placement.ts), nor can any node if failure domains are shared (strict-placement.ts).
 */
function neededNodesDown(nodes: readonly ObservedNode[], width: number): readonly NodeId[] {
  const active = nodes.filter(isActive);
  const members = active.flatMap(({ member }) => member ?? []);
  if (active.filter(isUp).length >= width && !hasSharedDomain(members)) return [];
  return active.filter((node) => !isUp(node)).map(({ id }) => id);
}

/**
 * Each node gets its share of the shards by weight, within two limits: a blob puts at most one shard on each
 * disk, and a code that is as wide as the cluster puts one on every node.
 */
function missingRoom(observation: Observation, code: Code, growth: Growth): string | undefined {
  const { nodes } = observation;
  const active = nodes.filter(isActive);
  const totalBytes = grown(
    sumOf(nodes, ({ status }) => status?.used_bytes ?? 0),
    growth,
  );
  const shares = sharesOf(active, code.k + code.m);
  const reserve = reserveOf(observation);
  for (const { id, status } of active) {
    const { capacity_bytes: capacity, used_bytes: used = 0, free_bytes: free = 0 } = status ?? {};
    if (capacity === undefined)
      return `Node ${id} does not report its disk space. Check it with predastore status.`;
    const neededBytes = totalBytes * (shares.get(id) ?? 0) - used;
    const availableBytes = Math.max(0, free - capacity * reserve);
    if (neededBytes <= availableBytes) continue;
    const cause = `RS ${codeName(code)} needs about ${gib(neededBytes)} more on ${disksOf(observation)}node ${id}, which has ${gib(availableBytes)} above its reserve of ${percent(reserve)}`;
    return `${cause}. Add disks, delete objects, or choose a code with less overhead.`;
  }
  return undefined;
}

function grown(bytes: number, growth: Growth): number {
  if (typeof growth === 'number') return growth * bytes;
  return growth.addedBytes > 0 ? bytes + growth.addedBytes : 0;
}

/** The fraction of all shards that each node holds. */
function sharesOf(active: readonly ObservedNode[], width: number): ReadonlyMap<NodeId, number> {
  const isSpread = active.length >= width;
  const limitOf = (node: ObservedNode): number => (isSpread ? 1 : slotsIn([node])) / width;
  const weightOf = (node: ObservedNode): number => (isSpread ? (node.member?.weight ?? 1) : 1);
  const shares = new Map<NodeId, number>();
  let left = 1;
  let weights = active.reduce((sum, node) => sum + weightOf(node), 0);
  // The nodes that reach their limit first pass their surplus on to the others.
  for (const node of [...active].sort((a, b) => limitOf(a) / weightOf(a) - limitOf(b) / weightOf(b))) {
    const share = Math.min(limitOf(node), (left * weightOf(node)) / weights);
    shares.set(node.id, share);
    left -= share;
    weights -= weightOf(node);
  }
  return shares;
}

/** The free fraction that re-encoding leaves to clients: halfway between the two watermarks. */
function reserveOf({ watermark }: Observation): number {
  return (watermark.fullFraction + watermark.nearFullFraction) / 2;
}

/** A disk counts only if its node reports it as active and the ring lets placement use it. */
function slotsIn(nodes: readonly ObservedNode[]): number {
  return nodes.reduce((sum, { member, status }) => {
    const disks = status?.disks?.filter(({ state }) => state === 'active').length ?? Infinity;
    return sum + Math.min(disks, shardSlots(member === undefined ? [] : [member]));
  }, 0);
}

function isUp({ status }: ObservedNode): boolean {
  return status !== undefined && isReady(status);
}

function isActive({ member }: ObservedNode): boolean {
  return member?.state === 'active';
}

function placesOf({ diskKind }: Observation): string {
  return diskKind === undefined ? 'machines or disks' : `disks of the kind ${diskKind}`;
}

function disksOf({ diskKind }: Observation): string {
  return diskKind === undefined ? '' : `the ${diskKind} disks of `;
}

function gib(bytes: number): string {
  return `${(bytes / GIB).toFixed(2)} GiB`;
}

function percent(fraction: number): string {
  return `${Math.round(fraction * 100)} %`;
}
