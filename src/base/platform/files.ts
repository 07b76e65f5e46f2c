// The file system interface of the storage engine and metadata backups. It is small so that tests can
// substitute it to simulate power loss and disk failures.
//
// Reads and writes are positional, so nothing depends on the offset of a descriptor. Errors are those of
// Node.js (`code: 'ENOSPC'`), and callers translate them.

import * as fs from 'node:fs';
import * as promises from 'node:fs/promises';
import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';
import type { DiskKind } from '../core/disk-kind.ts';
import { errorOf, systemCodeOf } from '../core/errors.ts';
import { whenSettled } from '../core/maybe-promise.ts';
import { nativeCore, type NativeCore } from '../native/addon.ts';
import { tryFlock, type Flock } from './flock.ts';
import { makePrivateDirectory, syncDirectory } from './atomic-file.ts';
import { blockBytesOf } from './block-size.ts';
import { kindOfDevice } from './disk-kind-detection.ts';
import { Limiter } from './limiter.ts';
import { isInHole, punchHole, syncFileSystem } from './file-holes.ts';

export const PAGE_BYTES = 4096;
const { O_CREAT, O_EXCL, O_NOATIME, O_RDONLY, O_RDWR } = fs.constants;

/**
 * Starts work of the native core that reads or writes many bytes of a file on another thread. It resolves
 * when that thread is done with the descriptor; a negative number is the error of a system call.
 */
export type FileJob = (core: NativeCore, descriptor: number) => Promise<number>;
export type FileAccess = 'read' | 'write';
/** Keeps the file open while the job runs. Resolves with its number, or rejects with its system error. */
export type FileJobRunner = (access: FileAccess, job: FileJob) => Promise<number>;

/** Direct I/O on a file. Writes must be whole pages, from page-aligned memory. */
export type DirectWrites = {
  /** How many bytes of `memory` lie before its first page. */
  toNextPage(memory: Uint8Array): number;
} & (
  | {
      /** Like `runJob`. The job preallocates and writes; `pwrite` must not be used. */
      write(job: FileJob): Promise<number>;
    }
  | {
      /** Preallocates disk space for `pwrite`, in a file that runs no jobs, such as a simulated one. */
      allocate(position: number, lengthBytes: number): Promise<void>;
    }
);

export interface SpaceStat {
  readonly totalBytes: number;
  /** What an unprivileged process may still write. */
  readonly availableBytes: number;
  /** The magic number of statfs(2). */
  readonly type?: number;
}

export interface OpenFile {
  /** Writes all of `bytes` at `position`. The bytes must not change before it resolves. */
  pwrite(bytes: Uint8Array, position: number): Promise<void>;
  /** Fills `into` from `position`; resolves with the bytes read, fewer only at the end of the file. */
  pread(into: Uint8Array, position: number): Promise<number>;
  /** Like `pread`, on this thread: for small reads that are expected in the page cache. */
  preadSync(into: Uint8Array, position: number): number;
  /**
   * Fills `into` if all of it is in the page cache, and never waits for a disk. Returns undefined if the
   * system cannot tell.
   */
  preadCached?(into: Uint8Array, position: number): boolean | undefined;
  /** Absent without the native core, and for a file that has no descriptor. */
  readonly runJob?: FileJobRunner | undefined;
  /**
   * Makes all later writes bypass the page cache. This handle must not be read afterwards. Returns undefined
   * if direct I/O is unavailable.
   */
  beginDirect?(): DirectWrites | undefined;
  /** Makes written data, and what is needed to find it again, survive power loss. */
  datasync(): Promise<void>;
  sizeBytes(): Promise<number>;
  /** What the file occupies on its disk, which excludes its holes. */
  allocatedBytes(): Promise<number>;
  truncate(sizeBytes: number): Promise<void>;
  /** Frees a range, which then reads as zeros. Resolves with false if the system cannot make holes. */
  punchHole(position: number, lengthBytes: number): Promise<boolean>;
  /** Resolves with undefined if the system cannot tell. */
  isInHole(position: number): Promise<boolean | undefined>;
  /** Waits for running operations; further ones are refused. Closing twice is harmless. */
  close(): Promise<void>;
}

