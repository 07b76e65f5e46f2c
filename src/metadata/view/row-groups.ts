// A table whose neighbouring rows lie together, a page at a time.
//
// LMDB splits a full page in the middle, so keys that grow in many places at once (volumes, days, cameras) leave every page half empty. It also
// stores each key whole. Groups fill their pages and leave out what keys have in common.
//
//   key of the first row → 00 00 FF ‖ for each row:  shared:1  length of the rest:2  length of the value:3  rest of the key  value
//
// `shared` bytes are those of the first key, so a byte that rots in a row is in no other. A value that begins otherwise is one row, as earlier
// versions wrote them: no revision is that high.
//
// Invariant: a row is in the last group whose key is not above its own.

import type { Database, RangeOptions } from 'lmdb';
import { PredastoreError } from '../../core/errors.ts';

const MARK = '\x00\x00\xff';
const HEAD_BYTES = 6;
const SHARED_BYTES_MAX = 0xff;
/** What LMDB puts into a page of its own. */
const GROUP_BYTES = 4_096 - 24;

/** Key and value as latin1 text, which is cut and compared much faster than buffers are. */
type Row = readonly [string, string];
/** By key as latin1 text; `undefined`: removed. */
export type ChangedRows = ReadonlyMap<string, Buffer | undefined>;

interface StoredRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

interface RowRange extends Pick<RangeOptions, 'limit' | 'transaction'> {
  readonly start?: Buffer;
  readonly end?: Buffer;
}

/** What reading a table takes, whether its rows lie in groups or not. */
export interface ReadableRows {
  getBinary(key: Buffer): Buffer | undefined;
  getRange(range?: RowRange): Iterable<StoredRow>;
}

/** Its methods throw `metadata-corrupt` for a group that cannot be taken apart. */
export class RowGroups implements ReadableRows {
  readonly groups: Database<Buffer, Buffer>;

  constructor(groups: Database<Buffer, Buffer>) {
    this.groups = groups;
  }

  getBinary(key: Buffer): Buffer | undefined {
    const [row] = this.#rowsAt(this.#groupOf(key), textOf(key));
    return row && bytesOf(row[1]);
  }

  *getRange({ start, end, limit = Infinity, ...asOf }: RowRange = {}): Generator<StoredRow> {
    const to = end && textOf(end);
    let left = limit;
    for (const [key, value] of this.#rowsFrom(start, asOf)) {
      if (left === 0 || (to !== undefined && key >= to)) return;
      left -= 1;
      yield { key: bytesOf(key), value: bytesOf(value) };
    }
  }

  *#rowsFrom(start: Buffer | undefined, asOf: RangeOptions): Generator<Row> {
    const [from, first] = start === undefined ? ['', ''] : [textOf(start), this.#groupOf(start, asOf)];
    for (const group of this.groups.getRange({ ...asOf, ...(first !== '' && { start: bytesOf(first) }) }))
      for (const row of rowsIn(textOf(group.key), group.value)) if (row[0] >= from) yield row;
  }

