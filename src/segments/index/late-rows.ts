// Crash recovery for the index. New shards are acknowledged before their index rows are on disk ("late rows",
// see write/publisher.ts). This module finds them by scanning each sidecar from the offset, or mark, that the
// index has recorded for it.

import { diskError } from '../disk-errors.ts';
import { committedEntries, type SidecarSource } from './committed-entries.ts';
import { IndexPlan } from './index-plan.ts';
import { totalsIn, type ShardIndex } from './shard-index.ts';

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
