// Handles GetObject and HeadObject, for a whole object, a range or a part. Other operations that read an
// object share its preconditions and errors.

import { partOf } from '../../../objects/read/range-header.ts';
import { abandon } from '../../../base/core/body.ts';
import { whenResolved, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { DEGRADED_READ_HEADER } from '../../../contracts/degraded-read.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import type {
  Conditions,
  FoundObject,
  GetRequest,
  NotFound,
  ReadRefusal,
} from '../../../objects/object-store.ts';
import { authorizeBucket, noSuchBucket, permitOf, type KeyRequest } from '../access/access.ts';
import { namesEtag } from '../access/required-actions.ts';
import { customerKeyOf, encryptionOf, keyErrorOf } from '../encryption/customer-key.ts';
import { kmsPermit, mayDecrypt } from '../encryption/kms.ts';
import { leasedRecordOf } from '../fast-reads/leased-reads.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { expirationFieldOf } from '../lifecycle/expiration.ts';
import { requirePartNumber } from '../multipart/upload-locator.ts';
import { lockFieldsOf, type LockVisibility, lockVisibilityOf } from '../object-lock/object-lock.ts';
import { readPartChecksumsOf, typedChecksumsOf } from '../objects/checksums.ts';
import { contentFieldsOf, noSuchKey, propertyFieldsOf, requireKey } from '../objects/object-headers.ts';
import { withWholeRange } from '../objects/skip-md5.ts';
import { tagCountOf } from '../tagging/tags.ts';
import { deletedError, noSuchVersion, versionFieldOf, versionOf } from '../versioning/version-id.ts';

/** GetObject and HeadObject take the same fields. */
type ReadRequest = Readonly<RequestOf<'GetObject'>>;

/** Validates and authorizes the request, and builds the read. */
function authorizeRead(
  parts: ServiceParts,
  call: OperationCall,
  request: ReadRequest,
): MaybePromise<GetRequest> {
  const { Key: key, Range: range, PartNumber: partNumber } = request;
  requireKey(key);
  return whenResolved(authorizeBucket(parts, call, request, 's3:GetObject'), (bucket) => {
    const question: GetRequest = {
      bucket,
      key,
      range,
      partNumber,
      leased: leasedRecordOf(call),
      permit: permitOf(parts, call, bucket, { action: 's3:GetObject', request }),
      admission: call.admission,
      defersBody: call.defersBody,
      conditions: conditionsOf(request),
      permitKms: kmsPermit(parts, call, { bucketName: bucket.name, key }).permitKms,
      ...customerKeyOf(request),
      ...versionOf(request.VersionId),
    };
    if (partNumber === undefined) return question;
    requirePartNumber(partNumber);
    if (range !== undefined)
      throw invalidRequest('Cannot specify both Range header and partNumber query parameter');
    return question;
  });
}

/** Without a configuration nothing is waiting to be sent. The record keeps its state for a later one. */
function replicationFieldOf(
  { replication }: FoundObject['record'],
  { settings }: BucketRecord,
): Pick<ReplyOf<'HeadObject'>, 'ReplicationStatus'> {
  const isInactive = replication === 'PENDING' && settings?.replication === undefined;
  return replication === undefined || isInactive ? {} : { ReplicationStatus: replication };
}

/** Describes an object, or the range of it that is served. */
function describeFound(
  found: FoundObject,
  request: ReadRequest,
  { bucket, visibility }: { readonly bucket: BucketRecord; readonly visibility: LockVisibility },
): ReplyOf<'HeadObject'> {
  const { record, range } = found;
  const reply: ReplyOf<'HeadObject'> = {
    AcceptRanges: 'bytes',
    ContentLength: range === undefined ? record.size : range.end - range.start,
    ETag: quoted(record.etag),
    LastModified: record.modified,
    ...contentFieldsOf(record),
    Metadata: record.meta,
    ...encryptionOf(record, request),
    ...versionFieldOf(record, bucket, request.VersionId),
    ...tagCountOf(record),
    ...propertyFieldsOf(record),
    ...replicationFieldOf(record, bucket),
    // An older version does not expire: it is not current.
    ...(request.VersionId === undefined ? expirationFieldOf(bucket, request.Key, record) : {}),
    ...lockFieldsOf(record, visibility),
  };
  if (request.PartNumber !== undefined && record.parts !== undefined) reply.PartsCount = record.parts.length;
  // An empty part has no Content-Range that could be written.
  if (range !== undefined && range.end > range.start)
    reply.ContentRange = `bytes ${range.start}-${range.end - 1}/${record.size}`;
  return request.ChecksumMode === 'ENABLED' ? { ...reply, ...checksumsOf(found, request) } : reply;
}

/**
 * The checksums of the object or part. Other ranges get none, because SDKs would verify the range against the
 * object's checksum.
 */
function checksumsOf({ record, range }: FoundObject, request: ReadRequest): Partial<ReplyOf<'HeadObject'>> {
  const part = request.PartNumber === undefined ? undefined : partOf(record, request.PartNumber);
  if (part !== undefined)
    return readPartChecksumsOf(record, { ...part, isWhole: record.parts?.length === 1 });
  const whole = range === undefined || range.end - range.start === record.size;
  return whole ? typedChecksumsOf(record) : {};
}

