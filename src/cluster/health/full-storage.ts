// Says where the cluster lacks space for new objects, and how to make some. Storage classes report their own
// disks (class-health.ts).

import { sumOf } from '../../base/core/amounts.ts';
import { activeDisksOf, type ReportingNode } from '../../storage/placement/reported-space.ts';
import { stateOfDisks } from './class-health.ts';
import { disksOf, roomAdvice } from './deleted-space.ts';
import { nodeList } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

type Status = NonNullable<NodeObservation['status']>;

const TRUNCATE = 'Start the nodes that are down, so that the cluster can truncate the stream';
const METADATA_REMEDIES: Readonly<Record<string, string>> = {
  disk: 'Free space on the disks that hold the metadata.',
  server: `${TRUNCATE}, or raise the file store limit of the NATS servers ([nats] max_file_store_bytes) and restart them.`,
  account: `${TRUNCATE}, or raise the storage limit of its NATS account.`,
  stream: `${TRUNCATE}, or raise the size limit of the stream.`,
};
const ANY_METADATA_REMEDY = 'Check the free space and the storage limits of the NATS servers.';

/** Sentences with a remedy each. `holders` are the nodes that take new shards. */
export function fullStorageFaultsOf(
  nodes: readonly NodeObservation[],
  holders: readonly ReportingNode[],
): readonly string[] {
  return [...fullMetadataFaultsOf(nodes), ...fullDiskFaultsOf(holders)];
}

function fullMetadataFaultsOf(nodes: readonly NodeObservation[]): readonly string[] {
  const limits = new Set(nodes.flatMap(({ status }) => (status && reachedLimitOf(status)) ?? []));
  if (limits.size > 1) limits.delete('unknown');
  return [...limits].map(
    (limit) =>
      `The metadata storage is full, so new objects and buckets are refused (507). ${METADATA_REMEDIES[limit] ?? ANY_METADATA_REMEDY}`,
  );
}

/** Nodes of earlier releases report only the percentage. */
function reachedLimitOf(status: Status): string | undefined {
  return (
    status.metadata_limit_reached ?? ((status.metadata_used_percent ?? 0) >= 100 ? 'unknown' : undefined)
  );
}

function fullDiskFaultsOf(holders: readonly ReportingNode[]): readonly string[] {
  const full = holders.filter(({ status }) => (status?.full_disks ?? 0) > 0);
  const [first] = full;
  if (first?.status === undefined || first.status.storage_classes !== undefined) return [];
  const { data_shards: data = 1, parity_shards: parity = 0 } = first.status;
  // The verdict names failed disks already. The question here is whether the remaining ones have room.
  const disks = sumOf(holders, ({ status }) => activeDisksOf(status, undefined)?.length ?? Infinity);
  if (stateOfDisks(Math.min(data + parity, disks), holders) !== 'full') return [];
  return [
    `Disks of ${nodeList(full.map(({ id }) => id))} are full, so new objects are refused (507). ${roomAdvice(disksOf(holders))} ` +
      `For more room, add a disk with "predastore disk add PATH --node ${first.id}".`,
  ];
}
