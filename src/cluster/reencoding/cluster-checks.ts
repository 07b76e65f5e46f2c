// Decides from the nodes' own reports whether the cluster can take an erasure code, and whether re-encoding
// can proceed. The functions are pure. Each returns a sentence with cause and remedy, or undefined.

import { GIB } from '../../base/core/limits.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { counted, nodeList, WIDENING_WAITS } from '../health/phrases.ts';
import { isReady } from '../health/shard-state.ts';
import { PoolSpace, reserveAt, type Reports, type Reserve } from '../../storage/placement/pool-space.ts';
import { codeName, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { isWeaker } from '../../storage/placement/blob-tolerance.ts';
import { byDomainTurn, failuresTolerated, withRepeats } from '../../storage/placement/spread.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import { ProtectedSpace } from '../../storage/placement/protected-space.ts';
import { narrowerCodeAdvice, type NamedLayout } from '../layout/narrower-code.ts';

const START_OR_REMOVE = 'Start every node, or remove a lost one with "predastore node remove ID --force".';

export interface Observation {
  readonly ring: PlacementRing;
  /** A node that is not in the ring stores no new shards, but it serves reads. */
  readonly reports: Reports;
  readonly watermark: Config['watermark'];
}

/** The factor by which the stored shards will grow, or the bytes that will be added to them. */
export type Growth = number | { readonly addedBytes: number };

/** The observed space for a layout. By default, that of all disks. */
export function spaceFor({ ring, reports }: Observation, layout?: BlobLayout): PoolSpace {
  return new PoolSpace(ring.poolOf(layout), reports);
}

/** The nodes that share the work. */
export function workersOf({ ring, reports }: Observation): readonly NodeId[] {
  return [...reports.keys()].filter((node) => ring.members.has(node) && isUp(reports, node));
}

/** Free space on the SSDs has priority over latency, so moves between classes then ignore clients. */
export function isShortOfSsd(observation: Observation): boolean {
  return spaceFor(observation).isShortOfSsd(reserveAt('nearFull', observation.watermark));
}

/** The members of the layout's pool that gave no ready answer. */
export function silentNodesOf({ ring, reports }: Observation, layout?: BlobLayout): readonly NodeId[] {
  return [...reports.keys()].filter((node) => ring.poolOf(layout).members.has(node) && !isUp(reports, node));
}

/**
 * Why `rs set` or `class` must refuse the layout. With `force`, it is enough that the running nodes can hold
 * it, because a lost node cannot be removed until the code fits the others.
 */
export function refusalOf(
  observation: Observation,
  layout: NamedLayout,
  growth: Growth,
  force = false,
): string | undefined {
  const all = spaceFor(observation, layout);
  const width = layout.k + layout.m;
  const slots = all.slotsOn(all.nodes);
  if (slots < width) {
    const cause = `RS ${codeName(layout)} needs ${width} ${placesOf(all)}, but the cluster has ${slots} active`;
    return `${cause}. Add machines or disks, or choose a code with at most ${counted(slots, 'shard')}.`;
  }
  const silent = silentNodesOf(observation, layout);
  const reports = new Map([...observation.reports].filter(([node]) => !silent.includes(node)));
  const running = new PoolSpace(all.pool.without(silent), reports);
  const left = running.slotsOn(running.nodes);
  const silence = `No ready answer came from ${nodeList(silent)}`;
  if (silent.length > 0 && !force) return `${silence}. ${START_OR_REMOVE}`;
  if (left < width) {
    const advice = narrowerCodeAdvice(layout, left, force);
    const cause = `RS ${codeName(layout)} needs ${width} ${placesOf(all)}, and the running nodes have ${left}`;
    return `${silence}. ${cause}. Start every node${advice === undefined ? '' : `, or ${advice}`}.`;
  }
  return missingRoom(running, layout, growth, reserveOf(observation));
}

/** Why no blob should be re-encoded to the layout right now. */
export function obstacleOf(
  observation: Observation,
  layout: BlobLayout,
  needsRoom = true,
): string | undefined {
  const obstacle = missingNodes(observation, layout);
  return obstacle ?? (needsRoom ? shortageOf(observation, layout, reserveOf(observation)) : undefined);
}

/**
 * The same if only narrowed blobs are left. They may be what has filled the disks, and widening frees space,
 * so it leaves only the last room to clients.
 */
export function obstacleToWidening(observation: Observation, layout: BlobLayout): string | undefined {
  const obstacle = missingNodes(observation, layout);
  if (obstacle !== undefined)
    return silentNodesOf(observation, layout).length > 0 ? WIDENING_WAITS : obstacle;
  return shortageOf(observation, layout, reserveAt('full', observation.watermark));
}

/** Why blobs must not get the wider code unless an operator has asked for it. */
export function riskOfWidening({ ring }: Observation, from: BlobLayout, to: BlobLayout): string | undefined {
  const pool = ring.poolOf(to);
  const toleranceOf = (layout: BlobLayout): readonly number[] => {
    const width = layout.k + layout.m;
    const nodes = withRepeats(byDomainTurn(pool.active), width, pool.members).slice(0, width);
    return [
      pool.nodeFailures(layout),
      failuresTolerated(
        nodes.map((node) => pool.domainOf(node)),
        layout.m,
      ),
    ];
  };
  if (!isWeaker(toleranceOf(to), toleranceOf(from))) return undefined;
  return `Objects with RS ${codeName(from)} would survive fewer failures of machines or failure domains with RS ${codeName(to)}. Add machines, or accept that with "predastore rs set ${codeName(to)}".`;
}

function missingNodes(observation: Observation, layout: BlobLayout): string | undefined {
  const space = spaceFor(observation, layout);
  const up = space.nodes.filter((node) => isUp(observation.reports, node));
  const down = space.nodes.filter((node) => !up.includes(node));
  const width = layout.k + layout.m;
  const slots = space.slotsOn(up);
  if (slots < width)
    return `RS ${codeName(layout)} needs ${width} ${placesOf(space)}, but only ${slots} can take shards now. Start the others, add more, or choose a narrower code.`;
  // Further disks of a machine cannot stand in for a node, nor can any node if failure domains are shared.
  if (down.length > 0 && (up.length < width || space.pool.hasSharedDomain))
    return `The new shards cannot be spread safely without ${nodeList(down)}. ${START_OR_REMOVE}`;
  return undefined;
}

function shortageOf(observation: Observation, layout: BlobLayout, reserve: Reserve): string | undefined {
  const space = spaceFor(observation, layout);
  const up = space.nodes.filter((node) => isUp(observation.reports, node));
  const full = up.filter((node) => space.isBelowReserve(node, reserve));
  // A node can have room, and yet too few disks with room for its shards of a blob.
  if (full.length === 0 && space.takesBlob(layout, reserve)) return undefined;
  const place = full.length === 0 ? `too many ${placesOf(space)}` : `${disksOf(space)}${nodeList(full)}`;
  const fraction = Math.max(...(full.length === 0 ? up : full).map((node) => space.reserveOn(node, reserve)));
  return `Less than ${percent(fraction)} is free on ${place}. Re-encoding continues when the old shards have been reclaimed, or when space is added.`;
}

function missingRoom(
  space: PoolSpace,
  layout: BlobLayout,
  growth: Growth,
  reserve: Reserve,
): string | undefined {
  const { node, bytes } = space.shortfall(layout, grown(space.usedBytes, growth), reserve) ?? {};
  if (node === undefined) return missingProtectedRoom(space, layout, grown(space.bytesOfOnlyClass, growth));
  if (bytes === undefined)
    return `Node ${node} does not report its disk space. Check its version and disks with "predastore status --verbose".`;
  const cause = `RS ${codeName(layout)} needs about ${gib(bytes.needed)} more on ${disksOf(space)}node ${node}, which has ${gib(bytes.available)} above its reserve of ${percent(space.reserveOn(node, reserve))}`;
  return `${cause}. Add disks, delete objects, or choose a code with less overhead.`;
}

/** Every node may have room in sum, while one of its disks or a failure domain is too small. */
function missingProtectedRoom(space: PoolSpace, layout: BlobLayout, totalBytes: number): string | undefined {
  const width = layout.k + layout.m;
  const fitting = width * new ProtectedSpace(space.spaces('size', width), width).depthBytes;
  if (totalBytes <= fitting) return undefined;
  const cause = `RS ${codeName(layout)} needs about ${gib(totalBytes)}, but the smaller disks or failure domains leave room for ${gib(fitting)} of shards that are kept apart`;
  return `${cause}. Add disks, delete objects, or choose a code with less overhead.`;
}

function grown(bytes: number, growth: Growth): number {
  return typeof growth === 'number' ? growth * bytes : bytes + growth.addedBytes;
}

/** The free fraction that re-encoding leaves to clients: halfway between the two watermarks. */
function reserveOf({ watermark }: Observation): Reserve {
  const [full, nearFull] = [reserveAt('full', watermark), reserveAt('nearFull', watermark)];
  return (capacityBytes) => (full(capacityBytes) + nearFull(capacityBytes)) / 2;
}

function isUp(reports: Reports, node: NodeId): boolean {
  const status = reports.get(node);
  return status !== undefined && isReady(status);
}

function placesOf({ pool: { kind } }: PoolSpace): string {
  return kind === undefined ? 'machines or disks' : `disks of the kind ${kind}`;
}

function disksOf({ pool: { kind } }: PoolSpace): string {
  return kind === undefined ? '' : `the ${kind} disks of `;
}

function gib(bytes: number): string {
  return `${(bytes / GIB).toFixed(2)} GiB`;
}

function percent(fraction: number): string {
  return `${Math.round(fraction * 1000) / 10} %`;
}
