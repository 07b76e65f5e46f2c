// Lists the versions of a source so that the first one of each key is what a GET there returns.
//
// After concurrent writes, the Go version can list one version as the latest and serve another, or none.
// Applications rely on what is served. Such a key therefore gets one more entry above its versions, which has
// no version id: the served object, or a delete marker. Once the source agrees with itself again, that entry
// is gone like any deleted version.
//
// Invariant: a write between the two listings adds no entry, because a HEAD has to confirm the listing of
// objects, and the latest version has to be the same before and after that HEAD.

import { NULL_VERSION } from '../../../../base/core/ids.ts';
import { SourceError } from './failures.ts';
import { compareKeys, type ListedEntry } from './listed-entries.ts';
import type { Current, OnUnreadable, S3Source } from './s3-source.ts';

/** A key about which the source's answers disagree, usually because it has just been written. */
export interface Unsettled {
  readonly key: string;
  /** Its entry in the listing of objects. */
  readonly served: ListedEntry | undefined;
}

export interface ListingProblems {
  readonly onUnreadable: OnUnreadable;
  readonly onUnsettled?: (unsettled: Unsettled) => Promise<void>;
}

interface Listing extends ListingProblems {
  readonly source: S3Source;
  readonly bucket: string;
}

/** The Go version lists this in place of a character that XML cannot carry, so the key is out of order. */
const REPLACEMENT = '\uFFFD';
const WITHOUT_VERSIONS = 'among its objects but not among its versions, so its old versions cannot be copied';

export async function* servedVersions(
  source: S3Source,
  bucket: string,
  problems: ListingProblems,
): AsyncGenerator<ListedEntry> {
  const listing = { source, bucket, ...problems };
  const objects = source.objects(bucket, problems.onUnreadable);
  let next = await objects.next();
  /** Passes the objects that the listing of versions has omitted. */
  async function* passObjects(before?: string): AsyncGenerator<ListedEntry> {
    for (; next.done !== true; next = await objects.next()) {
      if (before !== undefined && compareKeys(next.value.key, before) >= 0) return;
      yield* await omitted(listing, next.value);
    }
  }
  let [key, isCovered] = ['', false];
  try {
    for await (const version of withOneNull(source.versions(bucket, problems.onUnreadable))) {
      if (version.key !== key) {
        ({ key } = version);
        const mayBeGarbled = key.includes(REPLACEMENT);
        if (!mayBeGarbled) yield* passObjects(key);
        const served = next.done !== true && next.value.key === key ? next.value : undefined;
        if (served !== undefined) next = await objects.next();
        const above = mayBeGarbled && !served ? [] : await entriesAbove(listing, version, served);
        isCovered = above.length > 0;
        yield* above;
      }
      yield isCovered ? { ...version, isLatest: false } : version;
    }
    yield* passObjects();
  } finally {
    await objects.return(undefined);
  }
}

/** A key has one `null` version. The Go version also lists the `null` delete markers that it has replaced. */
async function* withOneNull(versions: AsyncIterable<ListedEntry>): AsyncGenerator<ListedEntry> {
  let keyWithNull: string | undefined;
  for await (const version of versions) {
    if (version.versionId === NULL_VERSION) {
      if (version.key === keyWithNull) continue;
      keyWithNull = version.key;
    }
    yield version;
  }
}

async function entriesAbove(
  listing: Listing,
  latest: ListedEntry,
  served: ListedEntry | undefined,
): Promise<readonly ListedEntry[]> {
  const { key, timeMs } = latest;
  if (isListedAlike(latest, served) || !(await servesOther(listing, { key, served }, latest))) return [];
  const content = served ?? { ...latest, isMarker: true, sizeBytes: 0, etag: '' };
  // The time decides the position here, and lifecycle rules count the age of `latest` from it.
  return [{ ...content, versionId: undefined, isLatest: true, timeMs }];
}

async function omitted(listing: Listing, served: ListedEntry): Promise<readonly ListedEntry[]> {
  const { key, timeMs } = served;
  if (!(await servesOther(listing, { key, served }, undefined))) return [];
  await listing.onUnreadable({ key, problem: WITHOUT_VERSIONS });
  return timeMs >= 0 ? [served] : [];
}

function isListedAlike(latest: ListedEntry, served: ListedEntry | undefined): boolean {
  if (served === undefined || latest.isMarker) return served === undefined && latest.isMarker;
  return (
    latest.etag === served.etag && latest.sizeBytes === served.sizeBytes && latest.timeMs === served.timeMs
  );
}

/** Whether the source serves what its listing of objects says, and that is not `latest`. */
async function servesOther(
  listing: Listing,
  { key, served }: Unsettled,
  latest: ListedEntry | undefined,
): Promise<boolean> {
  const current = await listing.source.current(listing.bucket, key).catch(refused);
  if (current !== 'refused') {
    const object = current?.isMarker === true ? undefined : current;
    if (isVersion(object, latest)) return false;
    if (object?.etag === served?.etag && (await isStillLatest(listing, key, latest))) return true;
  }
  await listing.onUnsettled?.({ key, served });
  return false;
}

/** For `catch`. A HEAD of an SSE-C object is refused, for example. */
function refused(error: unknown): 'refused' {
  if (error instanceof SourceError && !error.retryable) return 'refused';
  throw error;
}

function isVersion(object: Current | undefined, version: ListedEntry | undefined): boolean {
  if (version === undefined || version.isMarker) return object === undefined;
  const isNamed = object?.versionId !== undefined && object.versionId !== NULL_VERSION;
  return isNamed ? object.versionId === version.versionId : object?.etag === version.etag;
}

async function isStillLatest(
  { source, bucket }: Listing,
  key: string,
  latest: ListedEntry | undefined,
): Promise<boolean> {
  // The listing of the whole bucket reports the entries that cannot be read.
  for await (const version of source.versions(bucket, () => Promise.resolve(), key)) {
    if (version.key === key)
      return version.versionId === latest?.versionId && version.timeMs === latest?.timeMs;
    if (compareKeys(version.key, key) > 0) break;
  }
  return latest === undefined;
}
