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
 * Returns the context in which a new blob of the object is written. `coding` is that of its storage class.
 * The write floor of full copies leaves as many shards to spare as that of the erasure code, so an
 * acknowledged write survives as many losses.
 */
export function contextForKey(
  context: BlobContext,
  { bucket, key }: ObjectLocator,
  coding?: BlobContext['coding'],
): BlobContext {
  const ofClass = coding === undefined ? context : { ...context, coding };
  if (!hasFastReadOption(bucket.settings, 'fullCopy', key)) return ofClass;
  const { k, m, floor, diskKind } = ofClass.coding;
  const isUp = (node: NodeId): boolean => context.shards.condition(node) !== 'down';
  const ring = fullCopyRing(ofClass, context.self, isUp);
  const copies = { k: 1, m, floor: 1 + floor - k, fullCopy: true, ...(diskKind && { diskKind }) } as const;
  return { ...context, coding: copies, ring: () => ring };
}

/** The node that received the write of these bytes. Its clients are the most likely readers. */
export function homeNodeOf(blob: BlobRecord): NodeId {
  return writerOf(originOf(blob));
}

/**
 * Returns the current ring of the context's kind of disk, with `home` first in every order if that node is
 * active in it and has room. The others follow so that the copies are spread over the domains that are up.
 */
export function fullCopyRing(
  { ring: current, coding: { diskKind }, freeSpace }: BlobContext,
  home: NodeId,
  isUp: (node: NodeId) => boolean,
): PlacementRing {
  const ring = current(diskKind);
  const { epoch, members } = ring;
  const first = freeSpace?.hasRoom(home, diskKind) === false ? undefined : home;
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
