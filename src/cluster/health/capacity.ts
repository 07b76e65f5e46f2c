// Sums the disk space that the nodes report, and says how many bytes of objects fit with their full parity.

import { sumOf } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { bytesOf, disksOf, ProtectedSpace } from '../../storage/placement/protected-space.ts';
import { activeDisksOf, nodesByFileSystem, spacesOf } from '../../storage/placement/reported-space.ts';
import type { ReportingNode, SpaceQuestion } from '../../storage/placement/reported-space.ts';
import { nodeId } from '../../base/core/ids.ts';
import type { NodeObservation } from './shard-state.ts';

type Membership = ReplyOf<'AdminMembership'>;
type Capacity = NonNullable<ReplyOf<'AdminHealth'>['capacity']>;

/** Disks of one size differ by less, for example because one of them also holds the metadata. */
const UNUSABLE_FRACTION_MIN = 0.1;

/** Of the nodes that may hold shards, on disks of one kind or on all. Undefined if none reports. */
export function capacityOf(
  holders: readonly NodeObservation[],
  membership: Membership | undefined,
  kind?: string,
): Capacity | undefined {
  const reporting = holders.flatMap(({ status }) => (status?.capacity_bytes === undefined ? [] : status));
  const [first] = reporting;
  if (first === undefined) return undefined;
  const { data_shards: data = 1, parity_shards: parity = 0 } = first;
  const nodes = takersOf(holders, membership);
  const objectBytes = (measure: SpaceQuestion['measure'], k: number): number =>
    Math.floor(k * depthOf(nodes, { measure, kind, width: k + parity }));
  const hasFullCopies = reporting.some(({ full_copy_buckets: buckets = 0 }) => buckets > 0);
  const unusable = unusableBytes(nodes, { measure: 'size', kind, width: data + parity });
  return {
    raw_bytes: sumOf(reporting, ({ capacity_bytes: bytes = 0 }) => bytes),
    usable_bytes: objectBytes('size', data),
    ...(hasFullCopies && { usable_full_copy_bytes: objectBytes('size', 1) }),
    ...(unusable > 0 && { unusable_bytes: unusable }),
    used_bytes: sumOf(reporting, ({ used_bytes: bytes = 0 }) => bytes),
    free_bytes: sumOf(reporting, ({ free_bytes: bytes = 0 }) => bytes),
    ...(reporting.every(({ room_bytes: bytes }) => bytes !== undefined) && {
      available_bytes: objectBytes('room', data),
    }),
    nodes_reporting: reporting.length,
  };
}

/** The space of all disks, with the bytes of objects that fit on some of them. */
export function withObjectBytesOf(all: Capacity, some: Capacity | undefined): Capacity {
  const { raw_bytes, used_bytes, free_bytes, nodes_reporting } = all;
  return { usable_bytes: 0, ...some, raw_bytes, used_bytes, free_bytes, nodes_reporting };
}

/** The nodes that take new shards. */
export function takersOf(
  holders: readonly NodeObservation[],
  membership: Membership | undefined,
): readonly ReportingNode[] {
  return holders.flatMap(({ id, status }) => {
    const { state, domain, disks } = membership?.nodes.find(({ node }) => node === id) ?? {};
    if (state === 'draining') return [];
    return { id: nodeId(id), status, disks, domain: domain === '' ? undefined : domain };
  });
}

/** A disk that has failed may no longer report its kind. */
export function hasBrokenDisk(
  { status }: Pick<NodeObservation, 'status'>,
  kind: string | undefined,
): boolean {
  const broken = status?.disks?.filter(({ state }) => state === 'failed' || state === 'read-only') ?? [];
  return broken.some((disk) => kind === undefined || (disk.kind ?? kind) === kind);
}

/** A silent node or a broken disk keeps its place in every blob, but its space is not counted. */
function depthOf(nodes: readonly ReportingNode[], question: SpaceQuestion): number {
  const { width, kind } = question;
  const broken = nodes.filter((node) => hasBrokenDisk(node, kind));
  const isOut = (node: ReportingNode): boolean =>
    broken.includes(node) && activeDisksOf(node.status, kind)?.length === 0;
  const all = spacesOf(
    nodes.map((node) => (isOut(node) ? { ...node, status: undefined } : node)),
    question,
  );
  const known = all.filter((node) => bytesOf(node) < Infinity);
  const placed = broken.length === 0 ? width : Math.min(width, sumOf(all, disksOf));
  const depthBytes = new ProtectedSpace(all, placed).depthBytes * (placed / width);
  if (known.length === all.length) return depthBytes;
  const shards = Math.min(width, sumOf(known, disksOf), known.length * Math.ceil(width / all.length));
  return Math.min(depthBytes, (new ProtectedSpace(known, shards).depthBytes * shards) / width);
}

/** 0 if it is little, or unknown: a node is silent, a disk is broken, or nodes share a file system. */
function unusableBytes(nodes: readonly ReportingNode[], question: SpaceQuestion): number {
  if (nodes.some((node) => hasBrokenDisk(node, question.kind))) return 0;
  if ([...nodesByFileSystem(nodes, question.kind).values()].some((count) => count > 1)) return 0;
  const total = sumOf(spacesOf(nodes, question), bytesOf);
  const unusable = total - question.width * depthOf(nodes, question);
  return unusable > UNUSABLE_FRACTION_MIN * total ? unusable : 0;
}
