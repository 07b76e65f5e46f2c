// Decides which records of one key count only once towards a size quota.
//
// Data that a snapshot retains of a key counts once, although the current object, its versions and other
// retained records may name it too. Records share their data if they name the same writes.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { Steps } from '../../base/platform/steps.ts';
import { readable } from '../blobs/blob-records.ts';
import { readReference } from '../blobs/blob-references.ts';
import { decodeObject, decodeSummary } from '../records/record-codec.ts';
import { storedRecord, versionBounds, viewKey } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { retainedAt, retainedRow } from '../snapshots/snapshot-lookup.ts';
import { isRetainedSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';

/** Older versions of a key count in full, which bounds the work for one key. */
const COMPARED_VERSIONS_MAX = 100;
/** Further versions with the same data count in full, because a transition can give each its own shards. */
const FREE_VERSIONS_MAX = 4;

type Source = Pick<View, 'read'>;
export type ObjectData = Pick<ObjectRecord, 'size' | 'blobs' | 'storageClass'>;

export interface ViewedKey {
  readonly bucketId: string;
  readonly key: Buffer;
}

/** The bytes of the key that the usage rows count, and quotas do not. */
export function* sharedBytesOf(view: Source, name: ViewedKey): Steps<number> {
  const freeVersions = new Map<string, number>();
  let bytes = 0;
  for (const row of retainedRows(view, name)) {
    const { writes, size } = dataIn(row);
    if (freeVersions.has(writes)) bytes += size;
    freeVersions.set(writes, FREE_VERSIONS_MAX);
    yield;
  }
  if (freeVersions.size === 0) return 0;
  for (const row of versionRows(view, name)) {
    const { writes, size } = dataIn(row);
    const left = freeVersions.get(writes) ?? 0;
    if (left > 0) bytes += size;
    freeVersions.set(writes, left - 1);
    yield;
  }
  return bytes;
}

/** Whether a retained record of the key has this data. */
export function isRetained(view: Source, name: ViewedKey, data: ObjectData): boolean {
  const [first] = data.blobs;
  if (first === undefined) return false;
  const { count, holder } = view.read(({ references }) => readReference(references, first.write));
  if (count === 0 || (holder !== undefined && !isRetainedSubject(holder))) return false;
  for (const row of retainedRows(view, name)) if (hasData(row, data)) return true;
  return false;
}

/**
 * Whether one more version of the key with this data would count no bytes. Another class gets its own shards.
 */
export function isFreeVersion(view: Source, name: ViewedKey, data: ObjectData): boolean {
  const isOriginal = (row: Buffer): boolean =>
    hasData(row, data) && decodeObject(storedRecord(row)).storageClass === data.storageClass;
  return (
    isRetained(view, name, data) &&
    [...retainedRows(view, name)].some(isOriginal) &&
    versionRows(view, name).filter((row) => hasData(row, data)).length < FREE_VERSIONS_MAX
  );
}

function* retainedRows(view: Source, { bucketId, key }: ViewedKey): Generator<Buffer> {
  for (const { number, isAbsent } of view.read((tables) => retainedAt(tables, bucketId, key))) {
    if (isAbsent) continue;
    // The collector may have removed the row since the index was read.
    const found = view.read((tables) => readable(() => retainedRow(tables, bucketId, number, key)));
    if (found !== undefined && found.isLost !== true) yield found.row;
  }
}

/** The current object and the newest versions. */
function versionRows(view: Source, { bucketId, key }: ViewedKey): readonly Buffer[] {
  const read = ({ objects, versions }: ViewTables): readonly Buffer[] => {
    const current = objects.getBinary(viewKey(bucketId, key));
    const range = versions.getRange({ ...versionBounds(bucketId, key), limit: COMPARED_VERSIONS_MAX });
    return [...(current === undefined ? [] : [current]), ...Array.from(range, ({ value }) => value)];
  };
  return readable(() => view.read(read)) ?? [];
}

/** The summary rules most rows out without unpacking their blobs. */
function hasData(row: Buffer, data: ObjectData): boolean {
  const summary = readable(() => decodeSummary(storedRecord(row)));
  return summary?.size === data.size && dataIn(row).writes === writesOf(data);
}

/** The usage rows do not count an unreadable record either. */
function dataIn(row: Buffer): { readonly writes: string; readonly size: number } {
  const record = readable(() => decodeObject(storedRecord(row)));
  return record === undefined ? { writes: '', size: 0 } : { writes: writesOf(record), size: record.size };
}

function writesOf({ blobs }: ObjectData): string {
  return blobs.map(({ write }) => write).join('');
}
