// Looks up the record of a key or of one of its versions, or reports why there is none, and lists records.

import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';
import { assert } from '../../base/core/assert.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import { ContentionError } from '../../base/core/errors.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';
import type { ObjectContext } from '../object-context.ts';
import type {
  DeleteMarkerFound,
  ListOutcome,
  NotFound,
  ObjectLocator,
  VersionLocator,
} from '../object-store.ts';
import { findInSnapshot } from './snapshot-records.ts';

const LOOKS_MAX = 16;
/** Most keys have few versions, and a page also has those of keys that begin with this one. */
const PAGE_VERSIONS = 32;

export interface FoundRecord extends Versioned<ObjectRecord> {
  /** False for an archived version. */
  readonly isCurrent: boolean;
}

/** Finds an object. It reports an absent key only if the bucket exists. */
export function findRecord(
  context: ObjectContext,
  object: VersionLocator,
): MaybePromise<FoundRecord | NotFound> {
  const { permit } = object;
  const finding = findLive(context, object);
  if (permit === undefined) return finding;
  return whenResolved(finding, async (found) => {
    if (!('kind' in found)) await permit(found.record);
    return found;
  });
}

function findLive(context: ObjectContext, object: VersionLocator): MaybePromise<FoundRecord | NotFound> {
  const { leased, bucket } = object;
  if (leased !== undefined) return asCurrent(leased);
  if (isSnapshotBucket(bucket))
    return findInSnapshot(context, bucket, object).then((found) =>
      'kind' in found ? found : asCurrent(found),
    );
  return findVersion(context, object).then((found) => {
    if ('kind' in found || isLive(found.record)) return found;
    return { kind: 'delete-marker', marker: found.record, isNamed: object.versionId !== undefined };
  });
}

function asCurrent({ record, revision }: Versioned<ObjectRecord>): FoundRecord {
  return { isCurrent: true, record, revision };
}

/** Like `findRecord`, but also returns delete markers, and asks no permit. */
export function findVersion(
  context: ObjectContext,
  object: VersionLocator,
): Promise<FoundRecord | Exclude<NotFound, DeleteMarkerFound>> {
  const lookup = lookUpVersion(context, addressOf(object), object.versionId);
  return lookup.then((found) => found ?? explainAbsence(context, object));
}

async function explainAbsence(
  context: ObjectContext,
  object: VersionLocator,
): Promise<FoundRecord | Exclude<NotFound, DeleteMarkerFound>> {
  const absent = { kind: object.versionId === undefined ? 'no-such-key' : 'no-such-version' } as const;
  // The lookup's barrier has passed, so the view knows of a deletion of the bucket that came before it.
  if (context.metadata.viewedBucket(object.bucket.name)?.record.id === object.bucket.id) return absent;
  const current = await context.metadata.buckets.get(object.bucket.name);
  if (current === undefined) return { kind: 'no-such-bucket' };
  if (current.record.id === object.bucket.id) return absent;
  // The bucket was deleted and created again since the caller looked it up.
  const renewed = { bucketId: current.record.id, key: object.key };
  return (await lookUpVersion(context, renewed, object.versionId)) ?? absent;
}

/** Looks up a current or archived version. An undefined result proves that it does not exist. */
export async function lookUpVersion(
  context: ObjectContext,
  address: ObjectAddress,
  version: string | undefined,
): Promise<FoundRecord | undefined> {
  const { objects, versions } = context.metadata;
  let current = await objects.get(address);
  if (version === undefined) return current && asCurrent(current);
  for (let looks = 0; looks < LOOKS_MAX; looks += 1) {
    if (current !== undefined && versionName(current.record) === version) return asCurrent(current);
    const archived = await versions.get({ ...address, version });
    if (archived !== undefined) return { isCurrent: false, ...archived };
    // The version may have moved between the two lookups. Any such move changes the current record.
    const again = await objects.get(address);
    if (again?.revision === current?.revision) return undefined;
    current = again;
  }
  throw new ContentionError('the versions of the object');
}

/** The address of a live object. Every commit uses it, so none can reach the source of a snapshot. */
export function addressOf({ bucket, key }: ObjectLocator): ObjectAddress {
  assert(!isSnapshotBucket(bucket), 'an object of a snapshot has no live address');
  return { bucketId: bucket.id, key };
}

/** Where a read found its record: in the live bucket, or in the snapshot with this number. */
export interface ReadAddress extends ObjectAddress {
  readonly snapshot?: number;
}

export function readAddressOf(object: ObjectLocator): ReadAddress {
  const { bucket, key } = object;
  return isSnapshotBucket(bucket)
    ? { snapshot: bucket.snapshot, bucketId: bucket.id, key }
    : addressOf(object);
}

/** The record in the local view. `version` names an archived version, of which a snapshot has none. */
export function peekRecord(
  { objects, snapshots }: MetadataStore,
  address: ReadAddress,
  version: string | undefined,
): Versioned<ObjectRecord> | undefined {
  const { snapshot, bucketId, key } = address;
  if (snapshot === undefined) return objects.peek(address, version);
  try {
    return version === undefined ? snapshots.peek({ snapshot, bucketId, key }) : undefined;
  } catch {
    return undefined; // as in `objects.peek`: a damaged row gives no hint, and the next lookup reports it
  }
}

/** Lists the versions of one key, newest first. */
export async function* versionsOfKey(
  { versions }: Pick<MetadataStore, 'versions'>,
  bucketId: string,
  key: string,
): AsyncGenerator<ListedVersion> {
  const query = { bucketId, prefix: key, delimiter: '', limit: PAGE_VERSIONS };
  let markers = { keyMarker: '', versionMarker: '' };
  for (;;) {
    const { entries, truncated } = await versions.list({ ...query, ...markers });
    for (const entry of entries) {
      if (entry.kind !== 'version' || entry.version.key !== key) return;
      yield entry.version;
      markers = { keyMarker: key, versionMarker: versionName(entry.version.record) };
    }
    if (!truncated) return;
  }
}

/** Reads a page of objects, versions or uploads. The table's read barrier makes the listing consistent. */
export async function listPage<Request extends { readonly bucket: BucketRecord }, Page>(
  { metadata }: ObjectContext,
  { bucket, ...query }: Request,
  table: { list(query: Omit<Request, 'bucket'> & { readonly bucketId: string }): Promise<Page> },
): Promise<ListOutcome<Page>> {
  assert(!isSnapshotBucket(bucket), 'a snapshot is not listed from the live tables');
  const page = await table.list({ bucketId: bucket.id, ...query });
  // The listing's barrier has passed, so the view knows of a deletion of the bucket that came before it.
  const viewed = metadata.viewedBucket(bucket.name);
  return viewed?.record.id === bucket.id ? { kind: 'page', page } : { kind: 'no-such-bucket' };
}

/** Whether the record is an object rather than a delete marker. */
export function isLive(record: Pick<ObjectRecord, 'deleteMarker'>): boolean {
  return record.deleteMarker !== true;
}
