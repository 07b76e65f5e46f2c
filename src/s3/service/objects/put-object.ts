// Handles PutObject: checks and authorizes the request, passes it to the object store, and words the reply.
// A small PUT is authorized a second time before its commit; deferred-barrier.ts says why.

import { isDeepStrictEqual } from 'node:util';
import type { WriteWatch } from '../../../metadata/records/commits.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { AclRecord, BucketRecord, ObjectProperties, ObjectRecord } from '../../../contracts/records.ts';
import { appendInVersionedBucket } from '../../../contracts/refusal-reasons.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { IncomingBody } from '../../../base/core/body.ts';
import { PUT_BYTES_MAX } from '../../../base/core/limits.ts';
import type { PutOutcome, PutRequest } from '../../../objects/object-store.ts';
import { missingShardsOf } from '../../../objects/write/after-write.ts';
import { newObjectAcl } from '../acl/access-lists.ts';
import { authorizeBucket, noSuchBucket } from '../access/access.ts';
import { defersBarrier } from '../access/current-view.ts';
import { requirePayer } from '../access/guards.ts';
import { writeConditionsOf, quoted, preconditionFailed } from '../reading/object-reading.ts';
import { encryptionOf } from '../encryption/customer-key.ts';
import { contextOf, writeEncryptionOf, type WriteEncryption } from '../encryption/kms.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { expirationFieldOf } from '../lifecycle/expiration.ts';
import { eventCallerOf } from '../event-caller.ts';
import {
  digestMissing,
  isLock,
  isUnfitForLock,
  requestedLock,
  requireLockable,
} from '../object-lock/object-lock.ts';
import { earliestRetentionMs, replicaIn } from '../replication/replica.ts';
import { taggingOf } from '../tagging/tags.ts';
import { writtenVersionOf } from '../versioning/version-id.ts';
import { checksumFieldsOf, withClaims, type BodyClaims } from './checksums.ts';
import { DeferredBarrier } from './deferred-barrier.ts';
import { withMd5Choice } from './skip-md5.ts';
import { classOfWrite, requestedProperties, requireKey, noSuchKey, contentOf } from './object-headers.ts';

const POSTED = { kind: 'posted' } as const;

type Stored = PutOutcome & { kind: 'stored' };

/** The result of authorizing a PUT against the bucket's settings. */
interface Admission {
  readonly bucket: BucketRecord;
  readonly key: WriteEncryption;
  readonly acl: AclRecord | undefined;
}

interface Asked {
  readonly request: Readonly<RequestOf<'PutObject'>>;
  readonly body: IncomingBody;
  readonly lock: ReturnType<typeof requestedLock>;
}

export function putObject(parts: ServiceParts): TypedHandler<'PutObject'> {
  let running = 0;
  return async (request, call) => {
    const { writeToken, cancels } = call.context;
    const barrier = defersBarrier(call)
      ? new DeferredBarrier(parts.view.barrier(), running === 0)
      : undefined;
    running += 1;
    try {
      if (writeToken === undefined || cancels !== undefined)
        return await put(parts, request, call, { barrier });
      return await parts.writeTokens.run(writeToken, (cancellation) =>
        put(parts, request, call, { barrier, cancellation }),
      );
    } finally {
      running -= 1;
    }
  };
}

interface CommitChecks {
  /** Undefined if the request has passed its barrier. */
  readonly barrier: DeferredBarrier | undefined;
  readonly cancellation?: WriteWatch;
}

async function put(
  parts: ServiceParts,
  request: Asked['request'],
  call: OperationCall,
  { barrier, cancellation }: CommitChecks,
): ReturnType<TypedHandler<'PutObject'>> {
  requireKey(request.Key);
  const body = withMd5Choice(request, requestBody(request, call, PUT_BYTES_MAX));
  const content = contentOf(request);
  const tagging = taggingOf(request.Tagging);
  const requested = requestedProperties(request);
  const replicaHeader = request.ReplicaVersionId ?? request.ImportedAs;
  const lock = requestedLock(request, earliestRetentionMs(parts, replicaHeader));
  const asked = { request, body, lock };
  const authorize = (): Promise<Admission> => admit(parts, call, asked);
  const admission = await (barrier === undefined ? authorize() : barrier.authorizeEarly(authorize));
  const deferredAccess = barrier?.authorizeAtCommit(async () => {
    await requirePayer(parts, call);
    requireSame(admission, await authorize());
  });
  const { bucket, key, acl } = admission;
  const replica =
    replicaHeader === undefined ? {} : await replicaIn(parts, call, request, 's3:ReplicateObject');
  const { requestId } = call.context;
  const properties = definedFields<ObjectProperties>({
    ...tagging,
    storageClass: classOfWrite(request, bucket),
    ...requested,
    ...lock,
    acl,
    kms: key.kms,
  });
  const write = {
    bucket,
    key: request.Key,
    conditions: writeConditionsOf(parts, call, bucket, request),
    ...content,
    properties,
    note: call.context.origin?.isForm && POSTED,
    caller: await eventCallerOf(parts, call),
    ...replica,
    ...(key.customerKey && { customerKey: key.customerKey }),
    deferredAccess,
    beginsAppends: request.WriteOffsetBytes !== undefined,
    cancellation,
    requestId,
  };
  const { cancels } = call.context;
  const outcome = await (cancels === undefined
    ? parts.objects.put(write, body, call.signal)
    : cancel(parts, cancels, write, body));
  if (outcome.kind === 'versioned') throw appendInVersionedBucket();
  if (outcome.kind !== 'stored') throw commitErrorOf(outcome.kind, request);
  return {
    result: {
      ...resultOf(outcome),
      ...encryptionOf(outcome.record, request),
      ...contextOf(outcome.record),
      ...expirationFieldOf(bucket, request.Key, outcome.record),
    },
    headers: writeWarnings(outcome),
  };
}

