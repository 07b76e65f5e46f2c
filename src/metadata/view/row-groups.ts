// A table whose neighbouring rows lie together, a page at a time.
//
// LMDB splits a full page in the middle, so keys that grow in many places at once (volumes, days, cameras) leave every page half empty. It also
// stores each key whole. Groups fill their pages and leave out what keys have in common.
//
// Invariant: a row is in the last group whose key is not above its own.

import type { Database, RangeOptions } from 'lmdb';
import {
  bytesOf,
  decodeGroup,
  divided,
  encodeGroup,
  groupOf,
  rowsOf,
  spliced,
  textOf,
  valueIn,
  type Group,
  type Row,
} from './row-group.ts';

/** For more changes of one group it is cheaper to take it apart. */
const SPLICES_MAX = 8;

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

/** Its methods throw a `RotError` for a group that is not what was written. */
export class RowGroups implements ReadableRows {
  readonly groups: Database<Buffer, Buffer>;

  constructor(groups: Database<Buffer, Buffer>) {
    this.groups = groups;
  }

  getBinary(key: Buffer): Buffer | undefined {
    const group = this.#groupAt(this.#firstOf(key));
    const value = group && valueIn(group, textOf(key));
    return value === undefined ? undefined : bytesOf(value);
  }

  /** Under which the group lies that a row is in; undefined: it is below all. */
  groupKeyOf(key: Buffer): Buffer | undefined {
    const first = this.#firstOf(key);
    return first === '' ? undefined : bytesOf(first);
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
    const [from, first] = start === undefined ? ['', ''] : [textOf(start), this.#firstOf(start, asOf)];
    for (const group of this.groups.getRange({ ...asOf, ...(first !== '' && { start: bytesOf(first) }) }))
      for (const row of rowsOf(decodeGroup(textOf(group.key), group.value))) if (row[0] >= from) yield row;
  }

  /** What changes of rows do to the groups. */
  regroup(changes: ChangedRows): ChangedRows {
    const made = new Map<string, Group | undefined>();
    /** The group that was changed before, and the last one of what it has become. */
    let previous: { readonly first: string; readonly last: Group | undefined } | undefined;
    const groupBefore = (first: string): Group | undefined => {
      const before = this.#firstOf(bytesOf(first), { offset: 1 });
      return before === previous?.first ? previous.last : this.#groupAt(before);
    };
    for (const [first, keys] of this.#byGroup([...changes.keys()].sort())) {
      const parts = changed(
        this.#groupAt(first),
        keys.map((key) => changeOf(key, changes.get(key))),
        groupBefore,
      );
      made.set(first, undefined);
      for (const part of parts) made.set(part.first, part);
      previous = { first, last: parts.at(-1) };
    }
    made.delete('');
    return new Map(Array.from(made, ([key, group]) => [key, group && encodeGroup(group)]));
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
        byGroup.set(this.#firstOf(start), together);
      }
      together.push(key);
    }
    return byGroup;
  }

  /** The key of the group that a row is in; empty: it is below all. */
  #firstOf(start: Buffer, options?: RangeOptions): string {
    for (const key of this.groups.getKeys({ start, reverse: true, limit: 1, ...options })) return textOf(key);
    return '';
  }

  #groupAt(first: string): Group | undefined {
    const value = first === '' ? undefined : this.groups.getBinaryFast(bytesOf(first));
    return value && decodeGroup(first, value);
  }
}

type Change = readonly [string, string | undefined];

const changeOf = (key: string, value: Buffer | undefined): Change => [key, value && textOf(value)];

/** What becomes of a group, and perhaps of the one before it. */
function changed(
  group: Group | undefined,
  changes: readonly Change[],
  groupBefore: (first: string) => Group | undefined,
): readonly Group[] {
  let whole = changes.length > SPLICES_MAX ? undefined : group;
  for (const [key, value] of changes) whole &&= spliced(whole, key, value);
  if (whole !== undefined) return [whole];
  const rows = merged(group === undefined ? [] : rowsOf(group), changes);
  const parts = divided(rows);
  // The group before it is filled up first: where keys grow, nothing else would ever go there.
  const before = group && parts.length > 1 ? groupBefore(group.first) : undefined;
  return (before === undefined ? parts : divided(rowsOf(before).concat(rows))).map(groupOf);
}

/** Both are in the order of their keys. */
function merged(rows: readonly Row[], changes: readonly Change[]): Row[] {
  const all: Row[] = [];
  let at = 0;
  for (const [key, value] of changes) {
    for (let row = rows[at]; row !== undefined && row[0] <= key; row = rows[at]) {
      if (row[0] !== key) all.push(row);
      at += 1;
    }
    if (value !== undefined) all.push([key, value]);
  }
  return all.concat(rows.slice(at));
}
