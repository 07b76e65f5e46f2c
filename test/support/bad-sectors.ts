// Makes pages of files unreadable for `systemFiles`. The memory map of LMDB still reads them.

import { closeSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { jest } from '@jest/globals';
import { systemFiles } from '../../src/base/platform/files.ts';

const PAGE_BYTES = 4096;
const [ROOT_AT, TRANSACTION_AT] = [136, 152];

/** The temporary directory may be on a file system without direct I/O. */
async function readPage(path: string, at: number): Promise<Buffer> {
  const [descriptor, page] = [openSync(path, 'r'), Buffer.alloc(PAGE_BYTES)];
  try {
    return page.subarray(0, readSync(descriptor, page, 0, PAGE_BYTES, at));
  } finally {
    closeSync(descriptor);
  }
}

/** A page belongs to its file under every name. A write of it heals it, as a disk remaps a sector. */
export class BadSectors {
  failsWrites = false;
  /** The page cache reads so many pages as one unit, which fails as a whole. */
  cachedPages = 1;
  #pages: { ino: number; page: number; times: number }[] = [];

  /** `jest.restoreAllMocks` ends the effect. */
  constructor() {
    const open = systemFiles.open.bind(systemFiles);
    const failure = () => Promise.reject(Object.assign(new Error('EIO: injected'), { code: 'EIO' }));
    const hit = (ino: number, at: number, length: number, unitBytes = PAGE_BYTES) =>
      this.#pages.filter((bad) => {
        const start = bad.page * PAGE_BYTES - ((bad.page * PAGE_BYTES) % unitBytes);
        return bad.ino === ino && at < start + unitBytes && start < at + length;
      });
    const fails = (...range: Parameters<typeof hit>) => hit(...range).some((bad) => bad.times-- > 0);
    jest
      .spyOn(systemFiles, 'readUncached')
      .mockImplementation((path, at = 0) =>
        fails(statSync(path).ino, at, PAGE_BYTES) ? failure() : readPage(path, at),
      );
    jest.spyOn(systemFiles, 'open').mockImplementation(async (path, mode) => {
      const file = await open(path, mode);
      const [{ ino }, pread, pwrite] = [statSync(path), file.pread.bind(file), file.pwrite.bind(file)];
      file.pread = (into, at) =>
        fails(ino, at, into.length, this.cachedPages * PAGE_BYTES) ? failure() : pread(into, at);
      file.pwrite = (bytes, at) => {
        if (this.failsWrites) return failure();
        for (const bad of hit(ino, at, bytes.length)) bad.times = 0;
        return pwrite(bytes, at);
      };
      return file;
    });
  }

  fail(path: string, page: number, times = Infinity): void {
    this.#pages.push({ ino: statSync(path).ino, page, times });
  }

  heal(): void {
    this.#pages = [];
  }
}

/** The meta and root pages of the last transaction of an LMDB file, and of the one before it. */
export function lastTransactionsOf(path: string) {
  const bytes = readFileSync(path);
  const word = (page: number, at: number) => Number(bytes.readBigUInt64LE(page * PAGE_BYTES + at));
  const [last, before] = [0, 1]
    .map((meta) => ({ meta, id: word(meta, TRANSACTION_AT), root: word(meta, ROOT_AT) }))
    .sort((a, b) => b.id - a.id);
  return { last: last!, before: before! };
}
