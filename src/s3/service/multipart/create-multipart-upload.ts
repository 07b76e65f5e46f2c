// Handles CreateMultipartUpload. It fixes the key, metadata, encryption and checksum algorithm of the future
// object.

import type { Identity } from '../../../auth/identity.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { ObjectProperties } from '../../../contracts/records.ts';
import type { CreateUploadRequest } from '../../../objects/multipart-store.ts';
import { newObjectAcl } from '../acl/access-lists.ts';
import { authorizeBucket, identityOf, noSuchBucket } from '../access/access.ts';
import { digestOf, type ChecksumAlgorithm, type ChecksumType } from '../objects/checksums.ts';
import { encryptionOf } from '../encryption/customer-key.ts';
import { contextOf, writeEncryptionOf } from '../encryption/kms.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { abortFieldsOf } from '../lifecycle/expiration.ts';
import { requestedLock, requireLockable } from '../object-lock/object-lock.ts';
import { classOfWrite, requestedProperties, requireKey, contentOf } from '../objects/object-headers.ts';
import { changeOfReplica, earliestRetentionMs } from '../replication/replica.ts';
import { taggingOf } from '../tagging/tags.ts';

export function createMultipartUpload(parts: ServiceParts): TypedHandler<'CreateMultipartUpload'> {
  return async (request, call) => {
    const { Bucket, Key } = request;
    requireKey(Key);
    const content = contentOf(request);
    const tagging = taggingOf(request.Tagging);
    const requested = requestedProperties(request);
    const lock = requestedLock(request, earliestRetentionMs(parts, request.ReplicaModified));
    const checksum = checksumOf(request);
    const bucket = await authorizeBucket(parts, call, request, 's3:PutObject');
    const replicaModified = await changeOfReplica(parts, call, request);
    const key = await writeEncryptionOf(parts, call, bucket, request);
    await requireLockable(parts, call, bucket, lock);
    const { accountId: account = bucket.account, requestId } = call.context;
    const properties = definedFields<ObjectProperties>({
      ...tagging,
      storageClass: classOfWrite(request, bucket),
      ...requested,
      ...lock,
      acl: newObjectAcl(parts, call, bucket, request),
      kms: key.kms,
    });
    const creation: CreateUploadRequest = {
      bucket,
      key: Key,
      ...content,
      ...(key.customerKey && { customerKey: key.customerKey }),
      properties,
      account,
      ...initiatorOf(await identityOf(parts, call.context)),
      // An import also sends a date, but over NATS. Its objects are originals, which no site sends again.
      ...(call.context.origin?.authType !== undefined && { replicaModified }),
      requestId,
      ...(checksum && {
        checksum: { algorithm: digestOf(checksum.ChecksumAlgorithm), type: checksum.ChecksumType },
      }),
    };
    const outcome = await parts.multipart.create(creation);
    if (outcome.kind === 'no-such-bucket') throw noSuchBucket(Bucket);
    const encryption = { ...encryptionOf(key, request), ...contextOf(key) };
    const aborted = abortFieldsOf(bucket, { key: Key, initiated: outcome.initiated });
    return { result: { Bucket, Key, UploadId: outcome.uploadId, ...checksum, ...encryption, ...aborted } };
  };
}

/** A caller without policies acts as its account. */
function initiatorOf(identity: Identity | undefined): Pick<CreateUploadRequest, 'initiator' | 'initiatorId'> {
  const arn = identity?.policies === undefined ? undefined : identity.caller.arns[0];
  return arn === undefined ? {} : { initiator: arn, initiatorId: identity?.userId };
}

interface UploadChecksum {
  readonly ChecksumAlgorithm: NonNullable<RequestOf<'CreateMultipartUpload'>['ChecksumAlgorithm']>;
  readonly ChecksumType: ChecksumType;
}

function checksumOf(request: Readonly<RequestOf<'CreateMultipartUpload'>>): UploadChecksum | undefined {
  const { ChecksumAlgorithm: algorithm, ChecksumType: type } = request;
  if (algorithm === undefined) {
    if (type === undefined) return undefined;
    throw invalidRequest(
      'The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.',
    );
  }
  const possible = typesOf(algorithm);
  const chosen = type ?? possible[0] ?? 'COMPOSITE';
  if (possible.includes(chosen)) return { ChecksumAlgorithm: algorithm, ChecksumType: chosen };
  throw invalidRequest(
    `The ${chosen} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`,
  );
}

/** The possible types, default first. Only CRCs can be combined, and CRC64NVME is always FULL_OBJECT. */
function typesOf(algorithm: ChecksumAlgorithm): readonly ChecksumType[] {
  if (algorithm === 'CRC64NVME') return ['FULL_OBJECT'];
  return algorithm.startsWith('CRC') ? ['COMPOSITE', 'FULL_OBJECT'] : ['COMPOSITE'];
}
