// Decides where a re-encoded blob may be stored.
//
// A client's write replaces a node that is down by the next one of the ring, even if one failure domain then
// has too many shards, and no move corrects this until the ring changes. Re-encoding deletes a blob that may
// be spread better, and it can wait. It therefore takes no substitute where nodes share a domain.

import type { RingMember } from '../../contracts/records.ts';
import type { PlacementRing } from '../../objects/object-context.ts';
import type { Code } from './codes.ts';

/** Whether two active members are in the same failure domain. */
export function hasSharedDomain(members: Iterable<RingMember>): boolean {
  const domains = [...members].flatMap(({ state, domain }) => (state === 'active' ? (domain ?? []) : []));
  return new Set(domains).size < domains.length;
}

/** The ring for one blob. Its epoch is fixed, so shards still move if the ring changes during the copy. */
export function strictRing(ring: PlacementRing, { k, m }: Code): PlacementRing {
  const { epoch, members } = ring;
  const nodesMax = hasSharedDomain(members?.values() ?? []) ? k + m : Infinity;
  return { epoch, ...(members && { members }), order: (hash) => ring.order(hash).slice(0, nodesMax) };
}
