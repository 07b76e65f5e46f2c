// What a descriptor refers to: a file or directory of a disk, a generated file, or the output of a process.

import { constants } from 'node:fs';
import { PAGE_BYTES } from '../../../content.ts';
import type { FileNode, SimulatedDisk } from '../../../disk.ts';
import { fileError, notImplemented } from './errors.ts';
import type { Entry, MachineDisk } from './machine-disk.ts';
import { Stats } from './stats.ts';

const { O_APPEND, O_DIRECT, O_RDONLY, O_WRONLY, O_RDWR } = constants;

/** Who makes a call. */
export interface Caller {
  /** False for the test itself, which meets neither injected faults nor a full disk. */
  readonly meetsFaults: boolean;
  nowMs(): number;
}

/** A position of `undefined` means the offset of the descriptor, which then advances. */
export interface OpenFile {
  readonly disk?: MachineDisk;
  read(into: Uint8Array, position?: number): number;
  /** Reads from the offset to the end. */
  readRest(): Buffer;
  /** Writes fewer bytes only if the disk becomes full. */
  write(bytes: Uint8Array, position?: number): number;
  stat(): Stats;
  /** `begunAt`: see `SimulatedDisk.syncFile`. */
  sync(syscall: string, begunAt?: number): void;
  close(): void;
}

export class DiskFile implements OpenFile {
  readonly disk: MachineDisk;
  readonly node: Entry;
  readonly #medium: SimulatedDisk;
  readonly #flags: number;
  readonly #caller: Caller;
  #offset = 0;

  constructor(disk: MachineDisk, node: Entry, flags: number, caller: Caller) {
    this.disk = disk;
    this.node = node;
    this.#medium = disk.medium;
    this.#flags = flags;
    this.#caller = caller;
    disk.countDescriptors(node, 1);
  }

  /** False once the disk has been erased or unmounted. */
  get isPresent(): boolean {
    return this.#medium === this.disk.medium;
  }

