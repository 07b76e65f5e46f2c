// Rebuilds the index of a data directory from its sidecars. The caller must make sure that no process uses
// the directory. The rebuild skips a torn shard at the end of a sidecar; scrubbing finds damaged shards.
//
// The old index is renamed, never removed. A delete changes only the index, so deleted shards reappear unless
// their space has been freed. No metadata record refers to them, and they are collected as orphans.
//
// Invariants:
//   B1. Among the rows of one key, the highest shard number wins, because it is the latest write. Rows with
//       the same shard number are complete copies made by compaction; the one in the highest segment wins.
//   B2. The new index is renamed into place after it is durable. An earlier crash leaves the old index. A
//       crash between the two renames leaves none, and the store then refuses to open.
//   B3. A state file that is older than the segments is advanced past them, but only after the new index is
//       in place. Until then the store must keep rejecting the old index, which would declare the newer
//       segments dead.

import { join } from 'node:path';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { KeyRing } from '../format/data-key.ts';
import { onDisk } from '../disk-errors.ts';
import { rejectForeignSegments, INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from '../store-directory.ts';
import { committedEntries, findLateRows } from './late-rows.ts';
import { segmentNumbersIn } from '../write/segment.ts';
import { NO_CHANGE, ShardIndex, type IndexEntry } from './shard-index.ts';
import type { StateFile } from '../format/state-file.ts';
import { loadStateAndKeys, type InspectionOptions } from '../store-inspection.ts';
import { outranks } from '../format/extent.ts';

export interface RebuildOptions extends InspectionOptions {
  readonly logger: Logger;
  /**
   * Also opens the old index and reports the differences. Use it only if that index is intact, because a
   * damaged LMDB file can crash the process.
   */
  readonly compare?: boolean;
  /**
   * Asked when the new index is written. If the answer is false, the old index stays. `hasEveryRow` is false
   * if a sidecar is missing or damaged, so that the old index may have shards that the new one lacks.
   */
  readonly mayReplace?: (hasEveryRow: boolean) => Promise<boolean>;
  /** After it has fired, the rebuild renames and removes nothing. */
  readonly signal?: AbortSignal;
}

export interface RebuildReport {
  readonly segments: number;
  readonly shards: number;
  readonly liveBytes: number;
  /** Rows that another row of the same key supersedes. */
  readonly supersededRows: number;
  /** Bytes of sidecars in which no row could be read. */
  readonly damagedBytes: number;
  /** The new path of the old index. */
  readonly oldIndex: string | undefined;
  readonly comparison?: IndexComparison;
  /** `mayReplace` has refused the new index. */
  readonly isDiscarded?: true;
}

export interface IndexComparison {
  readonly same: number;
  /** The same shard in another place: a copy that compaction made. */
  readonly moved: number;
  /** Only in the new index: deleted before, or lost from the old one. */
  readonly added: number;
  /** Only in the old index: their sidecar rows are damaged or gone. */
  readonly missing: number;
}

const WORKING = `${INDEX_DIRECTORY}.rebuild`;
/** LMDB's files. A directory that an earlier rebuild left behind may contain nothing else. */
const INDEX_FILES = ['data.mdb', 'lock.mdb'];
const BATCH_ROWS = 2000;
const PAGE = 1000;

export async function rebuildIndex(options: RebuildOptions): Promise<RebuildReport> {
  const { directory, files, openIndexTables } = options;
  const { state, keys } = await loadStateAndKeys(options);
  const { storeId, sequence } = state.current;
  await rejectForeignSegments(files, join(directory, SEGMENTS_DIRECTORY), storeId);
  const working = join(directory, WORKING);
  await onDisk('preparing the new index', prepare(files, working));
  const index = ShardIndex.open(working, openIndexTables);
  try {
    const builder = new IndexBuilder(options, keys, index);
    await builder.addAll();
    const { totals } = index.recount();
    await index.apply({ ...NO_CHANGE, totals });
    await index.setStateSequence(sequence);
    const comparison = options.compare === true ? await compare(options, keys, index) : undefined;
    const counted = [...totals.values()];
    await index.close();
    const report = {
      ...builder.report,
      shards: counted.reduce((sum, { liveShards }) => sum + liveShards, 0),
      liveBytes: counted.reduce((sum, { liveBytes }) => sum + liveBytes, 0),
    };
    const mayReplace = await options.mayReplace?.(builder.hasEveryRow);
    options.signal?.throwIfAborted();
    if (mayReplace === false) {
      await onDisk('removing the new index', prepare(files, working));
      return { ...report, oldIndex: undefined, isDiscarded: true };
    }
    const oldIndex = await onDisk('placing the new index', place(files, directory, sequence));
    await advanceState(state, builder);
    return { ...report, oldIndex, ...(comparison === undefined ? {} : { comparison }) };
  } catch (error) {
    await index.close();
    throw error;
  }
}

async function advanceState(state: StateFile, { highestSegment, highestShard }: IndexBuilder): Promise<void> {
  const { nextSegment, shardHighWater } = state.current;
  if (highestSegment < nextSegment && highestShard < shardHighWater) return;
  await state.update(() => ({
    nextSegment: Math.max(nextSegment, highestSegment + 1),
    shardHighWater: Math.max(shardHighWater, highestShard + 1),
  }));
}

class IndexBuilder {
  highestSegment = 0;
  highestShard = 0;
  hasEveryRow = true;
  readonly report = { segments: 0, supersededRows: 0, damagedBytes: 0 };
  readonly #options: RebuildOptions;
  readonly #keys: KeyRing;
  readonly #index: ShardIndex;

  constructor(options: RebuildOptions, keys: KeyRing, index: ShardIndex) {
    this.#options = options;
    this.#keys = keys;
    this.#index = index;
  }

  async addAll(): Promise<void> {
    const { files, directory } = this.#options;
    const names = await onDisk('listing segments', files.readdir(join(directory, SEGMENTS_DIRECTORY)));
    for (const segment of segmentNumbersIn(names)) await this.#addSegment(segment);
  }

  async #addSegment(segment: number): Promise<void> {
    const { files, directory, logger, signal } = this.#options;
    signal?.throwIfAborted();
    const source = {
      files,
      directory: join(directory, SEGMENTS_DIRECTORY),
      keys: this.#keys,
      syncs: true,
      logger,
    };
    this.report.segments += 1;
    this.highestSegment = segment;
    const batch: IndexEntry[] = [];
    for await (const item of committedEntries(source, segment)) {
      this.hasEveryRow &&= item.kind === 'entry';
      if (item.kind === 'no sidecar')
        logger.error('a segment has no sidecar: its shards cannot be found', { segment });
      else if (item.kind === 'damage') this.report.damagedBytes += item.bytes;
      else if (batch.push(item.entry) === BATCH_ROWS) await this.#addEntries(batch.splice(0));
    }
    await this.#addEntries(batch);
  }

  async #addEntries(entries: readonly IndexEntry[]): Promise<void> {
    const put = new Map<string, IndexEntry>();
    for (const entry of entries) {
      const { key, extent } = entry;
      this.highestShard = Math.max(this.highestShard, extent.shardNumber);
      const name = `${key.writeId}/${key.index}`;
      const known = put.get(name) ?? this.#index.get(key);
      if (known !== undefined) {
        this.report.supersededRows += 1;
        if (!outranks(extent, known.extent)) continue;
      }
      put.set(name, entry);
    }
    if (put.size > 0) await this.#index.apply({ ...NO_CHANGE, put: [...put.values()] });
  }
}

