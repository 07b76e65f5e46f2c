// Encodes one group of rows of the view (docs/internals/metadata-formats.md, "View").
//
// A group covers a range of keys and holds every row of that range. Its checksum covers the table, both
// bounds of the range and the index; the index holds a checksum of each row's key and value. An intact group
// therefore proves that a key is absent, and a corrupt value affects no other row.
//
// Keys and values are latin1 strings here, because strings are sliced and compared much faster than buffers.

import { crc32 } from 'node:zlib';
import { ViewCorruptionError } from './view-rows.ts';

const INDEX_LENGTH_AT = 4;
const NEXT_SHARED_AT = 6;
const NEXT_LENGTH_AT = 7;
const NEXT_AT = 9;
const ROW_CHECKSUM_AT = 6;
const ENTRY_HEAD_BYTES = 10;
const SHARED_BYTES_MAX = 0xff;

/** The lower bound of the first group of every table. LMDB has no smaller key. */
export const FIRST_KEY = '\0';
/** The upper bound of the last group of every table. */
export const NO_NEXT = '';

export type Row = readonly [key: string, value: string, checksum: number];

export interface Bounds {
  /** The inclusive lower bound, and the group's key in LMDB. */
  readonly first: string;
  /** The exclusive upper bound, which is the key of the next group. */
  readonly next: string;
}

export interface Group extends Bounds {
  /**
   * For each row:  bytes shared with `first`:1  length of the rest:2  length of the value:3  checksum:4  rest
   * of the key
   */
  readonly index: string;
  readonly values: string;
}

export const latin1Of = (bytes: Buffer): string => bytes.toString('latin1', 0, bytes.length);
export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const numberAt = (text: string, at: number): number => (text.charCodeAt(at) << 8) | text.charCodeAt(at + 1);
const entryEnd = (index: string, at: number): number => at + ENTRY_HEAD_BYTES + numberAt(index, at + 1);
const valueBytes = (index: string, at: number): number =>
  (index.charCodeAt(at + 3) << 16) + numberAt(index, at + 4);
const checksumAt = (index: string, at: number): number =>
  numberAt(index, at + ROW_CHECKSUM_AT) * 0x1_0000 + numberAt(index, at + ROW_CHECKSUM_AT + 2);

/** `seed` identifies the table, so that a row or group of another table is not valid here. */
export function rowChecksum(seed: number, key: Buffer, value: Buffer): number {
  return crc32(value, crc32(key, seed));
}

export function covers({ first, next }: Bounds, key: string): boolean {
  return key >= first && (next === NO_NEXT || key < next);
}

/**
 * Throws a `ViewCorruptionError` if the bounds or the index are corrupt. Values are verified when they are
 * read.
 */
export function decodeGroup(seed: number, first: string, bytes: Buffer): Group {
  const text = latin1Of(bytes);
  const indexAt = NEXT_AT + numberAt(text, NEXT_LENGTH_AT);
  const valuesAt = indexAt + numberAt(text, INDEX_LENGTH_AT);
  if (text.length < NEXT_AT || bytes.readUInt32BE(0) !== groupChecksum(seed, first, bytes, valuesAt))
    throw new ViewCorruptionError('A group of rows');
  const next = first.slice(0, text.charCodeAt(NEXT_SHARED_AT)) + text.slice(NEXT_AT, indexAt);
  return { first, next, index: text.slice(indexAt, valuesAt), values: text.slice(valuesAt) };
}

export function encodeGroup(seed: number, { first, next, index, values }: Group): Buffer {
  const shared = sharedBytes(first, next);
  const bytes = bytesOf(' '.repeat(NEXT_AT) + next.slice(shared) + index + values);
  bytes.writeUInt16BE(index.length, INDEX_LENGTH_AT);
  bytes.writeUInt8(shared, NEXT_SHARED_AT);
  bytes.writeUInt16BE(next.length - shared, NEXT_LENGTH_AT);
  bytes.writeUInt32BE(groupChecksum(seed, first, bytes, bytes.length - values.length), 0);
  return bytes;
}

/** Includes the group's key and length, which LMDB may keep in another page. */
function groupChecksum(seed: number, first: string, bytes: Buffer, valuesAt: number): number {
  const start = (seed + bytes.length) >>> 0;
  return crc32(bytes.subarray(INDEX_LENGTH_AT, valuesAt), crc32(bytesOf(first), start));
}

export function rowsOf({ first, index, values }: Group): Row[] {
  const rows: Row[] = [];
  for (let at = 0, valueAt = 0; at < index.length; at = entryEnd(index, at)) {
    const rest = index.slice(at + ENTRY_HEAD_BYTES, entryEnd(index, at));
    const valueEnd = valueAt + valueBytes(index, at);
    rows.push([
      first.slice(0, index.charCodeAt(at)) + rest,
      values.slice(valueAt, valueEnd),
      checksumAt(index, at),
    ]);
    valueAt = valueEnd;
  }
  return rows;
}

