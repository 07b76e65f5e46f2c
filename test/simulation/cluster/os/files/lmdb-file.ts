// The file of the simulated LMDB, and how it is read.
//
// It is a copy-on-write tree like the real one, so it keeps its size under steady changes, leaves old rows in
// free pages, and has no checksums. Its two meta pages have LMDB's layout, because the product reads them
// (src/base/platform/lmdb-meta-pages.ts). The rest is simpler: a tree always has three levels. The root has a row
// for each table, a table has a row for each of its leaves, and a node takes as many adjacent pages as it needs.

import { PAGE_BYTES, type Content } from '../../../content.ts';
import type { MachineFiles } from './machine-files.ts';

export const META_PAGES = 2;
const MAGIC = 0xbeefc0de;
const [MAGIC_AT, PAGE_SIZE_AT, ROOT_AT, LAST_PAGE_AT, TRANSACTION_AT] = [24, 48, 128, 144, 152];
/** A node begins with its level (4 bytes) and its length (4). */
export const NODE_HEAD_BYTES = 8;
/** A row begins with the lengths of its key (2) and value (4). */
export const ROW_HEAD_BYTES = 6;
/** The first page of a node (4), and the number of its pages (4). */
const POINTER_BYTES = 8;

export const LEVELS = { root: 0x746f6f72, table: 0x6c626174, leaf: 0x6661656c } as const;
export type Level = keyof typeof LEVELS;

/** Callers must not change the buffer. */
export interface Row {
  /** The key as latin1 text, whose order is that of its bytes. */
  readonly text: string;
  readonly value: Buffer;
}

export interface Meta {
  readonly transaction: number;
  readonly lastPage: number;
  readonly root: Buffer;
}

/** The node without rows has no pages. */
export const EMPTY_NODE = Buffer.alloc(POINTER_BYTES);

export function lmdbError(code: number, message: string): Error {
  return Object.assign(new Error(message), { code });
}

const corrupted = (): Error => lmdbError(-30_796, 'MDB_CORRUPTED: Located page was wrong type');

export function pointerTo(page: number, count: number): Buffer {
  const pointer = Buffer.allocUnsafe(POINTER_BYTES);
  pointer.writeUInt32LE(page, 0);
  pointer.writeUInt32LE(count, 4);
  return pointer;
}

export function pagesOf(pointer: Buffer): readonly [first: number, count: number] {
  if (pointer.length !== POINTER_BYTES) throw corrupted();
  return [pointer.readUInt32LE(0), pointer.readUInt32LE(4)];
}

export function encodeMeta({ transaction, lastPage, root }: Meta): Buffer {
  const page = Buffer.alloc(PAGE_BYTES);
  page.writeUInt32LE(MAGIC, MAGIC_AT);
  page.writeUInt32LE(PAGE_BYTES, PAGE_SIZE_AT);
  root.copy(page, ROOT_AT);
  page.writeUInt32LE(lastPage, LAST_PAGE_AT);
  page.writeUInt32LE(transaction, TRANSACTION_AT);
  return page;
}

function decodeMeta(page: Buffer | undefined): Meta {
  if (page?.readUInt32LE(MAGIC_AT) !== MAGIC)
    throw lmdbError(-30_793, 'MDB_INVALID: File is not an LMDB file');
  return {
    transaction: page.readUInt32LE(TRANSACTION_AT),
    lastPage: page.readUInt32LE(LAST_PAGE_AT),
    root: page.subarray(ROOT_AT, ROOT_AT + POINTER_BYTES),
  };
}

export const sizeOf = ({ text, value }: Row): number => ROW_HEAD_BYTES + text.length + value.length;

/** The result is whole pages. */
export function encodeNode(level: Level, rows: readonly Row[]): Buffer {
  const length = rows.reduce((sum, row) => sum + sizeOf(row), NODE_HEAD_BYTES);
  const bytes = Buffer.alloc(Math.ceil(length / PAGE_BYTES) * PAGE_BYTES);
  bytes.writeUInt32LE(LEVELS[level], 0);
  let at = bytes.writeUInt32LE(length, 4);
  for (const { text, value } of rows) {
    at = bytes.writeUInt32LE(value.length, bytes.writeUInt16LE(text.length, at));
    at += bytes.write(text, at, 'latin1');
    bytes.set(value, at);
    at += value.length;
  }
  return bytes;
}

function decodeNode(bytes: Buffer): Row[] {
  const length = bytes.readUInt32LE(4);
  if (length > bytes.length) throw corrupted();
  const rows: Row[] = [];
  let at = NODE_HEAD_BYTES;
  while (at + ROW_HEAD_BYTES <= length) {
    const valueAt = at + ROW_HEAD_BYTES + bytes.readUInt16LE(at);
    const end = valueAt + bytes.readUInt32LE(at + 2);
    if (end > length) throw corrupted();
    const text = bytes.toString('latin1', at + ROW_HEAD_BYTES, valueAt);
    rows.push({ text, value: bytes.subarray(valueAt, end) });
    at = end;
  }
  if (at !== length) throw corrupted();
  return rows;
}

/** By the first page of the node. Pages never change, so this cache cannot affect a history. */
const decoded = new WeakMap<Buffer, { readonly pages: readonly Buffer[]; readonly rows: readonly Row[] }>();

