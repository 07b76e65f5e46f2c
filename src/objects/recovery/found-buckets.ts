// Derives the records of buckets from the writes that a rebuild finds in the shards.

import type { BucketRecord } from '../../contracts/records.ts';
import type { EmbeddedBucket } from '../write/embedded-record.ts';
import type { FoundEmbeddedRecord } from './embedded-record-table.ts';
import { positionDifference, type WriteOrder } from './write-order.ts';

interface FoundBucket {
  readonly bucket: EmbeddedBucket;
  readonly hasLockedWrite: boolean;
}

/** A name belongs to the bucket that was written last: an earlier one of the same name had been deleted. */
export function findBuckets(
  groups: Iterable<readonly FoundEmbeddedRecord[]>,
  order: WriteOrder,
  isLater: (bucket: EmbeddedBucket, found: FoundEmbeddedRecord) => boolean,
): readonly FoundBucket[] {
  const locked = new Set<string>();
  const byName = new Map<string, { readonly found: FoundEmbeddedRecord; readonly bucket: EmbeddedBucket }>();
  for (const group of groups) {
    for (const found of group) {
      const bucket = found.sealed.in;
      if (bucket === undefined || !isLater(bucket, found)) continue;
      if (hasLock(found)) locked.add(bucket.id);
      const known = byName.get(bucket.name);
      if (known === undefined || hasNewerBucket(order, found, known.found))
        byName.set(bucket.name, { found, bucket });
    }
  }
  return [...byName.values()].map(({ bucket }) => ({ bucket, hasLockedWrite: locked.has(bucket.id) }));
}

/**
 * Shards hold no bucket settings, so those of `before` stay. Newer writes give the versioning state, and a
 * lock proves that the bucket has Object Lock.
 */
export function restoredBucket(
  { bucket, hasLockedWrite }: FoundBucket,
  before: BucketRecord | undefined,
): BucketRecord {
  const { id, versioning } = bucket;
  const record: BucketRecord =
    before?.id === id ? { ...before, ...(versioning && { versioning }) } : { ...bucket, state: 'active' };
  if (!hasLockedWrite) return record;
  const objectLock = { ObjectLockEnabled: 'Enabled' } as const;
  return { ...record, versioning: 'Enabled', settings: { objectLock, ...record.settings } };
}

function hasNewerBucket(order: WriteOrder, one: FoundEmbeddedRecord, other: FoundEmbeddedRecord): boolean {
  const [created = '', otherCreated = ''] = [one, other].map(({ sealed }) => sealed.in?.created);
  const sign = order.compare(one, other);
  // Two signs that agree overrule the dates of the buckets.
  const isOrderCertain = sign * positionDifference(one, other) > 0;
  return created === otherCreated || isOrderCertain ? sign >= 0 : created > otherCreated;
}

function hasLock({ sealed }: FoundEmbeddedRecord): boolean {
  const { retention, legalHold } = (sealed.upload === undefined ? sealed.record : sealed.of) ?? {};
  return (retention ?? legalHold) !== undefined;
}
