// The file of a view: which one it is, and whether it can be given to LMDB at all.
//
// LMDB maps its file and believes what it reads: a file that is not one, or that lost its end, kills the process with a
// signal instead of an error. So the two meta pages are looked at before, and the length they promise.
//
// Page header 24 bytes; then magic (4), version (4), address (8), map size (8), two tables of 48 bytes, of which the first
// begins with the page size, last page (8), transaction (8). Native byte order; all our machines are little-endian.

import { readdir, rename, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCodeOf } from '../../core/errors.ts';
import { systemFiles, type OpenFile } from '../../platform/files.ts';
import type { Logger } from '../../platform/log.ts';
import { VIEW_PAGE_BYTES } from './view-tables.ts';

const VERSION = 8;
/**
 * Earlier versions throw away a view that they do not understand, which may be the only place of its records. So a format that they cannot read has
 * a name that they do not look for.
 */
export const VIEW_FILE = `view-${VERSION}.lmdb`;
/** What earlier versions have; the newest first. */
const EARLIER_FILES = ['rows.lmdb', 'records.lmdb', 'metadata.lmdb', 'view.lmdb'] as const;
/** A view on its way from another node, also as earlier versions name it. Nothing says how much of it has come. */
const FETCHED = /^(?:metadata|records)\.fetch(?:ed|ing)-[0-9]+\.lmdb(?:-lock)?$/;

/** A transaction that took pages at the end of the file, and gave them back, does not write them. One seldom is left over, several never were seen. */
const UNWRITTEN_BYTES_MAX = 256 * VIEW_PAGE_BYTES;
const META_PAGES = 2;
const MAGIC = 0xbeefc0de;
const MAGIC_AT = 24;
const PAGE_SIZE_AT = MAGIC_AT + 24;
const LAST_PAGE_AT = MAGIC_AT + 24 + 96;
const TRANSACTION_AT = LAST_PAGE_AT + 8;

interface ViewPlace {
  readonly directory: string;
  readonly logger: Logger;
}

interface Meta {
  readonly transaction: bigint;
  readonly bytes: bigint;
}

/**
 * True for a file that LMDB may open, one that is empty, and one that is not there. Where the end may be missing without harm it is made up:
 * reaching past the end would kill the process, and what is zero there, but was more, is an error.
 */
export async function canBeOpened(path: string): Promise<boolean> {
  let file;
  try {
    file = await systemFiles.open(path, 'read');
  } catch (error) {
    // No descriptor left, or no permission, says nothing against the file.
    if (systemCodeOf(error) === 'ENOENT') return true;
    throw error;
  }
  try {
    const size = await file.sizeBytes();
    if (size === 0) return true;
    const bytes = Number(promisedBytes(await readMetaPages(file)) ?? Infinity);
    if (size + UNWRITTEN_BYTES_MAX < bytes) return false;
    if (size < bytes) await truncate(path, bytes);
    return true;
  } finally {
    await file.close();
  }
}

/** What a short file lacks is zeros, which are no meta page. */
export async function readMetaPages(file: Pick<OpenFile, 'pread'>): Promise<Buffer> {
  const pages = Buffer.alloc(META_PAGES * VIEW_PAGE_BYTES);
  await file.pread(pages, 0);
  return pages;
}

/** How long the file is that has these meta pages; undefined: they are none. */
export function promisedBytes(metaPages: Buffer): bigint | undefined {
  const first = readMeta(metaPages.subarray(0, VIEW_PAGE_BYTES));
  const second = readMeta(metaPages.subarray(VIEW_PAGE_BYTES));
  if (first === undefined || second === undefined) return undefined;
  return first.transaction > second.transaction ? first.bytes : second.bytes;
}

function readMeta(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(MAGIC_AT) !== MAGIC || page.readUInt32LE(PAGE_SIZE_AT) !== VIEW_PAGE_BYTES)
    return undefined;
  return {
    transaction: page.readBigUInt64LE(TRANSACTION_AT),
    bytes: (page.readBigUInt64LE(LAST_PAGE_AT) + 1n) * BigInt(VIEW_PAGE_BYTES),
  };
}

/** What cannot be read may still be the only place of a record: it stays beside the view that is made anew, until the next one. */
export async function setAside(directory: string): Promise<string> {
  const aside = join(directory, 'records.damaged.lmdb');
  await rename(join(directory, VIEW_FILE), aside);
  await rm(join(directory, `${VIEW_FILE}-lock`), { force: true });
  return aside;
}

/**
 * The view of an earlier version. Where that was used again after this one, ours goes on where it ended, unless the other one has more (`isAhead`):
 * what that has may have left the stream.
 */
export async function takeEarlier(
  { directory, logger }: ViewPlace,
  isAhead: (path: string) => Promise<boolean>,
): Promise<void> {
  const names = new Set(await readdir(directory));
  const ours = join(directory, VIEW_FILE);
  for (const name of EARLIER_FILES) {
    if (!names.has(name)) continue;
    const path = join(directory, name);
    const isBehind = names.has(VIEW_FILE) && !(await isAhead(path));
    // The lock goes first: nobody looks for it once its file is gone.
    await rm(`${path}-lock`, { force: true });
    if (isBehind) await rm(path);
    else {
      logger.warn(
        'taking over the metadata view of an earlier version: once records have left the stream there is no way back to it (docs/deploy.md, Upgrade)',
        { path },
      );
      await rename(path, ours);
    }
    names.add(VIEW_FILE);
  }
}

/** The view of a later version stays as it is, for the day when that version runs again. */
export async function tellOfLater({ directory, logger }: ViewPlace): Promise<void> {
  for (const name of await readdir(directory)) {
    if (Number(/^view-([0-9]+)\.lmdb$/.exec(name)?.[1] ?? 0) <= VERSION) continue;
    logger.error(
      'a later version of Predastore wrote a metadata view here, which this one cannot read: if this node does not get ready, install that version again',
      { path: join(directory, name) },
    );
  }
}

/** Removes what fetches have left behind. */
export async function dropFetches(directory: string): Promise<void> {
  for (const name of await readdir(directory)) if (FETCHED.test(name)) await rm(join(directory, name));
}

export async function dropFetched(path: string): Promise<void> {
  for (const file of [path, `${path}-lock`]) await rm(file, { force: true });
}
