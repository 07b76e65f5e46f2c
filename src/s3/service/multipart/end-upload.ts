// Handles the two ways to end an upload: CompleteMultipartUpload assembles its parts into one object, and
// AbortMultipartUpload discards them.

import { OBJECT_SIZE_HEADER } from '../../../contracts/access-log.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import { invalidArgument, invalidRequest, malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { PART_BYTES_MIN } from '../../../base/core/limits.ts';
import { httpTimeMs } from '../../../base/core/time-text.ts';
import type {
  CompletedPart,
  CompleteUploadOutcome,
  CompleteUploadRequest,
} from '../../../objects/multipart-store.ts';
import {
  badChecksum,
  checksumDiffersError,
  claimedChecksum,
  typedChecksumsOf,
} from '../objects/checksums.ts';
import { commitErrorOf } from '../objects/put-object.ts';
import { writeConditionsOf, quoted } from '../reading/object-reading.ts';
import { customerKeyOf, encryptionOf, partKeyErrorOf } from '../encryption/customer-key.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { expirationFieldOf } from '../lifecycle/expiration.ts';
import { eventCallerOf } from '../event-caller.ts';
import { replicaIn } from '../replication/replica.ts';
import { writtenVersionOf } from '../versioning/version-id.ts';
import { locateUpload, noSuchUpload, requirePartNumber, uploadPermit } from './upload-locator.ts';

type Request = Readonly<RequestOf<'CompleteMultipartUpload'>>;
type Refusal = Exclude<CompleteUploadOutcome, { kind: 'completed' }>;

const SOURCE_CHANGED =
  'Parts of this upload were copied from its own key, and another request has since changed or deleted that object. Abort the upload, and start the copy again.';

export function completeMultipartUpload(parts: ServiceParts): TypedHandler<'CompleteMultipartUpload'> {
  return async (request, call) => {
    const listed = (request.MultipartUpload?.Parts ?? []).map(completedPartOf);
    const checksum = claimedChecksum(request);
    const upload = await locateUpload(parts, call, request, 's3:PutObject');
    const replica = await replicaIn(parts, call, request, 's3:ReplicateObject');
    const completion = definedFields<CompleteUploadRequest>({
      ...upload,
      ...customerKeyOf(request),
      ...uploadPermit(parts, call, upload),
      ...replica,
      parts: listed,
      conditions: writeConditionsOf(parts, call, upload.bucket, request),
      checksum,
      checksumType: request.ChecksumType,
      sizeBytes: request.MpuObjectSize,
      fullMd5: request.FullObjectMD5 === true ? { signal: call.signal } : undefined,
      caller: await eventCallerOf(parts, call),
      requestId: call.context.requestId,
    });
    const outcome = await parts.multipart.complete(completion);
    if (outcome.kind !== 'completed') throw completionErrorOf(outcome, request);
    const version = writtenVersionOf(outcome.record);
    const expiration = expirationFieldOf(upload.bucket, request.Key, outcome.record);
    return {
      result: { ...describe(outcome.record, request), ...version, ...expiration },
      headers: { [OBJECT_SIZE_HEADER]: String(outcome.record.size) },
    };
  };
}

type ListedPart = NonNullable<NonNullable<Request['MultipartUpload']>['Parts']>[number];

function completedPartOf(part: ListedPart): CompletedPart {
  requirePartNumber(part.PartNumber);
  const checksum = partChecksum(part);
  const listed = { number: part.PartNumber, etag: part.ETag.replace(/^"|"$/g, '') };
  return checksum === undefined ? listed : { ...listed, checksum };
}

/** An invalid checksum has a different error code in a list of parts. */
function partChecksum(part: ListedPart): CompletedPart['checksum'] {
  try {
    return claimedChecksum(part);
  } catch (error) {
    const given = Object.entries(part).find(([field]) => field.startsWith('Checksum'));
    throw invalidArgument(
      'Invalid Base64 or multiple checksums present in request',
      'Checksum',
      String(given?.[1] ?? ''),
      error,
    );
  }
}

/** The members of a completion's reply that say where the object is. */
export function placeOf({ Bucket, Key }: Request): Record<'Location' | 'Bucket' | 'Key', string> {
  const path = [Bucket, ...Key.split('/')].map(encodeURIComponent).join('/');
  return { Location: `/${path}`, Bucket, Key };
}

