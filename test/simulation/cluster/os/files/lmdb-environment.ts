// An open LMDB file in a simulated process: its snapshots, and the queue of its write transactions.
//
// A commit writes its pages in one event. In a later one it syncs them, and then writes and syncs the meta
// page, which makes the transaction visible. What is queued meanwhile shares the next transaction.

import { constants } from 'node:fs';
import { dirname, extname } from 'node:path/posix';
import { PAGE_BYTES } from '../../../content.ts';
import type { FileNode } from '../../../disk.ts';
import type { OsProcess } from '../os-process.ts';
import { fileError, isFileError, notImplemented } from './errors.ts';
import { EMPTY_NODE, encodeMeta, lmdbError, META_PAGES, Snapshot } from './lmdb-file.ts';
import { WriteTransaction, type Commit, type Reader } from './lmdb-transaction.ts';
import { onDisk, writeAll, type DiskFile } from './open-file.ts';

const { O_RDONLY, O_RDWR, O_CREAT } = constants;
const LOCK_FILE_BYTES = 8272;
const LOCK_RETRY_MS = 10;
/** How often a commit is reported in a later event, so that a crash can come between the two. */
const LATE_REPORTS = 0.25;
const STRERROR: Readonly<Record<string, string>> = {
  EIO: 'Input/output error',
  ENOSPC: 'No space left on device',
  EROFS: 'Read-only file system',
  ENOENT: 'No such file or directory',
  EACCES: 'Permission denied',
};

export interface EnvironmentOptions {
  readonly path: string;
  readonly noSubdir?: boolean;
  readonly noSync?: boolean;
  readonly readOnly?: boolean;
}

/** What the lock file holds in LMDB. */
interface Locks {
  writer: Environment | undefined;
  readonly readers: Set<ReadTransaction>;
  /** The pages that a transaction has used since the oldest reader began. */
  held: Uint8Array;
}

export interface ReadTransaction {
  readonly snapshot: Snapshot;
  isDone: boolean;
  done(): void;
}

interface Queued {
  readonly work: (transaction: WriteTransaction) => void;
  readonly settle: (failure: Error | undefined) => void;
}

/** A power cut replaces the nodes of a disk, and thereby releases their locks. */
const locksOfFiles = new WeakMap<FileNode, Locks>();

/** LMDB reports errors of the system with their positive number as the code. */
function translated(error: unknown): unknown {
  return isFileError(error) ? lmdbError(-error.errno, STRERROR[error.code!] ?? error.message) : error;
}

function translating<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw translated(error);
  }
}

function openDataFile(process: OsProcess, options: EnvironmentOptions): DiskFile {
  const { path, noSubdir = extname(path) !== '', readOnly = false } = options;
  const calls = process.machine.files.callsOf(process);
  const open = (name: string, flags: number): DiskFile => onDisk(calls.open(name, flags, 0o664), 'LMDB');
  calls.mkdirs(noSubdir ? dirname(path) : path);
  return translating(() => {
    const dataPath = noSubdir ? path : `${path}/data.mdb`;
    if (readOnly) return open(dataPath, O_RDONLY);
    const lock = open(noSubdir ? `${path}-lock` : `${path}/lock.mdb`, O_RDWR | O_CREAT);
    try {
      if (lock.stat().size < LOCK_FILE_BYTES) lock.truncate(LOCK_FILE_BYTES);
    } finally {
      lock.close();
    }
    return open(dataPath, O_RDWR | O_CREAT);
  });
}

export class Environment {
  /** The write transaction whose callback is running. */
  writing: WriteTransaction | undefined;
  readonly #process: OsProcess;
  readonly #options: EnvironmentOptions;
  readonly #file: DiskFile;
  readonly #node: FileNode;
  readonly #locks: Locks;
  readonly #readers = new Set<ReadTransaction>();
  readonly #forget: () => void;
  #latest: { readonly version: number; readonly snapshot: Snapshot } | undefined;
  #queue: Queued[] = [];
  /** Undefined while nothing is queued or being committed. */
  #onIdle: (() => void)[] | undefined;
  #isClosed = false;

