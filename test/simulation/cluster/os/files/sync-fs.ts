// The synchronous functions of `node:fs` for one process, named without `Sync`, and its descriptors.

import { constants } from 'node:fs';
import { join } from 'node:path/posix';
import { fileURLToPath } from 'node:url';
import type { OsProcess } from '../os-process.ts';
import { fileError, isFileError, notImplemented } from './errors.ts';
import { onDisk, outputFile, writeAll, type OpenFile } from './open-file.ts';
import { absolute, type PathCalls } from './path-calls.ts';
import { Dirent, Stats, USER_ID } from './stats.ts';

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, COPYFILE_EXCL } = constants;
const FLAGS: Readonly<Record<string, number>> = {
  r: O_RDONLY,
  'r+': O_RDWR,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_TRUNC | O_EXCL,
  'w+': O_RDWR | O_CREAT | O_TRUNC,
  'wx+': O_RDWR | O_CREAT | O_TRUNC | O_EXCL,
  a: O_WRONLY | O_CREAT | O_APPEND,
  ax: O_WRONLY | O_CREAT | O_APPEND | O_EXCL,
  'a+': O_RDWR | O_CREAT | O_APPEND,
};

export type Path = string | Buffer | URL;
/** A number, or the file that it referred to when an asynchronous call began. */
export type Descriptor = number | OpenFile;
type Data = string | NodeJS.ArrayBufferView;
type Time = number | Date;

export interface Options {
  readonly encoding?: BufferEncoding | null;
  readonly flag?: string | number;
  readonly mode?: number;
  readonly flush?: boolean;
  readonly recursive?: boolean;
  readonly force?: boolean;
  readonly withFileTypes?: boolean;
  readonly bigint?: boolean;
  readonly throwIfNoEntry?: boolean;
}
type EncodingOrOptions = Options | BufferEncoding | null | undefined;

/** The arguments that follow a buffer: its part to use, and the position in the file. */
type Span = [
  offset?: number | { offset?: number; length?: number; position?: number | null } | null,
  length?: number | null,
  position?: number | bigint | null,
];

export function isPath(target: unknown): target is Path {
  return typeof target === 'string' || target instanceof URL || Buffer.isBuffer(target);
}

export function textOf(path: Path): string {
  if (isPath(path)) return path instanceof URL ? fileURLToPath(path) : path.toString();
  const message = `The "path" argument must be of type string or an instance of Buffer or URL. Received ${path}`;
  throw Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_TYPE' });
}

const optionsOf = (given: EncodingOrOptions): Options =>
  typeof given === 'string' ? { encoding: given } : (given ?? {});

