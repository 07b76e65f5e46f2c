// Decides whether bytes fit into a pool, from what its nodes have reported. Writers, moves, drains and the
// health verdict share these rules. They differ in `reserve`, the free fraction that a disk keeps.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { fullBytesOf, watermarksOn, type Watermarks } from '../../base/platform/space-account.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { RingMember } from '../../contracts/records.ts';
import type { BlobLayout } from './blob-layout.ts';
import type { Pool } from './pool.ts';
import { takesBlob, type NodeSpace } from './protected-space.ts';
import { activeDisksOf, spacesOf, type SpaceQuestion } from './reported-space.ts';
import { slotsOf } from './spread.ts';

/** A disk refuses the shard that would take it past the watermark, so a full disk keeps a little room. */
const LAST_ROOM_FRACTION = 0.01;
const LAST_ROOM_BYTES_MAX = 1024 ** 3;
/** A node is much fuller than the others if its free fraction is below this share of their average. */
const FREE_SHARE_MIN = 0.5;

type Status = ReplyOf<'AdminStatus'>;
type Space = Pick<Status, 'capacity_bytes' | 'used_bytes' | 'free_bytes' | 'free_fraction'>;
type ReportedDisk = NonNullable<Status['disks']>[number];

/** The nodes that were asked, each with its status. Undefined: it has not answered. */
export type Reports = ReadonlyMap<NodeId, Status | undefined>;

export interface DiskRoom {
  /** Undefined: one of its own. */
  readonly fileSystem?: string | undefined;
  readonly hasRoom: boolean;
}

/** The disks of one node that a class uses. */
interface NodeRoom extends Omit<NodeSpace, 'fileSystems'> {
  readonly disks: readonly DiskRoom[];
}

interface Shortfall {
  readonly node: NodeId;
  /** Absent: the node does not report its space. */
  readonly bytes?: { readonly needed: number; readonly available: number };
}

/** The fraction that a disk of this size keeps free. */
export type Reserve = (capacityBytes: number) => number;

export function reserveAt(level: 'full' | 'nearFull', watermarks: Watermarks): Reserve {
  return (capacityBytes) => watermarksOn(capacityBytes, watermarks)[level];
}

/** The bytes that fit before only this fraction is free. */
function roomAbove(fraction: number, { free_bytes: free = 0, capacity_bytes: capacity = 0 }: Space): number {
  return Math.max(0, free - fullBytesOf(capacity, fraction));
}

/** What must become free before a disk has room, with the full watermark as `reserve`. */
export function shortfallBytes(
  { free_bytes: free = 0, capacity_bytes: capacity = 0 }: Space,
  reserve: Reserve,
): number {
  const lastRoom = Math.min(LAST_ROOM_FRACTION * capacity, LAST_ROOM_BYTES_MAX);
  return Math.max(0, Math.ceil(fullBytesOf(capacity, reserve(capacity)) + lastRoom - free));
}

/** Whether each of the `width` shards of a new blob finds a disk, without being spread worse. */
export function roomStateOf(width: number, nodes: readonly NodeRoom[]): 'ok' | 'full' | 'lacks-disks' {
  if (sumOf(nodes, ({ disks }) => disks.length) < width) return 'lacks-disks';
  const spaces = nodes.map(({ id, domain, disks }) => {
    const names = disks.map(({ fileSystem }, at) => fileSystem ?? at);
    const fileSystems = [...new Set(names)].map((name) => {
      const own = disks.filter((_, at) => names[at] === name);
      return { disks: own.length, bytes: own.filter(({ hasRoom }) => hasRoom).length };
    });
    return { id, domain, fileSystems };
  });
  return takesBlob(spaces, width, 1) ? 'ok' : 'full';
}

export class PoolSpace {
  readonly pool: Pool;
  readonly #reports: Reports;

  constructor(pool: Pool, reports: Reports) {
    this.pool = pool;
    this.#reports = reports;
  }

