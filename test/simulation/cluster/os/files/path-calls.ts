// The system calls that take paths, for one caller. They take no time. There are no symbolic links, the
// working directory is the root, and permissions are checked on the file itself only.

import { constants } from 'node:fs';
import { dirname, resolve } from 'node:path/posix';
import { PAGE_BYTES } from '../../../content.ts';
import type { DirectoryNode } from '../../../disk.ts';
import { fileError, notImplemented, type Call, type ErrorCode } from './errors.ts';
import type { Entry, MachineDisk } from './machine-disk.ts';
import { DiskFile, GeneratedFile, type Attributes, type Caller, type OpenFile } from './open-file.ts';
import { Stats } from './stats.ts';

const { O_CREAT, O_EXCL, O_TRUNC, O_WRONLY, O_RDWR, O_DIRECTORY, R_OK, W_OK } = constants;
const { O_APPEND, O_NOFOLLOW, O_NONBLOCK, O_DIRECT, O_NOATIME } = constants;
const WRITING = O_WRONLY | O_RDWR;
const KNOWN_FLAGS =
  WRITING |
  O_CREAT |
  O_EXCL |
  O_TRUNC |
  O_DIRECTORY |
  O_APPEND |
  O_NOFOLLOW |
  O_NONBLOCK |
  O_DIRECT |
  O_NOATIME;
const UMASK = 0o022;
const IRREGULAR = /^[^/]|^$|\/\/|\/\.\.?(\/|$)|.\/$/;

/** The content of a file or the target of a link, or the names in a directory. */
export type Generated = Buffer | string | readonly string[];

export interface Mounts {
  diskAt(path: string): MachineDisk;
  /** Undefined for the paths of the disks. */
  generated(path: string): Generated | undefined;
}

interface Place {
  readonly disk: MachineDisk;
  readonly path: string;
  /** The path on the disk. It is empty for the mount point. */
  readonly inner: string;
  readonly node: Entry | undefined;
}

export function absolute(path: string): string {
  return IRREGULAR.test(path) ? resolve('/', path) : path;
}

const isListing = (generated: Generated): generated is readonly string[] => Array.isArray(generated);

export class PathCalls {
  readonly #mounts: Mounts;
  readonly #caller: Caller;

  constructor(mounts: Mounts, caller: Caller) {
    this.#mounts = mounts;
    this.#caller = caller;
  }

