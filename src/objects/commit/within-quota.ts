// Tells the quota gate (metadata/quota/quota-gate.ts) what each kind of write adds and replaces.
//
// Every record that counts is committed through this file. A refusal is thrown as `quota-exceeded`, so that
// no caller can overlook it. Without a quota each function costs one lookup in memory.

import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import { isLaterVersion, NULL_VERSION } from '../../base/core/ids.ts';
import { NO_CHARGE, objectCharge, partCharge, plus, UPLOAD_CHARGE } from '../../metadata/records/charge.ts';
import type { QuotaWrite, Reservation } from '../../metadata/quota/quota-gate.ts';
import type { ViewCondition } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { UploadPartRequest } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator, PutRequest, Replica } from '../object-store.ts';
import { addressOf, isLive } from '../read/find-record.ts';
import { hasGivenId, replicaOf, versioningOf } from './next-version.ts';

type NewRecord = Pick<ObjectRecord, 'size' | 'deleteMarker' | 'versionId' | 'nullVersion'> &
  Partial<Pick<ObjectRecord, 'blobs' | 'storageClass'>>;

export interface QuotaTarget extends ObjectLocator {
  /**
   * For new shards: their write is not marked as an orphan. For the blobs of other records: those records
   * are unchanged.
   */
  readonly condition?: ViewCondition | undefined;
  /** The record becomes a version with an id even while versioning is suspended, so it replaces none. */
  readonly keepsNullVersion?: true;
  readonly replica?: Replica;
  /** The room that was reserved for the body. */
  readonly reservation?: Reservation | undefined;
  /**
   * The upload that the object is made of. It is ended right after the commit, and its parts then no longer
   * count.
   */
  readonly completes?: { readonly partBytes: number; readonly end: () => Promise<unknown> };
}

/** The versioning state whose rules a commit follows. */
export function appliedVersioning(context: ObjectContext, target: QuotaTarget): BucketRecord['versioning'] {
  const versioning = versioningOf(context, target.bucket);
  return versioning === 'Suspended' && target.keepsNullVersion === true ? 'Enabled' : versioning;
}

export function isQuotaRefusal(error: unknown): boolean {
  return errorCodeOf(error) === 'quota-exceeded';
}

/** Runs `write` with room reserved for its body, so that a body that does not fit is never read. */
export function withRoomForObject<T>(
  context: ObjectContext,
  request: Pick<PutRequest, 'bucket' | 'key' | 'replica' | 'deferredAccess'>,
  size: number,
  write: (reservation?: Reservation) => Promise<T>,
): Promise<T> {
  const { quotas } = context.metadata;
  if (!quotas.isLimited(request.bucket)) return write();
  const record = { size, ...replicaOf(context, request) };
  const reserving = quotas.reserve(objectWrite(context, request, record)).catch(async (error: unknown) => {
    // The caller may have been authorized on an outdated view, and must not learn of the quota in that case.
    if (isQuotaRefusal(error)) await request.deferredAccess?.confirm();
    throw error;
  });
  return holding(reserving, write);
}

/** Like `withRoomForObject`, for a part. `write` must commit through the function that it is given. */
export function withRoomForPart<T>(
  { metadata: { quotas, uploads } }: ObjectContext,
  { bucket, key, uploadId, number }: UploadPartRequest,
  size: number,
  write: (withinQuota: (commit: () => Promise<T>) => Promise<T>) => Promise<T>,
): Promise<T> {
  const part: QuotaWrite = {
    bucket,
    target: `part ${uploadId} ${number}`,
    added: partCharge(size),
    replaced: () => partCharge(uploads.viewedPart({ bucketId: bucket.id, key, uploadId }, number)?.size ?? 0),
  };
  // A quota can also be set while the body is being received.
  const run = (reservation?: Reservation): Promise<T> =>
    write((commit) => (quotas.isLimited(bucket) ? quotas.commit(part, commit, reservation) : commit()));
  return quotas.isLimited(bucket) ? holding(quotas.reserve(part), run) : run();
}

export function commitUploadWithinQuota<T>(
  { metadata: { quotas } }: ObjectContext,
  { bucket }: ObjectLocator,
  uploadId: string,
  commit: () => Promise<T>,
): Promise<T> {
  if (!quotas.isLimited(bucket)) return commit();
  const upload = { bucket, target: `upload ${uploadId}`, added: UPLOAD_CHARGE, replaced: () => NO_CHARGE };
  return quotas.commit(upload, commit);
}

