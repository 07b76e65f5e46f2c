// The storage interface of the index: ordered key-value tables with transactions. lmdb-tables.ts implements
// it for production. Tests implement it on a simulated disk that can lose unsynced writes.
//
// Invariants of every implementation:
//   B1. Transactions are atomic, run in call order, and are durable once they have resolved. If an unresolved
//       transaction is lost, all later ones are lost too.
//   B2. Reads see every resolved transaction. A running transaction is visible only to its own reads.
//   B3. Transactions are serialized across processes.

/** Keys sort as bytes, without regard to length: a prefix comes before what it begins. */
export interface IndexTable {
  /** The value must be used before anything else is asked of the table: its bytes may be overwritten then. */
  get(key: Buffer): Buffer | undefined;
  has(key: Buffer): boolean;
  /**
   * In key order, behind `after` when it is given. Nothing may change meanwhile; leaving the loop ends the
   * scan.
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
  /** Which shard lies where. */
  readonly shards: IndexTable;
  /** What is alive in each segment. */
  readonly segments: IndexTable;
  /** About the data directory itself. */
  readonly about: IndexTable;
  /**
   * Runs `work` in one transaction; an exception in it, or a failure to commit, leaves nothing behind and
   * rejects.
   */
  transact(work: () => void): Promise<void>;
  /**
   * The same for work that only puts and removes, and does not throw: cheaper, because no other thread waits
   * for it.
   */
  write(work: () => void): Promise<void>;
  /** Waits for running transactions. */
  close(): Promise<void>;
}

/** Opens, or makes, the tables in a directory. Throws what the system said. */
export type OpenIndexTables = (directory: string) => IndexTables;
