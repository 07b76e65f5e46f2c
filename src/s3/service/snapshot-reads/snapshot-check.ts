// Looks up what auth/snapshot-access.ts needs for its decision. access.ts sends every request that concerns a
// snapshot here, whichever operation it belongs to.

import { endpointVerdict, type Refusal } from '../../../auth/authorize.ts';
import {
  dependsOnObject,
  isFinalAction,
  snapshotRefusal,
  type SnapshotRequest,
} from '../../../auth/snapshot-access.ts';
import { haveSameOrigins } from '../../../contracts/blob-origin.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import {
  isSnapshotBucket,
  type SnapshotBucketRecord,
  type SourceRecord,
} from '../../../contracts/snapshot-buckets.ts';
import { versionName, type ObjectStore } from '../../../objects/object-store.ts';
import { requiredActions, versionActionOf } from '../access/required-actions.ts';

type Fields = Readonly<Record<string, unknown>>;

interface Question {
  readonly bucket: SourceRecord;
  readonly action: string;
  readonly request: Fields;
}

/** Builds the caller's request for an action. */
type Ask = (action: string, request: Fields, object?: ObjectRecord) => SnapshotRequest;

export function concernsSnapshots({ bucket, action }: Question): boolean {
  return isSnapshotBucket(bucket) || bucket.deleted !== undefined || isFinalAction(action);
}

/** Returns the first denied check, or undefined if the request is allowed. */
export async function checkSnapshotAccess(
  objects: ObjectStore,
  { bucket, action, request }: Question,
  ask: Ask,
): Promise<Refusal | undefined> {
  const asked = ask(action, request);
  if (!isSnapshotBucket(bucket)) return snapshotRefusal(asked);
  const key = request['Key'];
  if (typeof key !== 'string' || !dependsOnObject(asked)) return readRefusal(ask, action, request);
  const object = await decidingObject(objects, bucket, key, request['VersionId']);
  const refusal = readRefusal(ask, action, request, object);
  if (refusal === undefined || object !== undefined || endpointVerdict(asked) !== 'allow') return refusal;
  // A caller who may list the snapshot receives the 404 later.
  return readRefusal(ask, 's3:ListBucket', { ...request, Prefix: key });
}

interface DecidingObject {
  readonly record: ObjectRecord;
  readonly isGone: boolean;
}

function readRefusal(
  ask: Ask,
  action: string,
  request: Fields,
  object?: DecidingObject,
): Refusal | undefined {
  const { record, isGone: isObjectGone = false } = object ?? {};
  const withVersion = record === undefined ? request : { ...request, VersionId: versionName(record) };
  for (const needed of requiredActions(action, request)) {
    const versionAction = versionActionOf(needed);
    const ofVersion = versionAction === undefined ? undefined : ask(versionAction, withVersion, record);
    const refusal = snapshotRefusal(ask(needed, request, record), { ofVersion, isObjectGone });
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/**
 * The current record of the version if the source still has it, because its tags and ACL may have changed
 * since the snapshot. A newer object under the same key has no influence.
 */
async function decidingObject(
  objects: ObjectStore,
  bucket: SnapshotBucketRecord,
  key: string,
  versionId: unknown,
): Promise<DecidingObject | undefined> {
  const version = typeof versionId === 'string' ? { versionId } : {};
  const preserved = await objects.head({ bucket, key, conditions: {}, ...version, recordOnly: true });
  if (preserved.kind !== 'found') return undefined;
  const { snapshot: _number, ...source } = bucket;
  const live = await liveVersion(objects, source, key, preserved.record);
  return { record: live ?? preserved.record, isGone: live === undefined };
}

/** The current record of the version that a snapshot preserved, if the bucket still has that version. */
export async function liveVersion(
  objects: ObjectStore,
  bucket: BucketRecord,
  key: string,
  preserved: ObjectRecord,
): Promise<ObjectRecord | undefined> {
  const versionId = versionName(preserved);
  const found = await objects.head({ bucket, key, versionId, conditions: {}, recordOnly: true });
  if (found.kind !== 'found') return undefined;
  // Every write to a bucket without versioning has the version `null`. The writer of a replica chooses its
  // version id, time and ETag, but cannot choose its blobs.
  const { modified, etag, blobs } = found.record;
  const isSame =
    modified === preserved.modified && etag === preserved.etag && haveSameOrigins(blobs, preserved.blobs);
  return isSame ? found.record : undefined;
}
