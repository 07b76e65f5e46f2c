// Computes how many failures a blob survives, from its record and the shards that the disks hold.
//
// A shard counts only on the node that the record names, because readers look nowhere else.

import type { BlobRecord } from '../../../src/contracts/records.ts';
import { shardBytes } from '../../../src/storage/placement/stripes.ts';
import type { Holder } from './stored-records.ts';
import type { Disk, ShardCopy } from './stored-shards.ts';

export const UNITS = ['shards', 'disks', 'machines', 'domains'] as const;
/** How many of each may fail, whichever they are. Negative: that many shards too few are left. */
export type Survival = Readonly<Record<(typeof UNITS)[number], number>>;

export interface Shard {
  readonly index: number;
  /** According to the record. */
  readonly node: number;
  /** Undefined unless it is intact. */
  readonly copy: ShardCopy | undefined;
  /** The node has it, but not intact. */
  readonly isCorrupt: boolean;
}

export interface Blob {
  readonly record: BlobRecord;
  /** Without the empty shards, which are never stored. */
  readonly shards: readonly Shard[];
  /** Every copy of its shards, on any node. */
  readonly copies: readonly ShardCopy[];
  readonly survives: Survival;
}

/** The failure domain of each node that has one. */
export type Domains = ReadonlyMap<number, string>;

export function blobOf(record: BlobRecord, copies: readonly ShardCopy[], domains: Domains): Blob {
  const shape = { sizeBytes: record.size, k: record.k, m: record.m, cellBytes: record.cell };
  const shards = record.nodes.flatMap((node, index): Shard[] => {
    const lengthBytes = shardBytes(shape, index);
    if (lengthBytes === 0) return [];
    const own = copies.filter((copy) => copy.index === index && copy.disk.node === node);
    // While a shard moves between the disks of a node, the copy that is apart from the others counts.
    const neighbours = ({ disk }: ShardCopy): number =>
      copies.filter((other) => other.disk.device === disk.device).length;
    const [copy] = own
      .filter(({ content }) => content?.lengthBytes === lengthBytes)
      .sort((a, b) => neighbours(a) - neighbours(b));
    return [{ index, node, copy, isCorrupt: copy === undefined && own.length > 0 }];
  });
  const disks = shards.flatMap(({ copy }) => copy?.disk ?? []);
  const spare = record.m - (shards.length - disks.length);
  const by = (unitOf: (disk: Disk) => string): number => failuresSurvived(disks.map(unitOf), spare);
  const survives = {
    shards: spare,
    disks: by(({ device }) => device),
    machines: by(({ machine }) => machine),
    domains: by(({ node, machine }) => domains.get(node) ?? `machine ${machine}`),
  };
  return { record, shards, copies, survives };
}

/** The failures that the blob would survive on the same nodes if it had grown to this size. */
export function survivalAt(
  { nodes, k, m, cell }: BlobRecord,
  sizeBytes: number,
  domains: Domains,
): Pick<Survival, 'machines' | 'domains'> {
  const holders = nodes.filter((_, index) => shardBytes({ sizeBytes, k, m, cellBytes: cell }, index) > 0);
  const places = holders.map((node) => domains.get(node) ?? node);
  return { machines: failuresSurvived(holders, m), domains: failuresSurvived(places, m) };
}

/** `places` has the place of each shard. The worst case is that the places with the most shards fail. */
export function failuresSurvived(places: readonly unknown[], spare: number): number {
  if (spare < 0) return spare;
  const loads = [...new Set(places)].map((place) => places.filter((other) => other === place).length);
  let lost = 0;
  return loads.sort((a, b) => b - a).filter((load) => (lost += load) <= spare).length;
}

export function holderText({
  bucket,
  key,
  heldBy,
  versionId,
  uploadId,
  snapshot,
  storageClass,
}: Holder): string {
  const details = [
    snapshot === undefined ? heldBy : `snapshot ${snapshot}`,
    versionId && `version ${versionId}`,
    uploadId,
    storageClass,
  ];
  return `${bucket}/${key} (${details.filter(Boolean).join(', ')})`;
}

export function blobText({ record, shards }: Blob): string {
  const places = shards.map(({ index, node, copy, isCorrupt }) => {
    if (copy !== undefined) return `${index} on ${diskText(copy.disk)}`;
    const note = record.missing?.includes(index) === true ? ', as the record says' : '';
    return `${index} ${isCorrupt ? 'CORRUPT on' : 'ABSENT from'} node ${node}${note}`;
  });
  return `blob ${record.write} (${record.k}+${record.m}, ${record.size} bytes; shard ${places.join('; ')})`;
}

export function diskText({ node, id }: Disk): string {
  return `node ${node} disk ${id}`;
}
