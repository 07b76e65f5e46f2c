// Checks a new snapshot against the limits in contracts/snapshots.ts.
//
// Tenants and the operator have separate allowances, so that no tenant can block the operator's schedule.
// A few snapshots that remain only because of holds do not count, so that a restore does not block it either.

import {
  BUCKET_SNAPSHOTS_MAX,
  BUCKET_SNAPSHOTS_PER_ACCOUNT_MAX,
  BUCKETS_PER_SNAPSHOT_MAX,
  SNAPSHOTS_PER_BUCKET_MAX,
  type SnapshotRecord,
} from '../../contracts/snapshots.ts';
import { SPARED_SNAPSHOTS_MAX } from '../../contracts/snapshot-holds.ts';
import { sumOf } from '../../base/core/amounts.ts';
import type { SnapshotCatalog } from '../view/snapshot-catalog.ts';

/** Returns the refusal as a full sentence, or undefined if the snapshot is within all limits. */
export function limitExceededBy(record: SnapshotRecord, catalog: SnapshotCatalog): string | undefined {
  const { buckets, operator, account } = record;
  if (buckets.length > BUCKETS_PER_SNAPSHOT_MAX)
    return `A snapshot covers at most ${BUCKETS_PER_SNAPSHOT_MAX} buckets, not ${buckets.length}. Take several snapshots.`;
  const isOwn = (other: SnapshotRecord): boolean =>
    other.operator === operator && (operator === true || other.account === account);
  const spared = catalog.all().filter((other) => isOwn(other) && other.hold?.limitMs !== undefined);
  const uncounted = new Set(spared.slice(-SPARED_SNAPSHOTS_MAX));
  const isCounted = (other: SnapshotRecord): boolean => !uncounted.has(other);
  const full = buckets.find(
    ({ id }) => catalog.of(id).filter(isOwn).filter(isCounted).length >= SNAPSHOTS_PER_BUCKET_MAX,
  );
  if (full !== undefined)
    return `The bucket ${full.name} has ${SNAPSHOTS_PER_BUCKET_MAX} snapshots, which is the limit. Delete some of them first.`;
  // Deleted snapshots take memory until they are collected.
  const stored = [record, ...catalog.all().filter(isCounted), ...catalog.deleted()];
  const countOf = (counts: (other: SnapshotRecord) => boolean): number =>
    sumOf(stored.filter(counts), (other) => other.buckets.length);
  if (operator !== true && countOf(isOwn) > BUCKET_SNAPSHOTS_PER_ACCOUNT_MAX)
    return totalRefusal('An account', BUCKET_SNAPSHOTS_PER_ACCOUNT_MAX);
  if (countOf((other) => other.operator === operator) <= BUCKET_SNAPSHOTS_MAX) return undefined;
  return totalRefusal(operator === true ? 'The operator' : 'All accounts together', BUCKET_SNAPSHOTS_MAX);
}

function totalRefusal(who: string, limit: number): string {
  return `${who} may have at most ${limit} snapshots, where a snapshot counts once for each of its buckets. Delete some snapshots, and try again when their space has been released.`;
}
