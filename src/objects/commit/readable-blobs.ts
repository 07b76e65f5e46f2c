// Keeps a commit from naming the blobs of another record if they cannot be read.
//
// A copy, a rename, an append, a completed upload, a restore and a fork read none of the bytes that they take
// over. Without this check they would report success for a lost object, and replace a readable one with it.
//
// Invariant: the nodes are asked only if a blob has more doubtful shards than parity shards, so a cluster
// without losses sends no message and awaits nothing.

import { UnreadableError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ObjectContext } from '../object-context.ts';
import type { RecordProbe } from '../record-probe.ts';

/** Undefined if nothing suggests a loss. Otherwise the check, which rejects with an `UnreadableError`. */
export function requireReadableBlobs(
  context: ObjectContext,
  record: ObjectRecord,
): Promise<void> | undefined {
  const { recordProbe } = context;
  if (recordProbe === undefined || !isInDoubt(context, recordProbe, record)) return undefined;
  return recordProbe.faultOf(record).then((fault) => {
    if (fault !== undefined) throw new UnreadableError(fault === 'unavailable' ? fault : 'lost');
  });
}

function isInDoubt({ ring, shards }: ObjectContext, probe: RecordProbe, { blobs }: ObjectRecord): boolean {
  const verdicts = new Map<NodeId, boolean>();
  const isDoubtful = (node: NodeId): boolean =>
    getOrCreate(
      verdicts,
      node,
      () => ring.hasLeft?.(node) === true || shards.condition(node) !== 'up' || probe.mayLackShards(node),
    );
  return blobs.some(
    ({ nodes, missing, m }) =>
      nodes.filter((node, index) => missing?.includes(index) === true || isDoubtful(node)).length > m,
  );
}