/** Cancels an earlier attempt of this request. If that was stored, its outcome is that of the request. */
async function cancel(
  { writeTokens }: ServiceParts,
  token: string,
  { bucket, key, requestId, deferredAccess }: PutRequest,
  { lengthBytes }: IncomingBody,
): Promise<Stored> {
  await deferredAccess?.confirm();
  const isOfWrite = ({ request, size }: ObjectRecord): boolean =>
    request === requestId && size === lengthBytes;
  const record = await writeTokens.cancel(token, { bucketId: bucket.id, key }, isOfWrite);
  if (record === undefined) throw new S3Error('WriteCancelled');
  return { kind: 'stored', record, missingShards: missingShardsOf(record.blobs), nearFull: false };
}

async function admit(
  parts: ServiceParts,
  call: OperationCall,
  { request, body, lock }: Asked,
): Promise<Admission> {
  const bucket = await authorizeBucket(parts, call, request, 's3:PutObject');
  const key = await writeEncryptionOf(parts, call, bucket, request);
  await requireLockable(parts, call, bucket, lock);
  // The sender of a multipart replica has no digest of the whole object.
  if (isLock(lock) && request.ReplicaVersionId === undefined && isUnfitForLock(parts, request, body))
    throw digestMissing('Put Object');
  return { bucket, key, acl: newObjectAcl(parts, call, bucket, request) };
}

/** The body was stored under the first admission, and cannot be read a second time. */
function requireSame(first: Admission, now: Admission): void {
  const isSame =
    first.bucket.id === now.bucket.id &&
    first.bucket.settings?.storageClass === now.bucket.settings?.storageClass &&
    isDeepStrictEqual(first.key.kms, now.key.kms) &&
    isDeepStrictEqual(first.acl, now.acl);
  if (!isSame)
    throw new S3Error(
      'ServiceUnavailable',
      'The settings of the bucket changed during the request. Please try again.',
    );
}

function resultOf({ record }: Stored): ReplyOf<'PutObject'> {
  const reply: ReplyOf<'PutObject'> = { ETag: quoted(record.etag), ...writtenVersionOf(record) };
  if (record.checksums === undefined) return reply;
  return { ...reply, ...checksumFieldsOf(record), ChecksumType: 'FULL_OBJECT' };
}

interface BodyRequest extends BodyClaims {
  readonly ContentLength?: number;
}

/**
 * Returns the body with the request's digests. Throws if it is missing, has the wrong length or is too large.
 */
export function requestBody(
  request: BodyRequest,
  { body, admission }: OperationCall,
  limitBytes: number,
): IncomingBody {
  if (body === undefined) throw new S3Error('MissingContentLength');
  if (request.ContentLength !== undefined && request.ContentLength !== body.lengthBytes) {
    throw new S3Error('IncompleteBody');
  }
  if (body.lengthBytes > limitBytes) throw entityTooLarge(body.lengthBytes, limitBytes);
  const claimed = withClaims(body, request);
  const { lengthBytes, bytes, announced } = claimed;
  return { lengthBytes, bytes, announced, claims: () => claimed.claims(), admission };
}

export function entityTooLarge(sizeBytes: number, limitBytes: number): S3Error {
  const fields = { ProposedSize: String(sizeBytes), MaxSizeAllowed: String(limitBytes) };
  return new S3Error('EntityTooLarge', undefined, { fields });
}

/** The reply headers that report a degraded write, a nearly full pool or an overflow. */
export function writeWarnings(outcome: {
  readonly missingShards: number;
  readonly nearFull?: boolean;
  readonly overflow?: string | undefined;
}): Record<string, string> {
  return {
    ...(outcome.missingShards === 0 ? {} : { 'X-Spx-Degraded-Write': String(outcome.missingShards) }),
    ...(outcome.nearFull === true ? { 'X-Predastore-Pool-Pressure': 'nearfull' } : {}),
    ...(outcome.overflow !== undefined && { 'X-Predastore-Overflow': outcome.overflow }),
  };
}

export type CommitRefusal = 'precondition-failed' | 'no-such-key' | 'no-such-bucket' | 'conflict';

type WriteRequest = Pick<RequestOf<'PutObject'>, 'Bucket' | 'Key' | 'IfMatch' | 'IfNoneMatch'>;

/** Maps a rejected commit to its S3 error, for PutObject, CompleteMultipartUpload and CopyObject. */
export function commitErrorOf(kind: CommitRefusal, request: WriteRequest): S3Error {
  const { Bucket, Key } = request;
  switch (kind) {
    case 'precondition-failed':
      return preconditionFailed(request);
    case 'no-such-key':
      return noSuchKey(Key);
    case 'no-such-bucket':
      return noSuchBucket(Bucket);
    case 'conflict':
      return new S3Error('ConditionalRequestConflict');
  }
}
