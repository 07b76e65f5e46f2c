// Implements the index tables in LMDB, with the invariants of index-tables.ts.
//
// No cursor or read transaction outlives a call, because an open one would keep LMDB from reusing old pages.

import { open, type Database, type RangeOptions, type RootDatabase } from 'lmdb';
import { FREE_PAGE_CACHE_OPTIONS, lmdbCommit } from '../../../base/platform/lmdb-commit.ts';
import { openWithLockInMemory } from '../../../base/platform/lmdb-lock.ts';
import { settled } from '../../../base/platform/task.ts';
import { diskError } from '../disk-errors.ts';
import type { IndexTable, IndexTableRow, IndexTables } from './index-tables.ts';

/** LMDB's reader slots. A process uses one at a time; only inspection tools need more. */
const READERS_MAX = 126;
const REPORTED = 'the transaction that holds it reports';
const BINARY = { keyEncoding: 'binary', encoding: 'binary', cache: false } as const;

type BinaryDatabase = Database<Buffer, Buffer>;

class LmdbTable implements IndexTable {
  readonly #database: BinaryDatabase;

  constructor(database: BinaryDatabase) {
    this.#database = database;
  }

  get(key: Buffer): Buffer | undefined {
    const row = reading((): Uint8Array | undefined => this.#database.getBinaryFast(key));
    // If corruption has made the length of a row very large, the binding returns a plain Uint8Array.
    return row === undefined || Buffer.isBuffer(row)
      ? row
      : Buffer.from(row.buffer, row.byteOffset, row.length);
  }

  has(key: Buffer): boolean {
    return reading(() => this.#database.doesExist(key));
  }

  range(after: Buffer | undefined): Iterable<IndexTableRow> {
    return iterating(this.#database.getRange(rangeBehind(after)));
  }

  keys(after: Buffer | undefined): Iterable<Buffer> {
    return iterating(this.#database.getKeys(rangeBehind(after)));
  }

  put(key: Buffer, value: Buffer): void {
    settled(this.#database.put(key, value), REPORTED);
  }

  remove(key: Buffer): void {
    settled(this.#database.remove(key), REPORTED);
  }
}

class LmdbTables implements IndexTables {
  readonly shards: IndexTable;
  readonly segments: IndexTable;
  readonly about: IndexTable;
  readonly #root: RootDatabase<Buffer, Buffer>;

  constructor(root: RootDatabase<Buffer, Buffer>) {
    this.#root = root;
    this.shards = new LmdbTable(root.openDB<Buffer, Buffer>({ name: 'shards', ...BINARY }));
    this.segments = new LmdbTable(root.openDB<Buffer, Buffer>({ name: 'segments', ...BINARY }));
    this.about = new LmdbTable(root.openDB<Buffer, Buffer>({ name: 'about', ...BINARY }));
  }

  /** A child transaction: an exception inside leaves nothing behind. */
  async transact(work: () => void): Promise<void> {
    await lmdbCommit(
      this.#root.childTransaction(() => {
        work();
      }),
    );
  }

  async write(work: () => void): Promise<void> {
    await lmdbCommit(this.#root.batch(work));
  }

  async close(): Promise<void> {
    await this.#root.close();
  }
}

/** Opens, or makes, the LMDB environment in `directory`. */
export function openLmdbTables(directory: string): IndexTables {
  return openTables(directory, false);
}

/** Opens an existing environment to look at it, also while another process uses it. */
export function openLmdbTablesReadOnly(directory: string): IndexTables {
  return openTables(directory, true);
}

function openTables(directory: string, readOnly: boolean): IndexTables {
  const options = {
    keyEncoding: 'binary',
    encoding: 'binary',
    maxDbs: 8,
    maxReaders: READERS_MAX,
    // In the overlapping mode an error of the last meta write is dropped; here it is reported.
    overlappingSync: false,
    // Transactions are explicit here. The library's automatic batch for each event loop turn has a promise
    // that cannot be handled, so a failed commit would crash the process.
    eventTurnBatching: false,
    readOnly,
    ...FREE_PAGE_CACHE_OPTIONS,
  } as const;
  const root = openWithLockInMemory({ path: directory, noSubdir: false, readOnly }, (location) =>
    open<Buffer, Buffer>({ ...options, ...location }),
  );
  return new LmdbTables(root);
}

/** LMDB reports a corrupt page with an error that has none of our codes. */
function reading<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw diskError('reading the index', error);
  }
}

function* iterating<T>(rows: Iterable<T>): Iterable<T> {
  try {
    yield* rows;
  } catch (error) {
    throw diskError('reading the index', error);
  }
}

function rangeBehind(after: Buffer | undefined): RangeOptions {
  return after === undefined ? {} : { start: after, exclusiveStart: true };
}
