// Counts the live, dead and orphaned bytes in each segment of a data directory, for `s3d segscan` and for
// tests of space usage.
//
// The scan is read-only. It may run while the store is in use, but its result is then not a consistent
// snapshot.

import { isPredastoreError, undefinedOn } from '../../base/core/errors.ts';
import type { Files, OpenFile } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { FILE_HEADER_BYTES, extentBytes, storedBytes } from './format/extent.ts';
import { decodeFileHeader } from './format/file-header.ts';
import { isLive, StoreInspection, type InspectionOptions } from './store-inspection.ts';
import { segmentFileName } from './write/segment.ts';
import { scanSidecar } from './format/sidecar.ts';
import { freedExtentsOf } from './index/freed-extents.ts';

export interface SegmentScan {
  /** File name without its ending. */
  readonly segment: string;
  readonly createdAt: string | undefined;
  readonly fileBytes: number;
  readonly sidecarBytes: number;
  /** Shards that the index names. Format 2 counts their sidecar entries, too. */
  readonly liveShards: number;
  readonly liveBytes: number;
  /**
   * Extents with a sidecar row that the index does not name (any more): deleted, replaced or moved, and not
   * freed yet.
   */
  readonly deadShards: number;
  readonly deadBytes: number;
  /** The rest: aborted, being written, or never finished. */
  readonly orphanBytes: number;
  /** Bytes of the sidecar in which no row can be read. */
  readonly damagedRowBytes: number;
  /** Shards that the index places in this segment but the sidecar does not list. */
  readonly unlistedShards: number;
}

export interface StoreScan {
  readonly version: 1;
  readonly storeId: string;
  readonly segments: readonly SegmentScan[];
  readonly totals: Omit<SegmentScan, 'segment' | 'createdAt'>;
}

const NO_ROWS = {
  sidecarBytes: 0,
  liveShards: 0,
  liveBytes: 0,
  deadShards: 0,
  deadBytes: 0,
  damagedRowBytes: 0,
  /** Bytes of the `.seg` file that belong to a row. */
  listedBytes: 0,
};

export async function scanStore(options: InspectionOptions): Promise<StoreScan> {
  const store = await StoreInspection.open(options);
  try {
    const scans: SegmentScan[] = [];
    for (const segment of await store.segments()) {
      const scan = await scanSegment(store, segment);
      if (scan !== undefined) scans.push(scan);
    }
    return { version: 1, storeId: store.storeId.toString('hex'), segments: scans, totals: sum(scans) };
  } finally {
    await store.close();
  }
}

/** `undefined` when the segment was removed meanwhile. */
async function scanSegment(store: StoreInspection, segment: number): Promise<SegmentScan | undefined> {
  const head = await ifExists(readHead(store.files, store.path(segment, 'seg')));
  const rows = await ifExists(countRows(store, segment));
  if (head === undefined && rows === undefined) return undefined;
  const { fileBytes, createdAt } = head ?? { fileBytes: 0, createdAt: undefined };
  const { listedBytes, ...counted } = rows ?? NO_ROWS;
  const inIndex = store.index.totalsOf(segment)?.liveShards ?? 0;
  return {
    segment: segmentFileName(segment, 'seg').slice(0, 16),
    fileBytes,
    createdAt,
    ...counted,
    orphanBytes: Math.max(0, fileBytes - FILE_HEADER_BYTES - listedBytes),
    unlistedShards: Math.max(0, inIndex - counted.liveShards),
  };
}

async function countRows(store: StoreInspection, segment: number): Promise<typeof NO_ROWS> {
  const file = await store.files.open(store.path(segment, 'idx'), 'read');
  const count = { ...NO_ROWS };
  let data: OpenFile | undefined;
  try {
    data = await ifExists(store.files.open(store.path(segment, 'seg'), 'read'));
    const isFreed = data && (await freedExtentsOf(data));
    count.sidecarBytes = await file.sizeBytes();
    for await (const item of scanSidecar(file, store.keys, segment)) {
      if (item.kind === 'damage') {
        count.damagedRowBytes += item.bytes;
        continue;
      }
      const { extent } = item.row;
      const bytes = storedBytes(extent, item.bytes);
      if (!extent.isInline) count.listedBytes += extentBytes(extent);
      if (isLive(store.index, item.row, item.offset)) {
        count.liveShards += 1;
        count.liveBytes += bytes;
      } else if (extent.isInline || (await isFreed?.(extent)) !== true) {
        count.deadShards += 1;
        count.deadBytes += bytes;
      }
    }
    return count;
  } finally {
    await Promise.all([file.close(), data?.close()]);
  }
}

async function readHead(
  files: Files,
  path: string,
): Promise<{ fileBytes: number; createdAt: string | undefined }> {
  const file = await files.open(path, 'read');
  try {
    const fileBytes = await file.sizeBytes();
    const page = Buffer.alloc(FILE_HEADER_BYTES);
    return { fileBytes, createdAt: creationTime(page.subarray(0, await file.pread(page, 0))) };
  } finally {
    await file.close();
  }
}

function creationTime(page: Buffer): string | undefined {
  return undefinedOn(isPredastoreError, () => new Date(decodeFileHeader(page).createdMs).toISOString());
}

function sum(scans: readonly SegmentScan[]): StoreScan['totals'] {
  const total = {
    fileBytes: 0,
    sidecarBytes: 0,
    liveShards: 0,
    liveBytes: 0,
    deadShards: 0,
    deadBytes: 0,
    orphanBytes: 0,
    damagedRowBytes: 0,
    unlistedShards: 0,
  };
  for (const scan of scans) {
    for (const name of Object.keys(total) as (keyof typeof total)[]) total[name] += scan[name];
  }
  return total;
}
