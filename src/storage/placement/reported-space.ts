// Reads from the status of the nodes which file systems they have for new shards, and the space of each.

import { sumOf } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { disksOf, type FileSystemSpace, type NodeSpace } from './protected-space.ts';

type Status = ReplyOf<'AdminStatus'>;
type ReportedDisk = NonNullable<Status['disks']>[number];

/** A node that is starting can report its disks, but has no whole status yet. */
export type SpaceReport = Partial<Status>;

export interface ReportingNode<Report extends SpaceReport = Status> extends Omit<NodeSpace, 'fileSystems'> {
  /** Undefined: it has not answered, and is assumed to have room. */
  readonly status: Report | undefined;
  /** Its disks in the ring, which count if the status lists none. */
  readonly disks?: number | undefined;
}

export interface SpaceQuestion {
  /** `room` is for further shards. `size` includes the shards that are stored. */
  readonly measure: 'room' | 'size';
  /** Undefined: disks of every kind. */
  readonly kind: string | undefined;
  /** K + M. */
  readonly width: number;
}

export function spacesOf(
  nodes: readonly ReportingNode<SpaceReport>[],
  question: SpaceQuestion,
): readonly NodeSpace[] {
  const { kind, width } = question;
  const sharers = nodesByFileSystem(nodes, kind);
  const listed = ({ status, disks = 1 }: ReportingNode<SpaceReport>): number =>
    status?.disks?.length ?? disks;
  // Where the code is wider than all disks, the only disk of a node takes any number of shards.
  const stacksShards = kind === undefined && sumOf(nodes, listed) < width;
  return nodes.flatMap((node) => {
    const { id, domain } = node;
    const found = fileSystemsOf(node, question, sharers);
    // A node without a working disk leaves the pool of a kind, but not that of all disks.
    if (disksOf({ fileSystems: found }) === 0)
      return kind === undefined ? { id, domain, fileSystems: [{ disks: 1, bytes: 0 }] } : [];
    const isStacked = stacksShards && listed(node) === 1;
    return {
      id,
      domain,
      fileSystems: isStacked ? found.map(({ bytes }) => ({ disks: width, bytes })) : found,
    };
  });
}

export function activeDisksOf(
  status: SpaceReport | undefined,
  kind: string | undefined,
): readonly ReportedDisk[] | undefined {
  return status?.disks?.filter(
    (disk) => disk.state === 'active' && (kind === undefined || disk.kind === kind),
  );
}

/** How many nodes use each file system. Several nodes of one machine may share one. */
export function nodesByFileSystem(
  nodes: readonly ReportingNode<SpaceReport>[],
  kind: string | undefined,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { status } of nodes)
    for (const name of new Set(activeDisksOf(status, kind)?.flatMap((disk) => disk.file_system ?? [])))
      counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

function fileSystemsOf(
  node: ReportingNode<SpaceReport>,
  question: SpaceQuestion,
  sharers: ReadonlyMap<string, number>,
): readonly FileSystemSpace[] {
  const disks = activeDisksOf(node.status, question.kind);
  if (disks?.every((disk) => disk.file_system !== undefined) !== true) return estimated(node, question);
  return [...new Set(disks.flatMap((disk) => disk.file_system ?? []))].map((name) => {
    const own = disks.filter((disk) => disk.file_system === name);
    const room = Math.floor((own[0]?.room_bytes ?? 0) / (sharers.get(name) ?? 1));
    const stored = sumOf(own, ({ used_bytes: used, dead_bytes: dead = 0 }) => used - dead);
    return { disks: own.length, bytes: question.measure === 'room' ? room : room + stored };
  });
}

/** A node of an earlier release does not say which disks share a file system, so its total is divided. */
function estimated(
  node: ReportingNode<SpaceReport>,
  { measure, kind }: SpaceQuestion,
): readonly FileSystemSpace[] {
  const ofKind = node.status?.storage_classes?.find(({ disk_kind: other }) => other === kind);
  const total = (ofKind ?? node.status)?.[measure === 'room' ? 'room_bytes' : 'capacity_bytes'] ?? Infinity;
  const disks = activeDisksOf(node.status, kind);
  if (disks === undefined) return [{ disks: ofKind?.active_disks ?? node.disks ?? 1, bytes: total }];
  const sizes = disks.map((disk) => (measure === 'room' ? disk.free_bytes : disk.capacity_bytes));
  const sum = sumOf(sizes, (size) => size);
  return sizes.map((size) => ({ disks: 1, bytes: sum > total ? Math.floor((size * total) / sum) : size }));
}
