// The file operations of one disk. This wrapper reports their errors, measures how long they run, and limits
// how many threads of Node's pool they occupy, so that a disk that hangs leaves threads for everything else.
//
// Invariants:
//   1. No file is created, changed, renamed or removed once the path leads to another directory than
//      the opened one. Otherwise the store would write into the mount point of an unmounted disk.
//   2. A running operation is never abandoned, because the kernel may still use its buffer.
//   3. Jobs for large shards get at most three quarters of the disk's threads, unless it has only one. Syncs
//      and short reads therefore do not queue behind them.

import { whenSettled } from '../../base/core/maybe-promise.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { TransientSet } from '../../base/core/transient.ts';
import type {
  DirectWrites,
  FileAccess,
  Files,
  OpenFile,
  OpenMode,
  SpaceStat,
} from '../../base/platform/files.ts';
import type { Flock } from '../../base/platform/flock.ts';
import { tryLockIn } from '../segments/directory-lock.ts';

export interface DiskFilesParts {
  readonly files: Files;
  readonly path: string;
  /** How many operations may run at once. */
  readonly threadsMax: () => number;
  /** Whether direct writes count among them. They also have their own limit in platform/files.ts. */
  readonly countsDirectWrites: () => boolean;
  /** `isRead`: the operation read the contents of a file. */
  readonly onError: (error: unknown, path: string, isRead: boolean) => void;
}

const JOB_THREADS_SHARE = 3 / 4;
const SPARE_THREADS_SHARE = 3 / 4;

/**
 * Hands out a number of threads that may change, in order of arrival. The shard server limits the operations
 * of a node, and with them the queue.
 */
class Threads {
  readonly #countMax: () => number;
  readonly #waiting = new Set<() => void>();
  #count = 0;

  constructor(countMax: () => number) {
    this.#countMax = countMax;
  }

  get hasQueue(): boolean {
    return this.#waiting.size > 0;
  }

