// Takes the place of src/base/platform/lmdb-pages.ts in a simulated process, whose LMDB has simpler trees.

import type * as real from '../../../../../src/base/platform/lmdb-pages.ts';
import { Content, PAGE_BYTES } from '../../../content.ts';
import { META_PAGES, pagesOf, pointerTo, Snapshot } from './lmdb-file.ts';

/** Like the real search, it reads single pages, and neither the leaves nor the pages in question. */
export const areInFreePages: typeof real.areInFreePages = async (file, positions) => {
  const pages = positions.map((position) => Math.floor(position / PAGE_BYTES));
  const content = new Content();
  /** Returns false if the node has one of the pages. */
  const load = async (pointer: Buffer): Promise<boolean> => {
    const [first, count] = pagesOf(pointer);
    for (let page = first; page < first + count; page += 1) {
      const bytes = Buffer.alloc(PAGE_BYTES);
      if (pages.includes(page) || (await file.pread(bytes, page * PAGE_BYTES)) === 0) return false;
      content.write(bytes, page * PAGE_BYTES);
    }
    return true;
  };
  try {
    if (!(await load(pointerTo(0, META_PAGES)))) return false;
    const { root, lastPage } = new Snapshot(content).meta;
    if (!(await load(root))) return false;
    for (const table of new Snapshot(content).tables()) if (!(await load(table.value))) return false;
    const used = new Uint8Array(lastPage + 1);
    new Snapshot(content).markPages(used);
    return pages.every((page) => used[page] !== 1);
  } catch (error) {
    // LMDB's errors have numeric codes: the trees are corrupt, or have changed meanwhile.
    if (typeof (error as { code?: unknown }).code === 'number') return false;
    throw error;
  }
};
