// Tells whether LMDB needs certain bytes of its file. It follows the trees of the last transaction with
// system calls, because an access to a bad sector through the memory map would end the process.
//
// The offsets are those of `MDB_meta`, `MDB_db`, `MDB_page` and `MDB_node` in LMDB's mdb.c. LMDB uses native
// byte order, and all supported platforms are little-endian.

import { systemCodeOf } from '../core/errors.ts';
import { PAGE_BYTES, type OpenFile } from './files.ts';

const MAGIC = 0xbeefc0de;
const META_PAGES = 2;
const META = { magic: 24, pageBytes: 48, freeList: 48, catalog: 96, lastPage: 144, transaction: 152 };
const TREE = { depth: 6, overflowPages: 24, root: 40 };
const PAGE = { number: 0, transaction: 8, flags: 18, pointerBytes: 20, pointers: 24 };
const NODE = { flags: 4, keyBytes: 6, key: 8 };
const OVERFLOW = { first: 0, count: 16 };
const PAGE_FLAGS = { branch: 1, leaf: 2 };
const NODE_FLAGS = { overflow: 1, table: 2 };
const PAGE_SIZES: readonly number[] = [4096, 8192, 16_384, 32_768, 65_536];
const OUT_OF_BOUNDS: readonly string[] = ['ERR_OUT_OF_RANGE', 'ERR_BUFFER_OUT_OF_BOUNDS'];
/** A writer may reuse the pages of a transaction while they are followed. */
const TRIES_MAX = 3;

type Readable = Pick<OpenFile, 'pread'>;
/** `unknown`: the trees are corrupt, or have changed meanwhile. */
type Use = 'used' | 'free' | 'unknown';

/**
 * Whether every one of these positions lies in a page that holds no rows and leads to none. LMDB overwrites
 * such a page without reading it. The blocks of PAGE_BYTES at these positions are not read.
 */
export async function areInFreePages(file: Readable, positions: readonly number[]): Promise<boolean> {
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const use = await useOf(file, positions);
    if (use !== 'unknown') return use === 'free';
  }
  return false;
}

async function useOf(file: Readable, positions: readonly number[]): Promise<Use> {
  if (positions.some((position) => position < META_PAGES * PAGE_BYTES)) return 'used';
  const first = await read(file, 0, PAGE_BYTES);
  const pageBytes = first.readUInt32LE(META.pageBytes);
  if (!PAGE_SIZES.includes(pageBytes)) return 'unknown';
  const pages = positions.map((position) => Math.floor(position / pageBytes));
  if (pages.some((page) => page < META_PAGES)) return 'used';
  const second = await read(file, pageBytes, PAGE_BYTES);
  if ([first, second].some((meta) => meta.readUInt32LE(META.magic) !== MAGIC)) return 'unknown';
  const meta = numberAt(first, META.transaction) > numberAt(second, META.transaction) ? first : second;
  try {
    return await new TreeSearch(file, meta, pageBytes, pages).run();
  } catch (error) {
    // An offset in a corrupt page points beyond that page.
    if (OUT_OF_BOUNDS.includes(systemCodeOf(error) ?? '')) return 'unknown';
    throw error;
  }
}

interface Tree {
  readonly root: number;
  readonly depth: number;
  /** Whether its leaves may refer to further pages. Other leaves, most of the file, are not read. */
  readonly hasReferences: boolean;
}

class TreeSearch {
  readonly #file: Readable;
  readonly #pageBytes: number;
  readonly #wanted: readonly number[];
  readonly #transaction: number;
  readonly #lastPage: number;
  /** Grows by the tables that the catalog names. */
  readonly #trees: Tree[];
  /** Ends the search in a corrupt tree that has a cycle. */
  #pagesLeft: number;

  constructor(file: Readable, meta: Buffer, pageBytes: number, wanted: readonly number[]) {
    this.#file = file;
    this.#pageBytes = pageBytes;
    this.#wanted = wanted;
    this.#transaction = numberAt(meta, META.transaction);
    this.#lastPage = numberAt(meta, META.lastPage);
    this.#pagesLeft = this.#lastPage;
    this.#trees = [META.freeList, META.catalog].map((at) => ({ ...treeAt(meta, at), hasReferences: true }));
  }

  async run(): Promise<Use> {
    for (const { root, depth, hasReferences } of this.#trees) {
      const use = depth === 0 ? 'free' : await this.#search(root, depth, hasReferences);
      if (use !== 'free') return use;
    }
    return 'free';
  }

  async #search(number: number, depth: number, hasReferences: boolean): Promise<Use> {
    if (this.#wanted.includes(number)) return 'used';
    this.#pagesLeft -= 1;
    if (this.#pagesLeft < 0 || number > this.#lastPage) return 'unknown';
    if (depth === 1 && !hasReferences) return 'free';
    const page = await read(this.#file, number * this.#pageBytes, this.#pageBytes);
    if (!this.#isExpected(page, number, depth)) return 'unknown';
    for (const node of nodesOf(page)) {
      // The first six bytes of a node in a branch are the number of its child.
      const use =
        depth === 1
          ? this.#useOfRow(node)
          : await this.#search(node.readUIntLE(0, 6), depth - 1, hasReferences);
      if (use !== 'free') return use;
    }
    return 'free';
  }

  #isExpected(page: Buffer, number: number, depth: number): boolean {
    return (
      numberAt(page, PAGE.number) === number &&
      numberAt(page, PAGE.transaction) <= this.#transaction &&
      (page.readUInt16LE(PAGE.flags) & (depth === 1 ? PAGE_FLAGS.leaf : PAGE_FLAGS.branch)) !== 0
    );
  }

  #useOfRow(node: Buffer): Use {
    const flags = node.readUInt16LE(NODE.flags);
    const valueAt = NODE.key + node.readUInt16LE(NODE.keyBytes);
    if ((flags & NODE_FLAGS.table) !== 0) this.#trees.push(treeAt(node, valueAt));
    if ((flags & NODE_FLAGS.overflow) === 0) return 'free';
    const first = numberAt(node, valueAt + OVERFLOW.first);
    const end = first + numberAt(node, valueAt + OVERFLOW.count);
    return this.#wanted.some((page) => first <= page && page < end) ? 'used' : 'free';
  }
}

function treeAt(bytes: Buffer, at: number): Tree {
  return {
    root: numberAt(bytes, at + TREE.root),
    depth: bytes.readUInt16LE(at + TREE.depth),
    hasReferences: numberAt(bytes, at + TREE.overflowPages) > 0,
  };
}

function nodesOf(page: Buffer): readonly Buffer[] {
  return Array.from({ length: page.readUInt16LE(PAGE.pointerBytes) >> 1 }, (_, index) =>
    page.subarray(PAGE.pointers + page.readUInt16LE(PAGE.pointers + 2 * index)),
  );
}

function numberAt(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

/** Bytes beyond the end of the file are zeros, which are no valid page. */
async function read(file: Readable, position: number, bytes: number): Promise<Buffer> {
  const buffer = Buffer.alloc(bytes);
  await file.pread(buffer, position);
  return buffer;
}
