// Implements UploadPart and UploadPartCopy: stores the body as a blob and commits the blob as a part.
//
// The metadata stream orders the part against the end of its upload, and every view queues a late part for
// reclamation. The writer never deletes the shards of a part that it committed.

import type { UploadAddress } from '../../metadata/view/upload-listing.ts';
import { countsRemovedNode, withoutRemovedNodes } from '../commit/removed-nodes.ts';
import { requiredFingerprint } from '../commit/rewrite-source.ts';
import { isQuotaRefusal, withRoomForPart } from '../commit/within-quota.ts';
import { dropBlobs, journalMissing, missingShardsOf } from '../write/after-write.ts';
import { isKeyRefusal, unlockObject, type ObjectCipher } from '../customer-key.ts';
import { withPendingWrite, type PendingWrite } from '../write/pending-write.ts';
import { checksumsOf, storeBody, type StoredBody } from '../write/store-body.ts';
import type { PartRecord, UploadRecord } from '../../contracts/records.ts';
import { releaseBody, type DigestAlgorithm, type IncomingBody } from '../../base/core/body.ts';
import type {
  ChecksumDiffers,
  CopySource,
  DigestMissing,
  UploadLocator,
  UploadPartCopyOutcome,
  UploadPartOutcome,
  UploadPartRequest,
} from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { PART_BYTES_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { openSource } from '../read/read-source.ts';

const SLOW_PART_MS = 10_000;

export async function uploadPart(
  context: ObjectContext,
  request: UploadPartRequest,
  body: IncomingBody,
  signal: AbortSignal,
): Promise<UploadPartOutcome> {
  const upload = await context.metadata.uploads.get(uploadAddressOf(request));
  if (upload === undefined) return { kind: 'no-such-upload' };
  const cipher = await unlockObject(context.kmsSecrets, upload.record, request);
  if (isKeyRefusal(cipher)) return cipher;
  const differs = checksumDiffers(upload.record, request.checksum);
  if (differs !== undefined) return differs;
  const { retention, legalHold } = upload.record;
  if (request.isUnfitForLock === true && (retention ?? legalHold) !== undefined)
    return { kind: 'digest-missing' };
  return storePart(context, { request, upload: upload.record, body, signal, ...(cipher && { cipher }) });
}

/**
 * A composite checksum needs the client's checksum of every part. A full-object checksum is computed here.
 */
function checksumDiffers(
  { checksum: plan }: UploadRecord,
  actual: DigestAlgorithm | undefined,
): ChecksumDiffers | undefined {
  if (plan === undefined || plan.algorithm === actual) return undefined;
  if (actual === undefined && plan.type === 'FULL_OBJECT') return undefined;
  return { kind: 'checksum-differs', expected: plan.algorithm, ...(actual !== undefined && { actual }) };
}

export interface PartToStore {
  readonly request: UploadPartRequest;
  readonly upload: UploadRecord;
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  readonly cipher?: ObjectCipher;
  /** The fingerprint of the source, if the part is copied from the key of its upload. */
  readonly rewrites?: string | undefined;
}

type StoredPart = Exclude<UploadPartOutcome, ChecksumDiffers | DigestMissing>;

/** Stores a part of an upload that the caller has just found open. */
function storePart(context: ObjectContext, work: PartToStore): Promise<StoredPart> {
  return withRoomForPart<StoredPart>(context, work.request, work.body.lengthBytes, (withinQuota) =>
    withPendingWrite(context.metadata, async (pending) => {
      const stored = await store(context, work, pending);
      return withinQuota(() => commitPart(context, work, stored, pending)).catch((error: unknown) => {
        if (isQuotaRefusal(error)) dropBlobs(context, stored.record.blobs);
        throw error;
      });
    }),
  );
}

function store(
  context: ObjectContext,
  work: PartToStore,
  pending: PendingWrite,
): Promise<StoredBody<PartRecord>> {
  const { request, upload, body, signal, cipher } = work;
  const modified = new Date(context.clock.nowMs()).toISOString();
  return storeBody<PartRecord>(context, {
    object: request,
    storageClass: upload.storageClass,
    body,
    signal,
    pending,
    ...(upload.checksum === undefined ? {} : { checksum: upload.checksum.algorithm }),
    ...(cipher && { cipher }),
    upload,
    describe: (blobs, digests) => ({
      v: 1,
      number: request.number,
      size: body.lengthBytes,
      etag: digests.etag,
      modified,
      ...checksumsOf(digests),
      blobs,
      request: request.requestId,
      ...(work.rewrites !== undefined && { rewrites: work.rewrites }),
    }),
  });
}

async function commitPart(
  context: ObjectContext,
  { request, upload }: PartToStore,
  stored: StoredBody<PartRecord>,
  pending: PendingWrite,
): Promise<StoredPart> {
  const { uploads } = context.metadata;
  const address = uploadAddressOf(request);
  const record = withArrival(context, withoutRemovedNodes(context, stored.record));
  const condition = (): boolean => pending.isIntact() && !countsRemovedNode(context, record.blobs);
  const outcome = await uploads.putPart(address, record, condition);
  if (outcome.kind === 'conflict') {
    pending.requireIntact();
    throw new PredastoreError(
      'shards-unavailable',
      'a node left the cluster during the upload; upload again',
    );
  }
  if (await uploads.wasOpenAt(address, outcome.revision)) {
    journalMissing(context, request, stored.record.blobs);
    const { kms } = upload;
    const missingShards = missingShardsOf(record.blobs);
    const { nearFull, overflow } = stored;
    return { kind: 'stored', part: record, ...(kms && { kms }), missingShards, nearFull, overflow };
  }
  return { kind: 'no-such-upload' };
}

/** A recovery must not take an upload for idle because its last part took long. */
function withArrival({ clock }: ObjectContext, part: PartRecord): PartRecord {
  const nowMs = clock.nowMs();
  const isSlow = nowMs > isoTimeMs(part.modified) + SLOW_PART_MS;
  if (!isSlow) return part;
  return { ...part, arrived: new Date(nowMs).toISOString() };
}

export function uploadAddressOf({ bucket, key, uploadId }: UploadLocator): UploadAddress {
  return { bucketId: bucket.id, key, uploadId };
}

type TooLarge = Extract<UploadPartCopyOutcome, { readonly kind: 'too-large' }>;

/** Reads a range of an object and stores it as a part, in a blob of its own. */
export async function uploadPartCopy(
  context: ObjectContext,
  request: UploadPartRequest,
  source: CopySource,
  signal: AbortSignal,
): Promise<UploadPartCopyOutcome> {
  const upload = await context.metadata.uploads.get(uploadAddressOf(request));
  if (upload === undefined) return { kind: 'no-such-upload' };
  const cipher = await unlockObject(context.kmsSecrets, upload.record, request);
  if (isKeyRefusal(cipher)) return cipher;
  const opened = await openSource<TooLarge>(context, source, (sizeBytes) =>
    sizeBytes > PART_BYTES_MAX ? { kind: 'too-large', sizeBytes } : undefined,
  );
  if (opened.kind !== 'open') return opened;
  const body = { ...opened.body, announced: [], claims: () => [] };
  const rewrites = requiredFingerprint(context, request, source, opened);
  const part = { request, upload: upload.record, body, signal, rewrites, ...(cipher && { cipher }) };
  const stored = await storePart(context, part).finally(() => releaseBody(opened.body));
  return stored.kind === 'stored' ? { ...stored, source: opened.record } : stored;
}