  /** What changes of rows do to the groups. */
  regroup(changes: ChangedRows): ChangedRows {
    const made = new Map<string, readonly Row[] | undefined>();
    /** The group that was changed before, and the last one of what it has become. */
    let previous: { readonly group: string; readonly rows: readonly Row[] } | undefined;
    for (const [group, keys] of this.#byGroup([...changes.keys()].sort())) {
      const rows = merged(this.#rowsAt(group), keys, changes);
      made.set(group, undefined);
      let parts = divided(rows);
      if (parts.length > 1 && group !== '') {
        // The group before it is filled up first: where keys grow, nothing else would ever go there.
        const before = this.#groupOf(bytesOf(group), { offset: 1 });
        parts = divided((before === previous?.group ? previous.rows : this.#rowsAt(before)).concat(rows));
      }
      for (const part of parts) made.set(keyOf(part), part);
      previous = { group, rows: parts.at(-1) ?? [] };
    }
    made.delete('');
    return new Map(Array.from(made, ([key, rows]) => [key, rows && encoded(rows)]));
  }

  #byGroup(keys: readonly string[]): ReadonlyMap<string, readonly string[]> {
    const byGroup = new Map<string, string[]>();
    let together: string[] = [];
    let next: string | undefined = '';
    for (const key of keys) {
      if (next !== undefined && key >= next) {
        const start = bytesOf(key);
        const [above] = this.groups.getKeys({ start, exclusiveStart: true, limit: 1 });
        next = above && textOf(above);
        together = [];
        byGroup.set(this.#groupOf(start), together);
      }
      together.push(key);
    }
    return byGroup;
  }

  /** Empty: the key is below all. */
  #groupOf(start: Buffer, options?: RangeOptions): string {
    for (const key of this.groups.getKeys({ start, reverse: true, limit: 1, ...options })) return textOf(key);
    return '';
  }

  #rowsAt(group: string, only?: string): Row[] {
    const value = group === '' ? undefined : this.groups.getBinaryFast(bytesOf(group));
    return value === undefined ? [] : rowsIn(group, value, only);
  }
}

const textOf = (bytes: Buffer): string => bytes.toString('latin1', 0, bytes.length);
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const numberAt = (text: string, at: number): number => (text.charCodeAt(at) << 8) | text.charCodeAt(at + 1);
const keyOf = (rows: readonly Row[]): string => rows[0]?.[0] ?? '';

/** `only`: the row with this key, if there is one. */
function rowsIn(first: string, group: Buffer, only?: string): Row[] {
  const text = textOf(group);
  if (!text.startsWith(MARK)) return (only ?? first) === first ? [[first, text]] : [];
  const rows: Row[] = [];
  let at = MARK.length;
  while (at + HEAD_BYTES <= text.length) {
    const shared = text.charCodeAt(at);
    const valueAt = at + HEAD_BYTES + numberAt(text, at + 1);
    const rest = text.slice(at + HEAD_BYTES, valueAt);
    at = valueAt + (text.charCodeAt(at + 3) << 16) + numberAt(text, at + 4);
    if (only?.endsWith(rest) !== false) rows.push([first.slice(0, shared) + rest, text.slice(valueAt, at)]);
  }
  if (at !== text.length)
    throw new PredastoreError('metadata-corrupt', 'a group of rows of the metadata view has rotted');
  return only === undefined ? rows : rows.filter(([key]) => key === only);
}

function encoded(rows: readonly Row[]): Buffer {
  const first = keyOf(rows);
  let text = MARK;
  for (const [key, value] of rows) {
    const shared = sharedBytes(first, key);
    const [rest, { length }] = [key.length - shared, value];
    text += String.fromCharCode(
      shared,
      rest >> 8,
      rest & 0xff,
      length >> 16,
      (length >> 8) & 0xff,
      length & 0xff,
    );
    text += key.slice(shared) + value;
  }
  return bytesOf(text);
}

function sharedBytes(first: string, key: string): number {
  const most = Math.min(SHARED_BYTES_MAX, first.length, key.length);
  let count = 0;
  while (count < most && first.charCodeAt(count) === key.charCodeAt(count)) count += 1;
  return count;
}

function merged(rows: readonly Row[], keys: readonly string[], changes: ChangedRows): Row[] {
  const kept = rows.filter(([key]) => !changes.has(key));
  for (const key of keys) {
    const value = changes.get(key);
    if (value !== undefined) kept.push([key, textOf(value)]);
  }
  return kept.sort(([one], [other]) => (one < other ? -1 : 1));
}

/** Into full groups. A small rest gets rows of the one before it, so that both have room for keys that come late. */
function divided(rows: readonly Row[]): Row[][] {
  const groups = filled(rows);
  const [full, rest] = groups.slice(-2);
  if (full === undefined || rest === undefined || 2 * rest.length >= full.length) return groups;
  const moved = full.splice(Math.ceil((full.length + rest.length) / 2));
  return [...groups.slice(0, -1), ...filled([...moved, ...rest])];
}

function filled(rows: readonly Row[]): Row[][] {
  const groups: Row[][] = [];
  let first = '';
  let room = 0;
  for (const row of rows) {
    const [key, value] = row;
    const wholeBytes = HEAD_BYTES + key.length + value.length;
    room -= wholeBytes - sharedBytes(first, key);
    if (room < 0) {
      groups.push([]);
      first = key;
      room = GROUP_BYTES - MARK.length - wholeBytes + sharedBytes(key, key);
    }
    groups.at(-1)?.push(row);
  }
  return groups;
}
