// Keeps a commit from naming the blobs of another record if they cannot be read.
//
// A copy, a rename, an append, a completed upload, a restore and a fork need none of the bytes that they take
// over. Without this check they would report success for a lost object, and replace a readable one with it.
//
// Invariants:
//   1. A commit that may replace or hide other bytes waits until nodes confirm enough shards of every blob.
//      One silent node does not delay that. No byte is read here; replacement-check.ts finds corruption.
//   2. Any other commit asks only if a blob has more doubtful shards than parity shards, so in a cluster
//      without losses it sends no message and awaits nothing.

import { isPredastoreError, UnreadableError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import type { ObjectContext } from '../object-context.ts';
import type { RecordProbe } from '../record-probe.ts';

/** Undefined if nothing suggests a loss. Otherwise the check, which rejects with an `UnreadableError`. */
export function requireReadableBlobs(
  context: ObjectContext,
  record: ObjectRecord,
  { mayReplace }: { readonly mayReplace: boolean },
): Promise<void> | undefined {
  const { recordProbe } = context;
  if (recordProbe === undefined || record.blobs.length === 0) return undefined;
  const search = async (): Promise<void> => {
    const fault = await recordProbe.faultOf(record);
    if (fault !== undefined) throw new UnreadableError(fault === 'unavailable' ? fault : 'lost');
  };
  if (isInDoubt(context, recordProbe, record)) return search();
  if (!mayReplace) return undefined;
  return areConfirmed(context, record).then((isConfirmed) => (isConfirmed ? undefined : search()));
}

/**
 * Sends one question to each node, and resolves as soon as the answers suffice. The probe would wait for a
 * silent node, because it has to tell a lost shard from an unavailable one.
 */
function areConfirmed({ ring, shards }: ObjectContext, { blobs }: ObjectRecord): Promise<boolean> {
  const byNode = new Map<NodeId, { readonly key: ShardKey; readonly need: { shards: number } }[]>();
  const needs = blobs.map((blob) => {
    const need = { shards: -blob.m };
    for (const [index, node] of blob.nodes.entries()) {
      if (!hasBytes(blob, index)) continue;
      need.shards += 1;
      if (ring.hasLeft?.(node) !== true)
        getOrCreate(byNode, node, () => []).push({ key: { writeId: blob.write, index }, need });
    }
    return need;
  });
  return new Promise((resolve, reject) => {
    const asking = [...byNode].map(async ([node, own]) => {
      const held = await shards
        .stat(
          node,
          own.map(({ key }) => key),
        )
        .catch((error: unknown) => {
          if (!isPredastoreError(error)) throw error;
          return [];
        });
      for (const [at, { need }] of own.entries()) if (held[at] === true) need.shards -= 1;
      if (needs.every((need) => need.shards <= 0)) resolve(true);
    });
    Promise.all(asking).then(() => resolve(false), reject);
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
