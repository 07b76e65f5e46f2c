// Sums the disk space that the nodes report, and estimates how many bytes of objects fit into it.

import { sumOf } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';

type Status = ReplyOf<'AdminStatus'>;
type Capacity = NonNullable<ReplyOf<'AdminHealth'>['capacity']>;

/** Undefined if no node reports its capacity. `nodes` is the number of storage nodes that were asked. */
export function capacityOf(statuses: readonly Status[], nodes: number): Capacity | undefined {
  const reporting = statuses.filter(({ capacity_bytes: bytes }) => bytes !== undefined);
  const [first] = reporting;
  if (first === undefined) return undefined;
  const { data_shards: data = 1, parity_shards: parity = 0 } = first;
  const sizes = reporting.map(({ capacity_bytes: bytes = 0 }) => bytes);
  const rooms = reporting.flatMap(({ room_bytes: bytes }) => bytes ?? []);
  const objectBytes = (spaces: readonly number[], k: number): number => {
    // The same shard count as in a cluster whose nodes all answer.
    const shardsPerNode = Math.ceil((k + parity) / nodes);
    const shares = Math.min((k + parity) / shardsPerNode, reporting.length);
    return Math.floor((fillableBytes(spaces, shares) * k) / (k + parity));
  };
  const hasFullCopies = statuses.some(({ full_copy_buckets: buckets = 0 }) => buckets > 0);
  return {
    raw_bytes: sumOf(sizes, (size) => size),
    usable_bytes: objectBytes(sizes, data),
    ...(hasFullCopies && { usable_full_copy_bytes: objectBytes(sizes, 1) }),
    used_bytes: sumOf(reporting, ({ used_bytes: bytes = 0 }) => bytes),
    free_bytes: sumOf(reporting, ({ free_bytes: bytes = 0 }) => bytes),
    ...(rooms.length === reporting.length && { available_bytes: objectBytes(rooms, data) }),
    nodes_reporting: reporting.length,
  };
}

/** The space of all disks, with the bytes of objects that fit on some of them. */
export function withObjectBytesOf(all: Capacity, some: Capacity | undefined): Capacity {
  const { raw_bytes, used_bytes, free_bytes, nodes_reporting } = all;
  return { usable_bytes: 0, ...some, raw_bytes, used_bytes, free_bytes, nodes_reporting };
}

/**
 * A node holds at most one of the `shares` equal parts of every object, so a node that is much larger than
 * the others cannot be filled.
 */
function fillableBytes(sizes: readonly number[], shares: number): number {
  const descending = [...sizes].sort((a, b) => b - a);
  const bounds = descending.map((_, capped) =>
    capped < shares
      ? (sumOf(descending.slice(capped), (size) => size) * shares) / (shares - capped)
      : Infinity,
  );
  return Math.min(...bounds);
}
