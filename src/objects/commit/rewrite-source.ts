// Decides whether a request that rewrites a key from its own content may still commit.
//
// Invariant: such a request commits only over the object that it read. Otherwise it would undo the write,
// append, deletion or rename that was acknowledged in between.
//
// A revision cannot tell that, because background work also changes it. The request therefore keeps a
// fingerprint of what clients can change, and compares it with the record that its commit expects.

import { createHash } from 'node:crypto';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator, VersionLocator } from '../object-store.ts';
import { versioningOf } from './next-version.ts';

const FINGERPRINT_DIGITS = 32;

export function isOntoItself({ bucket, key }: ObjectLocator, source: ObjectLocator): boolean {
  return source.bucket.id === bucket.id && source.key === key && !isSnapshotBucket(source.bucket);
}

/**
 * The fingerprint that the current object of `target` must have at the commit of a copy of `read`.
 *
 * It is undefined for a copy from another key, and for one from a named version, which restores that version
 * over whatever is current. But the current `null` version is only another name for the key, unless
 * versioning is enabled.
 */
export function requiredFingerprint(
  context: ObjectContext,
  target: ObjectLocator,
  source: VersionLocator,
  read: { readonly record: ObjectRecord; readonly isCurrent: boolean },
): string | undefined {
  if (!isOntoItself(target, source)) return undefined;
  const namesKey =
    source.versionId === undefined ||
    (source.versionId === NULL_VERSION &&
      read.isCurrent &&
      versioningOf(context, target.bucket) !== 'Enabled');
  return namesKey ? fingerprintOf(read.record) : undefined;
}

/**
 * Repair, moves, re-encoding, transitions and the progress of replication do not change the result. Parts of
 * open uploads store it, so a change of this function fails the uploads that are open during an upgrade.
 */
export function fingerprintOf(record: ObjectRecord): string {
  const { modified, size, etag, blobs, headers, meta, tags = {}, acl, retention, legalHold, kms } = record;
  const content = [versionName(record), modified, size, etag, blobs.map(originOf), headers, meta];
  const text = JSON.stringify([...content, tags, acl, retention, legalHold, kms?.key], withSortedFields);
  return createHash('sha256').update(text).digest('hex').slice(0, FINGERPRINT_DIGITS);
}

function withSortedFields(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
}
