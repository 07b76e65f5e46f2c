// The modules `node:fs` and `node:fs/promises` of a simulated process.
//
// An asynchronous call is the synchronous one of sync-fs.ts, made in a later event of the process. It therefore
// has no effect if the process is killed first.

import * as realFs from 'node:fs';
import type { OsProcess } from '../os-process.ts';
import { fileError, notImplemented } from './errors.ts';
import type { Latency } from './machine-disk.ts';
import { Dirent, Stats } from './stats.ts';
import { isPath, SyncFs, textOf, type Path } from './sync-fs.ts';

type Name = keyof SyncFs;
type Callback = (error: unknown, ...results: unknown[]) => void;
type Functions = Record<string, (...args: never[]) => unknown>;

const NAMES = Object.getOwnPropertyNames(SyncFs.prototype).filter((name) => name !== 'constructor') as Name[];
/** The methods of a FileHandle that only pass their arguments on. */
const HANDLE_CALLS = {
  sync: 'fsync',
  datasync: 'fdatasync',
  stat: 'fstat',
  truncate: 'ftruncate',
  utimes: 'futimes',
  chmod: 'fchmod',
  chown: 'fchown',
  readFile: 'readFile',
  writeFile: 'writeFile',
  appendFile: 'writeFile',
} as const;

const LATENCIES: Partial<Record<Name, Latency>> = { fsync: 'sync', fdatasync: 'sync', read: 'read' };

class Caller {
  readonly process: OsProcess;
  readonly #fs: SyncFs;

  constructor(process: OsProcess) {
    this.process = process;
    this.#fs = new SyncFs(process);
  }

  /** Code still runs after `process.exit` until its event ends. It must not change a disk any more. */
  now(name: Name, args: readonly unknown[]): unknown {
    if (!this.process.isAlive) throw fileError('ESRCH', { syscall: name });
    return (this.#fs[name] as (...all: readonly unknown[]) => unknown)(...args);
  }

  later(name: Name, [target, ...rest]: readonly unknown[], done: Callback): void {
    const { process } = this;
    if (!process.isAlive) return;
    const file = typeof target === 'number' && name !== 'close' ? SyncFs.fileOf(this.#fs, target) : undefined;
    const disk = isPath(target) ? process.machine.files.diskAt(textOf(target)) : file?.disk;
    const latency = LATENCIES[name] ?? 'call';
    const args = [file ?? target, ...(latency === 'sync' ? [disk?.medium.version] : rest)];
    if (disk !== undefined) return disk.after(process, latency, () => done(...this.#outcome(name, args)));
    // Closing and printing need no event of their own.
    const outcome = this.#outcome(name, args);
    queueMicrotask(() => process.isAlive && done(...outcome));
  }

  promised(name: Name, args: readonly unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) =>
      this.later(name, args, (error, result) => (error === null ? resolve(result) : reject(error))),
    );
  }

  #outcome(name: Name, args: readonly unknown[]): [error: unknown, result?: unknown] {
    try {
      return [null, this.now(name, args)];
    } catch (error) {
      return [error];
    }
  }
}

function fileHandle(caller: Caller, opened: number, streams: Functions): object {
  let fd = opened;
  const call = (name: Name, args: readonly unknown[]): Promise<unknown> =>
    fd === -1
      ? Promise.reject(Object.assign(new Error('file closed'), { code: 'EBADF', syscall: name }))
      : caller.promised(name, [fd, ...args]);
  const close = async (): Promise<void> => {
    if (fd === -1) return;
    const closing = call('close', []);
    fd = -1;
    await closing;
  };
  const stream = (create: Functions[string]) => (options?: object) => {
    const fs = { ...streams, close: (_fd: number, done: Callback) => close().then(() => done(null), done) };
    return (create as (path: string, options: object) => unknown)('', { ...options, fd, fs });
  };
  const handle: Record<string, unknown> = {
    get fd() {
      return fd;
    },
    close,
    read: async (buffer: unknown, ...span: unknown[]) => {
      if (!ArrayBuffer.isView(buffer)) throw notImplemented('FileHandle.read without a buffer');
      return { bytesRead: await call('read', [buffer, ...span]), buffer };
    },
    write: async (buffer: unknown, ...span: unknown[]) => ({
      bytesWritten: await call('write', [buffer, ...span]),
      buffer,
    }),
    createReadStream: stream(realFs.createReadStream),
    createWriteStream: stream(realFs.createWriteStream),
  };
  for (const [method, name] of Object.entries(HANDLE_CALLS))
    handle[method] = (...args: unknown[]) => call(name, args);
  return handle;
}

/** Every function of a real module, as one that throws. */
function refusals(module: object, prefix: string): Functions {
  const names = Object.keys(module).filter((name) => /^[a-z]/.test(name) && name !== 'default');
  const refuse = (name: string) => (): never => {
    throw notImplemented(prefix + name);
  };
  return Object.fromEntries(names.map((name) => [name, refuse(name)]));
}

const REFUSED = refusals(realFs, 'fs.');
const REFUSED_PROMISES = refusals(realFs.promises, 'fs.promises.');

/** Call it once for each process. The result is its `node:fs`, and `promises` its `node:fs/promises`. */
export function nodeFsOf(process: OsProcess): typeof realFs {
  const caller = new Caller(process);
  const [synchronous, callbacks, promises]: [Functions, Functions, Functions] = [{}, {}, {}];
  for (const name of NAMES) {
    synchronous[`${name}Sync`] = (...args: unknown[]) => caller.now(name, args);
    if (name === 'exists') continue;
    const returnsBuffer = ['read', 'write', 'writev'].includes(name);
    callbacks[name] = (...args: unknown[]) => {
      const done = (typeof args.at(-1) === 'function' ? args.pop() : () => undefined) as Callback;
      caller.later(name, args, returnsBuffer ? (error, count) => done(error, count ?? 0, args[1]) : done);
    };
    if (name in REFUSED_PROMISES) promises[name] = (...args: unknown[]) => caller.promised(name, args);
  }
  promises['open'] = async (...args: unknown[]) =>
    fileHandle(caller, (await caller.promised('open', args)) as number, callbacks);
  // The streams of Node.js make all their calls through the option `fs`.
  const withCalls = (options?: object | string): object => ({
    ...(typeof options === 'string' ? { encoding: options } : options),
    fs: callbacks,
  });
  const { constants } = realFs;
  return {
    ...REFUSED,
    ...synchronous,
    ...callbacks,
    constants,
    Stats,
    Dirent,
    promises: { ...REFUSED_PROMISES, ...promises, constants },
    createReadStream: (path: Path, options?: object) => realFs.createReadStream(path, withCalls(options)),
    createWriteStream: (path: Path, options?: object) => realFs.createWriteStream(path, withCalls(options)),
  } as unknown as typeof realFs;
}