  constructor(process: OsProcess, options: EnvironmentOptions) {
    this.#process = process;
    this.#options = options;
    this.#file = openDataFile(process, options);
    this.#node = this.#file.node as FileNode;
    this.#locks = locksOfFiles.get(this.#node) ?? {
      writer: undefined,
      readers: new Set(),
      held: Buffer.of(),
    };
    locksOfFiles.set(this.#node, this.#locks);
    this.#forget = process.onExit(() => this.#release());
    try {
      if (this.#node.live.sizeBytes === 0) this.#initialize();
      // LMDB reads the meta pages with system calls before it maps the file.
      if (this.#file.firstUnreadable(0, META_PAGES * PAGE_BYTES) !== undefined)
        throw fileError('EIO', { syscall: 'read' });
      this.snapshot();
    } catch (error) {
      this.#release();
      throw translated(error);
    }
  }

  /** The last committed transaction. It shows whatever else has happened to the file, such as a flipped bit. */
  snapshot(): Snapshot {
    if (this.#isClosed) throw new Error('Can not read from a closed database');
    const file = this.#file;
    const version = file.isPresent ? file.disk.inodeOf(this.#node).version : -1;
    this.#access(0, META_PAGES);
    if (this.#latest?.version !== version)
      this.#latest = { version, snapshot: new Snapshot(this.#node.live, this.#access) };
    return this.#latest.snapshot;
  }

  /** In a memory map, a bad sector ends the process. The error only unwinds the stack. */
  readonly #access = (first: number, count: number): void => {
    if (this.#file.firstUnreadable(first * PAGE_BYTES, (first + count) * PAGE_BYTES) === undefined) return;
    this.#process.signal('SIGBUS');
    throw new Error('the process has ended with SIGBUS');
  };

  reader(transaction?: ReadTransaction): Reader {
    if (transaction?.isDone === true) throw new Error('Can not use a read transaction that is already done');
    const current = this.writing ?? this.snapshot();
    return transaction?.snapshot ?? current;
  }

  beginRead(): ReadTransaction {
    const transaction: ReadTransaction = {
      snapshot: this.snapshot(),
      isDone: false,
      done: () => {
        if (transaction.isDone) throw new Error('Can not finish a transaction more times than it was used');
        transaction.isDone = true;
        for (const readers of [this.#readers, this.#locks.readers]) readers.delete(transaction);
      },
    };
    for (const readers of [this.#readers, this.#locks.readers]) readers.add(transaction);
    return transaction;
  }

  /** Resolves once the disk has answered a read. */
  touchDisk(): Promise<void> {
    return new Promise((resolve) => this.#file.disk.after(this.#process, 'call', resolve));
  }

  /** Runs `work` in a child of `parent`. An exception discards its changes. */
  inChild<T>(parent: WriteTransaction, work: () => T): T {
    const [outer, child] = [this.writing, new WriteTransaction(parent)];
    this.writing = child;
    try {
      const result = work();
      if (result instanceof Promise) throw notImplemented('asynchronous transaction callbacks', 'LMDB');
      child.mergeInto(parent);
      return result;
    } finally {
      this.writing = outer;
    }
  }

  transactSync<T>(work: () => T): T {
    if (this.writing !== undefined) return this.inChild(this.writing, work);
    this.#requireWritable();
    if (this.#locks.writer !== undefined)
      throw notImplemented('a synchronous transaction that waits for another one', 'LMDB');
    const snapshot = this.snapshot();
    const transaction = new WriteTransaction(snapshot);
    const result = this.inChild(transaction, work);
    if (!transaction.isEmpty) translating(() => this.#publish(this.#writePages(transaction, snapshot)));
    return result;
  }

  /** Resolves when the transaction that ran `work` is committed. */
  enqueue(work: Queued['work']): Promise<true> {
    this.#requireWritable();
    if (this.#onIdle === undefined) {
      this.#onIdle = [];
      this.#schedule();
    }
    return new Promise((resolve, reject) => {
      this.#queue.push({
        work,
        settle: (failure) => (failure === undefined ? resolve(true) : reject(failure)),
      });
    });
  }

  async close(): Promise<void> {
    if (this.#onIdle !== undefined) await new Promise<void>((resolve) => this.#onIdle?.push(resolve));
    this.#release();
  }

  #initialize(): void {
    const meta = encodeMeta({ transaction: 0, lastPage: META_PAGES - 1, root: EMPTY_NODE });
    if (this.#file.disk.availableBytes < META_PAGES * PAGE_BYTES)
      throw fileError('ENOSPC', { syscall: 'write' });
    writeAll(this.#file, Buffer.concat([meta, meta]), 0);
    this.#sync();
  }

  #requireWritable(): void {
    if (this.#isClosed) throw new Error('Database is closed');
    if (this.#options.readOnly === true) throw lmdbError(13, STRERROR['EACCES']!);
  }

  #schedule(): void {
    this.#file.disk.after(this.#process, 'call', () => this.#begin());
  }

  #begin(): void {
    if (this.#locks.writer !== undefined) return void this.#process.after(LOCK_RETRY_MS, () => this.#begin());
    const batch = this.#queue;
    this.#queue = [];
    this.#locks.writer = this;
    this.#attempt(batch, () => {
      const snapshot = this.snapshot();
      const transaction = new WriteTransaction(snapshot);
      for (const { work } of batch) work(transaction);
      if (transaction.isEmpty) return this.#finish(batch, undefined);
      const commit = this.#writePages(transaction, snapshot);
      const { disk } = this.#file;
      disk.after(this.#process, this.#options.noSync === true ? 'call' : 'sync', () =>
        this.#attempt(batch, () => {
          this.#publish(commit);
          if (!this.#process.chance.chance(LATE_REPORTS)) return this.#finish(batch, undefined);
          disk.after(this.#process, 'call', () => this.#finish(batch, undefined));
        }),
      );
    });
  }

  /** As in lmdb-js, the cause of a failure is printed, and is the reason of a second rejected promise. */
  #attempt(batch: readonly Queued[], step: () => void): void {
    try {
      step();
    } catch (error) {
      const cause = translated(error) as Error & { readonly code?: unknown };
      if (typeof cause.code !== 'number') throw error;
      this.#process.write(`Error: ${cause.message}\n`, 'stderr');
      const failure = new Error('Commit failed (see commitError for details)');
      this.#finish(batch, Object.assign(failure, { commitError: Promise.reject(cause) }));
    }
  }

  #finish(batch: readonly Queued[], failure: Error | undefined): void {
    this.#locks.writer = undefined;
    for (const { settle } of batch) settle(failure);
    if (this.#queue.length > 0) return this.#schedule();
    for (const resume of this.#onIdle ?? []) resume();
    this.#onIdle = undefined;
  }

  #writePages(transaction: WriteTransaction, snapshot: Snapshot): Commit {
    const locks = this.#locks;
    const filePages = Math.ceil(this.#node.live.sizeBytes / PAGE_BYTES);
    const used = new Uint8Array(Math.max(META_PAGES, Math.min(snapshot.meta.lastPage + 1, filePages)));
    if (locks.readers.size > 0) used.set(locks.held.subarray(0, used.length));
    for (const reader of [{ snapshot }, ...locks.readers]) reader.snapshot.markPages(used);
    locks.held = locks.readers.size > 0 ? used.slice() : Buffer.of();
    const commit = transaction.encode(snapshot, used);
    for (const { page, bytes } of commit.nodes) writeAll(this.#file, bytes, page * PAGE_BYTES);
    return commit;
  }

  /** The fields of a meta page lie in one sector, so a power cut cannot tear them. */
  #publish({ meta }: Commit): void {
    this.#sync();
    writeAll(this.#file, encodeMeta(meta), (meta.transaction % META_PAGES) * PAGE_BYTES);
    this.#sync();
  }

  #sync(): void {
    if (this.#options.noSync !== true) this.#file.sync('fdatasync');
  }

  #release(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#forget();
    for (const reader of this.#readers) this.#locks.readers.delete(reader);
    if (this.#locks.writer === this) this.#locks.writer = undefined;
    this.#file.close();
  }
}