  open(path: string, flags: number, mode = 0o666): OpenFile {
    const call = { syscall: 'open', path };
    if ((flags & ~KNOWN_FLAGS) !== 0) throw notImplemented(`the flags ${flags} of open`);
    const generated = this.#generated(path);
    if (generated === undefined) return this.#openOnDisk(call, flags, mode);
    if (isListing(generated)) throw fileError('EISDIR', call);
    if ((flags & WRITING) !== 0) throw fileError('EACCES', call);
    const refill = (): Buffer => Buffer.from(this.#generated(path) as Buffer);
    return new GeneratedFile(Buffer.from(generated), path.startsWith('/dev/') ? refill : undefined);
  }

  /** Undefined if nothing has this name. */
  statIfExists(path: string, syscall = 'stat'): Stats | undefined {
    const generated = this.#generated(path);
    if (generated !== undefined) return new Stats(isListing(generated));
    const call = { syscall, path };
    const place = this.#place(path, call);
    if (place.node !== undefined) return Stats.of(place.disk, place.node);
    if (this.#absence(place) === 'ENOTDIR') throw fileError('ENOTDIR', call);
    return undefined;
  }

  stat(path: string, syscall = 'stat'): Stats {
    const stats = this.statIfExists(path, syscall);
    if (stats === undefined) throw fileError('ENOENT', { syscall, path });
    return stats;
  }

  access(path: string, wanted: number): void {
    const call = { syscall: 'access', path };
    if (((this.stat(path, 'access').mode >> 6) & wanted) !== wanted) throw fileError('EACCES', call);
    if ((wanted & W_OK) !== 0 && this.#place(path, call).disk.isReadOnly) throw fileError('EROFS', call);
  }

  statfs(path: string): Record<string, number> {
    const { disk } = this.#existing({ syscall: 'statfs', path });
    const [blocks, free] = [disk.totalBytes / PAGE_BYTES, disk.availableBytes / PAGE_BYTES];
    return {
      type: 0xef53,
      bsize: PAGE_BYTES,
      blocks,
      bfree: free,
      bavail: free,
      files: blocks,
      ffree: blocks,
    };
  }

  readlink(path: string): string {
    const generated = this.#generated(path);
    if (typeof generated === 'string') return generated;
    this.stat(path, 'readlink');
    throw fileError('EINVAL', { syscall: 'readlink', path });
  }

  readdir(path: string, syscall = 'scandir'): string[] {
    const call = { syscall, path };
    const found = this.#generated(path) ?? this.#existing(call).node;
    if (Array.isArray(found)) return [...found];
    if (typeof found === 'string' || !('names' in found)) throw fileError('ENOTDIR', call);
    return found.list().sort();
  }

  mkdir(path: string, mode = 0o777): void {
    const call = { syscall: 'mkdir', path };
    const place = this.#place(path, call);
    if (place.node !== undefined) throw fileError('EEXIST', call);
    const parent = this.#parentToChange(place, call);
    const { disk, inner } = place;
    if (this.#caller.meetsFaults && disk.availableBytes === 0) throw fileError('ENOSPC', call);
    disk.medium.makeDirectory(inner);
    disk.register(disk.medium.find(inner) as Entry, mode & ~UMASK, this.#caller.nowMs());
    disk.modified(parent, this.#caller.nowMs());
  }

  /** Creates the missing directories of a path, and returns the first of them. */
  mkdirs(path: string, mode?: number): string | undefined {
    const found = this.statIfExists(path, 'mkdir');
    if (found?.isDirectory() === true) return undefined;
    const first = found === undefined ? this.mkdirs(dirname(absolute(path)), mode) : undefined;
    this.mkdir(path, mode);
    return first ?? absolute(path);
  }

  unlink(path: string): void {
    const call = { syscall: 'unlink', path };
    const place = this.#existing(call);
    if (place.node.kind === 'directory') throw fileError('EISDIR', call);
    this.#remove(place, call);
  }

  rmdir(path: string): void {
    const call = { syscall: 'rmdir', path };
    const place = this.#existing(call);
    if (place.node.kind !== 'directory') throw fileError('ENOTDIR', call);
    if (place.path === place.disk.path) throw fileError('EBUSY', call);
    if (place.node.list().length > 0) throw fileError('ENOTEMPTY', call);
    this.#remove(place, call);
  }

  rename(path: string, dest: string): void {
    const call = { syscall: 'rename', path, dest };
    const [from, to] = [this.#place(path, call), this.#place(dest, call)];
    if ([from, to].some((place) => place.path === place.disk.path)) throw fileError('EBUSY', call);
    const parents = [this.#parentToChange(from, call), this.#parentToChange(to, call)] as const;
    if (from.disk !== to.disk) throw fileError('EXDEV', call);
    if (from.node === undefined) throw fileError('ENOENT', call);
    if (from.node === to.node) return;
    const refusal = to.path.startsWith(`${from.path}/`) ? 'EINVAL' : refusalToReplace(from.node, to.node);
    if (refusal !== undefined) throw fileError(refusal, call);
    const [{ disk }, nowMs] = [from, this.#caller.nowMs()];
    disk.medium.rename(from.inner, to.inner);
    disk.changed(from.node, nowMs);
    if (to.node !== undefined) disk.changed(to.node, nowMs, -1);
    for (const parent of parents) disk.modified(parent, nowMs);
    if (parents[0] !== parents[1]) disk.syncTogether(...parents);
  }

  link(path: string, dest: string): void {
    const call = { syscall: 'link', path, dest };
    const [{ disk, node }, to] = [this.#existing(call), this.#place(dest, call)];
    if (to.node !== undefined) throw fileError('EEXIST', call);
    const parent = this.#parentToChange(to, call);
    if (disk !== to.disk) throw fileError('EXDEV', call);
    if (node.kind !== 'file') throw fileError('EPERM', call);
    disk.medium.link(node, to.inner);
    disk.changed(node, this.#caller.nowMs(), 1);
    disk.modified(parent, this.#caller.nowMs());
  }

  setAttributes(call: Call & { readonly path: string }, attributes: Attributes): void {
    const { disk, node } = this.#existing(call);
    this.#check(disk, 'change', call);
    Object.assign(disk.inodeOf(node), attributes);
    disk.changed(node, this.#caller.nowMs());
  }

  #openOnDisk(call: Call & { readonly path: string }, flags: number, mode: number): DiskFile {
    const place = this.#place(call.path, call);
    const { disk, node } = place;
    if (node === undefined) {
      if ((flags & O_CREAT) === 0) throw fileError(this.#absence(place), call);
      const parent = this.#parentToChange(place, call);
      const created = disk.medium.createFile(place.inner);
      disk.register(created, mode & ~UMASK, this.#caller.nowMs());
      disk.modified(parent, this.#caller.nowMs());
      return new DiskFile(disk, created, flags, this.#caller);
    }
    const refusal = refusalToOpen(node, flags, this.#caller.meetsFaults ? disk.inodeOf(node).mode : 0o777);
    if (refusal !== undefined) throw fileError(refusal, call);
    // A disk that fails writes still opens its files, but cannot truncate them.
    if ((flags & (disk.isReadOnly ? WRITING : O_TRUNC)) !== 0) this.#check(disk, 'change', call);
    const file = new DiskFile(disk, node, flags, this.#caller);
    if ((flags & O_TRUNC) !== 0) file.truncate(0);
    return file;
  }

  #remove(place: Place & { readonly node: Entry }, call: Call): void {
    const parent = this.#parentToChange(place, call);
    place.disk.medium.unlink(place.inner);
    place.disk.changed(place.node, this.#caller.nowMs(), -1);
    place.disk.modified(parent, this.#caller.nowMs());
  }

  #generated(path: string): Generated | undefined {
    return this.#mounts.generated(absolute(path));
  }

  #check(disk: MachineDisk, access: 'read' | 'change', call: Call): void {
    if (this.#caller.meetsFaults) disk.check(access, call);
  }

  #place(given: string, call: Call): Place {
    if (given === '') throw fileError('ENOENT', call);
    const path = absolute(given);
    const disk = this.#mounts.diskAt(path);
    this.#check(disk, 'read', call);
    const inner = disk.innerPath(path);
    return { disk, path, inner, node: disk.medium.find(inner) as Entry | undefined };
  }

  #existing(call: Call & { readonly path: string }): Place & { readonly node: Entry } {
    const place = this.#place(call.path, call);
    if (place.node === undefined) throw fileError(this.#absence(place), call);
    return place as Place & { readonly node: Entry };
  }

  #absence({ disk, inner }: Place): 'ENOENT' | 'ENOTDIR' {
    for (let path = dirname(inner); ; path = dirname(path)) {
      const node = disk.medium.find(path);
      if (node !== undefined) return node.kind === 'directory' ? 'ENOENT' : 'ENOTDIR';
    }
  }

  #parentToChange(place: Place, call: Call): DirectoryNode {
    const parent = place.disk.medium.find(dirname(place.inner));
    if (parent?.kind !== 'directory') throw fileError(this.#absence(place), call);
    this.#check(place.disk, 'change', call);
    return parent;
  }
}

function refusalToOpen(node: Entry, flags: number, mode: number): ErrorCode | undefined {
  if ((flags & O_CREAT) !== 0 && (flags & O_EXCL) !== 0) return 'EEXIST';
  if (node.kind === 'directory' && (flags & (WRITING | O_CREAT)) !== 0) return 'EISDIR';
  if (node.kind === 'file' && (flags & O_DIRECTORY) !== 0) return 'ENOTDIR';
  const wanted = ((flags & O_WRONLY) === 0 ? R_OK : 0) | ((flags & WRITING) === 0 ? 0 : W_OK);
  return ((mode >> 6) & wanted) === wanted ? undefined : 'EACCES';
}

function refusalToReplace(moved: Entry, replaced: Entry | undefined): ErrorCode | undefined {
  if (replaced === undefined) return undefined;
  if (replaced.kind === 'file') return moved.kind === 'file' ? undefined : 'ENOTDIR';
  if (moved.kind === 'file') return 'EISDIR';
  return replaced.list().length > 0 ? 'ENOTEMPTY' : undefined;
}