/** `read` and `update` need an existing file, and `create` a new one. Only `read` does not allow writes. */
const OPEN_FLAGS = { read: O_RDONLY, update: O_RDWR, create: O_RDWR | O_CREAT | O_EXCL } as const;
export type OpenMode = keyof typeof OPEN_FLAGS;

export interface Files {
  open(path: string, mode: OpenMode): Promise<OpenFile>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Names in a directory, in no order. */
  readdir(path: string): Promise<readonly string[]>;
  /** Creates a directory and its parents; harmless when it exists. */
  mkdir(path: string): Promise<void>;
  /** Makes creations, renames and removals inside a directory survive power loss. */
  syncDirectory(path: string): Promise<void>;
  statfs(path: string): Promise<SpaceStat>;
  /**
   * An identity that distinguishes this file or directory from all others on the machine, including its
   * copies.
   */
  identityOf(path: string): Promise<string>;
  /** Undefined if another process has the lock (flock.ts). */
  tryLock?(path: string): Promise<Flock | undefined>;
  /**
   * Reads one page of a file, by default the first, from the device instead of the page cache. Resolves with
   * undefined on a file system without direct I/O.
   */
  readUncached?(path: string, position?: number): Promise<Buffer | undefined>;
  /** Commits a whole file system. Btrfs otherwise reports freed space only after up to 30 s. */
  syncFileSystem?(path: string): Promise<void>;
  /** The kind of the disk that holds a path; undefined if it is unknown. */
  diskKindOf?(path: string): Promise<DiskKind | undefined>;
}

/** Only the owner may read a store, because it holds tenants' data, encrypted or not. */
const FILE_MODE = 0o600;

/** libuv has no name for some errors, such as EDQUOT. */
const SYSTEM_ERRORS = new Map<number, readonly [code: string, text: string]>([
  ...Object.entries(constants.errno).map(([code, number]) => [-number, [code, 'system error']] as const),
  ...getSystemErrorMap(),
]);

/** How file systems and sandboxes refuse a call that they do not have. */
const UNSUPPORTED_CODES = ['ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL', 'EPERM'];
/** The unit of `blocks` in the result of `stat`. */
const STAT_BLOCK_BYTES = 512;

/** The size of Node's thread pool, which runs all asynchronous file operations. */
export const POOL_THREADS = Number(process.env['UV_THREADPOOL_SIZE']) || 4;
/**
 * A direct write occupies a thread of Node's pool until it completes. Most threads are left for reads and
 * syncs.
 */
const DIRECT_WRITES_MAX = Math.max(2, POOL_THREADS >> 2);

/**
 * A descriptor with a count of running operations. Raw descriptors cost a third of a FileHandle per call, but
 * a number that is closed while in use may name another file a moment later; `close` therefore waits.
 */
