// Handles PutObject.
//
// A dedicated metadata barrier would be a large part of the cost of a small PUT. A small PUT is therefore
// authorized twice: first against the local view as it is, and again after its barrier, before the commit. By
// then another request's commit has usually served as that barrier. While this node is the only writer, the
// PUT's own commit serves, because it is conditional on the stream ending where the view does.

import { isDeepStrictEqual } from 'node:util';
import type { WriteWatch } from '../../../metadata/records/commits.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { AclRecord, BucketRecord, ObjectProperties, ObjectRecord } from '../../../contracts/records.ts';
import { appendInVersionedBucket } from '../../../contracts/refusal-reasons.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { IncomingBody } from '../../../base/core/body.ts';
import { whenResolved, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import { PUT_BYTES_MAX } from '../../../base/core/limits.ts';
import type { PutOutcome, PutRequest } from '../../../objects/object-store.ts';
import { missingShardsOf } from '../../../objects/write/after-write.ts';
import { settled } from '../../../base/platform/task.ts';
import { newObjectAcl } from '../acl/access-lists.ts';
import { authorizeBucket, noSuchBucket } from '../access/access.ts';
import { defersBarrier, isRefusal } from '../access/current-view.ts';
import { requirePayer } from '../access/guards.ts';
import { conditionsOf, quoted, preconditionFailed } from '../reading/object-reading.ts';
import { encryptionOf } from '../encryption/customer-key.ts';
import { contextOf, writeEncryptionOf, type WriteEncryption } from '../encryption/kms.ts';
import { definedFields, type LocalView, type ServiceParts, type TypedHandler } from '../handler.ts';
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
    const barrier = defersBarrier(call) ? parts.view.barrier() : undefined;
    running += 1;
    try {
      const needsQuery = barrier !== undefined && running === 1 && !barrier.isSoleWriter();
      const own = needsQuery ? started(barrier) : barrier;
      if (writeToken === undefined || cancels !== undefined)
        return await put(parts, request, call, { barrier: own });
      return await parts.writeTokens.run(writeToken, (cancellation) =>
        put(parts, request, call, { barrier: own, cancellation }),
      );
    } finally {
      running -= 1;
    }
  };
}

type Barrier = ReturnType<LocalView['barrier']>;

interface CommitChecks {
  readonly barrier: Barrier | undefined;
  readonly cancellation?: WriteWatch;
}

/** A lone PUT cannot use another commit as its barrier, so it starts one during the shard writes. */
function started(barrier: Barrier): Barrier {
  const passing = (async (): Promise<void> => barrier.pass())();
  settled(passing, 'a PUT that fails earlier does not wait for its barrier');
  return { pass: () => passing, isSoleWriter: () => false, probableEnd: () => undefined };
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
  const admitted = admitOnAnyView(() => admit(parts, call, asked), barrier);
  const admission = admitted instanceof Promise ? await admitted : admitted;
  const admitAgain = (): MaybePromise<void> =>
    whenResolved(requirePayer(parts, call), () =>
      whenResolved(admit(parts, call, asked), (now) => requireSame(admission, now)),
    );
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
    conditions: conditionsOf(request),
    ...content,
    properties,
    note: call.context.origin?.isForm && POSTED,
    caller: await eventCallerOf(parts, call),
    ...replica,
    ...(key.customerKey && { customerKey: key.customerKey }),
    confirm: barrier && ((mayDefer: boolean) => confirm(barrier, admitAgain, mayDefer)),
    errorIfVersioned: request.WriteOffsetBytes === undefined ? undefined : appendInVersionedBucket,
    cancellation,
    requestId,
  };
  const { cancels } = call.context;
  const outcome = await (cancels === undefined
    ? parts.objects.put(write, body, call.signal)
    : cancel(parts, cancels, write, body));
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
  { bucket, key, requestId, confirm: confirmAccess }: PutRequest,
  { lengthBytes }: IncomingBody,
): Promise<Stored> {
  await confirmAccess?.(false);
  const isOfWrite = ({ request, size }: ObjectRecord): boolean =>
    request === requestId && size === lengthBytes;
  const record = await writeTokens.cancel(token, { bucketId: bucket.id, key }, isOfWrite);
  if (record === undefined) throw new S3Error('WriteCancelled');
  return { kind: 'stored', record, missingShards: missingShardsOf(record.blobs), nearFull: false };
}

/**
 * Repeats the checks. Returns undefined if the view was current, else the sequence at which the stream must
 * end for the checks to be valid.
 */
async function confirm(
  barrier: Barrier,
  check: () => MaybePromise<void>,
  mayDefer: boolean,
): Promise<number | undefined> {
  const asOf = mayDefer ? barrier.probableEnd() : undefined;
  if (asOf !== undefined) {
    try {
      const checking = check();
      if (checking instanceof Promise) await checking;
      return asOf;
    } catch (error) {
      // A refusal is final only on a view that is known to be current.
      if (!isRefusal(error)) throw error;
    }
  }
  await barrier.pass();
  await check();
  return undefined;
}

/** Tries the view as it is first. A refusal is final only after the barrier. */
function admitOnAnyView(
  check: () => MaybePromise<Admission>,
  barrier: Barrier | undefined,
): MaybePromise<Admission> {
  const checkAgain = async (error: unknown): Promise<Admission> => {
    if (barrier === undefined || !isRefusal(error)) throw error;
    await barrier.pass();
    return check();
  };
  try {
    const admission = check();
    return admission instanceof Promise ? admission.catch(checkAgain) : admission;
  } catch (error) {
    return checkAgain(error);
  }
}

function admit(
  parts: ServiceParts,
  call: OperationCall,
  { request, body, lock }: Asked,
): MaybePromise<Admission> {
  return whenResolved(authorizeBucket(parts, call, request, 's3:PutObject'), (bucket) =>
    whenResolved(writeEncryptionOf(parts, call, bucket, request), (key) =>
      whenResolved(requireLockable(parts, call, bucket, lock), () => {
        // The sender of a multipart replica has no digest of the whole object.
        if (isLock(lock) && request.ReplicaVersionId === undefined && isUnfitForLock(parts, request, body))
          throw digestMissing('Put Object');
        return { bucket, key, acl: newObjectAcl(parts, call, bucket, request) };
      }),
    ),
  );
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
