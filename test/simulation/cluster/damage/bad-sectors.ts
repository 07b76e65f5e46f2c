// Gives chosen pages of a view or an index a bad sector. A read of such a page fails with EIO, and an access
// through LMDB's memory map ends the process with SIGBUS.

import { VIEW_FILE } from '../../../../src/metadata/view/view-file.ts';
import { PAGE_BYTES } from '../../content.ts';
import type { Context } from '../context.ts';
import { META_PAGES, Snapshot } from '../os/files/lmdb-file.ts';
import { storesOf } from './steps.ts';
import { flip, LMDB_MAGIC_AT } from './tampering.ts';

/** `used` pages hold rows or lead to them. `all` also has the meta pages and the free ones. */
export type PageKind = 'used' | 'meta' | 'free' | 'all';

export const viewOf = ({ host }: Context): string => `${host.nodeDirectory}/view/${VIEW_FILE}`;
export const indexOf = (store: string): string => `${store}/index/data.mdb`;
export const indexesOf = (context: Context): string[] => storesOf(context).map(indexOf);

/** Fails every page of the kind `all`, or a few of another kind. Returns them. */
export function failPages(context: Context, path: string, kind: PageKind): number[] {
  const { site, host, chance } = context;
  const candidates = pagesOfKind(context, path, kind);
  const pages = kind === 'all' ? candidates : chance.shuffled(candidates).slice(0, chance.pick([1, 1, 3]));
  site.note(`${kind} pages ${kind === 'all' ? '' : `${pages} `}of ${path} cannot be read (${host.name})`);
  const disk = host.machine.files.diskAt(path);
  disk.cacheUnitPages = chance.pick([1, 4]);
  disk.failPages(path, pages);
  return pages;
}

/** The durability checker reads past bad sectors, so these pages are also made invalid. */
export function failViewForGood(context: Context): void {
  const pages = failPages(context, viewOf(context), context.chance.pick(['used', 'used', 'meta']));
  flip(
    context,
    viewOf(context),
    pages.map((page) => page * PAGE_BYTES + (page < META_PAGES ? LMDB_MAGIC_AT : 0)),
  );
}

export function endReadErrors({ site }: Context): void {
  site.note('the read errors pass');
  for (const { machine } of site.hosts) for (const disk of machine.files.disks) disk.endReadErrors();
}

function pagesOfKind({ host }: Context, path: string, kind: PageKind): number[] {
  const snapshot = new Snapshot(host.machine.files.contentOf(path)!);
  const used = new Uint8Array(snapshot.meta.lastPage + 1);
  snapshot.markPages(used);
  const kindOf = (page: number): PageKind =>
    page < META_PAGES ? 'meta' : used[page] === 1 ? 'used' : 'free';
  return [...used.keys()].filter((page) => kind === 'all' || kindOf(page) === kind);
}
