// Validates version ids in requests and formats them for replies.

import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { isVersionId, looksLikeVersionId, NULL_VERSION, UNKNOWN_VERSION } from '../../../base/core/ids.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import { versionName, type DeleteMarkerFound } from '../../../objects/object-store.ts';
import { noSuchKey } from '../objects/object-headers.ts';

/**
 * Validates the requested version id. A malformed id is rejected, and a well-formed id that this store never
 * issued is not found.
 */
export function versionOf(
  versionId: string | undefined,
  argument = 'versionId',
): { readonly versionId?: string } {
  if (versionId === undefined) return {};
  if (versionId === '') throw invalidArgument('Version id cannot be the empty string', argument, versionId);
  if (versionId === NULL_VERSION || isVersionId(versionId)) return { versionId };
  if (looksLikeVersionId(versionId)) return { versionId: UNKNOWN_VERSION };
  throw invalidArgument('Invalid version id specified', argument, versionId);
}

/** The version field of a reply. It is absent if the bucket was never versioned and none was requested. */
export function versionFieldOf(
  record: ObjectRecord,
  bucket: BucketRecord,
  asked?: string,
): { VersionId?: string } {
  const says = bucket.versioning ?? record.versionId ?? asked;
  return says === undefined ? {} : { VersionId: versionName(record) };
}

/** The version field of the reply to a write. As on AWS, it is absent for the null version. */
export function writtenVersionOf(record: ObjectRecord): { VersionId?: string } {
  const name = versionName(record);
  return name === NULL_VERSION ? {} : { VersionId: name };
}

export function noSuchVersion(key: string, versionId: string | undefined): S3Error {
  return new S3Error('NoSuchVersion', undefined, { fields: { Key: key, VersionId: versionId ?? '' } });
}

/**
 * As at AWS, a current delete marker means that the object does not exist, and a marker that is named by its
 * version id can only be deleted.
 */
export function deletedError({ marker, isNamed }: DeleteMarkerFound, key: string): S3Error {
  const headers = { 'x-amz-delete-marker': 'true', 'x-amz-version-id': versionName(marker) };
  if (!isNamed) return new S3Error('NoSuchKey', undefined, { fields: noSuchKey(key).fields, headers });
  return new S3Error('MethodNotAllowed', undefined, {
    fields: { ResourceType: 'DeleteMarker' },
    headers: {
      ...headers,
      'Last-Modified': new Date(isoTimeMs(marker.modified)).toUTCString(),
      Allow: 'DELETE',
    },
  });
}
