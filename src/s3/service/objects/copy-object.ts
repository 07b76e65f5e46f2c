// Handles CopyObject, which creates an object from the data of another.

import { isDeepStrictEqual } from 'node:util';
import { OBJECT_SIZE_HEADER } from '../../../contracts/access-log.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import type { CopyOutcome, CopyRequest } from '../../../objects/multipart-store.ts';
import type { ObjectPermit } from '../../../objects/object-store.ts';
import { newObjectAcl } from '../acl/access-lists.ts';
import { authorizeBucket } from '../access/access.ts';
import { writeConditionsOf, quoted } from '../reading/object-reading.ts';
import { encryptionOf } from '../encryption/customer-key.ts';
import { contextOf, writeEncryptionOf } from '../encryption/kms.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { expirationFieldOf } from '../lifecycle/expiration.ts';
import { eventCallerOf } from '../event-caller.ts';
import { requestedLock, requireLockable } from '../object-lock/object-lock.ts';
import { taggingOf } from '../tagging/tags.ts';
import { writtenVersionOf } from '../versioning/version-id.ts';
import { commitErrorOf, writeWarnings } from './put-object.ts';
import { digestOf, typedChecksumsOf } from './checksums.ts';
import { authorizeCopySource, requireTagCopy, sourceErrorOf, sourceVersionOf } from './copy-source.ts';
import { classOfWrite, requestedProperties, requireKey, contentOf } from './object-headers.ts';

type Request = Readonly<RequestOf<'CopyObject'>>;

const POINTLESS =
  "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.";
const SOURCE_CHANGED =
  'Other requests kept changing the object while it was copied onto itself. Nothing was copied. Repeat the request.';

export function copyObject(parts: ServiceParts): TypedHandler<'CopyObject'> {
  return async (request, call) => {
    requireKey(request.Key);
    const requested = requestedProperties(request);
    const lock = requestedLock(request, parts.nowMs());
    const replace = request.MetadataDirective === 'REPLACE' ? contentOf(request) : undefined;
    const bucket = await authorizeBucket(parts, call, request, 's3:PutObject');
    const conditions = writeConditionsOf(parts, call, bucket, request);
    const key = await writeEncryptionOf(parts, call, bucket, request);
    const source = await authorizeCopySource(parts, call, request);
    await requireLockable(parts, call, bucket, lock);
    let permitted: ObjectRecord | undefined;
    const permit: ObjectPermit = async (stored) => {
      // A credential may expire while the copy reads its source.
      if (isDeepStrictEqual(stored, permitted)) return;
      await source.permit(stored);
      if (request.TaggingDirective !== 'REPLACE')
        await requireTagCopy(parts, call, { ...source, stored }, { bucket, request });
      permitted = stored;
    };
    const { ChecksumAlgorithm: algorithm } = request;
    const copy = definedFields<CopyRequest>({
      bucket,
      key: request.Key,
      source: { ...source, permit },
      customerKey: key.customerKey,
      namesStorage: (request.ServerSideEncryption ?? request.StorageClass) !== undefined ? true : undefined,
      conditions,
      replace,
      tags: request.TaggingDirective === 'REPLACE' ? (taggingOf(request.Tagging).tags ?? {}) : undefined,
      checksum: algorithm === undefined ? undefined : digestOf(algorithm),
      properties: definedFields({
        storageClass: classOfWrite(request, bucket),
        ...requested,
        ...lock,
        acl: newObjectAcl(parts, call, bucket, request),
        kms: key.kms,
      }),
      caller: await eventCallerOf(parts, call),
      requestId: call.context.requestId,
    });
    const outcome = await parts.multipart.copy(copy, call.signal);
    if (outcome.kind !== 'copied') throw copyErrorOf(outcome, request);
    const { record } = outcome;
    const result = {
      CopyObjectResult: {
        ETag: quoted(record.etag),
        LastModified: record.modified,
        ...typedChecksumsOf(record),
      },
      ...encryptionOf(record, request),
      ...contextOf(record),
      ...writtenVersionOf(record),
      ...sourceVersionOf(outcome.source, source),
      ...expirationFieldOf(bucket, request.Key, record),
    };
    return {
      result,
      headers: { [OBJECT_SIZE_HEADER]: String(record.size), ...writeWarnings(outcome) },
    };
  };
}

function copyErrorOf(outcome: Exclude<CopyOutcome, { kind: 'copied' }>, request: Request): S3Error {
  switch (outcome.kind) {
    case 'source':
      return sourceErrorOf(outcome, request);
    case 'pointless':
      return invalidRequest(POINTLESS);
    case 'source-changed':
      return new S3Error('ConditionalRequestConflict', SOURCE_CHANGED);
    default:
      return commitErrorOf(outcome.kind, request);
  }
}