async function prepare(files: Files, working: string): Promise<void> {
  await files.mkdir(working);
  for (const name of INDEX_FILES) await ifExists(files.unlink(join(working, name)));
}

/** Replaces the old index with the new one. Returns the new path of the old one, if it existed. */
async function place(files: Files, directory: string, sequence: number): Promise<string | undefined> {
  await files.syncDirectory(join(directory, WORKING));
  const names = await files.readdir(directory);
  let old: string | undefined;
  if (names.includes(INDEX_DIRECTORY)) {
    for (let number = 0; old === undefined || names.includes(old); number += 1) {
      old = `${INDEX_DIRECTORY}.old-${sequence}${number === 0 ? '' : `-${number}`}`;
    }
    await files.rename(join(directory, INDEX_DIRECTORY), join(directory, old));
  }
  await files.rename(join(directory, WORKING), join(directory, INDEX_DIRECTORY));
  await files.syncDirectory(directory);
  return old === undefined ? undefined : join(directory, old);
}

async function compare(
  { directory, files, openIndexTables }: RebuildOptions,
  keys: KeyRing,
  made: ShardIndex,
): Promise<IndexComparison> {
  const old = ShardIndex.open(join(directory, INDEX_DIRECTORY), openIndexTables);
  try {
    await findLateRows({
      files,
      directory: join(directory, SEGMENTS_DIRECTORY),
      keys,
      index: old,
      syncs: false,
    });
    const result = { same: 0, moved: 0, added: 0, missing: 0 };
    for (const entry of everyEntry(made)) {
      const before = old.get(entry.key);
      if (before === undefined) result.added += 1;
      else if (isSamePlace(before, entry)) result.same += 1;
      else result.moved += 1;
    }
    for (const { key } of everyEntry(old)) if (!made.has(key)) result.missing += 1;
    return result;
  } finally {
    await old.close();
  }
}

function* everyEntry(index: ShardIndex): Generator<IndexEntry> {
  for (let page = index.list(undefined, PAGE); page.length > 0; page = index.list(page.at(-1)?.key, PAGE))
    yield* page;
}

function isSamePlace(one: IndexEntry, other: IndexEntry): boolean {
  const { extent } = one;
  return (
    extent.segment === other.extent.segment &&
    extent.offset === other.extent.offset &&
    extent.lengthBytes === other.extent.lengthBytes &&
    one.rowOffset === other.rowOffset
  );
}
