// Handles DiffSnapshots. The metadata finds the changed keys; this file authorizes the caller and fits a page
// into one message.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { LIST_KEYS_MAX, LIST_PAGE_BYTES_MAX } from '../../base/core/limits.ts';
import { definedFields } from '../../s3/service/handler.ts';
import { decodeToken, encodeToken } from '../../s3/service/listing/listing.ts';
import type { SnapshotCaller } from './caller.ts';
import { findSnapshot, findSource, noSuchSnapshot } from './find-snapshot.ts';
import type { SnapshotService } from './snapshot-parts.ts';
import { openSource } from './snapshot-source.ts';
import type { ChangedKey } from '../../metadata/snapshots/snapshot-diff.ts';

type Request = Readonly<RequestOf<'DiffSnapshots'>>;
type Change = ReplyOf<'DiffSnapshots'>['Changes'][number];

interface Sides {
  readonly bucket: BucketRecord;
  readonly from: SnapshotRecord;
  /** Undefined: the live bucket. */
  readonly to: SnapshotRecord | undefined;
}

export async function diffSnapshots(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Request,
): Promise<ReplyOf<'DiffSnapshots'>> {
  const { Prefix: prefix = '', MaxKeys: limit = LIST_KEYS_MAX, ContinuationToken: token = '' } = request;
  const { bucket, from, to } = await authorizedSides(parts, caller, request);
  const page = await parts.snapshots.catalog.changes({
    bucketId: bucket.id,
    from: from.number,
    to: to?.number,
    prefix,
    after: token === '' ? '' : decodeToken(token),
    limit: Math.min(limit, LIST_KEYS_MAX),
  });
  if (page === 'gone') throw noSuchSnapshot(request.From);
  // Like a listing, a diff must not show a change while a node may still serve the old object under a lease.
  const delay = parts.leases.delays.wait({ bucket: bucket.name, prefix });
  if (delay !== undefined) caller.call?.admission?.yieldSlot();
  await delay;
  return fittingPage(page.entries.map(changeOf), page.next);
}

async function authorizedSides(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Request,
): Promise<Sides> {
  const { snapshot: from, bucket } = await openSource(parts, caller, {
    action: 's3:ListSnapshotChanges',
    reference: request.From,
    bucketName: request.BucketName,
    prefix: request.Prefix,
    listsLive: request.To === undefined,
  });
  const to = request.To === undefined ? undefined : await findSnapshot(parts, caller, request.To);
  if (caller.call !== undefined) parts.rateLimits.admitTo(caller.call, bucket, true);
  if (to === undefined && bucket.deleted !== undefined)
    throw new S3Error('NoSuchBucket', 'The bucket was deleted. Compare two of its snapshots instead.', {
      fields: { BucketName: bucket.name },
    });
  if (to !== undefined && findSource(parts, caller, to, request.BucketName).id !== bucket.id)
    throw invalidRequest('The bucket was deleted and created again between these snapshots.');
  return { bucket, from, to };
}

function changeOf({ key, before, after }: ChangedKey): Change {
  const ofExisting = after === undefined ? 'Deleted' : 'Modified';
  return definedFields<Change>({
    Key: key,
    Type: before === undefined ? 'Added' : ofExisting,
    Before: before && versionOf(before.record),
    After: after && versionOf(after.record),
  });
}

function versionOf({ etag, size, modified }: ObjectRecord): Change['Before'] {
  return { ETag: `"${etag}"`, Size: size, LastModified: modified };
}

function fittingPage(changes: Change[], next: string | undefined): ReplyOf<'DiffSnapshots'> {
  let sizeBytes = 0;
  const excess = changes.findIndex((change) => {
    sizeBytes += Buffer.byteLength(JSON.stringify(change));
    return sizeBytes > LIST_PAGE_BYTES_MAX;
  });
  const page = excess < 0 ? changes : changes.slice(0, excess);
  const last = excess < 0 ? next : page.at(-1)?.Key;
  return { Changes: page, ...(last !== undefined && { ContinuationToken: encodeToken(last) }) };
}
