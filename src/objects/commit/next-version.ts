// Decides what happens to the current version of a key when a new one is written (AWS: "Adding objects to
// versioning-enabled buckets" and "... versioning-suspended buckets").
//
//   Enabled    The current version is always archived. The new version gets an id.
//   Suspended  A current version with an id is archived. The new version replaces the version named `null`,
//              whether that is current or archived.
//
// A new version without a retention gets the bucket's default here, whichever operation creates it.

import { composeVersionId, isLaterVersion, NULL_VERSION } from '../../base/core/ids.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import type { HeadChange } from '../../metadata/tables/object-table.ts';
import { ageStartMs } from '../expiry.ts';
import { defaultRetention } from '../object-lock.ts';
import { removalVerdict } from '../removal.ts';
import { withReplication } from '../replication-rules.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator, Replica, VersionLocator } from '../object-store.ts';
import { isLive } from '../read/find-record.ts';
import { withStorableArrival } from './arrival.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

const CHANCE_BYTES = 16;
const NULL = { nullVersion: true } as const;

export interface Successor {
  readonly object: Pick<VersionLocator, 'bucket' | 'key' | 'permit'> & Write;
  readonly versioning: NonNullable<BucketRecord['versioning']>;
  /** The record to make current. It keeps its version id if that is later than the current one. */
  readonly record: ObjectRecord;
  readonly current: Versioned<ObjectRecord> | undefined;
}

export interface NextVersion extends HeadChange {
  readonly head: ObjectRecord;
}

export async function nextVersion(
  context: ObjectContext,
  { object, versioning, record, current }: Successor,
): Promise<NextVersion> {
  const { nullVersion: _null, ...versionless } = record;
  const place = placeAfter(context, record, current?.record);
  const replaced = versioning === 'Suspended' ? await nullVersion(context, object, current) : undefined;
  // A lock proves that versioning is no longer suspended, even if this node has not seen that yet.
  const isLocked =
    replaced !== undefined && removalVerdict(replaced.record, { cause: 'client' }, context.time) !== 'free';
  const isNull = versioning === 'Suspended' && !isLocked;
  const kept = retained(context, object, { ...versionless, ...place });
  const head = { ...replicated(context, object, kept), ...(isNull && NULL) };
  if (current === undefined) return { head, expected: 'absent' };
  const expected = { revision: current.revision };
  const archived = current.record;
  if (!isNull || replaced === undefined) return { head, expected, archived };
  if (replaced === current) return { head, expected };
  if (isLive(replaced.record)) await object.permit?.(replaced.record);
  const dropped = { version: NULL_VERSION, revision: replaced.revision };
  return { head, expected, archived, dropped };
}

/** Finds the `null` version, whether it is current or archived. */
async function nullVersion(
  { metadata }: ObjectContext,
  object: ObjectLocator,
  current: Versioned<ObjectRecord> | undefined,
): Promise<Versioned<ObjectRecord> | undefined> {
  if (current === undefined || versionName(current.record) === NULL_VERSION) return current;
  return metadata.versions.get({ bucketId: object.bucket.id, key: object.key, version: NULL_VERSION });
}

interface Write {
  readonly bucket: BucketRecord;
  readonly replica?: Replica;
}

/**
 * The fields that a new record takes from a replica or an imported version. Undefined for other writes, and
 * for a version with an id in an unversioned bucket.
 */
export function replicaOf(
  context: ObjectContext,
  { bucket, replica }: Write,
): (Omit<Replica, 'isImported'> & { readonly replication?: 'REPLICA' }) | undefined {
  if (replica === undefined) return undefined;
  const { isImported, ...fields } = withStorableArrival(replica);
  if (fields.versionId === undefined) return { ...firstVersion(context, bucket), ...fields };
  if (versioningOf(context, bucket) === undefined) return undefined;
  return isImported === true ? fields : { ...fields, replication: 'REPLICA' };
}

/** Whether the sender chose the id of the record, and with it the position among the versions. */
export function hasGivenId({ replica }: Write, { versionId }: Pick<ObjectRecord, 'versionId'>): boolean {
  return versionId !== undefined && versionId === replica?.versionId;
}

