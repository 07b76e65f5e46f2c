// Lists open multipart uploads and the parts of an upload, by synchronous range scans of the view.
//
// A key marker skips all uploads of that key. Together with an upload id marker, it skips only the uploads up
// to that id. A key marker that is a common prefix of the query skips its group, as in a listing of objects.

import type { PartRecord, UploadRecord } from '../../contracts/records.ts';
import type { Versioned } from '../records/commits.ts';
import { decodePart, decodeUpload } from '../records/record-codec.ts';
import { multiRowSource, NUL, scanPage, type ListQuery, type Page } from './listing.ts';
import { bytesOf } from '../rows/row-group.ts';
import { escapedKey, partRowKey, partsEnd, decodedRow, UPLOAD_TAIL_BYTES } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';

/** Appended to a key, this sorts after all of its uploads and before any longer key. */
const AFTER_ALL_IDS = Buffer.from([0, 0x80]);
/** A client may send any text as a marker. Half of this length decides its order among the ids. */
const ID_MARKER_BYTES_MAX = 64;

export interface UploadAddress {
  readonly bucketId: string;
  readonly key: string;
  readonly uploadId: string;
}

/** `limit`: uploads and common prefixes together. */
export interface UploadQuery extends Omit<ListQuery, 'after'> {
  /**
   * Only uploads after this key; with `uploadIdMarker` also later uploads of this very key. Empty: from the
   * start.
   */
  readonly keyMarker: string;
  readonly uploadIdMarker: string;
}

/** By key, then by time of initiation (upload ids are time-ordered), prefixes rolled up in their place. */
export type UploadPage = Page<{ readonly kind: 'upload'; readonly upload: Versioned<UploadRecord> }>;
export type UploadEntry = UploadPage['entries'][number];

export interface PartPage {
  /** By part number. */
  readonly parts: readonly Versioned<PartRecord>[];
  readonly truncated: boolean;
}

export function scanUploads(tables: ViewTables, query: UploadQuery): UploadPage {
  const { bucketId, keyMarker, uploadIdMarker } = query;
  const ids = Buffer.from(uploadIdMarker).subarray(0, ID_MARKER_BYTES_MAX);
  const tail = ids.length === 0 ? AFTER_ALL_IDS : Buffer.concat([NUL, ids, NUL]);
  return scanPage({
    ...query,
    sources: [multiRowSource(tables.uploads, bucketId, UPLOAD_TAIL_BYTES)],
    marker: keyMarker,
    behind: (marker) => [Buffer.concat([escapedKey(bucketId, marker), tail])],
    entryOf: ({ row }) => ({
      kind: 'upload',
      upload: decodedRow(bytesOf(row), decodeUpload),
    }),
  });
}

/** Parts with a number above `after`. */
export function scanParts(
  tables: ViewTables,
  { bucketId, uploadId }: UploadAddress,
  after: number,
  limit: number,
): PartPage {
  const start = partRowKey(bucketId, uploadId, after + 1);
  const range = tables.parts.getRange({ start, end: partsEnd(bucketId, uploadId), limit: limit + 1 });
  const parts = [...range].map(({ value }) => decodedRow(value, decodePart));
  return { parts: parts.slice(0, limit), truncated: parts.length > limit };
}
