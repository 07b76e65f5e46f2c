// Crash recovery for the index. New shards are acknowledged before their index rows are on disk ("late rows",
// see write/publisher.ts). This module finds them by scanning each sidecar from the offset, or mark, that the
// index has recorded for it.

import { join } from 'node:path';
import { MIB } from '../../../base/core/limits.ts';
import type { Files, OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { diskError } from '../disk-errors.ts';
import { IndexPlan } from './index-plan.ts';
import { totalsIn, type ShardIndex, entryOf, type IndexEntry } from './shard-index.ts';
import type { KeyRing } from '../format/data-key.ts';
import { FILE_HEADER_BYTES } from '../format/extent.ts';
import { scanSidecar } from '../format/sidecar.ts';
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
    for (const [segment, mark] of marks) {
      if (parts.syncs) await rewriteTail(parts, segment, mark);
      for await (const item of committedEntries(parts, segment, mark)) {
        if (item.kind === 'entry' && plan.find(item.entry.key) === undefined) plan.put(item.entry);
      }
    }
  } catch (error) {
    throw diskError('reading a sidecar', error);
  }
  index.applyLate(plan.change());
  return index.lateRows;
}

/**
 * After a failed sync, the page cache still shows entries that no later sync stores. Writing the same bytes
 * again makes the next sync store them or fail.
 */
async function rewriteTail(
  { files, directory }: SidecarSource,
  segment: number,
  mark: number,
): Promise<void> {
  const sidecar = await ifExists(files.open(join(directory, segmentFileName(segment, 'idx')), 'update'));
  if (sidecar === undefined) return;
  try {
    const sizeBytes = await sidecar.sizeBytes();
    for (let at = mark; at < sizeBytes; at += MIB) {
      const bytes = Buffer.alloc(Math.min(MIB, sizeBytes - at));
      await sidecar.pwrite(bytes.subarray(0, await sidecar.pread(bytes, at)), at);
    }
  } finally {
    await sidecar.close();
  }
}

export interface SidecarSource {
  readonly files: Files;
  /** `segments/` of the data directory. */
  readonly directory: string;
  readonly keys: KeyRing;
  /**
   * Syncs the sidecar first. Required before the index is written: a killed process may have left entries in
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
 * The row of a shard in the `.seg` file is written after its fragments are durable, so an intact row proves
 * that the shard is complete, unless compaction has freed it. An inline shard shares one sync with its row,
 * so its fragments are authenticated here.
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
  let data: OpenFile | undefined;
  try {
    // A crash while a dead segment is removed can leave either file alone.
    data = await ifExists(files.open(join(directory, segmentFileName(segment, 'seg')), 'read'));
    const isFreed = data && (await freedExtentsOf(data));
    if (syncs) await sidecar.datasync();
    for await (const item of scanSidecar(sidecar, keys, segment, { from, verifiesInline: true })) {
      if (item.kind === 'damage') yield item;
      else if (item.row.extent.isInline || (await isFreed?.(item.row.extent)) === false) {
        yield { kind: 'entry', entry: entryOf(item.row, item.offset, item.bytes) };
      }
    }
  } finally {
    await Promise.all([sidecar.close(), data?.close()]);
  }
}
