// Takes the place of src/base/platform/lmdb-pages.ts in a simulated process, whose LMDB has simpler trees.

import type * as real from '../../../../../src/base/platform/lmdb-pages.ts';
import { Content, PAGE_BYTES } from '../../../content.ts';
import { META_PAGES, Snapshot } from './lmdb-file.ts';

type Readable = Parameters<typeof real.areInFreePages>[0];

/** Copies the file around the bad pages. A tree that cannot be followed in the copy counts as using them. */
export const areInFreePages: typeof real.areInFreePages = async (file, positions) => {
  const pages = positions.map((position) => Math.floor(position / PAGE_BYTES));
  if (pages.some((page) => page < META_PAGES)) return false;
  const content = new Content();
  await copy(file, content, 0, META_PAGES);
  try {
    const used = new Uint8Array(new Snapshot(content).meta.lastPage + 1);
    let first = META_PAGES;
    for (const end of [...pages.filter((page) => page < used.length), used.length].sort((a, b) => a - b)) {
      await copy(file, content, first, end);
      first = end + 1;
    }
    content.resize(used.length * PAGE_BYTES);
    new Snapshot(content).markPages(used);
    return pages.every((page) => used[page] !== 1);
  } catch (error) {
    if (typeof (error as { code?: unknown }).code === 'number') return false;
    throw error;
  }
};

async function copy(file: Readable, into: Content, firstPage: number, endPage: number): Promise<void> {
  const bytes = Buffer.alloc((endPage - firstPage) * PAGE_BYTES);
  await file.pread(bytes, firstPage * PAGE_BYTES);
  into.write(bytes, firstPage * PAGE_BYTES);
}
