// The storage interface of the index: ordered key-value tables with transactions. lmdb-tables.ts implements
// it for production. Tests implement it on a simulated disk that can lose unsynced writes.
//
// Invariants of every implementation:
//   B1. Transactions are atomic, run in call order, and are durable once they have resolved. If an unresolved
//       transaction is lost, all later ones are lost too.
//   B2. Reads see every resolved transaction. A running transaction is visible only to its own reads.
//   B3. Transactions are serialized across processes.

/** Keys sort bytewise, so a prefix comes before the keys that start with it. */
export interface IndexTable {
  /**
   * The value is valid only until the next call on the table, which may overwrite its bytes. Pass an end to
   * `toString` and `subarray`, because Node.js 24 otherwise reads beyond its `length`.
   */
  get(key: Buffer): Buffer | undefined;
  has(key: Buffer): boolean;
  /**
   * The rows in key order, after `after` if it is given. The table must not change meanwhile. Leaving the
   * loop ends the scan.
   */
  range(after: Buffer | undefined): Iterable<IndexTableRow>;
  /** The keys of `range`. */
  keys(after: Buffer | undefined): Iterable<Buffer>;
  /** Only inside the work of a transaction; `value` must not change before that has ended. */
  put(key: Buffer, value: Buffer): void;
  /** Only inside the work of a transaction; harmless when there is no such key. */
  remove(key: Buffer): void;
}

export interface IndexTableRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

export interface IndexTables {
  /** The location of each shard. */
  readonly shards: IndexTable;
  /** The live shards and bytes of each segment. */
  readonly segments: IndexTable;
  /** The state of the data directory itself. */
  readonly about: IndexTable;
  /**
   * Runs `work` in one transaction; an exception in it, or a failure to commit, leaves nothing behind and
   * rejects.
   */
  transact(work: () => void): Promise<void>;
  /**
   * Like `transact`, for work that only puts and removes and does not throw. It is cheaper, because no other
   * thread waits for it.
   */
  write(work: () => void): Promise<void>;
  /** Waits for running transactions. */
  close(): Promise<void>;
}

/** Opens or creates the tables in a directory. Throws the system's error. */
export type OpenIndexTables = (directory: string) => IndexTables;