/** The index of the last row whose key is at most `text`; -1 if there is none. */
export function floorIndex(rows: readonly Row[], text: string): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rows[middle]!.text <= text) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function valueIn(rows: readonly Row[], text: string): Buffer | undefined {
  const row = rows[floorIndex(rows, text)];
  return row?.text === text ? row.value : undefined;
}

/** The tables as of one transaction. Reads throw LMDB's errors where the structure is damaged. */
export class Snapshot {
  readonly meta: Meta;
  readonly #content: Content;
  readonly #onAccess: ((first: number, count: number) => void) | undefined;

  /** `onAccess` is called before pages are read through the memory map. */
  constructor(content: Content, onAccess?: (first: number, count: number) => void) {
    this.#onAccess = onAccess;
    const [first, second] = [decodeMeta(content.page(0)), decodeMeta(content.page(1))];
    this.meta = first.transaction >= second.transaction ? first : second;
    this.#content = content.copy();
  }

  node(level: Level, pointer: Buffer): readonly Row[] {
    this.#onAccess?.(...pagesOf(pointer));
    return this.#rowsOf(level, pointer);
  }

  #rowsOf(level: Level, pointer: Buffer): readonly Row[] {
    const [first, count] = pagesOf(pointer);
    if (count === 0 && first === 0) return [];
    const page = this.#content.page(first);
    if (page === undefined || this.#content.page(first + count - 1) === undefined)
      throw lmdbError(-30_797, 'MDB_PAGE_NOTFOUND: Requested page not found');
    if (count === 0 || page.readUInt32LE(0) !== LEVELS[level]) throw corrupted();
    const known = decoded.get(page);
    if (
      known?.pages.length === count &&
      known.pages.every((one, at) => one === this.#content.page(first + at))
    )
      return known.rows;
    const pages = Array.from({ length: count }, (_, at) => this.#content.page(first + at)!);
    const rows = decodeNode(count === 1 ? page : Buffer.concat(pages));
    decoded.set(page, { pages, rows });
    return rows;
  }

  tables(): readonly Row[] {
    return this.node('root', this.meta.root);
  }

  /** For each leaf, its first key and its pointer. */
  leavesOf(table: string): readonly Row[] {
    return this.node('table', valueIn(this.tables(), table) ?? EMPTY_NODE);
  }

  get(table: string, text: string): Buffer | undefined {
    const leaves = this.leavesOf(table);
    const leaf = leaves[floorIndex(leaves, text)];
    return leaf && valueIn(this.node('leaf', leaf.value), text);
  }

  /** The rows from `start` on, or from the first or last one if it is undefined. */
  *rows(table: string, start?: string, isReverse = false): Generator<Row> {
    const leaves = this.leavesOf(table);
    const step = isReverse ? -1 : 1;
    const first = Math.max(0, startIndex(leaves, start, isReverse));
    for (let leaf = first; leaves[leaf] !== undefined; leaf += step) {
      const rows = this.node('leaf', leaves[leaf]!.value);
      let at = startIndex(rows, leaf === first ? start : undefined, isReverse);
      if (!isReverse && leaf === first && start !== undefined && rows[at]?.text !== start) at += 1;
      for (; rows[at] !== undefined; at += step) yield rows[at]!;
    }
  }

  /** Marks the pages that this snapshot needs. LMDB has a list of free pages for that, so it is no access. */
  markPages(used: Uint8Array): void {
    const mark = (pointer: Buffer): void => {
      const [first, count] = pagesOf(pointer);
      if (count === 1) used[first] = 1;
      else used.fill(1, first, first + count);
    };
    mark(this.meta.root);
    for (const table of this.#rowsOf('root', this.meta.root)) {
      mark(table.value);
      for (const leaf of this.#rowsOf('table', table.value)) mark(leaf.value);
    }
  }
}

function startIndex(rows: readonly Row[], start: string | undefined, isReverse: boolean): number {
  if (start !== undefined) return floorIndex(rows, start);
  return isReverse ? rows.length - 1 : 0;
}

export interface TableEntry {
  readonly key: Buffer;
  readonly value: Buffer;
}

const entriesOfLeaves = new WeakMap<readonly Row[], readonly TableEntry[]>();

function entriesOf(rows: readonly Row[]): readonly TableEntry[] {
  const entries =
    entriesOfLeaves.get(rows) ?? rows.map(({ text, value }) => ({ key: Buffer.from(text, 'latin1'), value }));
  entriesOfLeaves.set(rows, entries);
  return entries;
}

/**
 * The ordered entries of each table in a data file, for the test itself; undefined if the file is
 * missing or empty. Entries of unchanged leaves are the same objects in every call, and must not be changed.
 * Throws an error with LMDB's numeric `code` if the structure is damaged.
 */
export function tablesOf(
  content: Content | undefined,
): ReadonlyMap<string, readonly TableEntry[]> | undefined {
  if (content === undefined || content.sizeBytes === 0) return undefined;
  const snapshot = new Snapshot(content);
  const tables = new Map<string, TableEntry[]>();
  for (const { text } of snapshot.tables()) {
    const leaves = snapshot.leavesOf(text).map(({ value }) => entriesOf(snapshot.node('leaf', value)));
    tables.set(text, ([] as TableEntry[]).concat(...leaves));
  }
  return tables;
}

export const readTables = (files: MachineFiles, path: string) => tablesOf(files.contentOf(path));
