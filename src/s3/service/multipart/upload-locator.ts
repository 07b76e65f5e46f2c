// Authorizes a request on a multipart upload and identifies the upload. It also validates part numbers and
// pagination parameters.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { LIST_PARTS_MAX, MULTIPART_PARTS_MAX } from '../../../base/core/limits.ts';
import type { UploadLocator } from '../../../objects/multipart-store.ts';
import { authorizeBucket, type BucketRequest } from '../access/access.ts';
import { kmsPermit } from '../encryption/kms.ts';
import type { ServiceParts } from '../handler.ts';
import { requireKey } from '../objects/object-headers.ts';
import { isUploadId } from '../../../metadata/subjects.ts';

type UploadRequest = BucketRequest & { readonly Key: string; readonly UploadId: string };

export async function locateUpload(
  parts: ServiceParts,
  call: OperationCall,
  request: UploadRequest,
  action: string,
): Promise<UploadLocator> {
  requireKey(request.Key);
  const bucket = await authorizeBucket(parts, call, request, action);
  if (!isUploadId(request.UploadId)) throw noSuchUpload(request.UploadId);
  return { bucket, key: request.Key, uploadId: request.UploadId };
}

/**
 * The permission check for an upload's KMS key. As on AWS, parts need `kms:Decrypt`, and so does a completion
 * with checksums.
 */
export function uploadPermit(
  parts: ServiceParts,
  call: OperationCall,
  { bucket, key }: UploadLocator,
): ReturnType<typeof kmsPermit> {
  return kmsPermit(parts, call, { bucketName: bucket.name, key });
}

export function noSuchUpload(uploadId: string): S3Error {
  return new S3Error('NoSuchUpload', undefined, { fields: { UploadId: uploadId } });
}

// Validation of part numbers and pagination parameters.

export function requirePartNumber(number: number): void {
  if (number >= 1 && number <= MULTIPART_PARTS_MAX) return;
  throw invalidArgument(
    `Part number must be an integer between 1 and ${MULTIPART_PARTS_MAX}, inclusive.`,
    'partNumber',
    number,
  );
}

export interface PartPaging {
  /** Only parts with a higher number. */
  readonly after: number;
  readonly limit: number;
}

const MARKER = /^\d{1,9}$/;

/** Which parts a page shows. */
export function partPagingOf(request: {
  readonly MaxParts?: number;
  readonly PartNumberMarker?: string;
}): PartPaging {
  const { MaxParts, PartNumberMarker: marker = '' } = request;
  if (marker !== '' && !MARKER.test(marker))
    throw invalidArgument('Provided part-number-marker not an integer', 'part-number-marker', marker);
  return { after: Number(marker), limit: pageLimit(MaxParts, LIST_PARTS_MAX, 'max-parts') };
}

/** The requested page size, capped at `limit`. */
export function pageLimit(asked: number | undefined, limit: number, argument: string): number {
  if (asked === undefined) return limit;
  if (asked < 0) throw invalidArgument(`Argument ${argument} must not be negative`, argument, asked);
  return Math.min(asked, limit);
}