/** Marks a new version for the replication rules that apply to it. */
export function replicated(
  context: ObjectContext,
  { bucket, key }: ObjectLocator,
  record: ObjectRecord,
): ObjectRecord {
  return withReplication(viewed(context, bucket) ?? bucket, key, record);
}

/**
 * Applies the bucket's default retention to a record that has no retention. It counts from now for an
 * imported object, and for a replica with an untrusted time. A version that a trusted caller imports with its
 * id has only the retention that the request gives.
 */
export function retained(context: ObjectContext, write: Write, record: ObjectRecord): ObjectRecord {
  if (record.retention !== undefined || !isLive(record)) return record;
  const startMs = retentionStartMs(context, write, record);
  if (startMs === undefined) return record;
  const { bucket } = write;
  const settings = viewed(context, bucket)?.settings?.objectLock ?? bucket.settings?.objectLock;
  const retention = defaultRetention(settings, startMs);
  return retention === undefined ? record : { ...record, retention };
}

/** Undefined if the default retention does not apply. */
function retentionStartMs({ clock }: ObjectContext, write: Write, record: ObjectRecord): number | undefined {
  if (write.replica?.arrived !== undefined) return clock.nowMs();
  if (write.replica?.isImported !== true) return ageStartMs(record);
  return hasGivenId(write, record) ? undefined : clock.nowMs();
}

/**
 * Returns the version id and date of the successor of `current`: the write's own, unless a later version has
 * become current. Clients sort versions by date, so an overtaken write must not be dated before the current
 * one. It does not take over the date of a wrong clock, from which its age and its lock would count.
 */
function placeAfter(
  context: ObjectContext,
  { versionId: chosen, modified }: ObjectRecord,
  current: ObjectRecord | undefined,
): Pick<ObjectRecord, 'versionId' | 'modified'> {
  if (chosen !== undefined && isLaterVersion(chosen, current?.versionId))
    return { versionId: chosen, modified };
  const isOlder =
    current !== undefined &&
    current.modified > modified &&
    !isFutureStamp(isoTimeMs(current.modified), context.clock.nowMs());
  return {
    versionId: newVersionId(context, current?.versionId),
    modified: isOlder ? current.modified : modified,
  };
}

/**
 * The version that a write begins with, so that it can be embedded in the shards. The commit keeps it unless
 * a later one is current by then. Empty in a bucket that was never versioned.
 */
export function firstVersion(
  context: ObjectContext,
  bucket: BucketRecord,
): Pick<ObjectRecord, 'versionId' | 'nullVersion'> {
  const versioning = versioningOf(context, bucket);
  if (versioning === undefined) return {};
  const versionId = newVersionId(context, undefined);
  return versioning === 'Suspended' ? { versionId, nullVersion: true } : { versionId };
}

/** Whether the shards of a write record another versioning state than its bucket has now. */
export function hasOutdatedVersioning(context: ObjectContext, write: Write, record: ObjectRecord): boolean {
  const versioning = versioningOf(context, write.bucket);
  if (versioning === undefined || record.blobs.length === 0 || hasGivenId(write, record)) return false;
  return record.versionId === undefined || (record.nullVersion === true) !== (versioning === 'Suspended');
}

function newVersionId({ clock, random }: ObjectContext, after: string | undefined): string {
  return composeVersionId(clock.nowMs(), random.bytes(CHANCE_BYTES), after);
}

/** The latest known versioning state. The request may have read the bucket before receiving a long body. */
export function versioningOf(context: ObjectContext, bucket: BucketRecord): BucketRecord['versioning'] {
  return viewed(context, bucket)?.versioning ?? bucket.versioning;
}

/** The bucket as the view has it now, which may be later than what the request has read. */
export function viewed({ metadata }: ObjectContext, bucket: BucketRecord): BucketRecord | undefined {
  const record = metadata.viewedBucket(bucket.name)?.record;
  return record?.id === bucket.id ? record : undefined;
}
