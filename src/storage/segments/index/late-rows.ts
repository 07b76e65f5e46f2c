// Crash recovery for the index. New shards are acknowledged before their index rows are on disk ("late rows",
// see write/publisher.ts). This module finds them by scanning each sidecar from the offset, or mark, that the
// index has recorded for it.

import { join } from 'node:path';
import type { ByteRange } from '../../../base/core/body.ts';
import { MIB } from '../../../base/core/limits.ts';
import type { Files, OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { diskError } from '../disk-errors.ts';
import { IndexPlan } from './index-plan.ts';
import { totalsIn, type ShardIndex, entryOf, type IndexEntry } from './shard-index.ts';
import type { KeyRing } from '../format/data-key.ts';
import { FILE_HEADER_BYTES, extentBytes, maySyncWithRow, type Extent } from '../format/extent.ts';
import { hasFragments, scanSidecar, type SidecarItem } from '../format/sidecar.ts';
import type { SidecarRow } from '../format/sidecar-row.ts';
import { segmentFileName } from '../write/segment.ts';
import { freedExtentsOf } from './freed-extents.ts';

export interface LateRowsParts extends SidecarSource {
  readonly index: ShardIndex;
}

/** Adds the missing rows to the index as late rows, and returns their number. */
export async function findLateRows(parts: LateRowsParts): Promise<number> {
  const { index } = parts;
  const { marks } = index;
  if (marks.size === 0) return 0;
  const count = index.count();
  const plan = new IndexPlan({
    find: (key) => index.get(key),
    totalsOf: (number) => totalsIn(count, number),
  });
  try {
    for (const [segment, mark] of marks) await addTail(parts, plan, segment, mark);
  } catch (error) {
    throw diskError('reading a sidecar', error);
  }
  index.applyLate(plan.change());
  return index.lateRows;
}

async function addTail(source: SidecarSource, plan: IndexPlan, segment: number, mark: number): Promise<void> {
  if (source.syncs) await rewrite(source, segmentFileName(segment, 'idx'), { start: mark, end: Infinity });
  let last: Extent | undefined;
  for await (const item of committedEntries(source, segment, mark)) {
    if (item.kind !== 'entry' || plan.find(item.entry.key) !== undefined) continue;
    plan.put(item.entry);
    last = item.entry.extent;
  }
  if (!source.syncs || last === undefined || !maySyncWithRow(last)) return;
  await rewrite(source, segmentFileName(segment, 'seg'), {
    start: last.offset,
    end: last.offset + extentBytes(last),
  });
}

/**
 * After a failed sync, the page cache still shows bytes that no later sync stores. Writing the same bytes
 * again makes the next sync store them or fail.
 */
async function rewrite({ files, directory }: SidecarSource, name: string, range: ByteRange): Promise<void> {
  const file = await ifExists(files.open(join(directory, name), 'update'));
  if (file === undefined) return;
  try {
    const end = Math.min(range.end, await file.sizeBytes());
    for (let at = range.start; at < end; at += MIB) {
      const bytes = Buffer.alloc(Math.min(MIB, end - at));
      await file.pwrite(bytes.subarray(0, await file.pread(bytes, at)), at);
    }
    await file.datasync();
  } finally {
    await file.close();
  }
}

export interface SidecarSource {
  readonly files: Files;
  /** `segments/` of the data directory. */
  readonly directory: string;
  readonly keys: KeyRing;
  /**
   * Syncs both files first. Required before the index is written: a killed process may have left entries in
   * the page cache only.
   */
  readonly syncs: boolean;
}

type CommittedItem =
  | { readonly kind: 'entry'; readonly entry: IndexEntry }
  | { readonly kind: 'damage'; readonly bytes: number }
  | { readonly kind: 'no sidecar' };

/**
 * Lists the complete shards in a sidecar, acknowledged or not. Recovery may add these to the index.
 *
 * An intact row proves that its shard is complete, unless compaction has freed it. There are two exceptions,
 * whose fragments are authenticated here: an inline shard shares one sync with its row, and the last shard of
 * a sidecar may have been synced at the same time as its row.
 */
export async function* committedEntries(
  { files, directory, keys, syncs }: SidecarSource,
  segment: number,
  from = FILE_HEADER_BYTES,
): AsyncGenerator<CommittedItem> {
  const sidecar = await ifExists(files.open(join(directory, segmentFileName(segment, 'idx')), 'read'));
  if (sidecar === undefined) {
    yield { kind: 'no sidecar' };
    return;
  }
  const opened = [sidecar];
  try {
    // A crash while a dead segment is removed can leave either file alone.
    const data = await ifExists(files.open(join(directory, segmentFileName(segment, 'seg')), 'read'));
    if (data !== undefined) opened.push(data);
    const isFreed = data && (await freedExtentsOf(data));
    if (syncs) await Promise.all(opened.map((file) => file.datasync()));
    const sizeBytes = await sidecar.sizeBytes();
    for await (const item of scanSidecar(sidecar, keys, segment, { from, verifiesInline: true })) {
      if (item.kind === 'damage') yield item;
      else if (item.row.extent.isInline || (await isFreed?.(item.row.extent)) === false) {
        yield await checked(item, { keys, data, sizeBytes });
      }
    }
  } finally {
    await Promise.all(opened.map((file) => file.close()));
  }
}

/** Reports the last row of a sidecar of `sizeBytes` as damage if its fragments are torn. */
async function checked(
  { row, offset, bytes }: SidecarItem & { readonly kind: 'row' },
  { keys, data, sizeBytes }: { keys: KeyRing; data: OpenFile | undefined; sizeBytes: number },
): Promise<CommittedItem> {
  if (offset + bytes >= sizeBytes && (await isTorn(row, keys, data))) return { kind: 'damage', bytes };
  return { kind: 'entry', entry: entryOf(row, offset, bytes) };
}

async function isTorn(row: SidecarRow, keys: KeyRing, data: OpenFile | undefined): Promise<boolean> {
  if (data === undefined || !maySyncWithRow(row.extent)) return false;
  const fragments = Buffer.alloc(extentBytes(row.extent));
  return !hasFragments(row, keys, fragments.subarray(0, await data.pread(fragments, row.extent.offset)));
}
