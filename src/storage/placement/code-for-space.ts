// Decides which erasure code suits the machines and disks of a cluster whose operator has chosen none. The
// task that sets the code, the commands that add space, and the verdict all ask here. The functions are pure.
//
// Invariants:
//   1. The code only goes from 1+0 to 1+1 or 2+1, and from 1+1 to 2+1.
//   2. It changes only while every node reports an automatic code, so never during an upgrade or an outage.

import { sumOf } from '../../base/core/amounts.ts';
import type { BlobLayout } from './blob-layout.ts';
import { bytesOf, ProtectedSpace, type NodeSpace } from './protected-space.ts';
import { activeDisksOf, spacesOf, type ReportingNode, type SpaceReport } from './reported-space.ts';

const MIRROR: BlobLayout = { k: 1, m: 1 };
const THREE_MACHINES: BlobLayout = { k: 2, m: 1 };
/** Parity needs the operator's consent if the store would be fuller than this, … */
const FILL_MAX = 2 / 3;
/** … or if a smaller share of the space would hold objects, as in a mirror of one disk and half a disk. */
const USABLE_SHARE_MIN = 1 / 3;
/** In a fuller store, re-encoding would reach its reserve and stop. */
const ACCEPTED_FILL_MAX = 0.85;

/** A member of the ring. */
export interface StoringNode<Report extends SpaceReport = SpaceReport> extends ReportingNode<Report> {
  readonly host: string;
  readonly isDraining: boolean;
}

/** A file system that is about to be added. Only a new node has a host or a domain. */
export interface AddedSpace extends Pick<StoringNode, 'id' | 'domain'> {
  readonly host?: string;
  readonly bytes: number;
}

/** What parity would mean for a store that has none. Bytes are those of objects. */
export interface ParityOutlook {
  readonly code: BlobLayout;
  readonly storedBytes: number;
  readonly bytesWithParity: number;
  readonly bytesWithoutParity: number;
  /** `nearly-full` and `unequal` need the operator's consent. With `too-full`, that does not help. */
  readonly obstacle: 'too-full' | 'nearly-full' | 'unequal' | undefined;
}

/** The bytes of objects that a mirror holds, and those that fit into it before and after a join. */
interface Shrinkage {
  readonly storedBytes: number;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
}

/** The code that the cluster is about to get. `undecided`: it has no parity, and the operator must choose. */
export function nextCodeOf(nodes: readonly StoringNode[]): BlobLayout | 'undecided' | undefined {
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  const choices = statuses.map(({ code_choice: choice }) => choice);
  if (statuses.length < nodes.length || choices.includes('operator') || !choices.some(Boolean))
    return undefined;
  const mayChange = choices.every((choice) => choice === 'automatic' || choice === 'parity');
  if (statuses.some(({ parity_shards: parity }) => parity !== 0))
    return mayChange ? widerCodeOf(nodes) : undefined;
  if (!isSpread(nodes)) return undefined;
  const { code, obstacle } = parityOutlookOf(nodes);
  const isAccepted = obstacle === undefined || (obstacle !== 'too-full' && choices.includes('parity'));
  return mayChange && isAccepted ? code : 'undecided';
}

function widerCodeOf(nodes: readonly StoringNode[]): BlobLayout | undefined {
  const isMirror = nodes.every(({ status }) => status?.data_shards === MIRROR.k);
  // Every write with 2+1 needs room on three machines, so a full one first passes shards on.
  return isMirror && !nodes.some(isNearlyFull) && bestCodeOf(nodes) !== MIRROR ? THREE_MACHINES : undefined;
}

/** Whether new shards go to several machines or file systems. Directories on one of them fail together. */
export function isSpread(nodes: readonly StoringNode[]): boolean {
  const takers = takersAmong(nodes);
  const disks = takers.flatMap(({ status }) => activeDisksOf(status, undefined) ?? []);
  const fileSystems = new Set(disks.flatMap(({ file_system: name }) => name ?? []));
  return new Set(takers.map(({ host }) => host)).size > 1 || fileSystems.size > 1;
}

