// The new shards that a process had not put into the index when it ended: the rows behind the marks of the sidecars.
//
// A row is written after its fragments are durable, so each whole row is a whole shard, acknowledged or not.

import { join } from 'node:path';
import { systemCodeOf } from '../../core/errors.ts';
import type { Files } from '../../platform/files.ts';
import { onDisk } from '../disk-errors.ts';
import type { KeyRing } from '../format/data-key.ts';
import { scanSidecar } from '../format/sidecar.ts';
import { segmentFileName } from '../write/segment.ts';
import { IndexPlan } from './index-plan.ts';
import { entryOf, totalsIn, type IndexEntry, type ShardIndex } from './shard-index.ts';

export interface LateRowsParts {
  readonly files: Files;
  /** `segments/` of the data directory. */
  readonly directory: string;
  readonly keys: KeyRing;
  readonly index: ShardIndex;
  /** For who writes them into the index: a process that was killed may have left its last rows in the page cache only. */
  readonly syncs: boolean;
}

/** Has the index know them, as late rows. Returns how many there are. */
export async function findLateRows(parts: LateRowsParts): Promise<number> {
  const { index } = parts;
  const { marks } = index;
  if (marks.size === 0) return 0;
  const count = index.count();
  const plan = new IndexPlan({
    find: (key) => index.get(key),
    totalsOf: (number) => totalsIn(count, number),
  });
  for (const [segment, mark] of marks) {
    for (const entry of await onDisk('reading a sidecar', rowsBehind(parts, segment, mark))) {
      if (plan.find(entry.key) === undefined) plan.put(entry);
    }
  }
  index.applyLate(plan.change());
  return index.lateRows;
}

async function rowsBehind(
  { files, directory, keys, syncs }: LateRowsParts,
  segment: number,
  mark: number,
): Promise<readonly IndexEntry[]> {
  const entries: IndexEntry[] = [];
  let sidecar;
  try {
    // A segment that died goes before its sidecar.
    await (await files.open(join(directory, segmentFileName(segment, 'seg')), 'read')).close();
    sidecar = await files.open(join(directory, segmentFileName(segment, 'idx')), 'read');
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return entries;
    throw error;
  }
  try {
    if (syncs) await sidecar.datasync();
    for await (const item of scanSidecar(sidecar, keys, segment, mark)) {
      if (item.kind === 'row') entries.push(entryOf(item.row, item.offset, item.bytes));
    }
    return entries;
  } finally {
    await sidecar.close();
  }
}
