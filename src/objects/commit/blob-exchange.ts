// Decides whether a record may exchange blobs for a new blob with the same bytes. Every rewrite of stored
// data asks here: re-encoding, moves between classes, bucket conversion, append merges and re-encryption.
//
// Invariant: the new blob tolerates as many failures of disks, of nodes and of failure domains as each blob
// that it replaces. The only exception is a complete blob that brings the bytes into the layout which this
// very record asks for. That layout is weaker only after a lifecycle transition or a copy of the record's
// owner, or after an operator's `--force`.

import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { BlobRecord, RingMember } from '../../contracts/records.ts';
import { nodeFailuresTolerated } from '../../storage/shards/placement.ts';

/** K data shards and M parity shards. */
export interface Code {
  readonly k: number;
  readonly m: number;
  /** K is 1 because the blob is stored as full copies. */
  readonly fullCopy?: true;
  /** Absent: disks of every kind. */
  readonly diskKind?: DiskKind;
}

interface Requirement {
  /** The layout that the storage class of the record asks for. */
  readonly layout: Code;
  /** They tell the failure domains. */
  readonly members: ReadonlyMap<NodeId, RingMember> | undefined;
}

export function isOnTarget(stored: Code, code: Code): boolean {
  const k = stored.fullCopy === true ? 1 : code.k;
  return stored.k === k && stored.m === code.m && stored.diskKind === code.diskKind;
}

export function mayExchange(
  replaced: readonly BlobRecord[],
  blob: BlobRecord,
  { layout, members }: Requirement,
): boolean {
  const isAsRequired = blob.missing === undefined && isOnTarget(blob, layout);
  const tolerated = failuresToleratedBy(blob, members);
  return replaced.every(
    (old) =>
      (isAsRequired && (old.k !== blob.k || !isOnTarget(old, blob))) ||
      failuresToleratedBy(old, members).every((failures, at) => failures <= (tolerated[at] ?? 0)),
  );
}

/** The failures of disks, of nodes and of failure domains. */
function failuresToleratedBy(
  { nodes, m, missing = [] }: BlobRecord,
  members: Requirement['members'],
): readonly number[] {
  const parity = m - missing.length;
  const holders = nodes.filter((_, index) => !missing.includes(index));
  const domainOf = (node: NodeId): string | NodeId => members?.get(node)?.domain ?? node;
  const domains = holders.map((node) => holders.find((other) => domainOf(other) === domainOf(node)) ?? node);
  return [parity, nodeFailuresTolerated(holders, parity), nodeFailuresTolerated(domains, parity)];
}