/** Every node must have a status. */
export function parityOutlookOf(nodes: readonly StoringNode[], added?: AddedSpace): ParityOutlook {
  const spaces = spacesWith(nodes, added);
  const code = bestCodeOf(nodes, added);
  const storedBytes = shardBytesOf(nodes);
  const unchanged = nodes.filter(({ id }) => id !== added?.id);
  const [bytesWithParity, bytesWithoutParity] = [objectBytesOf(spaces, code), sumOf(spaces, bytesOf)];
  const obstacleOf = (): ParityOutlook['obstacle'] => {
    const isStuck = storedBytes > 0 && unchanged.some(stopsReencoding);
    if (storedBytes > ACCEPTED_FILL_MAX * bytesWithParity || isStuck) return 'too-full';
    if (bytesWithParity < USABLE_SHARE_MIN * bytesWithoutParity) return 'unequal';
    return storedBytes > FILL_MAX * bytesWithParity || unchanged.some(isNearlyFull)
      ? 'nearly-full'
      : undefined;
  };
  return { code, storedBytes, bytesWithParity, bytesWithoutParity, obstacle: obstacleOf() };
}

/**
 * With a second machine, a mirror keeps one copy on each, so the smaller machine limits it. Undefined unless
 * that takes most of its space, or leaves it little room. Every node must have a status.
 */
export function shrinkageOf(nodes: readonly StoringNode[], added: AddedSpace): Shrinkage | undefined {
  const bytesBefore = objectBytesOf(spacesWith(nodes, undefined), MIRROR);
  const bytesAfter = objectBytesOf(spacesWith(nodes, added), MIRROR);
  const storedBytes = shardBytesOf(nodes) / (MIRROR.k + MIRROR.m);
  const isCostly = bytesAfter < bytesBefore / 2 || storedBytes > FILL_MAX * bytesAfter;
  return bytesAfter < bytesBefore && isCostly ? { storedBytes, bytesBefore, bytesAfter } : undefined;
}

function shardBytesOf(nodes: readonly StoringNode[]): number {
  const disks = nodes.flatMap(({ status }) => status?.disks ?? []);
  return sumOf(disks, (disk) => disk.live_bytes ?? disk.used_bytes);
}

/** One machine keeps 1+1 with any number of disks, so that it can rebuild a failed disk on the others. */
function bestCodeOf(nodes: readonly StoringNode[], added?: AddedSpace): BlobLayout {
  const places = [...takersAmong(nodes), ...(added?.host === undefined ? [] : [added])];
  const hosts = new Set(places.map(({ host }) => host)).size;
  // A mirror survives the loss of one of two failure domains, and 2+1 does not.
  if (hosts < 3 || new Set(places.map(({ host, domain }) => domain ?? host)).size === 2) return MIRROR;
  const spaces = spacesWith(nodes, added);
  return objectBytesOf(spaces, THREE_MACHINES) > objectBytesOf(spaces, MIRROR) ? THREE_MACHINES : MIRROR;
}

function spacesWith(nodes: readonly StoringNode[], added: AddedSpace | undefined): readonly NodeSpace[] {
  const spaces = spacesOf(takersAmong(nodes), { measure: 'size', kind: undefined, width: 1 });
  if (added === undefined) return spaces;
  const { id, domain, bytes } = added;
  const before = spaces.find((one) => one.id === id) ?? { id, domain, fileSystems: [] };
  const grown = { ...before, fileSystems: [...before.fileSystems, { disks: 1, bytes }] };
  return [...spaces.filter((one) => one.id !== id), grown];
}

function objectBytesOf(spaces: readonly NodeSpace[], { k, m }: BlobLayout): number {
  return k * new ProtectedSpace(spaces, k + m).depthBytes;
}

function takersAmong(nodes: readonly StoringNode[]): readonly StoringNode[] {
  return nodes.filter(({ isDraining }) => !isDraining);
}

function isNearlyFull({ status, isDraining }: StoringNode): boolean {
  const disks = activeDisksOf(status, undefined) ?? [];
  return !isDraining && sumOf(disks, (disk) => disk.free_bytes - (disk.near_full_bytes ?? 0)) < 0;
}

/**
 * Re-encoding waits while a node is nearer to full than to nearly full. Under an automatic code, no shard
 * without parity would leave that node either, so the wait would never end.
 */
function stopsReencoding({ status, isDraining }: StoringNode): boolean {
  const disks = activeDisksOf(status, undefined) ?? [];
  const room = sumOf(disks, (disk) => disk.room_bytes ?? 0);
  return !isDraining && room < sumOf(disks, (disk) => (disk.near_full_bytes ?? 0) - disk.free_bytes);
}
