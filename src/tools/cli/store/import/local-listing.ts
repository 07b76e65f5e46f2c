// Finds what this cluster has under the keys that the source lists.
//
// It walks this cluster's listing beside the source's, so it needs one request for each page and keeps one
// page in memory. A key that arrives out of order costs a request of its own.

import { OBJECT_KEY_BYTES_MAX } from '../../../../base/core/limits.ts';
import { NULL_VERSION } from '../../../../base/core/ids.ts';
import { isoTimeMs } from '../../../../base/core/time-text.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { compareKeys, type ListedEntry } from './listed-entries.ts';
import type { Target } from './target.ts';

/** An object, version or delete marker in this cluster. */
export interface Local extends Omit<ListedEntry, 'modifiedMs'> {
  readonly versionId: string;
}

export interface LocalKey {
  readonly current: Local | undefined;
  find(versionId: string): Promise<Local | undefined>;
}

export interface Totals {
  /** Keys whose current version is not a delete marker. */
  Objects: number;
  Versions: number;
  DeleteMarkers: number;
  Bytes: number;
}

export const noTotals = (): Totals => ({ Objects: 0, Versions: 0, DeleteMarkers: 0, Bytes: 0 });

export function addTo(totals: Totals, entry: Pick<Local, 'isLatest' | 'isMarker' | 'sizeBytes'>): void {
  totals[entry.isMarker ? 'DeleteMarkers' : 'Versions'] += 1;
  if (entry.isLatest && !entry.isMarker) totals.Objects += 1;
  totals.Bytes += entry.sizeBytes;
}

type Place = Pick<Target, 'store' | 'bucket' | 'copiesVersions'>;

/** The most versions of one key that are held in memory. The others are looked up one by one. */
const VERSIONS_MAX = 1000;

export class LocalListing {
  readonly #place: Place;
  readonly #entries: AsyncGenerator<Local>;
  readonly #totals = noTotals();
  /** The first entry that was not consumed. */
  #next: IteratorResult<Local> | undefined;
  #highestKey = '';
  #last: { readonly key: string; readonly found: LocalKey } | undefined;

  /** With `only`, the listing has just that key. */
  constructor(place: Place, only?: string) {
    this.#place = place;
    this.#entries = localEntries(place, only);
  }

  /** Calls must not overlap. */
  async at(key: string): Promise<LocalKey> {
    if (this.#last?.key === key) return this.#last.found;
    const isPassed =
      compareKeys(key, this.#highestKey) <= 0 && Buffer.byteLength(key) <= OBJECT_KEY_BYTES_MAX;
    const found = await (isPassed ? new LocalListing(this.#place, key) : this).#advanceTo(key);
    this.#last = { key, found };
    return found;
  }

  /** Reads the rest of the listing. */
  async totals(): Promise<Totals> {
    while ((await this.#takeIf(() => true)) !== undefined);
    return this.#totals;
  }

  async #advanceTo(key: string): Promise<LocalKey> {
    if (compareKeys(key, this.#highestKey) > 0) this.#highestKey = key;
    const versions = new Map<string, Local>();
    let current: Local | undefined;
    for (;;) {
      const entry = await this.#takeIf((next) => compareKeys(next.key, key) <= 0);
      if (entry === undefined) break;
      if (entry.key !== key) continue;
      if (entry.isLatest) current = entry;
      if (versions.size < VERSIONS_MAX) versions.set(entry.versionId, entry);
    }
    const find = async (id: string): Promise<Local | undefined> =>
      versions.get(id) ?? (versions.size < VERSIONS_MAX ? undefined : localVersion(this.#place, key, id));
    return { current, find };
  }

  async #takeIf(isWanted: (entry: Local) => boolean): Promise<Local | undefined> {
    const next = (this.#next ??= await this.#entries.next());
    if (next.done === true || !isWanted(next.value)) return undefined;
    this.#next = undefined;
    addTo(this.#totals, next.value);
    return next.value;
  }
}

/** Looks up a version, or without an id the current object. `isLatest` is then not known. */
export async function localVersion(
  { store, bucket }: Place,
  Key: string,
  VersionId: string | undefined,
): Promise<Local | undefined> {
  const version = VersionId === undefined ? {} : { VersionId };
  try {
    const found = await store.headObject({ Bucket: bucket, Key, ...version });
    return localOf({ ...found, Key, ...version, Size: found.ContentLength });
  } catch (error) {
    if (isS3Error(error) && error.status === 405) return localOf({ Key, ...version, LastModified: '' });
    if (isS3Error(error) && error.status === 404) return undefined;
    throw error;
  }
}

/** Yields the versions and delete markers if those are copied, and otherwise the current objects. */
export function localEntries(place: Place, only?: string): AsyncGenerator<Local> {
  return (place.copiesVersions ? listVersions : listObjects)(place, only);
}

async function* listObjects({ store, bucket }: Place, only: string | undefined): AsyncGenerator<Local> {
  const request = { Bucket: bucket, ...(only !== undefined && { Prefix: only, MaxKeys: 1 }) };
  for (let from = {}; ;) {
    const { Contents = [], NextContinuationToken } = await store.listObjectsV2({ ...request, ...from });
    yield* Contents.map(localOf);
    if (NextContinuationToken === undefined || only !== undefined) return;
    from = { ContinuationToken: NextContinuationToken };
  }
}

async function* listVersions({ store, bucket }: Place, only: string | undefined): AsyncGenerator<Local> {
  const request = { Bucket: bucket, ...(only !== undefined && { Prefix: only }) };
  for (let from = {}; ;) {
    const page = await store.listObjectVersions({ ...request, ...from });
    const entries = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])].map(localOf);
    yield* entries.sort((one, other) => compareKeys(one.key, other.key));
    if (!page.IsTruncated) return;
    from = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
  }
}

interface Listed {
  readonly Key: string;
  readonly LastModified: string;
  readonly VersionId?: string;
  readonly IsLatest?: boolean;
  /** A delete marker has none. */
  readonly ETag?: string;
  readonly Size?: number;
}

function localOf({ Key, LastModified, VersionId, IsLatest, ETag, Size }: Listed): Local {
  return {
    key: Key,
    versionId: VersionId ?? NULL_VERSION,
    isLatest: IsLatest ?? true,
    isMarker: ETag === undefined,
    etag: ETag?.replaceAll('"', '') ?? '',
    sizeBytes: Size ?? 0,
    timeMs: isoTimeMs(LastModified),
  };
}