  /** Calls `start` when a thread is free. The caller must call `release` once afterwards. */
  take<T>(start: () => Promise<T>): Promise<T> {
    if (this.#count >= this.#countMax())
      return new Promise<void>((resolve) => this.#waiting.add(resolve)).then(start);
    this.#count += 1;
    return start();
  }

  release(): void {
    for (const next of this.#waiting) {
      if (this.#count > this.#countMax()) break;
      this.#waiting.delete(next);
      next();
      return;
    }
    this.#count -= 1;
  }
}

export class DiskFiles implements Files {
  /** The identity of the directory that the store was opened in. */
  identity: string | undefined;
  readonly #parts: DiskFilesParts;
  /** The oldest comes first. */
  readonly #running = new TransientSet<{ readonly sinceTick: number }>();
  readonly #threads: Threads;
  /** A job takes one of these first. */
  readonly #jobThreads: Threads;
  #tick = 0;

  constructor(parts: DiskFilesParts) {
    this.#parts = parts;
    this.#threads = new Threads(parts.threadsMax);
    this.#jobThreads = new Threads(() => Math.max(1, Math.floor(parts.threadsMax() * JOB_THREADS_SHARE)));
  }

  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  /**
   * The operations that other threads may run on the disk in addition. If the disk hangs, both kinds together
   * must leave a part of the pool. A disk that yields its threads to faster ones has none to spare.
   */
  get spareThreads(): number {
    return this.#parts.countsDirectWrites() ? 0 : Math.floor(this.#parts.threadsMax() * SPARE_THREADS_SHARE);
  }

  get hasQueue(): boolean {
    return this.#threads.hasQueue || this.#jobThreads.hasQueue;
  }

  /** The age of the oldest running operation, in calls of `tick`. */
  get stalledTicks(): number {
    for (const { sinceTick } of this.#running) return this.#tick - sinceTick;
    return 0;
  }

  tick(): void {
    this.#tick += 1;
  }

  async open(path: string, mode: OpenMode): Promise<OpenFile> {
    const open = (): Promise<OpenFile> => this.#parts.files.open(path, mode);
    const file = await (mode !== 'read' ? this.#change(path, open) : this.run(path, open, true));
    return this.#wrap(path, file);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#change(to, () => this.#parts.files.rename(from, to));
  }

  unlink(path: string): Promise<void> {
    return this.#change(path, () => this.#parts.files.unlink(path));
  }

  mkdir(path: string): Promise<void> {
    return this.#change(path, () => this.#parts.files.mkdir(path));
  }

  readdir(path: string): Promise<readonly string[]> {
    return this.run(path, () => this.#parts.files.readdir(path));
  }

  syncDirectory(path: string): Promise<void> {
    return this.run(path, () => this.#parts.files.syncDirectory(path));
  }

  statfs(path: string): Promise<SpaceStat> {
    return this.run(path, () => this.#parts.files.statfs(path));
  }

  identityOf(path: string): Promise<string> {
    return this.run(path, () => this.#parts.files.identityOf(path));
  }

  tryLock(path: string): Promise<Flock | undefined> {
    return this.run(path, () => tryLockIn(this.#parts.files, path));
  }

  readUncached(path: string, position?: number): Promise<Buffer | undefined> {
    return this.run(path, async () => this.#parts.files.readUncached?.(path, position), true);
  }

  /** It also waits for the writes of other programs, so its duration says nothing about the disk. */
  async syncFileSystem(path: string): Promise<void> {
    await this.#parts.files.syncFileSystem?.(path);
  }

  diskKindOf(path: string): Promise<DiskKind | undefined> {
    return this.run(path, async () => this.#parts.files.diskKindOf?.(path));
  }

  /** Runs an operation on `path` when the disk may use another thread. */
  run<T>(path: string, operation: () => Promise<T>, isRead = false): Promise<T> {
    return this.#threads.take(() => this.#watch(path, operation, { isRead, holds: [this.#threads] }));
  }

  #runJob(path: string, access: FileAccess, job: () => Promise<number>): Promise<number> {
    const how = { isRead: access === 'read', holds: [this.#threads, this.#jobThreads] };
    return this.#jobThreads.take(() => this.#threads.take(() => this.#watch(path, job, how)));
  }

  #watch<T>(
    path: string,
    operation: () => Promise<T>,
    { isRead, holds }: { readonly isRead: boolean; readonly holds: readonly Threads[] },
  ): Promise<T> {
    const entry = { sinceTick: this.#tick };
    const end = (): void => {
      this.#running.delete(entry);
      for (const threads of holds) threads.release();
    };
    this.#running.add(entry);
    return whenSettled(
      operation,
      (value) => {
        end();
        return value;
      },
      (error) => {
        end();
        this.#parts.onError(error, path, isRead);
        throw error;
      },
    );
  }

  #change<T>(path: string, operation: () => Promise<T>): Promise<T> {
    const { files, path: root } = this.#parts;
    return this.run(path, async () => {
      if ((await files.identityOf(root)) === this.identity) return operation();
      throw new PredastoreError('store-failed', `the disk at ${root} is no longer mounted`);
    });
  }

  #wrap(path: string, file: OpenFile): OpenFile {
    const runDirect = (write: () => Promise<number>): Promise<number> =>
      this.#parts.countsDirectWrites()
        ? this.#runJob(path, 'write', write)
        : this.#watch(path, write, { isRead: false, holds: [] });
    const beginDirect = (): DirectWrites | undefined => {
      const direct = file.beginDirect?.();
      if (direct === undefined) return undefined;
      const toNextPage = (memory: Uint8Array): number => direct.toNextPage(memory);
      return 'write' in direct
        ? { toNextPage, write: (job) => runDirect(() => direct.write(job)) }
        : { toNextPage, allocate: (at, bytes) => this.run(path, () => direct.allocate(at, bytes)) };
    };
    const { runJob } = file;
    return {
      runJob: runJob && ((access, job) => this.#runJob(path, access, () => runJob(access, job))),
      pwrite: (bytes, position) => this.run(path, () => file.pwrite(bytes, position)),
      pread: (into, position) => this.run(path, () => file.pread(into, position), true),
      preadSync: (into, position) => {
        try {
          return file.preadSync(into, position);
        } catch (error) {
          this.#parts.onError(error, path, true);
          throw error;
        }
      },
      preadCached: (into, position) => file.preadCached?.(into, position),
      beginDirect,
      datasync: () => this.run(path, () => file.datasync()),
      sizeBytes: () => this.run(path, () => file.sizeBytes()),
      allocatedBytes: () => this.run(path, () => file.allocatedBytes()),
      truncate: (sizeBytes) => this.run(path, () => file.truncate(sizeBytes)),
      punchHole: (position, bytes) => this.run(path, () => file.punchHole(position, bytes)),
      isInHole: (position) => this.run(path, () => file.isInHole(position)),
      close: () => this.run(path, () => file.close()),
    };
  }
}
