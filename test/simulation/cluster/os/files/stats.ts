// The results of `stat` and `readdir`, with the fields and methods of the classes of Node.js.

import { constants } from 'node:fs';
import { PAGE_BYTES } from '../../../content.ts';
import type { Entry, MachineDisk } from './machine-disk.ts';

/** Every process runs as this user and group, which own every file. */
export const USER_ID = 1000;

class FileType {
  readonly #isDirectory: boolean;

  constructor(isDirectory: boolean) {
    this.#isDirectory = isDirectory;
  }

  isDirectory(): boolean {
    return this.#isDirectory;
  }

  isFile(): boolean {
    return !this.#isDirectory;
  }

  isSymbolicLink(): boolean {
    return false;
  }

  isFIFO(): boolean {
    return false;
  }

  isSocket(): boolean {
    return false;
  }

  isBlockDevice(): boolean {
    return false;
  }

  isCharacterDevice(): boolean {
    return false;
  }
}

export class Dirent extends FileType {
  readonly name: string;
  readonly parentPath: string;
  readonly path: string;

  constructor(name: string, parentPath: string, isDirectory: boolean) {
    super(isDirectory);
    this.name = name;
    this.parentPath = this.path = parentPath;
  }
}

export class Stats extends FileType {
  dev = 0;
  ino = 0;
  mode: number;
  nlink = 1;
  uid = USER_ID;
  gid = USER_ID;
  rdev = 0;
  size = 0;
  blksize = PAGE_BYTES;
  blocks = 0;
  atimeMs = 0;
  mtimeMs = 0;
  ctimeMs = 0;
  birthtimeMs = 0;

  /** The default attributes are those of a generated file. */
  constructor(isDirectory: boolean, permissions = isDirectory ? 0o555 : 0o444) {
    super(isDirectory);
    this.mode = (isDirectory ? constants.S_IFDIR : constants.S_IFREG) | permissions;
  }

  static of(disk: MachineDisk, node: Entry): Stats {
    const inode = disk.inodeOf(node);
    const stats = new Stats(node.kind === 'directory', inode.mode);
    stats.dev = disk.device;
    stats.ino = node.number + 2;
    stats.nlink = inode.links;
    stats.size = node.kind === 'file' ? node.live.sizeBytes : PAGE_BYTES;
    stats.blocks = inode.allocatedBytes / 512;
    stats.atimeMs = inode.atimeMs;
    stats.mtimeMs = inode.mtimeMs;
    stats.ctimeMs = inode.ctimeMs;
    stats.birthtimeMs = inode.birthtimeMs;
    return stats;
  }

  get atime(): Date {
    return new Date(Number(this.atimeMs));
  }

  get mtime(): Date {
    return new Date(Number(this.mtimeMs));
  }

  get ctime(): Date {
    return new Date(Number(this.ctimeMs));
  }

  get birthtime(): Date {
    return new Date(Number(this.birthtimeMs));
  }

  /** With `bigint`, converts every field and adds the times in nanoseconds. */
  as(options?: { readonly bigint?: boolean }): this {
    if (options?.bigint !== true) return this;
    const fields = this as unknown as Record<string, bigint>;
    for (const [name, value] of Object.entries(this) as [string, number][]) {
      const whole = BigInt(Math.floor(value));
      fields[name] = whole;
      if (name.endsWith('Ms'))
        fields[name.replace('Ms', 'Ns')] = whole * 1_000_000n + BigInt(Math.floor((value % 1) * 1e6));
    }
    return this;
  }
}
