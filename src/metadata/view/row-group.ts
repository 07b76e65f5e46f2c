// The bytes of one group of rows (docs/formats.md, "View"): an index of its keys under a check, then the values, which have checks of their own.
//
// Everything is latin1 text here, which is cut and compared much faster than buffers are.

import { crc32 } from 'node:zlib';
import { RotError } from './view-rows.ts';

const MARK = '\xff\xff\xff\xff';
const CHECK_AT = MARK.length;
const INDEX_LENGTH_AT = CHECK_AT + 4;
const INDEX_AT = INDEX_LENGTH_AT + 2;
/** Format 7 has each value behind its key, and no check. */
const UNCHECKED_MARK = '\x00\x00\xff';
/** Earlier formats have single rows, which begin with a check and a revision. None of them came this far. */
const SINGLE_REVISION_MAX = 2 ** 39;
const HEAD_BYTES = 6;
const SHARED_BYTES_MAX = 0xff;
/** What LMDB puts into a page of its own. */
const ROOM_BYTES = 4_096 - 24 - INDEX_AT;

/** Key and value. */
export type Row = readonly [string, string];

export interface Group {
  /** The key of its first row, under which it lies. */
  readonly first: string;
  /** For each row:  bytes shared with `first`:1  length of the rest:2  length of the value:3  rest of the key */
  readonly index: string;
  readonly values: string;
}

export const textOf = (bytes: Buffer): string => bytes.toString('latin1', 0, bytes.length);
export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const numberAt = (text: string, at: number): number => (text.charCodeAt(at) << 8) | text.charCodeAt(at + 1);
const entryEnd = (index: string, at: number): number => at + HEAD_BYTES + numberAt(index, at + 1);
const valueBytes = (index: string, at: number): number =>
  (index.charCodeAt(at + 3) << 16) + numberAt(index, at + 4);

/** Of any format. Throws a `RotError`. */
export function decodeGroup(first: string, bytes: Buffer): Group {
  const text = textOf(bytes);
  if (text.startsWith(UNCHECKED_MARK)) return decodeUnchecked(first, text);
  if (text.startsWith(MARK) && text.length > INDEX_AT) {
    const valuesAt = INDEX_AT + numberAt(text, INDEX_LENGTH_AT);
    if (bytes.readUInt32BE(CHECK_AT) !== checkOf(first, bytes, valuesAt))
      throw new RotError('a group of rows');
    return { first, index: text.slice(INDEX_AT, valuesAt), values: text.slice(valuesAt) };
  }
  const revision = text.length < 8 ? 0 : bytes.readUIntBE(2, 6);
  if (revision === 0 || revision >= SINGLE_REVISION_MAX) throw new RotError('a group of rows');
  return groupOf([[first, text]]);
}

function decodeUnchecked(first: string, text: string): Group {
  let [index, values, at] = ['', '', UNCHECKED_MARK.length];
  while (at + HEAD_BYTES <= text.length) {
    const valueAt = entryEnd(text, at);
    index += text.slice(at, valueAt);
    at = valueAt + valueBytes(text, at);
    values += text.slice(valueAt, at);
  }
  if (at !== text.length) throw new RotError('a group of rows');
  return { first, index, values };
}

export function encodeGroup({ first, index, values }: Group): Buffer {
  const bytes = bytesOf(MARK.padEnd(INDEX_AT) + index + values);
  bytes.writeUInt16BE(index.length, INDEX_LENGTH_AT);
  bytes.writeUInt32BE(checkOf(first, bytes, INDEX_AT + index.length), CHECK_AT);
  return bytes;
}

/** Also of its key and its length, which LMDB keeps in another page. */
function checkOf(first: string, bytes: Buffer, valuesAt: number): number {
  return crc32(bytes.subarray(INDEX_LENGTH_AT, valuesAt), crc32(bytesOf(first), bytes.length));
}

export function rowsOf({ first, index, values }: Group): Row[] {
  const rows: Row[] = [];
  for (let at = 0, valueAt = 0; at < index.length; at = entryEnd(index, at)) {
    const key = first.slice(0, index.charCodeAt(at)) + index.slice(at + HEAD_BYTES, entryEnd(index, at));
    const valueEnd = valueAt + valueBytes(index, at);
    rows.push([key, values.slice(valueAt, valueEnd)]);
    valueAt = valueEnd;
  }
  return rows;
}

export function valueIn(group: Group, key: string): string | undefined {
  const { at, end, valueAt, valueEnd } = placeOf(group, key);
  return at === end ? undefined : group.values.slice(valueAt, valueEnd);
}

/** With one row changed, added or removed. Undefined: it would not fit, or have another first row. */
export function spliced(group: Group, key: string, value: string | undefined): Group | undefined {
  const { first } = group;
  if (key === first && value === undefined) return undefined;
  const { at, end, valueAt, valueEnd } = placeOf(group, key);
  const entry = value === undefined ? '' : entryOf(first, [key, value]);
  const index = group.index.slice(0, at) + entry + group.index.slice(end);
  const values = group.values.slice(0, valueAt) + (value ?? '') + group.values.slice(valueEnd);
  return index.length + values.length > ROOM_BYTES ? undefined : { first, index, values };
}

/** Where entry and value of a key are, or would be. The key is not below `first`: the less it shares with that, the higher it is. */
function placeOf(
  { first, index }: Group,
  key: string,
): Record<'at' | 'end' | 'valueAt' | 'valueEnd', number> {
  const shared = sharedBytes(first, key);
  const rest = key.slice(shared);
  let [at, valueAt] = [0, 0];
  while (at < index.length && index.charCodeAt(at) >= shared) {
    const end = entryEnd(index, at);
    const valueEnd = valueAt + valueBytes(index, at);
    if (index.charCodeAt(at) === shared) {
      const its = index.slice(at + HEAD_BYTES, end);
      if (its === rest) return { at, end, valueAt, valueEnd };
      if (its > rest) break;
    }
    at = end;
    valueAt = valueEnd;
  }
  return { at, end: at, valueAt, valueEnd: valueAt };
}

/** Into full groups. A small rest gets rows of the one before it, so that both have room for keys that come late. */
export function divided(rows: readonly Row[]): Row[][] {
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
      room = ROOM_BYTES - wholeBytes + sharedBytes(key, key);
    }
    groups.at(-1)?.push(row);
  }
  return groups;
}

export function groupOf(rows: readonly Row[]): Group {
  const first = rows[0]?.[0] ?? '';
  let [index, values] = ['', ''];
  for (const row of rows) {
    index += entryOf(first, row);
    values += row[1];
  }
  return { first, index, values };
}

function entryOf(first: string, [key, { length }]: Row): string {
  const shared = sharedBytes(first, key);
  const rest = key.length - shared;
  const head = String.fromCharCode(shared, rest >> 8, rest & 0xff, length >> 16);
  return head + String.fromCharCode((length >> 8) & 0xff, length & 0xff) + key.slice(shared);
}

function sharedBytes(first: string, key: string): number {
  const most = Math.min(SHARED_BYTES_MAX, first.length, key.length);
  let count = 0;
  while (count < most && first.charCodeAt(count) === key.charCodeAt(count)) count += 1;
  return count;
}
