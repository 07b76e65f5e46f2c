// Collects the index changes of one batch in memory, with the resulting totals of each affected segment. Each
// operation sees the changes of the earlier ones in its batch. The caller applies the result to the index.

import { isPredastoreError } from '../../../base/core/errors.ts';
import { shardKeyText, type ShardKey } from '../../../base/core/shard-key.ts';
import { storedBytes } from '../format/extent.ts';
import {
  EMPTY_SEGMENT_TOTALS,
  type IndexChange,
  type IndexEntry,
  type SegmentTotals,
} from './shard-index.ts';

export interface IndexPlanParts {
  /** A row of the index; throws `shard-corrupt` when it is damaged. */
  readonly find: (key: ShardKey) => IndexEntry | undefined;
  readonly totalsOf: (segment: number) => SegmentTotals | undefined;
  /** Called for each row that the plan removes or replaces. */
  readonly onRemoval?: (entry: IndexEntry) => void;
}

/** The planned state of a key: a row, no row, or a corrupt row. */
export type Planned = IndexEntry | 'damaged' | undefined;

export class IndexPlan {
  readonly #parts: IndexPlanParts;
  readonly #rows = new Map<string, { readonly key: ShardKey; readonly entry: IndexEntry | undefined }>();
  readonly #totals = new Map<number, SegmentTotals>();
  /** A corrupt row was removed, so it is unknown which segment's totals must be reduced. */
  #lostCount = false;
  #onlyAdds = true;

  constructor(parts: IndexPlanParts) {
    this.#parts = parts;
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  /** The plan neither removes nor replaces a row. */
  get onlyAdds(): boolean {
    return this.#onlyAdds;
  }

  get totals(): ReadonlyMap<number, SegmentTotals> {
    return this.#totals;
  }

  /** The totals of some segment are too high and must be recomputed. */
  get lostCount(): boolean {
    return this.#lostCount;
  }

  find(key: ShardKey): Planned {
    const planned = this.#rows.get(shardKeyText(key));
    if (planned !== undefined) return planned.entry;
    try {
      return this.#parts.find(key);
    } catch (error) {
      if (isPredastoreError(error) && error.code === 'shard-corrupt') return 'damaged';
      throw error;
    }
  }

  /** Puts a row; the one it replaces becomes dead space. */
  put(entry: IndexEntry): void {
    this.#forget(this.find(entry.key));
    this.#rows.set(shardKeyText(entry.key), { key: entry.key, entry });
    this.#count(entry, 1);
  }

  /** Removes a row; says whether there was one. */
  remove(key: ShardKey): boolean {
    const before = this.find(key);
    if (before === undefined) return false;
    this.#forget(before);
    this.#rows.set(shardKeyText(key), { key, entry: undefined });
    return true;
  }

  change(): IndexChange {
    const put: IndexEntry[] = [];
    const remove: ShardKey[] = [];
    for (const { key, entry } of this.#rows.values()) {
      if (entry === undefined) remove.push(key);
      else put.push(entry);
    }
    return { put, remove, totals: this.#totals };
  }

  #forget(before: Planned): void {
    this.#onlyAdds &&= before === undefined;
    if (before === 'damaged') this.#lostCount = true;
    else if (before !== undefined) this.#count(before, -1);
  }

  #count(entry: IndexEntry, sign: 1 | -1): void {
    const { extent, rowBytes } = entry;
    const { segment } = extent;
    if (sign === -1) this.#parts.onRemoval?.(entry);
    const { liveShards, liveBytes } =
      this.#totals.get(segment) ?? this.#parts.totalsOf(segment) ?? EMPTY_SEGMENT_TOTALS;
    this.#totals.set(segment, {
      liveShards: Math.max(0, liveShards + sign),
      liveBytes: Math.max(0, liveBytes + sign * storedBytes(extent, rowBytes)),
    });
  }
}
