// The LMDB environment of the view, its tables, and what a batch does to them.

import { open, type Database, type RootDatabase } from 'lmdb';
import { FREE_PAGES_AT_HAND, lmdbCommit } from '../../platform/lmdb-commit.ts';
import { settled } from '../../platform/supervise.ts';
import { RowGroups, type ChangedRows } from './row-groups.ts';

const DATABASES_MAX = 32;
/** Given to LMDB explicitly, so that the checks of view-file.ts hold on machines with larger pages too. */
export const VIEW_PAGE_BYTES = 4_096;

export type Rows = Database<Buffer, Buffer>;

export const TABLES = [
  'objects',
  'markers',
  'versions',
  'nullVersions',
  'uploads',
  'openUploads',
  'parts',
  'buckets',
  'nodes',
  'accessKeys',
  'notes',
  'usage',
  'references',
  'holders',
  'reclaim',
  'tombstones',
  'state',
] as const;

export type TableName = (typeof TABLES)[number];
type Grouped = 'objects' | 'versions';
export type ViewTables = Readonly<Record<Exclude<TableName, Grouped>, Rows> & Record<Grouped, RowGroups>> & {
  readonly root: RootDatabase<Buffer, Buffer>;
};

export function openTables(path: string): ViewTables {
  const tables = openRows(path, TABLES);
  return { ...tables, objects: new RowGroups(tables.objects), versions: new RowGroups(tables.versions) };
}

/** A table as LMDB has it. */
export function databaseOf(rows: Rows | RowGroups): Rows {
  return rows instanceof RowGroups ? rows.groups : rows;
}

/** `noSync`: for tables that nobody needs after a crash. */
export function openRows<Name extends string>(
  path: string,
  names: readonly Name[],
  settings: { readonly noSync?: true } = {},
): Readonly<Record<Name, Rows>> & { readonly root: RootDatabase<Buffer, Buffer> } {
  const root = open<Buffer, Buffer>({
    ...settings,
    ...FREE_PAGES_AT_HAND,
    path,
    pageSize: VIEW_PAGE_BYTES,
    maxDbs: DATABASES_MAX,
    encoding: 'binary',
    keyEncoding: 'binary',
    // Neighbours in the file are none in a table: the kernel would read hundreds of KiB for each page that is not in memory. The types lack it.
    ...{ noReadAhead: true },
    // One sync per transaction, and its error reaches us; overlapping syncs drop the error of the last step.
    overlappingSync: false,
    // As in segments/index/lmdb-tables.ts: the promise of such a batch cannot be heard, and a failed commit would end the process.
    eventTurnBatching: false,
  });
  const table = (name: string): Rows =>
    root.openDB<Buffer, Buffer>({ name, encoding: 'binary', keyEncoding: 'binary' });
  const tables = names.map((name) => [name, table(name)] as const);
  return { root, ...(Object.fromEntries(tables) as Record<Name, Rows>) };
}

export function entryCount(rows: Rows): number {
  return (rows.getStats() as { entryCount: number }).entryCount;
}

export type ChangedTables = Readonly<Record<TableName, RowChanges>>;

export function changesOf(tables: ViewTables): ChangedTables {
  return Object.fromEntries(TABLES.map((name) => [name, new RowChanges(tables[name])])) as ChangedTables;
}

/** In one transaction. */
export async function writeChanges(root: ViewTables['root'], tables: readonly RowChanges[]): Promise<void> {
  // Before the batch: it would commit what was written up to an error.
  const writes = tables.map((changes) => [databaseOf(changes.rows), changes.writes()] as const);
  const batch = root.batch(() => {
    for (const [rows, changed] of writes)
      for (const [key, row] of changed) writeRow(rows, Buffer.from(key, 'latin1'), row);
  });
  await lmdbCommit(batch);
  root.resetReadTxn();
}

/** The last row of every key that a batch touches, over what the table holds. */
export class RowChanges {
  readonly rows: Rows | RowGroups;
  /** By row key as latin1 text; `undefined`: removed. */
  readonly #changed = new Map<string, Buffer | undefined>();

  constructor(rows: Rows | RowGroups) {
    this.rows = rows;
  }

  get(key: Buffer): Buffer | undefined {
    const text = key.toString('latin1');
    return this.#changed.has(text) ? this.#changed.get(text) : this.rows.getBinary(key);
  }

  set(key: Buffer, row: Buffer | undefined): void {
    this.#changed.set(key.toString('latin1'), row);
  }

  /** The keys from `start` to before `end` that have a row. */
  keys(start: Buffer, end: Buffer): readonly Buffer[] {
    const found = Array.from(this.rows.getRange({ start, end }), ({ key }) => key).filter(
      (key) => !this.#changed.has(key.toString('latin1')),
    );
    const [from, to] = [start.toString('latin1'), end.toString('latin1')];
    for (const [text, row] of this.#changed) {
      if (row !== undefined && text >= from && text < to) found.push(Buffer.from(text, 'latin1'));
    }
    return found;
  }

  writes(): ChangedRows {
    return this.rows instanceof RowGroups ? this.rows.regroup(this.#changed) : this.#changed;
  }
}

export function writeRow(rows: Rows, key: Buffer, row: Buffer | undefined): void {
  const write = row === undefined ? rows.remove(key) : rows.put(key, row);
  settled(write, 'the batch that holds it reports');
}