/** The S3 error for an object that is not served. */
export function readErrorOf(refusal: ReadRefusal, request: ReadRequest): S3Error {
  switch (refusal.kind) {
    case 'not-modified':
      return new S3Error('NotModified', undefined, { headers: validatorsOf(refusal.record) });
    case 'precondition-failed':
      return preconditionFailed(request);
    case 'invalid-range':
      return invalidRange(refusal.sizeBytes, request.Range ?? '');
    case 'no-such-part':
      return new S3Error('InvalidPartNumber', undefined, {
        fields: { PartNumberRequested: String(request.PartNumber) },
      });
    case 'no-such-key':
    case 'no-such-version':
    case 'no-such-bucket':
    case 'delete-marker':
      return absenceErrorOf(refusal, request);
    default:
      return keyErrorOf(refusal.kind);
  }
}

export type VersionRequest = Pick<ReadRequest, 'Bucket' | 'ExpectedBucketOwner' | 'Key' | 'VersionId'>;

/** The S3 error for an object that does not exist. */
export function absenceErrorOf(absence: NotFound, request: VersionRequest): S3Error {
  switch (absence.kind) {
    case 'no-such-key':
      return noSuchKey(request.Key);
    case 'no-such-version':
      return noSuchVersion(request.Key, request.VersionId);
    case 'no-such-bucket':
      return noSuchBucket(request.Bucket);
    case 'delete-marker':
      return deletedError(absence, request.Key);
  }
}

function invalidRange(sizeBytes: number, asked: string): S3Error {
  return new S3Error('InvalidRange', undefined, {
    fields: { ActualObjectSize: String(sizeBytes), RangeRequested: asked },
    headers: { 'Content-Range': `bytes */${sizeBytes}` },
  });
}

/** The headers that a 304 must repeat (RFC 9110, section 15.4.5). */
function validatorsOf(record: ObjectRecord): Record<string, string> {
  const { 'cache-control': cacheControl, expires } = record.headers;
  return {
    ETag: quoted(record.etag),
    'Last-Modified': new Date(isoTimeMs(record.modified)).toUTCString(),
    ...(cacheControl === undefined ? {} : { 'Cache-Control': cacheControl }),
    ...(expires === undefined ? {} : { Expires: expires }),
  };
}

export function quoted(etag: string): string {
  return `"${etag}"`;
}

interface ConditionalRequest {
  readonly IfMatch?: string | undefined;
  readonly IfNoneMatch?: string | undefined;
  readonly IfModifiedSince?: string | undefined;
  readonly IfUnmodifiedSince?: string | undefined;
}

const NONE: Conditions = {};

/** S3's error for a failed precondition. Of several, it names the first evaluated (RFC 9110, 13.2.2). */
export function preconditionFailed(request: ConditionalRequest, prefix = ''): S3Error {
  const { IfMatch, IfUnmodifiedSince, IfNoneMatch, IfModifiedSince } = request;
  const given: [string, unknown][] = [
    ['If-Match', IfMatch],
    ['If-Unmodified-Since', IfUnmodifiedSince],
    ['If-None-Match', IfNoneMatch],
    ['If-Modified-Since', IfModifiedSince],
  ];
  const name = given.find(([, value]) => value !== undefined)?.[0];
  const fields = name === undefined ? {} : { Condition: `${prefix}${name}` };
  return new S3Error('PreconditionFailed', undefined, { fields });
}

export function conditionsOf(request: ConditionalRequest): Conditions {
  const { IfMatch, IfNoneMatch, IfModifiedSince, IfUnmodifiedSince } = request;
  if ((IfMatch ?? IfNoneMatch ?? IfModifiedSince ?? IfUnmodifiedSince) === undefined) return NONE;
  return definedFields<Conditions>({
    ifMatch: IfMatch,
    ifNoneMatch: IfNoneMatch,
    ifModifiedSince: IfModifiedSince,
    ifUnmodifiedSince: IfUnmodifiedSince,
  });
}

/** The preconditions of a write. One that names an ETag needs the right to read the object that it meets. */
export function writeConditionsOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  request: ConditionalRequest & KeyRequest,
): Conditions {
  const conditions = conditionsOf(request);
  if (!namesEtag(request.IfMatch, request.IfNoneMatch)) return conditions;
  return { ...conditions, permit: permitOf(parts, call, bucket, { action: 's3:GetObject', request }) };
}

export function getObject(parts: ServiceParts): TypedHandler<'GetObject'> {
  const read = (
    request: ReadRequest,
    call: OperationCall,
    question: GetRequest,
  ): ReturnType<TypedHandler<'GetObject'>> =>
    parts.objects.get(question).then((outcome) => {
      if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
      const { bucket } = question;
      const { record, body, degradedShards } = outcome;
      const lookup = lockVisibilityOf(parts, call, request, { bucket, record });
      const known =
        lookup instanceof Promise ? lookup.catch((error: unknown) => abandon(body, error)) : lookup;
      return whenResolved(known, (visibility) => {
        const described = describeFound(outcome, request, { bucket, visibility });
        const reply = { result: withWholeRange(described, record, call), body };
        if (degradedShards === 0) return reply;
        return { ...reply, headers: { [DEGRADED_READ_HEADER]: String(degradedShards) } };
      });
    });
  return (request, call) =>
    Promise.resolve(
      whenResolved(authorizeRead(parts, call, request), (question) => read(request, call, question)),
    );
}

export function headObject(parts: ServiceParts): TypedHandler<'HeadObject'> {
  return async (request, call) => {
    const question = await authorizeRead(parts, call, request);
    const { bucket } = question;
    const outcome = await parts.objects.head(question);
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const visibility = await lockVisibilityOf(parts, call, request, { bucket, record: outcome.record });
    const { ChecksumMode: mode, ...plain } = request;
    const object = { bucketName: bucket.name, key: request.Key };
    const showsChecksums = mode !== undefined && (await mayDecrypt(parts, call, outcome.record, object));
    return { result: describeFound(outcome, showsChecksums ? request : plain, { bucket, visibility }) };
  };
}
