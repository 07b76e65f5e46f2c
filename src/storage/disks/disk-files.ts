// The file operations of one disk. This wrapper reports their errors, measures how long they run, and limits
// how many threads of Node's pool they occupy, so that a disk that hangs leaves threads for everything else.
//
// Invariants:
//   1. No file is created, renamed or removed once the path leads to another directory than the one that was
//      opened. Otherwise the store would write into the mount point of an unmounted disk.
//   2. A running operation is never abandoned, because the kernel may still use its buffer.

import { whenSettled } from '../../base/core/maybe-promise.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { DirectWrites, Files, OpenFile, OpenMode, SpaceStat } from '../../base/platform/files.ts';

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

export class DiskFiles implements Files {
  /** The identity of the directory that the store was opened in. */
  identity: string | undefined;
  readonly #parts: DiskFilesParts;
  /** The oldest comes first. */
  readonly #running = new Set<{ readonly sinceTick: number }>();
  /** The shard server limits the operations of a node, and with them this queue. */
  readonly #waiting = new Set<() => void>();
  #threads = 0;
  #tick = 0;

  constructor(parts: DiskFilesParts) {
    this.#parts = parts;
  }

  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  get hasQueue(): boolean {
    return this.#waiting.size > 0;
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
    const file = await (mode === 'create' ? this.#change(path, open) : this.run(path, open, true));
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

  readUncached(path: string): Promise<void> {
    return this.run(path, async () => this.#parts.files.readUncached?.(path), true);
  }

  diskKindOf(path: string): Promise<DiskKind | undefined> {
    return this.run(path, async () => this.#parts.files.diskKindOf?.(path));
  }

  /** Runs an operation on `path` when the disk may use another thread. */
  run<T>(path: string, operation: () => Promise<T>, isRead = false): Promise<T> {
    const start = (): Promise<T> => this.#watch(path, operation, { isRead, hasThread: true });
    if (this.#threads >= this.#parts.threadsMax())
      return new Promise<void>((resolve) => this.#waiting.add(resolve)).then(start);
    this.#threads += 1;
    return start();
  }

  #releaseThread(): void {
    for (const next of this.#waiting) {
      if (this.#threads > this.#parts.threadsMax()) break;
      this.#waiting.delete(next);
      next();
      return;
    }
    this.#threads -= 1;
  }

  #watch<T>(
    path: string,
    operation: () => Promise<T>,
    { isRead = false, hasThread = false } = {},
  ): Promise<T> {
    const entry = { sinceTick: this.#tick };
    const end = (): void => {
      this.#running.delete(entry);
      if (hasThread) this.#releaseThread();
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
    let isDirect = false;
    const runDirect = (write: () => Promise<void>): Promise<void> =>
      this.#parts.countsDirectWrites() ? this.run(path, write) : this.#watch(path, write);
    const beginDirect = (): DirectWrites | undefined => {
      const direct = file.beginDirect?.();
      isDirect = direct !== undefined;
      return (
        direct && {
          allocate: (position, bytes) => runDirect(() => direct.allocate(position, bytes)),
          toNextPage: (memory) => direct.toNextPage(memory),
        }
      );
    };
    return {
      pwrite: (bytes, position) => {
        const write = (): Promise<void> => file.pwrite(bytes, position);
        return isDirect ? runDirect(write) : this.run(path, write);
      },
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
      close: () => this.run(path, () => file.close()),
    };
  }
}
