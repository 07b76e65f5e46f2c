// Builds the MultipartStore. The operations that move no data and make no object (create, abort and
// ListParts) are implemented here, and the others in modules of their own.

import { listPage } from '../read/find-record.ts';
import { listSnapshotUploads } from '../read/snapshot-records.ts';
import { completeUpload } from './complete-upload.ts';
import { copyObject, copyThrough } from '../copy/copy-object.ts';
import { reencryptObject } from '../copy/reencrypt-object.ts';
import { uploadAddressOf, uploadPart, uploadPartCopy } from './upload-part.ts';
import type {
  AbortUploadOutcome,
  AbortUploadRequest,
  CreateUploadOutcome,
  CreateUploadRequest,
  ListPartsOutcome,
  MultipartStore,
  UploadLocator,
} from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import { composeWriteId } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { newKeyRecord } from '../customer-key.ts';
import { bucketSurvivedCommit } from '../commit/bucket-condition.ts';
import { commitUploadWithinQuota } from '../commit/within-quota.ts';
import type { UploadRecord } from '../../contracts/records.ts';
import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';

const CHANCE_BYTES = 8;

export function createMultipartStore(context: ObjectContext): MultipartStore {
  return {
    create: (request) => createUpload(context, request),
    uploadPart: (request, body, signal) => uploadPart(context, request, body, signal),
    uploadPartCopy: (request, source, signal) => uploadPartCopy(context, request, source, signal),
    complete: (request) => completeUpload(context, request),
    abort: (request) => abortUpload(context, request),
    listParts: (request, after, limit) => listParts(context, request, after, limit),
    listUploads: (request) =>
      isSnapshotBucket(request.bucket)
        ? listSnapshotUploads(context, request.bucket)
        : listPage(context, request, context.metadata.uploads),
    copy: (request, signal) =>
      request.customerKey === undefined && request.source.customerKey === undefined
        ? copyObject(context, request, signal)
        : copyThrough(context, request, signal),
    reencrypt: (request, signal) => reencryptObject(context, request, signal),
  };
}

/** Commits the upload record that parts refer to. */
async function createUpload(
  context: ObjectContext,
  request: CreateUploadRequest,
): Promise<CreateUploadOutcome> {
  const { clock, random, self } = context;
  const { key, headers, meta, account, initiator, initiatorId, replicaModified, checksum, requestId } =
    request;
  const nowMs = clock.nowMs();
  // Time-ordered and unique, like a write.
  const id: string = composeWriteId(nowMs, self, random.bytes(CHANCE_BYTES));
  const record: UploadRecord = {
    v: 1,
    id,
    key,
    initiated: new Date(nowMs).toISOString(),
    headers,
    meta,
    account,
    ...(initiator === undefined ? {} : { initiator }),
    ...(initiatorId && { initiatorId }),
    ...(replicaModified && { replicaModified }),
    ...request.properties,
    ...(request.customerKey && { customerKey: newKeyRecord(random, request.customerKey) }),
    ...(checksum === undefined ? {} : { checksum }),
    request: requestId,
  };
  return commitUploadWithinQuota(context, request, id, () => commitUpload(context, request, record));
}

async function commitUpload(
  { metadata }: ObjectContext,
  { bucket, key }: CreateUploadRequest,
  record: UploadRecord,
): Promise<CreateUploadOutcome> {
  const { id } = record;
  const outcome = await metadata.uploads.create(bucket.id, record);
  if (outcome.kind === 'conflict') return { kind: 'no-such-bucket' };
  const { revision } = outcome;
  if (await bucketSurvivedCommit(metadata, { bucket, key }, revision))
    return { kind: 'created', uploadId: id, initiated: record.initiated };
  await metadata.uploads.remove({ bucketId: bucket.id, key, uploadId: id }, { revision });
  return { kind: 'no-such-bucket' };
}

/** Removes the upload record. Every view then drops the parts and queues their blobs for reclamation. */
async function abortUpload(context: ObjectContext, request: AbortUploadRequest): Promise<AbortUploadOutcome> {
  const { uploads } = context.metadata;
  const address = uploadAddressOf(request);
  const upload = await uploads.get(address);
  if (upload === undefined) return { kind: 'no-such-upload' };
  if (
    request.initiatedMs !== undefined &&
    secondOf(request.initiatedMs) !== secondOf(isoTimeMs(upload.record.initiated))
  )
    return { kind: 'precondition-failed' };
  const outcome = await uploads.remove(address, { revision: upload.revision });
  return { kind: outcome.kind === 'committed' ? 'aborted' : 'no-such-upload' };
}

/** Clients know the time of a listing to the second. */
function secondOf(timeMs: number): number {
  return Math.floor(timeMs / 1000);
}

/**
 * The upload is looked up after the page is read, so an upload that ended meanwhile is never reported as an
 * upload without parts.
 */
async function listParts(
  context: ObjectContext,
  request: UploadLocator,
  after: number,
  limit: number,
): Promise<ListPartsOutcome> {
  const { uploads, lineage } = context.metadata;
  const address = uploadAddressOf(request);
  const page = await uploads.parts(address, after, limit);
  const upload = await uploads.get(address);
  if (upload === undefined) return { kind: 'no-such-upload' };
  const hasParts = after > 0 || page.truncated || page.parts.length > 0;
  const isReopened = hasParts && upload.revision <= (lineage.history?.upTo ?? 0);
  return { kind: 'page', upload: upload.record, page, isReopened };
}