function describe(record: ObjectRecord, request: Request): ReplyOf<'CompleteMultipartUpload'> {
  return {
    ...placeOf(request),
    ETag: quoted(record.etag),
    ...typedChecksumsOf(record),
    ...encryptionOf(record, {}),
  };
}

function completionErrorOf(outcome: Refusal, request: Request): S3Error {
  if (isChecksumRefusal(outcome)) return checksumErrorOf(outcome);
  if (isKeyRefusal(outcome)) return partKeyErrorOf(outcome.kind);
  switch (outcome.kind) {
    case 'no-such-upload':
      return noSuchUpload(request.UploadId);
    case 'source-changed':
      return new S3Error('ConditionalRequestConflict', SOURCE_CHANGED);
    case 'no-parts':
      return malformedXml('Upload at least one part, and list it.');
    case 'invalid-part':
      return invalidPart(outcome.number, request);
    case 'invalid-part-order':
      return new S3Error('InvalidPartOrder', undefined, { fields: { UploadId: request.UploadId } });
    case 'too-small':
      return new S3Error('EntityTooSmall', undefined, {
        fields: {
          ProposedSize: String(outcome.sizeBytes),
          MinSizeAllowed: String(PART_BYTES_MIN),
          PartNumber: String(outcome.number),
          ETag: outcome.etag,
        },
      });
    case 'size-mismatch':
      return invalidRequest(
        `The provided 'x-amz-mp-object-size' header value ${request.MpuObjectSize ?? 0} does not match what was computed: ${outcome.sizeBytes}`,
      );
    default:
      return commitErrorOf(outcome.kind, request);
  }
}

type ChecksumRefusal = Extract<Refusal, { kind: `${string}checksum${string}` }>;

function isChecksumRefusal(outcome: Refusal): outcome is ChecksumRefusal {
  return outcome.kind.includes('checksum');
}

function isKeyRefusal(outcome: Refusal): outcome is Extract<Refusal, { kind: `key-${string}` }> {
  return outcome.kind.startsWith('key-');
}

function checksumErrorOf(outcome: ChecksumRefusal): S3Error {
  switch (outcome.kind) {
    case 'checksum-mismatch':
      return badChecksum(outcome.algorithm);
    case 'checksum-type-differs':
      return invalidRequest(
        `The upload was created using the ${outcome.expected} checksum mode. The complete request must use the same checksum mode.`,
      );
    case 'checksum-differs':
      return checksumDiffersError(outcome);
    case 'part-checksum-missing':
      return invalidRequest(
        `The upload was created using a ${outcome.algorithm} checksum. The complete request must include the checksum for each part. It was missing for part ${outcome.number} in the request.`,
      );
    case 'part-checksum-foreign':
      return new S3Error(
        'BadDigest',
        `The ${outcome.algorithm} you specified for part ${outcome.number} did not match what we received.`,
      );
  }
}

function invalidPart(number: number, request: Request): S3Error {
  const listed = request.MultipartUpload?.Parts?.find((part) => part.PartNumber === number);
  const fields = { UploadId: request.UploadId, PartNumber: String(number), ETag: listed?.ETag ?? '' };
  return new S3Error('InvalidPart', undefined, { fields });
}

const INITIATED_HEADER = 'x-amz-if-match-initiated-time';

export function abortMultipartUpload(parts: ServiceParts): TypedHandler<'AbortMultipartUpload'> {
  return async (request, call) => {
    const upload = await locateUpload(parts, call, request, 's3:AbortMultipartUpload');
    const outcome = await parts.multipart.abort({
      ...upload,
      ...initiatedOf(request.IfMatchInitiatedTime, parts.nowMs()),
    });
    switch (outcome.kind) {
      case 'aborted':
        return { result: {} };
      case 'no-such-upload':
        throw noSuchUpload(request.UploadId);
      case 'precondition-failed':
        throw new S3Error('PreconditionFailed', undefined, { fields: { Condition: INITIATED_HEADER } });
    }
  };
}

/** A future time is ignored, as in other date preconditions (RFC 9110, 13.1.3). */
function initiatedOf(text: string | undefined, nowMs: number): { initiatedMs?: number } {
  if (text === undefined) return {};
  const initiatedMs = httpTimeMs(text);
  if (Number.isNaN(initiatedMs)) throw invalidArgument('The time is not valid', INITIATED_HEADER, text);
  return initiatedMs > nowMs ? {} : { initiatedMs };
}
