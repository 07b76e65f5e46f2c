// Computes which failures a stored blob survives. Rewrites, moves, repair and the survey all ask here.
//
// An empty shard is never stored, so its place does not matter. A missing shard uses up one parity shard.

import type { NodeId } from '../../base/core/ids.ts';
import type { BlobRecord, RingMember } from '../../contracts/records.ts';
import { countOf, failuresTolerated, slotsOf } from './spread.ts';
import { hasBytes } from './stripes.ts';

/** How many of each unit may fail, whichever they are. A node without a domain is a domain of its own. */
interface BlobTolerance extends Readonly<Record<'shards' | 'disks' | 'nodes' | 'domains', number>> {
  /** The named failure domains whose loss alone makes the blob unreadable. */
  readonly criticalDomains: readonly string[];
}

interface ShardPlaces {
  readonly nodes: readonly NodeId[];
  readonly missing?: readonly number[] | undefined;
}

/** With other places than those of the record, it tells the result of a move, a repair or a loss. */
export function toleranceOf(
  blob: BlobRecord,
  { members }: { readonly members: ReadonlyMap<NodeId, RingMember> },
  { nodes, missing = [] }: ShardPlaces = blob,
): BlobTolerance {
  const holders = nodes.filter((_, index) => hasBytes(blob, index) && !missing.includes(index));
  const shards = Math.max(0, blob.m - missing.filter((index) => hasBytes(blob, index)).length);
  // A node keeps the shards of a blob on separate disks, as far as it has any.
  const disks = holders.map((node, at) => {
    const disk = countOf(node, holders.slice(0, at)) % slotsOf(members.get(node));
    return disk === 0 ? node : `${node}/${disk}`;
  });
  const domains = holders.map((node) => members.get(node)?.domain ?? node);
  return {
    shards,
    disks: failuresTolerated(disks, shards),
    nodes: failuresTolerated(holders, shards),
    domains: failuresTolerated(domains, shards),
    criticalDomains: domains.filter(
      (one, at): one is string =>
        typeof one === 'string' && domains.indexOf(one) === at && countOf(one, domains) > shards,
    ),
  };
}

/** Compares two results of `Pool.failuresToleratedBy`. */
export function isWeaker(one: readonly number[], other: readonly number[]): boolean {
  return one.some((failures, at) => failures < (other[at] ?? 0));
}
