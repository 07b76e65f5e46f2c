// Produces one page of object versions by scanning three ordered tables together, newest version first.
//
// The current record of a key (an object or a delete marker) comes before its archived versions.
//
// Invariants:
//   1. If a half-applied batch shows a version as both current and archived, it is listed once, as current.
//   2. `isLatest` marks the first version of a key in the view, even if the page begins in the middle of that
//      key.

import type { ObjectRecord } from '../../contracts/records.ts';
import { NULL_VERSION, versionIdBytes } from '../../base/core/ids.ts';
import type { Versioned } from '../records/commits.ts';
import { decodeObject, decodeSummary, type ObjectSummary } from '../records/record-codec.ts';
import { versionName } from '../subjects.ts';
import { listedFieldsOf } from './listed-fields.ts';
import {
  decodedKey,
  multiRowSource,
  NUL,
  singleRowSource,
  scanPage,
  type FoundRow,
  type ListedObject,
  type ListQuery,
  type Page,
} from './listing.ts';
import { bytesOf } from '../rows/row-group.ts';
import { archivedRow } from '../rows/stored-row.ts';
import {
  storedRecord,
  decodedRow,
  revisionIn,
  VERSION_TAIL_BYTES,
  versionBounds,
  versionRowKey,
  viewKey,
} from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';

/** `limit`: versions and common prefixes together. */
export interface VersionQuery extends Omit<ListQuery, 'after'> {
  /**
   * Only versions after this key; with `versionMarker` also older versions of this very key. Empty: from the
   * start.
   */
  readonly keyMarker: string;
  /** An id or `null`. If the `null` version no longer exists, its key is listed from the newest version. */
  readonly versionMarker: string;
  /** Ends the page early, once its records have about this many bytes. */
  readonly bytesMax?: number;
}

export interface ListedVersion<Fields = ObjectSummary> extends ListedObject<Fields> {
  readonly isLatest: boolean;
}

/** By key, then newest first, prefixes rolled up in their place. */
export type VersionPage<Fields = ObjectSummary> = Page<{
  readonly kind: 'version';
  readonly version: ListedVersion<Fields>;
}>;
export type VersionEntry<Fields = ObjectSummary> = VersionPage<Fields>['entries'][number];

export function scanVersions(tables: ViewTables, query: VersionQuery): VersionPage {
  return scanVersionsAs((row) => decodeSummary(storedRecord(bytesOf(row))), tables, query);
}

export function scanVersionsAs<Fields>(
  fieldsOf: (row: string) => Fields,
  tables: ViewTables,
  query: VersionQuery,
): VersionPage<Fields> {
  const { bucketId, keyMarker, versionMarker } = query;
  const archive = multiRowSource(tables.versions, bucketId, VERSION_TAIL_BYTES);
  // A key's current version precedes its archived ones, so it rarely has to be looked up.
  let previous: FoundRow | undefined;
  let current = { key: '', name: '' };
  const currentName = (key: string): string => {
    if (current.key === key) return current.name;
    const record =
      previous?.key === key && previous.source !== archive
        ? listedFieldsOf(previous.row)
        : currentOf(tables, bucketId, bytesOf(key));
    current = { key, name: record === undefined ? '' : versionName(record) };
    return current.name;
  };
  const isLatest = (found: FoundRow): boolean => {
    const { source, key, rowKey } = found;
    const isFirstOfKey = previous?.key !== key;
    previous = found;
    if (source !== archive) return true;
    return (
      isFirstOfKey && currentName(key) === '' && isNewest(tables, bucketId, bytesOf(key), bytesOf(rowKey))
    );
  };
  return scanPage({
    ...query,
    sources: [singleRowSource(tables.objects, bucketId), singleRowSource(tables.markers, bucketId), archive],
    marker: keyMarker,
    behind: (marker) => startsBehind(tables, bucketId, marker, versionMarker),
    isRepeated: ({ source, key, row }) =>
      source === archive && currentName(key) === versionName(listedFieldsOf(row)),
    entryOf: (found) => ({
      kind: 'version',
      version: {
        key: decodedKey(found.key),
        record: fieldsOf(found.row),
        revision: revisionIn(found.row),
        isLatest: isLatest(found),
      },
    }),
  });
}

/** The newest archived version of a key. */
export function newestVersion(
  tables: ViewTables,
  bucketId: string,
  key: string,
): Versioned<ObjectRecord> | undefined {
  const bounds = versionBounds(bucketId, Buffer.from(key));
  for (const { value } of tables.versions.getRange({ ...bounds, limit: 1 }))
    return decodedRow(value, decodeObject);
  return undefined;
}

function isNewest(tables: ViewTables, bucketId: string, key: Buffer, rowKey: Buffer): boolean {
  for (const { key: first } of tables.versions.getRange({ ...versionBounds(bucketId, key), limit: 1 }))
    return rowKey.equals(first);
  return true;
}

function currentOf(tables: ViewTables, bucketId: string, key: Buffer): ObjectSummary | undefined {
  const rowKey = viewKey(bucketId, key);
  const row = tables.objects.getBinary(rowKey) ?? tables.markers.getBinary(rowKey);
  return row && decodeSummary(storedRecord(row));
}

/**
 * The row keys at which objects, markers and archived versions continue after a key, or after the named
 * version of it.
 */
function startsBehind(
  tables: ViewTables,
  bucketId: string,
  key: Buffer,
  version: string,
): readonly [Buffer, Buffer, Buffer] {
  const start = viewKey(bucketId, key);
  const next = Buffer.concat([start, NUL]);
  const bounds = versionBounds(bucketId, key);
  if (version === '') return [next, next, bounds.end];
  const current = currentOf(tables, bucketId, key);
  const named =
    version === NULL_VERSION ? nullVersion(tables, bucketId, key, current) : { versionId: version };
  if (named === undefined) return [start, start, bounds.start];
  const id = named.versionId;
  // The current version is older than the marker when those in between have gone.
  const isOlder = current !== undefined && versionIdBytes(current.versionId).compare(versionIdBytes(id)) < 0;
  const from = isOlder ? start : next;
  return [from, from, Buffer.concat([versionRowKey(bucketId, key, id), NUL])];
}

function nullVersion(
  tables: ViewTables,
  bucketId: string,
  key: Buffer,
  current: ObjectSummary | undefined,
): ObjectSummary | undefined {
  if (current !== undefined && versionName(current) === NULL_VERSION) return current;
  const row = archivedRow(tables, { bucketId, key, version: NULL_VERSION });
  return row && decodeSummary(storedRecord(row));
}