export function commitObjectWithinQuota<T>(
  context: ObjectContext,
  target: QuotaTarget,
  record: ObjectRecord,
  commit: () => Promise<T>,
): Promise<T | { readonly kind: 'raced' }> {
  const { quotas } = context.metadata;
  if (!quotas.isLimited(target.bucket) || hidesObject(context, target, record)) return commit();
  const write = objectWrite(context, target, record);
  const upload = target.completes && plus(UPLOAD_CHARGE, partCharge(target.completes.partBytes));
  const replaced = upload === undefined ? write.replaced : () => plus(write.replaced(), upload);
  return quotas.commit({ ...write, replaced }, commit, target.reservation).catch((error: unknown) => {
    // For example, a repeated completion has waited for the first one. The next try finds the object.
    if (isQuotaRefusal(error) && target.condition?.() === false) return { kind: 'raced' } as const;
    throw error;
  });
}

/** A rename adds only what snapshots retain of its two keys. */
export function commitMoveWithinQuota<T>(
  context: ObjectContext,
  { bucket, key }: ObjectLocator,
  sourceKey: string,
  commit: () => Promise<T>,
): Promise<T> {
  const { quotas } = context.metadata;
  if (!quotas.isLimited(bucket)) return commit();
  const { target, replaced } = objectWrite(context, { bucket, key }, { size: 0 });
  const retainedOf = (object: ObjectLocator): number =>
    retainedBytes(context, object, context.metadata.objects.peek(addressOf(object))?.record);
  const retained = (): number => retainedOf({ bucket, key }) + retainedOf({ bucket, key: sourceKey });
  const source = context.metadata.objects.peek(addressOf({ bucket, key: sourceKey }))?.record;
  const added = source === undefined ? NO_CHARGE : objectCharge(source);
  const write = { bucket, target, added, replaced: () => plus(added, replaced()), retainedBytes: retained };
  return quotas.commit(write, commit);
}

async function holding<T>(
  reserving: Promise<Reservation>,
  write: (reservation: Reservation) => Promise<T>,
): Promise<T> {
  const reservation = await reserving;
  try {
    return await write(reservation);
  } finally {
    reservation.release();
  }
}

/** The deletion of an object is never refused, although it adds a marker. */
function hidesObject({ metadata }: ObjectContext, object: ObjectLocator, record: ObjectRecord): boolean {
  if (isLive(record)) return false;
  const current = metadata.objects.peek(addressOf(object))?.record;
  if (current === undefined || !isLive(current)) return false;
  // An older marker of another site is archived, and leaves the object visible.
  return record.versionId === undefined || isLaterVersion(record.versionId, current.versionId);
}

export function objectWrite(context: ObjectContext, object: QuotaTarget, record: NewRecord): QuotaWrite {
  const sharesData = context.metadata.quotas.isFree(addressOf(object), { blobs: [], ...record });
  return {
    bucket: object.bucket,
    target: `object ${object.key}`,
    added: objectCharge(sharesData ? { size: 0 } : record),
    sharesData,
    replaced: () => {
      const replaced = replacedVersion(context, object, record);
      return replaced === undefined ? NO_CHARGE : objectCharge(replaced);
    },
    // A delete marker must not be refused for the bytes that it hides.
    retainedBytes: () =>
      isLive(record) ? retainedBytes(context, object, replacedVersion(context, object, record)) : 0,
  };
}

/** The bytes of a record that go on counting after its removal. */
function retainedBytes(
  { metadata }: ObjectContext,
  object: ObjectLocator,
  removed: ObjectRecord | undefined,
): number {
  if (removed === undefined) return 0;
  const address = addressOf(object);
  const stays = metadata.snapshots.wouldRetain(address) || metadata.quotas.isRetained(address, removed);
  return stays ? removed.size : 0;
}

/**
 * A client's write replaces the version `null` unless versioning is enabled. A replica adds nothing if it is
 * here already.
 */
function replacedVersion(
  context: ObjectContext,
  object: QuotaTarget,
  record: NewRecord,
): ObjectRecord | undefined {
  const versioning = appliedVersioning(context, object);
  const isReplica = hasGivenId(object, record);
  if (versioning === 'Enabled' && !isReplica) return undefined;
  const viewed = (version?: string): ObjectRecord | undefined =>
    context.metadata.objects.peek(addressOf(object), version)?.record;
  const current = viewed();
  if (current === undefined || versioning === undefined) return current;
  if (!isReplica) return versionName(current) === NULL_VERSION ? current : viewed(NULL_VERSION);
  const candidates = [current, viewed(versionName(record)), viewed(NULL_VERSION)];
  return candidates.find((version) => version?.versionId === record.versionId);
}
