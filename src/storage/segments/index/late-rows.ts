// Crash recovery for the index. New shards are acknowledged before their index rows are on disk ("late rows",
// see write/publisher.ts). This module finds them by scanning each sidecar from the offset, or mark, that the
// index has recorded for it.

import { join } from 'node:path';
import type { ByteRange } from '../../../base/core/body.ts';
import { isDeviceError, messageOf } from '../../../base/core/errors.ts';
import { MIB } from '../../../base/core/limits.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import type { Files, OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { diskError } from '../disk-errors.ts';
import { IndexPlan } from './index-plan.ts';
import { totalsIn, type ShardIndex, entryOf, type IndexEntry } from './shard-index.ts';
import type { KeyRing } from '../format/data-key.ts';
import { FILE_HEADER_BYTES, extentBytes, maySyncWithRow } from '../format/extent.ts';
import { hasFragments, scanSidecar, type SidecarItem } from '../format/sidecar.ts';
import type { SidecarRow } from '../format/sidecar-row.ts';
import { segmentFileName } from '../write/segment.ts';
import { freedExtentsOf } from './freed-extents.ts';

/** A file system shows zeros in place of a lost write. Sealed fragments never have so many in a row. */
const UNWRITTEN = Buffer.alloc(16);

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
  for await (const item of committedEntries(source, segment, mark)) {
    if (item.kind !== 'entry' || plan.find(item.entry.key) !== undefined) continue;
    // This shard was written just before the crash, so any damage counts as a torn write.
    if (item.fragments === 'damaged') continue;
    plan.put(item.entry);
    if (!source.syncs || item.fragments !== 'whole') continue;
    const { extent } = item.entry;
    const range = { start: extent.offset, end: extent.offset + extentBytes(extent) };
    await rewrite(source, segmentFileName(segment, 'seg'), range);
  }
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
  readonly logger?: Logger;
}

/** `torn`: some bytes are missing or zeroed. `damaged`: all were written, but fail authentication. */
type FragmentsState = 'unchecked' | 'whole' | 'torn' | 'damaged';

type CommittedItem =
  | { readonly kind: 'entry'; readonly entry: IndexEntry; readonly fragments: FragmentsState }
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
  source: SidecarSource,
  segment: number,
  from = FILE_HEADER_BYTES,
): AsyncGenerator<CommittedItem> {
  const { files, directory, keys, syncs } = source;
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
        yield await checked(source, item, { data, sizeBytes });
      }
    }
  } finally {
    await Promise.all(opened.map((file) => file.close()));
  }
}

/** Reports the last row of a sidecar of `sizeBytes` as damage if its fragments are torn. */
async function checked(
  source: SidecarSource,
  { row, offset, bytes }: SidecarItem & { readonly kind: 'row' },
  { data, sizeBytes }: { data: OpenFile | undefined; sizeBytes: number },
): Promise<CommittedItem> {
  const mayBeTorn = offset + bytes >= sizeBytes && maySyncWithRow(row.extent);
  const fragments = mayBeTorn && data !== undefined ? await checkFragments(source, row, data) : 'unchecked';
  if (fragments === 'torn') return { kind: 'damage', bytes };
  return { kind: 'entry', entry: entryOf(row, offset, bytes), fragments };
}

async function checkFragments(
  { keys, logger }: SidecarSource,
  row: SidecarRow,
  data: OpenFile,
): Promise<FragmentsState> {
  const fields = { shard: shardKeyText(row.identity.key), segment: row.extent.segment };
  const fragments = Buffer.alloc(extentBytes(row.extent));
  let readBytes: number;
  try {
    readBytes = await data.pread(fragments, row.extent.offset);
  } catch (error) {
    if (!isDeviceError(error)) throw error;
    logger?.error('the last shard of a segment cannot be read; scrubbing will check it', {
      ...fields,
      reason: messageOf(error),
    });
    return 'unchecked';
  }
  if (hasFragments(row, keys, fragments.subarray(0, readBytes))) return 'whole';
  const state = readBytes < fragments.length || fragments.includes(UNWRITTEN) ? 'torn' : 'damaged';
  logger?.warn('the last shard of a segment fails authentication', { ...fields, state });
  return state;
}
