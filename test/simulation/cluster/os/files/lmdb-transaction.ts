// A write transaction of the simulated LMDB: its changes, and the pages that store them (lmdb-file.ts).

import { PAGE_BYTES } from '../../../content.ts';
import {
  EMPTY_NODE,
  encodeNode,
  floorIndex,
  META_PAGES,
  NODE_HEAD_BYTES,
  pointerTo,
  sizeOf,
  type Level,
  type Meta,
  type Row,
  type Snapshot,
} from './lmdb-file.ts';

/** By key. `undefined` removes the row. */
type Changes = Map<string, Buffer | undefined>;

export type Reader = Pick<Snapshot, 'get' | 'rows'>;

export interface Commit {
  readonly nodes: readonly { readonly page: number; readonly bytes: Buffer }[];
  readonly meta: Meta;
}

function changed(rows: Iterable<Row>, changes: Changes): Row[] {
  const result = [...rows].filter(({ text }) => !changes.has(text));
  for (const [text, value] of changes) if (value !== undefined) result.push({ text, value });
  return result.sort((one, other) => (one.text < other.text ? -1 : 1));
}

/** Halves the rows until each part fits into a page or is a single row. */
function split(rows: readonly Row[]): (readonly Row[])[] {
  if (rows.length === 0) return [];
  if (rows.length === 1 || rows.reduce((sum, row) => sum + sizeOf(row), NODE_HEAD_BYTES) <= PAGE_BYTES)
    return [rows];
  const half = rows.length >> 1;
  return [...split(rows.slice(0, half)), ...split(rows.slice(half))];
}

export class WriteTransaction implements Reader {
  readonly #base: Reader;
  readonly #tables = new Map<string, Changes>();

  /** `base` is a snapshot, or the parent of a child transaction. */
  constructor(base: Reader) {
    this.#base = base;
  }

  get isEmpty(): boolean {
    return this.#tables.size === 0;
  }

  /** Creates the table if it does not exist. */
  changesOf(table: string): Changes {
    const changes = this.#tables.get(table) ?? new Map();
    this.#tables.set(table, changes);
    return changes;
  }

  /** Returns whether anything changed. */
  set(table: string, text: string, value: Buffer | undefined): boolean {
    if (value === undefined && this.get(table, text) === undefined) return false;
    this.changesOf(table).set(text, value);
    return true;
  }

  get(table: string, text: string): Buffer | undefined {
    const changes = this.#tables.get(table);
    return changes?.has(text) === true ? changes.get(text) : this.#base.get(table, text);
  }

  *rows(table: string, start?: string, isReverse = false): Generator<Row> {
    const changes = this.#tables.get(table);
    if (changes === undefined) return yield* this.#base.rows(table, start, isReverse);
    const rows = changed(this.#base.rows(table, start, isReverse), changes);
    for (const row of isReverse ? rows.reverse() : rows)
      if (start === undefined || (isReverse ? row.text <= start : row.text >= start)) yield row;
  }

  mergeInto(parent: WriteTransaction): void {
    for (const [table, changes] of this.#tables) {
      const target = parent.changesOf(table);
      for (const [text, value] of changes) target.set(text, value);
    }
  }

  /** Places the changed nodes in pages that `used` does not mark, or else at the end of the file. */
  encode(snapshot: Snapshot, used: Uint8Array): Commit {
    const pages = new PageWriter(used);
    const tables: Changes = new Map();
    for (const [table, changes] of this.#tables) {
      const leaves = snapshot.leavesOf(table);
      const rewritten = [...byLeaf(leaves, changes)].map(([at, own]) => {
        const rows = changed(snapshot.node('leaf', leaves[at]?.value ?? EMPTY_NODE), own);
        const parts = split(rows).map((part) => ({ text: part[0]!.text, value: pages.add('leaf', part) }));
        return [at, parts] as const;
      });
      const next = [...leaves];
      for (const [at, parts] of rewritten.sort(([one], [other]) => other - one)) next.splice(at, 1, ...parts);
      tables.set(table, pages.add('table', next));
    }
    const root = pages.add('root', changed(snapshot.tables(), tables));
    const meta = { transaction: snapshot.meta.transaction + 1, lastPage: pages.count - 1, root };
    return { nodes: pages.nodes, meta };
  }
}

function byLeaf(leaves: readonly Row[], changes: Changes): Map<number, Changes> {
  const groups = new Map<number, Changes>();
  for (const [text, value] of changes) {
    const at = Math.max(0, floorIndex(leaves, text));
    groups.set(at, (groups.get(at) ?? new Map()).set(text, value));
  }
  return groups;
}

class PageWriter {
  readonly nodes: Commit['nodes'][number][] = [];
  /** The pages of the file, free ones included. */
  count: number;
  readonly #used: Uint8Array;

  constructor(used: Uint8Array) {
    this.#used = used;
    this.count = used.length;
  }

  /** Returns the pointer to the new node. */
  add(level: Level, rows: readonly Row[]): Buffer {
    if (rows.length === 0) return EMPTY_NODE;
    const bytes = encodeNode(level, rows);
    const count = bytes.length / PAGE_BYTES;
    const page = this.#allocate(count);
    this.nodes.push({ page, bytes });
    return pointerTo(page, count);
  }

  #allocate(count: number): number {
    const used = this.#used;
    for (let [at, free] = [META_PAGES, 0]; at < used.length; at += 1) {
      free = used[at] === 0 ? free + 1 : 0;
      if (free < count) continue;
      used.fill(1, at + 1 - count, at + 1);
      return at + 1 - count;
    }
    this.count += count;
    return this.count - count;
  }
}