class NodeFile implements OpenFile {
  readonly runJob: FileJobRunner | undefined;
  readonly #descriptor: number;
  readonly #directWriters: Limiter;
  #running = 0;
  #closing: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  constructor(descriptor: number, directWriters: Limiter) {
    this.#directWriters = directWriters;
    this.#descriptor = descriptor;
    const core = nativeCore;
    this.runJob = core === null ? undefined : (access, job) => this.#runJob(core, access, job);
  }

  async pwrite(bytes: Uint8Array, position: number): Promise<void> {
    let done = 0;
    while (done < bytes.length) {
      const rest = done === 0 ? bytes : bytes.subarray(done);
      const count = await this.#run<number>((callback) =>
        fs.write(this.#descriptor, rest, 0, rest.length, position + done, callback),
      );
      if (count === 0) throw shortWrite();
      done += count;
    }
  }

  pread(into: Uint8Array, position: number): Promise<number> {
    return this.#run<number>((callback) => {
      const readFrom = (done: number): void =>
        fs.read(this.#descriptor, into, done, into.length - done, position + done, (error, count) => {
          if (isFailure(error) || count === 0 || done + count === into.length) callback(error, done + count);
          else readFrom(done + count);
        });
      readFrom(0);
    });
  }

  preadSync(into: Uint8Array, position: number): number {
    if (this.#closing !== undefined) throw closedFile();
    let done = 0;
    while (done < into.length) {
      const count = fs.readSync(this.#descriptor, into, done, into.length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  preadCached(into: Uint8Array, position: number): boolean | undefined {
    if (this.#closing !== undefined) throw closedFile();
    const count = nativeCore?.readCached(
      this.#descriptor,
      into,
      Math.floor(position / 2 ** 32),
      position >>> 0,
    );
    return count === undefined || count < 0 ? undefined : count === into.length;
  }

  beginDirect(): DirectWrites | undefined {
    if (this.#closing !== undefined) throw closedFile();
    const core = nativeCore;
    if (core?.beginDirect(this.#descriptor) !== 1) return undefined;
    return {
      write: (job) => this.#directWriters.run(() => this.#runJob(core, 'write', job)),
      toNextPage: (memory) => core.toNextPage(memory),
    };
  }

  #runJob(core: NativeCore, access: FileAccess, job: FileJob): Promise<number> {
    return this.#runNative(access, () => job(core, this.#descriptor));
  }

  #runNative(syscall: string, call: () => Promise<number>): Promise<number> {
    return this.#run<number>((callback) => {
      void whenSettled(
        call,
        (result) => callback(result < 0 ? systemError(result, syscall) : null, result),
        (error) => callback(errorOf(error), 0),
      );
    });
  }

  datasync(): Promise<void> {
    return this.#run<undefined>((callback) =>
      fs.fdatasync(this.#descriptor, (error) => callback(error, undefined)),
    );
  }

  async sizeBytes(): Promise<number> {
    const stat = await this.#run<fs.Stats>((callback) => fs.fstat(this.#descriptor, callback));
    return stat.size;
  }

  async allocatedBytes(): Promise<number> {
    const stat = await this.#run<fs.Stats>((callback) => fs.fstat(this.#descriptor, callback));
    return stat.blocks * STAT_BLOCK_BYTES;
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#run<undefined>((callback) =>
      fs.ftruncate(this.#descriptor, sizeBytes, (error) => callback(error, undefined)),
    );
  }

  async punchHole(position: number, lengthBytes: number): Promise<boolean> {
    const punching = this.#runNative('fallocate', () => punchHole(this.#descriptor, position, lengthBytes));
    return (await punching.catch(unlessUnsupported)) !== undefined;
  }

  isInHole(position: number): Promise<boolean | undefined> {
    const asking = this.#runNative('lseek', () => isInHole(this.#descriptor, position));
    return asking.then((answer) => answer === 1, unlessUnsupported);
  }

  close(): Promise<void> {
    this.#closing ??= this.#closeWhenIdle();
    return this.#closing;
  }

  async #closeWhenIdle(): Promise<void> {
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    await new Promise<void>((resolve, reject) =>
      fs.close(this.#descriptor, (error) => (isFailure(error) ? reject(error) : resolve())),
    );
  }

  #run<T>(start: (callback: (error: NodeJS.ErrnoException | null, value: T) => void) => void): Promise<T> {
    if (this.#closing !== undefined) return Promise.reject(closedFile());
    this.#running += 1;
    return new Promise<T>((resolve, reject) => {
      start((error, value) => {
        this.#running -= 1;
        if (this.#running === 0) this.#onIdle?.();
        if (isFailure(error)) reject(error);
        else resolve(value);
      });
    });
  }
}

/** Node passes `null` or `undefined` on success, although its types declare only one of them. */
function isFailure(error: Error | null | undefined): error is Error {
  return error !== null && error !== undefined;
}

/** The error that Node.js would make of a negative error number. */
function systemError(errno: number, syscall: string): Error {
  const [code, text] = SYSTEM_ERRORS.get(errno) ?? ['UNKNOWN', `unknown error ${-errno}`];
  return Object.assign(new Error(`${code}: ${text}, ${syscall}`), { errno, code, syscall });
}

function unlessUnsupported(error: unknown): undefined {
  if (!UNSUPPORTED_CODES.includes(systemCodeOf(error) ?? '')) throw error;
  return undefined;
}

function closedFile(): Error {
  return Object.assign(new Error('the file is closed'), { code: 'EBADF' });
}

function shortWrite(): Error {
  return Object.assign(new Error('the disk accepted no more bytes; it may be full'), { code: 'ENOSPC' });
}

/**
 * Without O_NOATIME, even a read from the page cache may write to the journal of the file system, and then
 * blocks the main thread while the disk hangs. Only the owner of a file may use that flag.
 */
async function openNode(path: string, mode: OpenMode, directWriters: Limiter): Promise<OpenFile> {
  const open = (flags: number): Promise<number> =>
    new Promise((resolve, reject) =>
      fs.open(path, flags, FILE_MODE, (error, value) => (isFailure(error) ? reject(error) : resolve(value))),
    );
  const descriptor = await open(OPEN_FLAGS[mode] | O_NOATIME).catch((error: unknown) => {
    if (systemCodeOf(error) !== 'EPERM') throw error;
    return open(OPEN_FLAGS[mode]);
  });
  return new NodeFile(descriptor, directWriters);
}

/** The alignment that `malloc` guarantees on every supported system. */
const ALIGNMENT_STEP = 8;

/** Direct I/O needs aligned memory, and JavaScript hides addresses, so this tries each offset. */
async function readUncached(path: string, position = 0): Promise<Buffer | undefined> {
  const unlessInvalid = (error: unknown): undefined => {
    if (systemCodeOf(error) !== 'EINVAL') throw error;
    return undefined;
  };
  const file = await promises.open(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT).catch(unlessInvalid);
  if (file === undefined) return undefined;
  try {
    const memory = Buffer.alloc(2 * PAGE_BYTES);
    for (let at = 0; at < PAGE_BYTES; at += ALIGNMENT_STEP) {
      const read = await file.read(memory, at, PAGE_BYTES, position).catch(unlessInvalid);
      if (read !== undefined) return memory.subarray(at, at + read.bytesRead);
    }
    return undefined;
  } finally {
    await file.close();
  }
}

const pathOperations: Omit<Files, 'open'> = {
  readUncached,
  syncFileSystem,
  diskKindOf: async (path) => kindOfDevice((await promises.stat(path, { bigint: true })).dev),
  rename: (from, to) => promises.rename(from, to),
  unlink: (path) => promises.unlink(path),
  readdir: (path) => promises.readdir(path),
  mkdir: makePrivateDirectory,
  syncDirectory,
  statfs: async (path) => {
    const stat = await promises.statfs(path);
    const blockBytes = await blockBytesOf(path, stat);
    return {
      totalBytes: stat.blocks * blockBytes,
      availableBytes: stat.bavail * blockBytes,
      type: stat.type,
    };
  },
  tryLock: tryFlock,
  identityOf: async (path) => {
    const { dev, ino } = await promises.stat(path, { bigint: true });
    return `${dev}:${ino}`;
  },
};

/** Each result has its own queue of direct writes, so that a disk that hangs does not hold up another. */
export function createSystemFiles(): Files {
  const directWriters = new Limiter(DIRECT_WRITES_MAX, Infinity);
  return { ...pathOperations, open: (path, mode) => openNode(path, mode, directWriters) };
}

export const systemFiles: Files = createSystemFiles();
