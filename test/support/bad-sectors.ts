// Makes pages of files unreadable for `systemFiles`. The memory map of LMDB still reads them.

import { readFileSync, statSync } from 'node:fs';
import { jest } from '@jest/globals';
import { systemFiles } from '../../src/base/platform/files.ts';

const PAGE_BYTES = 4096;
const [ROOT_AT, TRANSACTION_AT] = [136, 152];

/** A page belongs to its file under every name. A write of it heals it, as a disk remaps a sector. */
export class BadSectors {
  failsWrites = false;
  #pages: { ino: number; page: number; times: number }[] = [];

  /** `jest.restoreAllMocks` ends the effect. */
  constructor() {
    const open = systemFiles.open.bind(systemFiles);
    jest.spyOn(systemFiles, 'open').mockImplementation(async (path, mode) => {
      const file = await open(path, mode);
      const [{ ino }, pread, pwrite] = [statSync(path), file.pread.bind(file), file.pwrite.bind(file)];
      const hit = (at: number, length: number) =>
        this.#pages.filter(
          (bad) => bad.ino === ino && at < (bad.page + 1) * PAGE_BYTES && bad.page * PAGE_BYTES < at + length,
        );
      const failure = () => Promise.reject(Object.assign(new Error('EIO: injected'), { code: 'EIO' }));
      file.pread = (into, at) =>
        hit(at, into.length).some((bad) => bad.times-- > 0) ? failure() : pread(into, at);
      file.pwrite = (bytes, at) => {
        if (this.failsWrites) return failure();
        for (const bad of hit(at, bytes.length)) bad.times = 0;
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
