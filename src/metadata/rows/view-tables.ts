// Names the tables of the view and opens their LMDB environment.

import { extname } from 'node:path';
import { open, type Database, type RootDatabase } from 'lmdb';
import { FREE_PAGE_CACHE_OPTIONS } from '../../base/platform/lmdb-commit.ts';
import { openWithLockInMemory } from '../../base/platform/lmdb-lock.ts';
import type { RowChanges } from './row-changes.ts';
import { RowGroups } from './row-groups.ts';

const DATABASES_MAX = 32;
/** Given to LMDB explicitly, so that the checks of view-file.ts hold on machines with larger pages too. */
export const VIEW_PAGE_BYTES = 4_096;
/** The largest value that LMDB stores in one overflow page. It suits tables that are listed. */
const LARGE_GROUP_BYTES = VIEW_PAGE_BYTES - 24;
/** A group of this size lies in a leaf page, so a change writes no more pages than a single row would. */
const SMALL_GROUP_BYTES = 960;

export type Rows = Database<Buffer, Buffer>;

/** Tables that hold the records of the stream. At the same stream position they are equal on every node. */
export const RECORD_TABLES = [
  'buckets',
  'objects',
  'markers',
  'versions',
  'uploads',
  'parts',
  'nodes',
  'accessKeys',
  'notes',
  'retained',
] as const;

/** The other tables are derived from the records, except `reclaim`, which also depends on their history. */
export const TABLES = [
  ...RECORD_TABLES,
  'nullVersions',
  'openUploads',
  'usage',
  'references',
  'holders',
  'reclaim',
  'retainedKeys',
  'snapshotBuckets',
] as const;

/** The tables that format 10 added (rows/retained-rows.ts). */
export const SNAPSHOT_TABLES: readonly TableName[] = ['retained', 'retainedKeys', 'snapshotBuckets'];

export type TableName = (typeof TABLES)[number];
export type ViewTables = Readonly<Record<TableName, RowGroups>> & {
  readonly root: RootDatabase<Buffer, Buffer>;
  /** Holds one row (view-state.ts). */
  readonly state: Rows;
};
export type ChangedTables = Readonly<Record<TableName, RowChanges>>;

export function byTable<T>(valueOf: (name: TableName) => T): Record<TableName, T> {
  return Object.fromEntries(TABLES.map((name) => [name, valueOf(name)])) as Record<TableName, T>;
}

export function openTables(path: string): ViewTables {
  const rows = openRows(path, [...TABLES, 'state']);
  const tables = byTable((name) => {
    const isLarge = name === 'objects' || name === 'versions';
    return new RowGroups(rows[name], name, isLarge ? LARGE_GROUP_BYTES : SMALL_GROUP_BYTES);
  });
  return { ...tables, root: rows.root, state: rows.state };
}

/** `noSync`: for tables that are not needed after a crash. */
export function openRows<Name extends string>(
  path: string,
  names: readonly Name[],
  settings: { readonly noSync?: true } = {},
): Readonly<Record<Name, Rows>> & { readonly root: RootDatabase<Buffer, Buffer> } {
  const options = {
    ...settings,
    ...FREE_PAGE_CACHE_OPTIONS,
    pageSize: VIEW_PAGE_BYTES,
    maxDbs: DATABASES_MAX,
    encoding: 'binary',
    keyEncoding: 'binary',
    // Adjacent pages of the file are unrelated, so read-ahead would waste hundreds of KiB for each page
    // fault. The library's types lack this option.
    ...{ noReadAhead: true },
    // Syncs once per transaction and reports its error. Overlapping syncs would drop the error of the last
    // step.
    overlappingSync: false,
    // As in segments/index/lmdb-tables.ts: the promise of an automatic batch cannot be handled, so a failed
    // commit would crash the process.
    eventTurnBatching: false,
  } as const;
  const root = openWithLockInMemory({ path, noSubdir: extname(path) !== '' }, (location) =>
    open<Buffer, Buffer>({ ...options, ...location }),
  );
  const table = (name: string): Rows =>
    root.openDB<Buffer, Buffer>({ name, encoding: 'binary', keyEncoding: 'binary' });
  const tables = names.map((name) => [name, table(name)] as const);
  return { root, ...(Object.fromEntries(tables) as Record<Name, Rows>) };
}
