// Resolves the source of a copy, checks that the caller may read it, and maps read failures to S3 errors.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { parseCopySource } from '../../../contracts/copy-source.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { invalidRequest, invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import type { CopySource, SourceRefusal } from '../../../objects/multipart-store.ts';
import type { ObjectPermit } from '../../../objects/object-store.ts';
import { authorizeSourceBucket, isAllowedOnKey, noSuchBucket } from '../access/access.ts';
import { conditionsOf, preconditionFailed } from '../reading/object-reading.ts';
import { keyErrorOf, sourceKeyOf } from '../encryption/customer-key.ts';
import { kmsPermit } from '../encryption/kms.ts';
import type { ServiceParts } from '../handler.ts';
import { noSuchVersion, versionFieldOf, versionOf } from '../versioning/version-id.ts';
import { noSuchKey, requireKey } from './object-headers.ts';

type CopyRequest = RequestOf<'CopyObject'>;
type SourceRequest = Readonly<
  Pick<CopyRequest, Extract<keyof CopyRequest, `CopySource${string}`> | 'ExpectedSourceBucketOwner'>
>;

const MARKER_NAMED =
  'The source of a copy request may not specifically refer to a delete marker by version id.';

export async function authorizeCopySource(
  parts: ServiceParts,
  call: OperationCall,
  request: SourceRequest,
): Promise<CopySource & { readonly permit: ObjectPermit }> {
  const { bucketName, key, versionId } = parseCopySource(request.CopySource);
  requireKey(key);
  const version = versionOf(versionId);
  const attempt = {
    Bucket: bucketName,
    Key: key,
    ExpectedBucketOwner: request.ExpectedSourceBucketOwner,
    ...(versionId === undefined ? {} : { VersionId: versionId }),
  };
  const bucket = await authorizeSourceBucket(parts, call, attempt);
  const conditions = conditionsOf(conditionFieldsOf(request));
  return {
    bucket,
    key,
    ...version,
    conditions,
    // A copy may look its source up again much later, so each record is judged by the policy of that time.
    permit: async (record) => {
      await authorizeSourceBucket(parts, call, attempt, record);
    },
    admission: call.admission,
    ...sourceKeyOf(request),
    ...kmsPermit(parts, call, { bucketName: bucket.name, key }),
    ...parts.rateLimits.copyPacing(call),
  };
}

interface CopyTarget {
  readonly bucket: BucketRecord;
  readonly request: Readonly<CopyRequest>;
}

/**
 * Copying the source's tags requires the permissions to read and to write tags. Conditions on the tags of the
 * request must hold for those tags, because the copy ignores its own `Tagging`.
 */
export async function requireTagCopy(
  parts: ServiceParts,
  call: OperationCall,
  from: CopySource & { readonly stored: ObjectRecord },
  to: CopyTarget,
): Promise<void> {
  const { bucket, key, versionId, stored } = from;
  const { Tagging: _ignored, ...request } = to.request;
  const tags = new Map(Object.entries(stored.tags ?? {}));
  const asked = keepsOwnTags(from, to) ? {} : { copiedTags: tags };
  const mayTag = async (): Promise<boolean> =>
    (await isAllowedOnKey(parts, call, bucket, {
      action: 's3:GetObjectTagging',
      Key: key,
      VersionId: versionId,
      stored,
    })) &&
    isAllowedOnKey(parts, call, to.bucket, { action: 's3:PutObjectTagging', Key: request.Key, ...asked });
  const mayWrite = await isAllowedOnKey(parts, call, to.bucket, {
    action: 's3:PutObject',
    ...request,
    ...asked,
  });
  if (!mayWrite || (tags.size > 0 && !(await mayTag()))) throw new S3Error('AccessDenied');
}

/** An object that is copied onto itself gets no tag that it does not have, and the request claims none. */
function keepsOwnTags({ bucket, key, versionId }: CopySource, to: CopyTarget): boolean {
  const { Key, Tagging = '' } = to.request;
  return bucket.id === to.bucket.id && key === Key && versionId === undefined && Tagging === '';
}

export function sourceErrorOf(
  { refusal }: SourceRefusal,
  request: SourceRequest & { readonly CopySourceRange?: string },
): S3Error {
  const { bucketName, key, versionId } = parseCopySource(request.CopySource);
  switch (refusal.kind) {
    case 'precondition-failed':
      return preconditionFailed(conditionFieldsOf(request), 'x-amz-copy-source-');
    case 'no-such-key':
      return noSuchKey(key);
    case 'no-such-version':
      return noSuchVersion(key, versionId);
    case 'delete-marker':
      return refusal.isNamed ? invalidRequest(MARKER_NAMED) : noSuchKey(key);
    case 'no-such-bucket':
      return noSuchBucket(bucketName);
    case 'invalid-range':
      return invalidArgument(
        `Range specified is not valid for source object of size: ${refusal.sizeBytes}`,
        'x-amz-copy-source-range',
        request.CopySourceRange ?? '',
      );
    default:
      return keyErrorOf(refusal.kind);
  }
}

/** Maps the copy-source preconditions to the field names of ordinary preconditions. */
function conditionFieldsOf(request: SourceRequest): Parameters<typeof conditionsOf>[0] {
  return {
    IfMatch: request.CopySourceIfMatch,
    IfNoneMatch: request.CopySourceIfNoneMatch,
    IfModifiedSince: request.CopySourceIfModifiedSince,
    IfUnmodifiedSince: request.CopySourceIfUnmodifiedSince,
  };
}

/** The reply field for the version that was copied. */
export function sourceVersionOf(
  record: ObjectRecord,
  { bucket, versionId }: CopySource,
): { CopySourceVersionId?: string } {
  const { VersionId } = versionFieldOf(record, bucket, versionId);
  return VersionId === undefined ? {} : { CopySourceVersionId: VersionId };
}
