// Reads one table of the view, whose rows are stored in checksummed groups.
//
// LMDB has no checksums: a flipped bit in a key or in a branch page makes it report that a row does not
// exist. The groups of a table cover the whole key space without gaps, and each names the next one, so a
// lookup or scan that LMDB misdirects ends in a `ViewCorruptionError` and never in "absent". Groups also fill
// pages, which LMDB leaves half empty when keys grow in many places at once, and store common key prefixes
// once.
//
// Invariant: exactly one group covers each key, also in an empty table.

import { crc32 } from 'node:zlib';
import type { Database, RangeOptions } from 'lmdb';
import {
  bytesOf,
  covers,
  decodeGroup,
  FIRST_KEY,
  NO_NEXT,
  rowChecksum,
  rowIn,
  rowsOf,
  latin1Of,
  type Group,
  type Row,
} from './row-group.ts';
import { CorruptRowError, ViewCorruptionError } from './view-rows.ts';

/** Sums stay exact in a JavaScript number. */
export const SUM_MODULUS = 2 ** 48;

/** The number of rows in a table, and the sum of their checksums modulo `SUM_MODULUS`. */
export type Totals = readonly [rows: number, sum: number];

interface StoredRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

export interface RowRange extends Pick<RangeOptions, 'limit' | 'transaction'> {
  readonly start?: Buffer;
  readonly end?: Buffer;
}

/** What lookups and scans need of an LMDB table. */
export interface GroupReader {
  getKeys(options: RangeOptions): Iterable<Buffer>;
  getRange(options: RangeOptions): Iterable<{ readonly key: Buffer; readonly value: Buffer }>;
  getBinaryFast(key: Buffer): Buffer | undefined;
}

/** Lookups and scans throw a `ViewCorruptionError` when they meet corruption. */
export class RowGroups<Groups extends GroupReader = Database<Buffer, Buffer>> {
  readonly groups: Groups;
  readonly name: string;
  /** Starts every checksum of this table. */
  readonly seed: number;
  /** The size at which a group is split. */
  readonly groupBytes: number;
  /** As of the last transaction. */
  totals: Totals = [0, 0];

  constructor(groups: Groups, name: string, groupBytes: number) {
    this.groups = groups;
    this.name = name;
    this.seed = crc32(name);
    this.groupBytes = groupBytes;
  }

  get count(): number {
    return this.totals[0];
  }

  getBinary(key: Buffer): Buffer | undefined {
    const row = rowIn(this.groupOf(key), latin1Of(key));
    return row && this.verified(key, row);
  }

  *getRange(range: RowRange = {}): Generator<StoredRow> {
    for (const row of this.unverifiedRows(range)) {
      const key = bytesOf(row[0]);
      yield { key, value: this.verified(key, row) };
    }
  }

  /** The keys are verified by their group. The caller must `verify` a row before it uses the value. */
  *unverifiedRows({ start, end, limit = Infinity, ...asOf }: RowRange): Generator<Row> {
    const from = lowerBound(start);
    const to = end && latin1Of(end);
    let left = limit;
    for (const group of this.#groupsBetween(from, to, asOf)) {
      for (const row of rowsOf(group)) {
        if (row[0] < from) continue;
        if (left === 0 || (to !== undefined && row[0] >= to)) return;
        left -= 1;
        yield row;
      }
      if (left === 0) return;
    }
  }

  verify([key, value, checksum]: Row): void {
    if (crc32(bytesOf(key + value), this.seed) !== checksum) throw new CorruptRowError();
  }

  /** The value of a row. */
  verified(key: Buffer, [, text, checksum]: Row): Buffer {
    const value = bytesOf(text);
    if (rowChecksum(this.seed, key, value) !== checksum) throw new CorruptRowError();
    return value;
  }

  /** The group that covers a key. */
  groupOf(key: Buffer): Group {
    const group = this.#groupAt(this.groupKeyOf(key));
    if (!covers(group, latin1Of(key))) throw brokenChain();
    return group;
  }

  /** The group that precedes another one, which must not be the first. Undefined if it is corrupt. */
  groupBefore({ first }: Group): Group | undefined {
    try {
      const group = this.#groupAt(this.groupKeyOf(bytesOf(first), { offset: 1 }));
      return group.next === first ? group : undefined;
    } catch (error) {
      if (error instanceof ViewCorruptionError) return undefined;
      throw error;
    }
  }

  /** The key of the group in which LMDB would look for a row. */
  groupKeyOf(start: Buffer, options?: RangeOptions): Buffer {
    // Without `inclusiveEnd` a reverse scan stops before FIRST_KEY.
    const floor = { start, reverse: true, inclusiveEnd: true, limit: 1, ...options };
    for (const key of this.groups.getKeys(floor)) return key;
    throw brokenChain();
  }

  #groupAt(key: Buffer): Group {
    const first = latin1Of(key);
    const value = this.groups.getBinaryFast(bytesOf(first));
    if (value === undefined) throw brokenChain();
    return decodeGroup(this.seed, first, value);
  }

  *#groupsBetween(from: string, to: string | undefined, asOf: RangeOptions): Generator<Group> {
    let expected = latin1Of(this.groupKeyOf(bytesOf(from), asOf));
    if (expected > from) throw brokenChain();
    for (const { key, value } of this.groups.getRange({ ...asOf, start: bytesOf(expected) })) {
      if (latin1Of(key) !== expected) break;
      const group = decodeGroup(this.seed, expected, value);
      yield group;
      if (group.next === NO_NEXT || (to !== undefined && group.next >= to)) return;
      expected = group.next;
    }
    throw brokenChain();
  }
}

function lowerBound(start: Buffer | undefined): string {
  return start === undefined || start.length === 0 ? FIRST_KEY : latin1Of(start);
}

function brokenChain(): ViewCorruptionError {
  return new ViewCorruptionError('The order of the rows');
}