export function rowCount({ index }: Group): number {
  let count = 0;
  for (let at = 0; at < index.length; at = entryEnd(index, at)) count += 1;
  return count;
}

export function rowIn(group: Group, key: string): Row | undefined {
  const { at, end, valueAt, valueEnd } = placeOf(group, key);
  return at === end ? undefined : [key, group.values.slice(valueAt, valueEnd), checksumAt(group.index, at)];
}

/** The group with one row changed, added or removed. It may be larger than a group should be. */
export function spliced(group: Group, key: string, row: Row | undefined): Group {
  const { first, next } = group;
  const { at, end, valueAt, valueEnd } = placeOf(group, key);
  const entry = row === undefined ? '' : entryOf(first, row);
  const index = group.index.slice(0, at) + entry + group.index.slice(end);
  const values = group.values.slice(0, valueAt) + (row?.[1] ?? '') + group.values.slice(valueEnd);
  return { first, next, index, values };
}

export function encodedBytes({ first, next, index, values }: Group): number {
  return NEXT_AT + restBytes(first, next) + index.length + values.length;
}

/**
 * Where the entry and value of a key are, or would be. The less a key shares with `first`, the higher it is.
 */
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
      const its = index.slice(at + ENTRY_HEAD_BYTES, end);
      if (its === rest) return { at, end, valueAt, valueEnd };
      if (its > rest) break;
    }
    at = end;
    valueAt = valueEnd;
  }
  return { at, end: at, valueAt, valueEnd: valueAt };
}

/**
 * Divides the rows of a range into full groups of at most `groupBytes`; a larger row gets a group of its own.
 * A small last group takes rows from the one before it, so that both have room for keys that arrive late.
 * Each group is built when it is asked for.
 */
export function divided(
  bounds: Bounds,
  rows: readonly Row[],
  groupBytes: number,
): { readonly count: number; readonly groups: Iterable<Group> } {
  let parts = filled(bounds, rows, groupBytes);
  const [full, rest] = parts.slice(-2);
  if (full !== undefined && rest !== undefined && 2 * rest.length < full.length) {
    const last = [...full.splice(Math.ceil((full.length + rest.length) / 2)), ...rest];
    const lastBounds = { first: last[0]?.[0] ?? FIRST_KEY, next: bounds.next };
    parts = [...parts.slice(0, -1), ...filled(lastBounds, last, groupBytes)];
  }
  const firsts = parts.map((part, at) => (at === 0 ? bounds.first : (part[0]?.[0] ?? FIRST_KEY)));
  return { count: parts.length, groups: groupsOf(parts, [...firsts, bounds.next]) };
}

/** `keys` has the lower bound of each part, and then the upper bound of the last one. */
function* groupsOf(parts: readonly (readonly Row[])[], keys: readonly string[]): Generator<Group> {
  for (const [at, part] of parts.entries())
    yield groupOf({ first: keys[at] ?? FIRST_KEY, next: keys[at + 1] ?? NO_NEXT }, part);
}

function filled(bounds: Bounds, rows: readonly Row[], groupBytes: number): Row[][] {
  let part: Row[] = [];
  const parts = [part];
  let { first } = bounds;
  let usedBytes = NEXT_AT;
  for (const [at, row] of rows.entries()) {
    const [key, { length }] = row;
    usedBytes += ENTRY_HEAD_BYTES + restBytes(first, key) + length;
    if (part.length > 0 && usedBytes + restBytes(first, rows[at + 1]?.[0] ?? bounds.next) > groupBytes) {
      part = [];
      parts.push(part);
      first = key;
      usedBytes = NEXT_AT + ENTRY_HEAD_BYTES + restBytes(key, key) + length;
    }
    part.push(row);
  }
  return parts;
}

export function groupOf({ first, next }: Bounds, rows: readonly Row[]): Group {
  let [index, values] = ['', ''];
  for (const row of rows) {
    index += entryOf(first, row);
    values += row[1];
  }
  return { first, next, index, values };
}

function entryOf(first: string, [key, { length }, checksum]: Row): string {
  const shared = sharedBytes(first, key);
  const rest = key.length - shared;
  return (
    String.fromCharCode(shared, rest >> 8, rest & 0xff, length >> 16, (length >> 8) & 0xff, length & 0xff) +
    String.fromCharCode(checksum >>> 24, (checksum >> 16) & 0xff, (checksum >> 8) & 0xff, checksum & 0xff) +
    key.slice(shared)
  );
}

const restBytes = (first: string, key: string): number => key.length - sharedBytes(first, key);

function sharedBytes(first: string, key: string): number {
  const most = Math.min(SHARED_BYTES_MAX, first.length, key.length);
  let count = 0;
  while (count < most && first.charCodeAt(count) === key.charCodeAt(count)) count += 1;
  return count;
}