  /** The active members that were asked. */
  get nodes(): readonly NodeId[] {
    return [...this.#reports.keys()].filter((node) => this.pool.isActive(node));
  }

  get usedBytes(): number {
    return sumOf([...this.#reports.keys()], (node) => this.#spaceOf(node)?.used_bytes ?? 0);
  }

  /** The used bytes without the dead ones. 0 with storage classes, whose shards may keep other codes. */
  get bytesOfOnlyClass(): number {
    const hasClasses = [...this.#reports.values()].some((status) => status?.storage_classes !== undefined);
    if (hasClasses || this.pool.kind !== undefined) return 0;
    const disks = this.nodes.flatMap((node) => this.#activeDisksOf(node) ?? []);
    return this.usedBytes - sumOf(disks, ({ dead_bytes: dead = 0 }) => dead);
  }

  /** A disk counts only if its node reports it as active and the ring lets placement use it. */
  slotsOn(nodes: readonly NodeId[]): number {
    return sumOf(nodes, (node) =>
      Math.min(this.#activeDisksOf(node)?.length ?? Infinity, slotsOf(this.pool.members.get(node))),
    );
  }

  /** Whether every shard of a new blob would find a disk. A node without a report is assumed to have room. */
  takesBlob({ k, m }: BlobLayout, reserve: Reserve): boolean {
    const nodes = this.pool.active.map((member) => {
      const reported = this.#activeDisksOf(member.id)
        ?.map((disk) => ({ fileSystem: disk.file_system, hasRoom: shortfallBytes(disk, reserve) === 0 }))
        .sort((a, b) => Number(b.hasRoom) - Number(a.hasRoom));
      const diskAt = (at: number): DiskRoom => reported?.[at] ?? { hasRoom: reported === undefined };
      const disks = Array.from({ length: slotsOf(member) }, (_, at) => diskAt(at));
      return { id: member.id, domain: member.domain, disks };
    });
    return roomStateOf(k + m, nodes) === 'ok';
  }

  /** The file systems of the active members, for blobs of `width` shards. */
  spaces(measure: SpaceQuestion['measure'], width: number): readonly NodeSpace[] {
    const { active, kind } = this.pool;
    const nodes = active.map(({ id, domain, disks }) => ({
      id,
      domain,
      disks,
      status: this.#reports.get(id),
    }));
    return spacesOf(nodes, { measure, kind, width });
  }

  /** The bytes that a node can take, with the full watermark as `reserve`. Infinity without a report. */
  roomBytes(node: NodeId, reserve: Reserve): number {
    const status = this.#reports.get(node);
    if (status?.free_bytes === undefined) return Infinity;
    const disks = this.pool.kind === undefined ? undefined : this.#activeDisksOf(node);
    // Disks that share a file system each report all of it, so the room of the node limits their sum.
    const onDisks =
      disks === undefined ? Infinity : sumOf(disks, (disk) => roomAbove(reserve(disk.capacity_bytes), disk));
    return (
      this.#classReportOf(node)?.room_bytes ??
      Math.min(onDisks, roomAbove(this.reserveOn(node, reserve), status))
    );
  }

  /** The fraction that the disks of a node keep free together. */
  reserveOn(node: NodeId, reserve: Reserve): number {
    const sizes = this.#activeDisksOf(node)?.map((disk) => disk.capacity_bytes) ?? [];
    const total = sumOf(sizes, (size) => size);
    return total > 0
      ? sumOf(sizes, (size) => size * reserve(size)) / total
      : reserve(this.#spaceOf(node)?.capacity_bytes ?? 0);
  }

  isBelowReserve(node: NodeId, reserve: Reserve): boolean {
    return (this.#spaceOf(node)?.free_fraction ?? 1) < this.reserveOn(node, reserve);
  }

  /** Whether `count` disks of a node keep the reserve with one more shard. True without a report. */
  keepsReserve(node: NodeId, count: number, shardBytes: number, reserve: Reserve): boolean {
    const disks = this.#activeDisksOf(node);
    const takesShard = (disk: ReportedDisk): boolean =>
      roomAbove(reserve(disk.capacity_bytes), disk) >= shardBytes;
    return disks === undefined || disks.filter(takesShard).length >= count;
  }

  /** Whether an SSD that takes new shards has less than the reserve free. */
  isShortOfSsd(reserve: Reserve): boolean {
    return this.nodes
      .flatMap((node) => this.#activeDisksOf(node) ?? [])
      .some(
        (disk) => disk.kind === 'ssd' && disk.free_bytes < disk.capacity_bytes * reserve(disk.capacity_bytes),
      );
  }

  /** The nodes that are below the reserve, or much fuller than the others. */
  crowdedNodes(reserve: Reserve): ReadonlySet<NodeId> {
    const reports = [...this.#reports.keys()].flatMap((node) => {
      const hasDisks = this.pool.kind === undefined || (this.#classReportOf(node)?.capacity_bytes ?? 0) > 0;
      const free = hasDisks ? this.#spaceOf(node)?.free_fraction : undefined;
      return free === undefined ? [] : { node, free };
    });
    const total = sumOf(reports, ({ free }) => free);
    const others = Math.max(1, reports.length - 1);
    const crowded = reports.filter(
      ({ node, free }) =>
        free < Math.max(this.reserveOn(node, reserve), (FREE_SHARE_MIN * (total - free)) / others),
    );
    return new Set(crowded.map(({ node }) => node));
  }

  /** The first node that could not hold its share, if the pool held `totalBytes` of shards in this layout. */
  shortfall({ k, m }: BlobLayout, totalBytes: number, reserve: Reserve): Shortfall | undefined {
    const shares = this.#sharesOf(k + m);
    for (const node of this.nodes) {
      const space = this.#spaceOf(node);
      if (space?.capacity_bytes === undefined) return { node };
      const needed = totalBytes * (shares.get(node) ?? 0) - (space.used_bytes ?? 0);
      const available = roomAbove(this.reserveOn(node, reserve), space);
      if (needed > available) return { node, bytes: { needed, available } };
    }
    return undefined;
  }

  /**
   * The fraction of all shards that each node holds. It follows the weights, within two limits: a blob puts
   * at most one shard on each disk, and a code that is as wide as the pool puts one on every node.
   */
  #sharesOf(width: number): ReadonlyMap<NodeId, number> {
    const active = this.nodes.flatMap((node) => this.pool.members.get(node) ?? []);
    const isSpread = active.length >= width;
    const limitOf = ({ id }: RingMember): number => (isSpread ? 1 : this.slotsOn([id])) / width;
    const weightOf = ({ weight }: RingMember): number => (isSpread ? weight : 1);
    const shares = new Map<NodeId, number>();
    let left = 1;
    let weights = sumOf(active, weightOf);
    // The nodes that reach their limit first pass their surplus on to the others.
    for (const node of active.sort((a, b) => limitOf(a) / weightOf(a) - limitOf(b) / weightOf(b))) {
      const share = Math.min(limitOf(node), (left * weightOf(node)) / weights);
      shares.set(node.id, share);
      left -= share;
      weights -= weightOf(node);
    }
    return shares;
  }

  /** A node reports the space of a kind only while a class names it. Otherwise all its space counts. */
  #spaceOf(node: NodeId): Space | undefined {
    const report = this.pool.kind === undefined ? undefined : this.#classReportOf(node);
    if (report === undefined) return this.#reports.get(node);
    const { capacity_bytes: capacity, free_bytes: free } = report;
    return { free_fraction: capacity === 0 ? 1 : free / capacity, ...report };
  }

  #classReportOf(node: NodeId): NonNullable<Status['storage_classes']>[number] | undefined {
    return this.#reports.get(node)?.storage_classes?.find(({ disk_kind: kind }) => kind === this.pool.kind);
  }

  #activeDisksOf(node: NodeId): readonly ReportedDisk[] | undefined {
    return activeDisksOf(this.#reports.get(node), this.pool.kind);
  }
}