function bytesOf(data: Data, encoding?: BufferEncoding | null): Uint8Array {
  if (typeof data === 'string') return Buffer.from(data, encoding ?? 'utf8');
  if (!ArrayBuffer.isView(data)) throw notImplemented('writing anything but text and bytes');
  return data instanceof Uint8Array ? data : new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

function positionOf(position: Span[2]): number | undefined {
  return position === null || position === undefined || position < 0 ? undefined : Number(position);
}

function partOf(buffer: Data, [first, ...rest]: Span): [bytes: Uint8Array, position: number | undefined] {
  const [offset, length, position] =
    typeof first === 'object' && first !== null
      ? [first.offset, first.length, first.position]
      : [first, ...rest];
  const [bytes, start] = [bytesOf(buffer), offset ?? 0];
  const end = start + (length ?? bytes.length - start);
  if (end > bytes.length)
    throw Object.assign(new RangeError('The value of "length" is out of range'), {
      code: 'ERR_OUT_OF_RANGE',
    });
  return [bytes.subarray(start, end), positionOf(position)];
}

const millisecondsOf = (time: Time): number => (typeof time === 'number' ? time * 1000 : time.getTime());

function requireOwner(uid: number, gid: number, call: Parameters<typeof fileError>[1]): void {
  if ([uid, gid].some((id) => id !== -1 && id !== USER_ID)) throw fileError('EPERM', call);
}

export class SyncFs {
  readonly #process: OsProcess;
  readonly #calls: PathCalls;
  readonly #descriptors = new Map<number, OpenFile>();

  constructor(process: OsProcess) {
    this.#process = process;
    this.#calls = process.machine.files.callsOf(process);
    for (const [number, stream] of [[1, 'stdout'] as const, [2, 'stderr'] as const]) {
      const output = outputFile((text) => process.write(text, stream));
      this.#descriptors.set(number, output);
    }
    process.onExit(() => {
      for (const file of this.#descriptors.values()) file.close();
      this.#descriptors.clear();
    });
  }

  /** The file of an open descriptor. It is no function of `node:fs`. */
  static fileOf(fs: SyncFs, descriptor: number): OpenFile | undefined {
    return fs.#descriptors.get(descriptor);
  }

  open(path: Path, flags?: string | number | null, mode?: number): number {
    const file = this.#open(path, flags ?? 'r', mode);
    let number = 3;
    while (this.#descriptors.has(number)) number += 1;
    this.#descriptors.set(number, file);
    return number;
  }

  close(descriptor: number): void {
    this.#file(descriptor, 'close').close();
    this.#descriptors.delete(descriptor);
  }

  read(descriptor: Descriptor, buffer: NodeJS.ArrayBufferView, ...span: Span): number {
    return this.#file(descriptor, 'read').read(...partOf(buffer, span));
  }

  write(descriptor: Descriptor, data: Data, ...span: Span): number {
    const file = this.#file(descriptor, 'write');
    if (typeof data !== 'string') return file.write(...partOf(data, span));
    const [position, encoding] = span as unknown[];
    const bytes = bytesOf(data, encoding as BufferEncoding | undefined);
    return file.write(bytes, typeof position === 'number' ? position : undefined);
  }

  writev(descriptor: Descriptor, buffers: readonly Uint8Array[], position?: number | null): number {
    return this.#file(descriptor, 'write').write(Buffer.concat(buffers), positionOf(position));
  }

  /** `begunAt` is for the asynchronous forms: see `SimulatedDisk.syncFile`. */
  fsync(descriptor: Descriptor, begunAt?: number): void {
    this.#file(descriptor, 'fsync').sync('fsync', begunAt);
  }

  fdatasync(descriptor: Descriptor, begunAt?: number): void {
    this.#file(descriptor, 'fdatasync').sync('fdatasync', begunAt);
  }

  fstat(descriptor: Descriptor, options?: Options): Stats {
    return this.#file(descriptor, 'fstat').stat().as(options);
  }

  ftruncate(descriptor: Descriptor, sizeBytes = 0): void {
    onDisk(this.#file(descriptor, 'ftruncate'), 'ftruncate').truncate(sizeBytes);
  }

  /** This and `isInHole` are for file-holes.ts. They are no functions of `node:fs`. */
  punchHole(descriptor: Descriptor, position: number, lengthBytes: number): void {
    onDisk(this.#file(descriptor, 'fallocate'), 'fallocate').punchHole(position, lengthBytes);
  }

  isInHole(descriptor: Descriptor, position: number): boolean {
    return onDisk(this.#file(descriptor, 'lseek'), 'lseek').isInHole(position);
  }

  futimes(descriptor: Descriptor, atime: Time, mtime: Time): void {
    const times = { atimeMs: millisecondsOf(atime), mtimeMs: millisecondsOf(mtime) };
    onDisk(this.#file(descriptor, 'futime'), 'futime').setAttributes('futime', times);
  }

  fchmod(descriptor: Descriptor, mode: number): void {
    onDisk(this.#file(descriptor, 'fchmod'), 'fchmod').setAttributes('fchmod', { mode: mode & 0o7777 });
  }

  fchown(descriptor: Descriptor, uid: number, gid: number): void {
    requireOwner(uid, gid, { syscall: 'fchown' });
    onDisk(this.#file(descriptor, 'fchown'), 'fchown').setAttributes('fchown', {});
  }

  readFile(target: Path | Descriptor, given?: EncodingOrOptions): Buffer | string {
    const { flag = 'r', encoding } = optionsOf(given);
    const bytes = this.#using(target, { flag }, (file) => file.readRest());
    return encoding === undefined || encoding === null ? bytes : bytes.toString(encoding);
  }

  writeFile(target: Path | Descriptor, data: Data, given?: EncodingOrOptions): void {
    const options = optionsOf(given);
    this.#using(target, { flag: 'w', ...options }, (file) => {
      writeAll(file, bytesOf(data, options.encoding));
      if (options.flush === true) file.sync('fsync');
    });
  }

  appendFile(target: Path | Descriptor, data: Data, given?: EncodingOrOptions): void {
    this.writeFile(target, data, { flag: 'a', ...optionsOf(given) });
  }

  truncate(path: Path, sizeBytes = 0): void {
    this.#using(path, { flag: 'r+' }, (file) => this.ftruncate(file, sizeBytes));
  }

  copyFile(from: Path, to: Path, flags = 0): void {
    try {
      const { mode, dev, ino } = this.#calls.stat(textOf(from));
      const target = this.#calls.statIfExists(textOf(to));
      const flag = (flags & COPYFILE_EXCL) === 0 ? 'w' : 'wx';
      if (flag === 'w' && target?.ino === ino && target.dev === dev) return;
      const bytes = this.readFile(from);
      this.#using(to, { flag, mode: mode & 0o7777 }, (file) => this.#fillOrRemove(to, file, bytes));
      this.chmod(to, mode);
    } catch (error) {
      if (!isFileError(error)) throw error;
      throw fileError(error.code as 'EIO', { syscall: 'copyfile', path: textOf(from), dest: textOf(to) });
    }
  }

  stat(path: Path, options?: Options): Stats | undefined {
    return this.#stat('stat', textOf(path), options);
  }

  lstat(path: Path, options?: Options): Stats | undefined {
    return this.#stat('lstat', textOf(path), options);
  }

  statfs(path: Path, options?: Options): object {
    if (options?.bigint === true) throw notImplemented('statfs with bigint');
    return this.#calls.statfs(textOf(path));
  }

  exists(path: Path): boolean {
    try {
      return isPath(path) && this.#calls.statIfExists(textOf(path)) !== undefined;
    } catch (error) {
      if (isFileError(error)) return false;
      throw error;
    }
  }

  access(path: Path, mode = 0): void {
    this.#calls.access(textOf(path), mode);
  }

  realpath(path: Path): string {
    this.#calls.stat(textOf(path), 'realpath');
    return absolute(textOf(path));
  }

  readlink(path: Path): string {
    return this.#calls.readlink(textOf(path));
  }

  readdir(path: Path, given?: EncodingOrOptions): string[] | Dirent[] {
    const { withFileTypes = false, recursive = false } = optionsOf(given);
    const top = textOf(path);
    if (!withFileTypes && !recursive) return this.#calls.readdir(top);
    const found: (readonly [relative: string, entry: Dirent])[] = [];
    const directories = [''];
    for (const directory of directories) {
      const parent = directory === '' ? top : join(top, directory);
      for (const name of this.#calls.readdir(parent)) {
        const isDirectory = this.#calls.statIfExists(join(parent, name))?.isDirectory() === true;
        found.push([join(directory, name), new Dirent(name, parent, isDirectory)]);
        if (recursive && isDirectory) directories.push(join(directory, name));
      }
    }
    return withFileTypes ? found.map(([, entry]) => entry) : found.map(([relative]) => relative);
  }

  /** The result can only be iterated and closed. */
  opendir(path: Path): AsyncIterable<Dirent> & { close(): Promise<void> } {
    this.#calls.readdir(textOf(path), 'opendir');
    const entries = this.readdir(path, { withFileTypes: true }) as Dirent[];
    return {
      close: () => Promise.resolve(),
      async *[Symbol.asyncIterator]() {
        yield* entries;
      },
    };
  }

  mkdir(path: Path, given?: Options | number): string | undefined {
    const { mode, recursive = false } = typeof given === 'number' ? { mode: given } : (given ?? {});
    if (recursive) return this.#calls.mkdirs(textOf(path), mode);
    return void this.#calls.mkdir(textOf(path), mode);
  }

  mkdtemp(prefix: string): string {
    const path = prefix + this.#process.chance.bytes(3).toString('hex');
    this.#calls.mkdir(path, 0o700);
    return path;
  }

  rm(given: Path, options: Options = {}): void {
    const path = textOf(given);
    const stats = this.#stat('lstat', path, { throwIfNoEntry: options.force !== true });
    if (stats === undefined) return;
    if (stats.isFile()) return this.#calls.unlink(path);
    if (options.recursive !== true) {
      const error = new Error(`Path is a directory: rm returned EISDIR (is a directory) ${path}`);
      throw Object.assign(error, { code: 'ERR_FS_EISDIR', errno: 21, syscall: 'rm', path });
    }
    for (const name of this.#calls.readdir(path)) this.rm(join(path, name), options);
    this.#calls.rmdir(path);
  }

  rmdir(path: Path): void {
    this.#calls.rmdir(textOf(path));
  }

  unlink(path: Path): void {
    this.#calls.unlink(textOf(path));
  }

  rename(from: Path, to: Path): void {
    this.#calls.rename(textOf(from), textOf(to));
  }

  link(from: Path, to: Path): void {
    this.#calls.link(textOf(from), textOf(to));
  }

  chmod(path: Path, mode: number): void {
    this.#calls.setAttributes({ syscall: 'chmod', path: textOf(path) }, { mode: mode & 0o7777 });
  }

  chown(path: Path, uid: number, gid: number): void {
    this.#chown({ syscall: 'chown', path: textOf(path) }, uid, gid);
  }

  lchown(path: Path, uid: number, gid: number): void {
    this.#chown({ syscall: 'lchown', path: textOf(path) }, uid, gid);
  }

  utimes(path: Path, atime: Time, mtime: Time): void {
    const times = { atimeMs: millisecondsOf(atime), mtimeMs: millisecondsOf(mtime) };
    this.#calls.setAttributes({ syscall: 'utime', path: textOf(path) }, times);
  }

  #fillOrRemove(path: Path, file: OpenFile, bytes: Data): void {
    try {
      this.writeFile(file, bytes);
    } catch (error) {
      this.unlink(path);
      throw error;
    }
  }

  #chown(call: { readonly syscall: string; readonly path: string }, uid: number, gid: number): void {
    this.#calls.stat(call.path, call.syscall);
    requireOwner(uid, gid, call);
    this.#calls.setAttributes(call, {});
  }

  #stat(syscall: string, path: string, options?: Options): Stats | undefined {
    const isOptional = options?.throwIfNoEntry === false;
    return (isOptional ? this.#calls.statIfExists(path, syscall) : this.#calls.stat(path, syscall))?.as(
      options,
    );
  }

  #open(path: Path, flags: string | number, mode: number | undefined): OpenFile {
    const bits = typeof flags === 'number' ? flags : FLAGS[flags];
    if (bits === undefined) throw notImplemented(`the flags "${flags}" of open`);
    return this.#calls.open(textOf(path), bits, mode);
  }

  #file(descriptor: Descriptor, syscall: string): OpenFile {
    const file = typeof descriptor === 'number' ? this.#descriptors.get(descriptor) : descriptor;
    if (file === undefined) throw fileError('EBADF', { syscall });
    return file;
  }

  #using<T>(target: Path | Descriptor, { flag, mode }: Options, work: (file: OpenFile) => T): T {
    if (!isPath(target)) return work(this.#file(target, 'fstat'));
    const file = this.#open(target, flag ?? 'r', mode);
    try {
      return work(file);
    } finally {
      file.close();
    }
  }
}
