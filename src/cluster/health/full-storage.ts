// Says where the cluster lacks space for new objects, and how to make some. Storage classes report their own
// disks (class-health.ts).

import { bytesText, sumOf } from '../../base/core/amounts.ts';
import { METADATA_LOW_FRACTION } from '../../base/core/limits.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { activeDisksOf, type ReportingNode } from '../../storage/placement/reported-space.ts';
import { stateOfDisks } from './class-health.ts';
import { disksOf, recoveringDisks, returningBytes, roomAdvice } from './deleted-space.ts';
import { declareFindings, detected, type Detection } from './findings.ts';
import { counted, nodeList } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

type Status = NonNullable<NodeObservation['status']>;

const TRUNCATE = 'Start the nodes that are down, so that the cluster can truncate the stream';
const IF_LOST =
  'If a node is permanently lost, run "predastore node retire ID --force", or join another machine with "predastore token add".';
const METADATA_REMEDIES: Readonly<Record<string, string>> = {
  disk: 'Free space on the disks that hold the metadata.',
  server: `${TRUNCATE}, or raise the file store limit of the NATS servers ([nats] max_file_store_bytes) and restart them. ${IF_LOST}`,
  memory: `${TRUNCATE}, or add memory to the smallest metadata member. ${IF_LOST}`,
  account: `${TRUNCATE}, or raise the storage limit of its NATS account. ${IF_LOST}`,
  stream: `${TRUNCATE}, or raise the size limit of the stream. ${IF_LOST}`,
};
const ADD_DISK = 'For more room, add a disk with "predastore disk add PATH --node ID".';
/** For a disk whose status has no watermark. */
const FREE_FRACTION_MIN = 0.15;

const finding = declareFindings({
  'metadata-full': {
    severity: 'critical',
    meaning: 'The metadata storage is full.',
    remedy: `Start the nodes that are down, and check the free space and the storage limits of the NATS servers. ${IF_LOST}`,
    check: 'disks',
  },
  'storage-full': {
    severity: 'critical',
    meaning: 'Too few disks have room for a new object.',
    remedy: ADD_DISK,
    check: 'disks',
  },
  'repair-lacks-room': {
    severity: 'critical',
    meaning: 'A node has no room for shards of stored objects.',
    remedy:
      'Free space on it or add a disk with "predastore disk add PATH --node ID", then run "predastore tasks start repair".',
    check: 'disks',
  },
  'metadata-nearly-full': {
    severity: 'warning',
    meaning: 'The metadata storage is nearly full.',
    remedy: 'Start the nodes that are down, free space on its disk, or raise the limit of its NATS server.',
    check: 'disks',
  },
  'disk-nearly-full': {
    severity: 'warning',
    meaning: 'A disk has less free space than its watermark.',
    remedy: `Delete objects or other files. ${ADD_DISK}`,
    check: 'disks',
  },
  'space-unusable': {
    severity: 'advice',
    meaning: 'Disks, nodes or failure domains differ too much in size.',
    remedy: 'Add space beside the smaller ones.',
    check: 'disks',
  },
});

/** `holders` are the nodes that take new shards. */
export function fullStorageFaultsOf(
  nodes: readonly NodeObservation[],
  holders: readonly ReportingNode[],
): readonly Detection[] {
  // A full disk also stops the metadata on it, and only its own finding says what has filled it.
  return [...fullDiskFaultsOf(holders), ...fullMetadataFaultsOf(nodes)];
}

function fullMetadataFaultsOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  const limits = new Set(nodes.flatMap(({ status }) => (status && reachedLimitOf(status)) ?? []));
  if (limits.size > 1) limits.delete('unknown');
  const text = 'The metadata storage is full, so new objects and buckets are refused (507).';
  const full = finding('metadata-full', [], text);
  return [...limits].map((limit) => ({ ...full, remedy: METADATA_REMEDIES[limit] ?? full.remedy }));
}

/** Nodes of earlier releases report only the percentage. */
function reachedLimitOf(status: Status): string | undefined {
  return (
    status.metadata_limit_reached ?? ((status.metadata_used_percent ?? 0) >= 100 ? 'unknown' : undefined)
  );
}

function fullDiskFaultsOf(holders: readonly ReportingNode[]): readonly Detection[] {
  const full = holders.filter(({ status }) => (status?.full_disks ?? 0) > 0);
  const [first] = full;
  if (first?.status === undefined || first.status.storage_classes !== undefined) return [];
  const { data_shards: data = 1, parity_shards: parity = 0 } = first.status;
  // The verdict names failed disks already. The question here is whether the remaining ones have room.
  const disks = sumOf(holders, ({ status }) => activeDisksOf(status, undefined)?.length ?? Infinity);
  if (stateOfDisks(Math.min(data + parity, disks), holders) !== 'full') return [];
  const ids = full.map(({ id }) => id);
  const text = `Disks of ${nodeList(ids)} are full, so new objects are refused (507). ${roomAdvice(disksOf(holders))}`;
  return [finding('storage-full', ids, text)];
}

export function lowSpaceOf({ id, status }: NodeObservation): readonly Detection[] {
  const { disks = [], metadata_used_percent: used = 0 } = status ?? {};
  const ofDisks = disks.map((disk) => {
    const { free_bytes: free, near_full_bytes: freeMin = FREE_FRACTION_MIN * disk.capacity_bytes } = disk;
    const isLow = returningBytes(disk) < Math.max(freeMin - free, disk.shortfall_bytes ?? 0);
    const text = `Disk ${disk.disk} of node ${id} (${disk.path}) has only ${bytesText(free)} free.`;
    return disk.state === 'active' && isLow && finding('disk-nearly-full', [id], text);
  });
  const text = `The metadata storage of node ${id} is ${used}% full.`;
  const isLow = used >= METADATA_LOW_FRACTION * 100 && used < 100;
  return detected(...ofDisks, isLow && finding('metadata-nearly-full', [id], text));
}

export function refusedShardsOf({ id, status }: NodeObservation): readonly Detection[] {
  const { disks = [], shards_without_room: refused = 0 } = status ?? {};
  const mayRecover = recoveringDisks(disks).length > 0;
  const outlook = mayRecover
    ? 'and the space of deleted objects may not suffice'
    : 'so waiting does not help';
  const text = `Node ${id} could not store ${counted(refused, 'shard')} because its disk is full, ${outlook}.`;
  return detected(refused > 0 && finding('repair-lacks-room', [id], text));
}

type Capacities = Pick<ReplyOf<'AdminHealth'>, 'capacity' | 'storage_classes'>;

/** The disk space that the erasure code cannot use, of the cluster or of each storage class. */
export function unusableSpaceOf({ capacity, storage_classes: classes }: Capacities): readonly Detection[] {
  const within = (space: Capacities['capacity'], scope: string): readonly Detection[] => {
    if (space?.unusable_bytes === undefined) return [];
    const text = `${bytesText(space.unusable_bytes)} of disk space cannot be used${scope}: the shards of an object must be apart, and the smaller disks, nodes or failure domains are full at ${bytesText(space.usable_bytes)} of objects.`;
    return [finding('space-unusable', [], text)];
  };
  return classes?.flatMap((one) => within(one.capacity, ` by ${one.name}`)) ?? within(capacity, '');
}
