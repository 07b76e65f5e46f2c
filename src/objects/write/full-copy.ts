// Chooses the code and the nodes of a blob that is stored as full copies (decision 0034).
//
// With K = 1 every parity shard equals the data shard, so a full copy is an ordinary blob to repair,
// scrubbing and earlier releases.

import { originOf } from '../../contracts/blob-origin.ts';
import { hasFastReadOption } from '../../contracts/fast-reads.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { writerOf, type NodeId } from '../../base/core/ids.ts';
import type { BlobContext, PlacementRing } from '../object-context.ts';
import type { ObjectLocator } from '../object-store.ts';

/**
 * Returns the context in which a new blob of the object is written. The write floor of full copies leaves as
 * many shards to spare as that of the erasure code, so an acknowledged write survives as many losses.
 */
export function contextForKey(context: BlobContext, { bucket, key }: ObjectLocator): BlobContext {
  if (!hasFastReadOption(bucket.settings, 'fullCopy', key)) return context;
  const { k, m, floor } = context.coding;
  const isUp = (node: NodeId): boolean => context.shards.condition(node) !== 'down';
  const ring = fullCopyRing(context, context.self, isUp);
  return { ...context, coding: { k: 1, m, floor: 1 + floor - k, fullCopy: true }, ring: () => ring };
}

/** The node that received the write of these bytes. Its clients are the most likely readers. */
export function homeNodeOf(blob: BlobRecord): NodeId {
  return writerOf(originOf(blob));
}

/**
 * Returns the current ring with `home` first in every order, if that node is active and has room. The other
 * nodes follow so that the copies are spread over the failure domains that are up.
 */
export function fullCopyRing(
  { ring: current, freeSpace }: BlobContext,
  home: NodeId,
  isUp: (node: NodeId) => boolean,
): PlacementRing {
  const ring = current();
  const { epoch, members } = ring;
  const first = freeSpace?.hasRoom(home) === false ? undefined : home;
  const order = (hash: Uint8Array): readonly NodeId[] => {
    const nodes = [...ring.order(hash)].sort((a, b) => Number(b === first) - Number(a === first));
    return byDomainTurn([...nodes.filter(isUp), ...nodes.filter((node) => !isUp(node))], members);
  };
  return { epoch, ...(members && { members }), order };
}

/** Orders the first node of every failure domain before the second of any, and otherwise keeps the order. */
function byDomainTurn(nodes: readonly NodeId[], members: PlacementRing['members']): readonly NodeId[] {
  const turns = new Map<string | NodeId, number>();
  const rounds: NodeId[][] = [];
  for (const node of nodes) {
    const domain = members?.get(node)?.domain ?? node;
    const turn = turns.get(domain) ?? 0;
    turns.set(domain, turn + 1);
    (rounds[turn] ??= []).push(node);
  }
  return rounds.flat();
}