  /** As on Linux, a read returns the bytes before a bad sector, and fails only if there are none. */
  read(into: Uint8Array, position?: number): number {
    const [{ live }, at] = [this.#file('read', 'read'), position ?? this.#offset];
    const badAt = this.firstUnreadable(at, Math.min(at + into.length, live.sizeBytes));
    if (badAt === at) throw this.#badSector('read');
    const count = live.read(badAt === undefined ? into : into.subarray(0, badAt - at), at);
    if (position === undefined) this.#offset += count;
    return count;
  }

  readRest(): Buffer {
    const { sizeBytes } = this.#file('read', 'read').live;
    const bytes = Buffer.allocUnsafe(Math.max(0, sizeBytes - this.#offset));
    for (let done = this.read(bytes); done < bytes.length;) done += this.read(bytes.subarray(done));
    return bytes;
  }

  /** The first position from `start` up to `end` that a bad sector makes unreadable. */
  firstUnreadable(start: number, end: number): number | undefined {
    const pages = this.#unreadablePages;
    if (pages === undefined) return undefined;
    const unitPages = (this.#flags & O_DIRECT) === 0 ? this.disk.cacheUnitPages : 1;
    const unitOf = (page: number): number => (page < unitPages ? page : page - (page % unitPages));
    const units = new Set([...pages].map(unitOf));
    for (let at = start; at < end; at += PAGE_BYTES - (at % PAGE_BYTES))
      if (units.has(unitOf(Math.floor(at / PAGE_BYTES)))) return at;
    return undefined;
  }

  write(bytes: Uint8Array, position?: number): number {
    const file = this.#file('change', 'write');
    if (bytes.length === 0) return 0;
    const at = (this.#flags & O_APPEND) === 0 ? (position ?? this.#offset) : file.live.sizeBytes;
    const count = Math.min(bytes.length, this.#sizeLimit(file) - at);
    if (count <= 0) throw fileError('ENOSPC', { syscall: 'write' });
    this.#overwrite('write', at, at + count);
    this.#medium.write(file, bytes.subarray(0, count), at);
    this.disk.modified(file, this.#caller.nowMs());
    if (position === undefined) this.#offset = at + count;
    return count;
  }

  /** The zeros by which a file grows take space like data. */
  truncate(sizeBytes: number): void {
    const file = this.#file('change', 'ftruncate');
    if (sizeBytes > this.#sizeLimit(file)) throw fileError('ENOSPC', { syscall: 'ftruncate' });
    this.#overwrite('ftruncate', sizeBytes, Infinity);
    if (sizeBytes !== file.live.sizeBytes) this.#medium.resize(file, sizeBytes);
    this.disk.modified(file, this.#caller.nowMs());
  }

  punchHole(position: number, lengthBytes: number): void {
    const file = this.#file('change', 'fallocate');
    if (lengthBytes <= 0) throw fileError('EINVAL', { syscall: 'fallocate' });
    if (!this.disk.hasHoles) throw fileError('ENOTSUP', { syscall: 'fallocate' });
    this.#overwrite('fallocate', position, position + lengthBytes);
    this.#medium.punch(file, position, lengthBytes);
    this.disk.modified(file, this.#caller.nowMs());
  }

  isInHole(position: number): boolean {
    if (!this.disk.hasHoles) throw fileError('ENOTSUP', { syscall: 'lseek' });
    return this.#file('read', 'lseek').live.isInHole(position);
  }

  stat(): Stats {
    this.#check('read', 'fstat');
    return Stats.of(this.disk, this.node);
  }

  sync(syscall: string, begunAt?: number): void {
    try {
      this.#check('change', syscall);
    } catch (error) {
      if (this.node.kind === 'file') this.#medium.failSync(this.node);
      throw error;
    }
    this.disk.sync(this.node, begunAt);
  }

  setAttributes(syscall: string, attributes: Attributes): void {
    this.#check('change', syscall);
    Object.assign(this.disk.inodeOf(this.node), attributes);
    this.disk.changed(this.node, this.#caller.nowMs());
  }

  close(): void {
    if (this.isPresent) this.disk.countDescriptors(this.node, -1);
  }

  get #unreadablePages(): Set<number> | undefined {
    return this.isPresent && this.#caller.meetsFaults
      ? this.disk.inodeOf(this.node).unreadablePages
      : undefined;
  }

  /** A page that is replaced as a whole loses its bad sector. To change a part, the kernel must read the rest. */
  #overwrite(syscall: string, start: number, end: number): void {
    const pages = this.#unreadablePages;
    for (const page of pages ?? []) {
      const [from, to] = [page * PAGE_BYTES, (page + 1) * PAGE_BYTES];
      if (start <= from && to <= end) pages!.delete(page);
      else if (start < to && from < end) throw this.#badSector(syscall);
    }
  }

  #badSector(syscall: string): Error {
    this.disk.hasFailedCall = true;
    return fileError('EIO', { syscall });
  }

  #sizeLimit(file: FileNode): number {
    return this.#caller.meetsFaults ? this.disk.sizeLimitOf(file) : Infinity;
  }

  #check(access: 'read' | 'change', syscall: string): void {
    if (!this.isPresent) throw fileError('EIO', { syscall });
    if (this.#caller.meetsFaults) this.disk.check(access, { syscall });
  }

  #file(access: 'read' | 'change', syscall: string): FileNode {
    const mode = this.#flags & (O_WRONLY | O_RDWR);
    if (mode === (access === 'read' ? O_WRONLY : O_RDONLY))
      throw fileError(syscall === 'ftruncate' ? 'EINVAL' : 'EBADF', { syscall });
    if (this.node.kind !== 'file') throw fileError('EISDIR', { syscall });
    this.#check(access, syscall);
    return this.node;
  }
}

export interface Attributes {
  readonly mode?: number;
  readonly atimeMs?: number;
  readonly mtimeMs?: number;
}

export class GeneratedFile implements OpenFile {
  #content: Buffer;
  readonly #refill: (() => Buffer) | undefined;
  #offset = 0;

  /** With `refill`, the file is a device that has no end. */
  constructor(content: Buffer, refill?: () => Buffer) {
    this.#content = content;
    this.#refill = refill;
  }

  read(into: Uint8Array, position?: number): number {
    const rest = this.#content.subarray(position ?? this.#offset);
    const count = rest.copy(into);
    if (position === undefined) this.#offset += count;
    if (count === into.length || this.#refill === undefined || this.#content.length === 0) return count;
    this.#content = this.#refill();
    this.#offset = 0;
    return count + this.read(into.subarray(count));
  }

  readRest(): Buffer {
    const rest = Buffer.from(this.#content.subarray(this.#offset));
    this.#offset = this.#content.length;
    return rest;
  }

  write(): number {
    throw fileError('EBADF', { syscall: 'write' });
  }

  stat(): Stats {
    return new Stats(false);
  }

  sync(syscall: string): void {
    throw fileError('EINVAL', { syscall });
  }

  close(): void {
    this.#content = Buffer.alloc(0);
  }
}

/** Standard output or error. Like a pipe, it cannot be synced. */
export function outputFile(print: (text: string) => void): OpenFile {
  const read = (): never => {
    throw fileError('EBADF', { syscall: 'read' });
  };
  return {
    read,
    readRest: read,
    write: (bytes) => {
      print(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString());
      return bytes.length;
    },
    // As the journal is.
    stat: () => Object.assign(new Stats(false), { isFile: () => false, isSocket: () => true }),
    sync: (syscall) => {
      throw fileError('EINVAL', { syscall });
    },
    close: () => undefined,
  };
}

export function writeAll(file: OpenFile, bytes: Uint8Array, position?: number): void {
  for (let done = 0; done < bytes.length;)
    done += file.write(bytes.subarray(done), position === undefined ? undefined : position + done);
}

export function onDisk(file: OpenFile, what: string): DiskFile {
  if (file instanceof DiskFile) return file;
  throw notImplemented(`${what} on a file that is on no disk`);
}
