// The index of a data directory, which maps shard keys to extents. A shard is readable only if the index has
// it. This module defines the rows and index-tables.ts stores them. The committer must make a shard durable
// before its row is added.
//
// Invariants:
//   X1. `apply` is atomic, and durable when it resolves.
//   X2. The totals of a segment change in the same transaction as its rows.
//   X3. Late rows are rows of new shards that exist only in memory so far. Lookups and listings include them,
//       counts do not, and every `apply` writes those to disk that it finds at its start.
//   X4. Before `apply` settles, it removes the keys that it has changed from the cache of `getCached`.

import { crc32 } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import { assert } from '../../../base/core/assert.ts';
import { zeros } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { parseWriteId, writeIdBytes, type WriteId } from '../../../base/core/ids.ts';
import { shardKeyText, type ShardKey } from '../../../base/core/shard-key.ts';
import { readUint64, writeUint64 } from '../format/big-endian.ts';
import { diskError } from '../disk-errors.ts';
import { storedBytes, type Extent, type ShardIdentity } from '../format/extent.ts';
import type { IndexTables, OpenIndexTables } from './index-tables.ts';

export interface IndexEntry {
  readonly key: ShardKey;
  readonly objectHash: Buffer;
  readonly extent: Extent;
  /** Where the entry lies in the sidecar of the same segment: its row, inline fragments and padding. */
  readonly rowOffset: number;
  readonly rowBytes: number;
}

/** The live shards and bytes of a segment. */
export interface SegmentTotals {
  readonly liveShards: number;
  readonly liveBytes: number;
}

export const EMPTY_SEGMENT_TOTALS: SegmentTotals = { liveShards: 0, liveBytes: 0 };

/** The live shards and bytes according to the index rows. */
export interface LiveCount {
  /** The totals of each segment that has live shards. */
  readonly totals: ReadonlyMap<number, SegmentTotals>;
  /** Rows that cannot be read: each names a shard in an unknown segment. */
  readonly damagedRows: number;
}

/** An upper bound: a shard with a corrupt row may be in any segment, so it is counted in each. */
export function totalsIn({ totals, damagedRows }: LiveCount, segment: number): SegmentTotals {
  const { liveShards, liveBytes } = totals.get(segment) ?? EMPTY_SEGMENT_TOTALS;
  return { liveShards: liveShards + damagedRows, liveBytes };
}

export interface IndexChange {
  readonly put: readonly IndexEntry[];
  readonly remove: readonly ShardKey[];
  /** The new totals of every affected segment. The row of a segment without live shards is removed. */
  readonly totals: ReadonlyMap<number, SegmentTotals>;
}

export const NO_CHANGE: IndexChange = { put: [], remove: [], totals: new Map() };

/** For each segment, the sidecar offset from which there may be rows that the index lacks. */
export type SidecarMarks = ReadonlyMap<number, number>;

export function entryOf(
  { identity, extent }: { readonly identity: ShardIdentity; readonly extent: Extent },
  rowOffset: number,
  rowBytes: number,
): IndexEntry {
  return { key: identity.key, objectHash: Buffer.from(identity.objectHash), extent, rowOffset, rowBytes };
}

const KEY_BYTES = 18;
/** By the format of the extent, which is also the version of its row. */
const ROW_BYTES = { 1: 92, 2: 108 } as const;
const FLAG_INLINE = 1;
const TOTALS_BYTES = 24;
/** The checksum of version 1 does not cover the key. */
const TOTALS_VERSION = 2;
const MARK_BYTES = 16;
const MARKS_VERSION = 1;
const MARKS_KEY = Buffer.from('sidecar marks');
const SEQUENCE_KEY = Buffer.from('state sequence');
const NEXT_SEGMENT_KEY = Buffer.from('next segment');
const OWNER_KEY = Buffer.from('owner');
/** About 1 MiB. With objects of 4 MiB, these are the shards of 8 GiB. */
const CACHED_ENTRIES_MAX = 2048;

export class ShardIndex {
  readonly #tables: IndexTables;
  /** By the text of their keys. */
  readonly #late = new Map<string, IndexEntry>();
  readonly #lateTotals = new Map<number, SegmentTotals>();
  /** By the text of their keys. */
  readonly #cached = new LRUCache<string, IndexEntry>({ max: CACHED_ENTRIES_MAX });

  private constructor(tables: IndexTables) {
    this.#tables = tables;
  }

  static open(directory: string, openTables: OpenIndexTables): ShardIndex {
    try {
      return new ShardIndex(openTables(directory));
    } catch (error) {
      throw diskError('opening the index', error);
    }
  }

  get(key: ShardKey): IndexEntry | undefined {
    const late = this.#late.size === 0 ? undefined : this.#late.get(shardKeyText(key));
    if (late !== undefined) return late;
    const keyBytes = encodeKey(key);
    const row = this.#tables.shards.get(keyBytes);
    return row === undefined ? undefined : decodeEntry(keyBytes, row);
  }

  /**
   * Like `get`, for shards that are read range by range. A lookup in LMDB starts a transaction and a timer
   * that ends it. The cache hides later damage to a row, so checks must use `get`.
   */
  getCached(key: ShardKey): IndexEntry | undefined {
    const name = shardKeyText(key);
    const known = this.#cached.get(name);
    if (known !== undefined) return known;
    const entry = this.get(key);
    if (entry === undefined) return undefined;
    // A part of Node's buffer pool would keep all of it alive.
    const objectHash = Buffer.alloc(entry.objectHash.length);
    objectHash.set(entry.objectHash);
    const { extent, rowOffset, rowBytes } = entry;
    const kept = { key: entry.key, extent, objectHash, rowOffset, rowBytes };
    this.#cached.set(name, kept);
    return kept;
  }

  has(key: ShardKey): boolean {
    return this.#late.has(shardKeyText(key)) || this.#tables.shards.has(encodeKey(key));
  }

  /** The indices of the shards of one write, of damaged rows too. An index may appear twice. */
  indicesOf(writeId: WriteId): readonly number[] {
    const prefix = writeIdBytes(writeId);
    const indices: number[] = [];
    for (const key of this.#tables.shards.keys(prefix)) {
      if (prefix.compare(key, 0, prefix.length) !== 0) break;
      indices.push(key.readUInt16BE(prefix.length));
    }
    for (const { key } of this.#late.values()) if (key.writeId === writeId) indices.push(key.index);
    return indices;
  }

  /** Keys behind `after` in key order, of damaged rows too. */
  keys(after: ShardKey | undefined, limit: number): readonly ShardKey[] {
    const keys: ShardKey[] = [];
    if (limit <= 0) return keys;
    for (const key of this.#tables.shards.keys(startBehind(after))) {
      if (keys.push(decodeKey(key)) === limit) break;
    }
    const late = this.#lateBehind(after).map(({ key }) => key);
    // A row is in both lists while its transaction ends, and after one that failed.
    return late.length === 0 ? keys : mergedPages([keys, late], (key) => key, limit);
  }

  /** Entries behind `after` in key order, at most `limit`; damaged ones are left out. */
  list(after: ShardKey | undefined, limit: number): readonly IndexEntry[] {
    const entries: IndexEntry[] = [];
    if (limit <= 0) return entries;
    for (const { key, value } of this.#tables.shards.range(startBehind(after))) {
      if (isWhole(key, value) && entries.push(decodeEntry(key, value)) === limit) break;
    }
    const late = this.#lateBehind(after);
    return late.length === 0 ? entries : mergedPages([entries, late], ({ key }) => key, limit);
  }

  #lateBehind(after: ShardKey | undefined): readonly IndexEntry[] {
    return [...this.#late.values()].filter(({ key }) => after === undefined || compareKeys(key, after) > 0);
  }

  /** Uses the stored totals, or scans every row if they are corrupt. */
  count(): LiveCount {
    const totals = this.totals();
    return totals === undefined ? this.recount() : { totals, damagedRows: 0 };
  }

  /** The totals of each segment that has live shards; `undefined` if any of them is corrupt. */
  totals(): ReadonlyMap<number, SegmentTotals> | undefined {
    const all = new Map<number, SegmentTotals>();
    for (const { key, value } of this.#tables.segments.range(undefined)) {
      const totals = decodeTotals(key, value);
      if (totals === undefined) return undefined;
      all.set(readUint64(key, 0), totals);
    }
    return all;
  }

  /** The totals of one segment; `undefined` if it has no live shard or its row is corrupt. */
  totalsOf(segment: number): SegmentTotals | undefined {
    const key = segmentKey(segment);
    const row = this.#tables.segments.get(key);
    return row === undefined ? undefined : decodeTotals(key, row);
  }

  /** Recomputes the totals from every row, which takes about three seconds per million. */
  recount(): LiveCount {
    const totals = new Map<number, SegmentTotals>();
    let damagedRows = 0;
    for (const { key, value } of this.#tables.shards.range(undefined)) {
      if (!isWhole(key, value)) {
        damagedRows += 1;
        continue;
      }
      const { extent, rowBytes } = decodeEntry(key, value);
      const { liveShards, liveBytes } = totals.get(extent.segment) ?? EMPTY_SEGMENT_TOTALS;
      totals.set(extent.segment, {
        liveShards: liveShards + 1,
        liveBytes: liveBytes + storedBytes(extent, rowBytes),
      });
    }
    return { totals, damagedRows };
  }

  get lateRows(): number {
    return this.#late.size;
  }

  /** The totals of a segment that has late rows, including those. */
  lateTotalsOf(segment: number): SegmentTotals | undefined {
    return this.#lateTotals.get(segment);
  }

  /** A change that only puts rows of new keys. */
  applyLate({ put, remove, totals }: IndexChange): void {
    assert(remove.length === 0, 'no row is removed late');
    for (const entry of put) this.#late.set(shardKeyText(entry.key), entry);
    for (const [segment, alive] of totals) this.#lateTotals.set(segment, alive);
  }

  get marks(): SidecarMarks {
    const row = this.#tables.about.get(MARKS_KEY);
    return row === undefined ? new Map() : decodeMarks(row);
  }

  /** Writes the late rows and then `change`, and replaces the marks. Calls must not overlap. */
  async apply(change: IndexChange, marks: SidecarMarks = new Map()): Promise<void> {
    const { shards, segments, about } = this.#tables;
    // Everything that can throw runs first, because the callback of `write` must not throw.
    const marksRow = marks.size === 0 ? undefined : encodeMarks(marks);
    const [late, lateTotals] = [new Map(this.#late), new Map(this.#lateTotals)];
    const put = [...late.values(), ...change.put].map((entry) => {
      const key = encodeKey(entry.key);
      return { key, value: encodeEntry(key, entry) };
    });
    const removed = change.remove.map(encodeKey);
    const totals = [...lateTotals, ...change.totals].map(([segment, alive]) => ({
      key: segmentKey(segment),
      value: alive.liveShards === 0 ? undefined : encodeTotals(segmentKey(segment), alive),
    }));
    const writing = committed(
      this.#tables.write(() => {
        for (const { key, value } of put) shards.put(key, value);
        for (const key of removed) shards.remove(key);
        for (const { key, value } of totals)
          if (value === undefined) segments.remove(key);
          else segments.put(key, value);
        if (marksRow === undefined) about.remove(MARKS_KEY);
        else about.put(MARKS_KEY, marksRow);
      }),
    );
    try {
      await writing;
    } finally {
      // A transaction that has failed may have been stored all the same.
      for (const { key } of change.put) this.#cached.delete(shardKeyText(key));
      for (const key of change.remove) this.#cached.delete(shardKeyText(key));
    }
    for (const name of late.keys()) this.#late.delete(name);
    for (const [segment, alive] of lateTotals)
      if (this.#lateTotals.get(segment) === alive) this.#lateTotals.delete(segment);
  }

  /** The sequence of the state file that was in force when this index was last opened. */
  get stateSequence(): number {
    return this.#number(SEQUENCE_KEY) ?? 0;
  }

  setStateSequence(sequence: number): Promise<void> {
    return this.#setNumber(SEQUENCE_KEY, sequence);
  }

  /**
   * Segments from this number on were created after this index was last written. `undefined`: not recorded
   * yet.
   */
  get nextSegment(): number | undefined {
    return this.#number(NEXT_SEGMENT_KEY);
  }

  setNextSegment(segment: number): Promise<void> {
    return this.#setNumber(NEXT_SEGMENT_KEY, segment);
  }

  #number(key: Buffer): number | undefined {
    const row = this.#tables.about.get(key);
    if (row === undefined) return undefined;
    if (row.length !== 8)
      throw new PredastoreError('store-damaged', `the ${key.toString()} in the index is damaged`);
    return readUint64(row, 0);
  }

  async #setNumber(key: Buffer, number: number): Promise<void> {
    const row = zeros(8);
    writeUint64(row, number, 0);
    await committed(this.#tables.write(() => this.#tables.about.put(key, row)));
  }

  /**
   * Makes `mine` the owner, unless `isTaken` reports that the current owner is alive. The check and the write
   * are atomic across processes.
   */
  async claim(mine: Buffer, isTaken: (owner: Buffer) => boolean): Promise<boolean> {
    let claimed = false;
    await committed(
      this.#tables.transact(() => {
        const owner = this.#tables.about.get(OWNER_KEY);
        claimed = owner === undefined || !isTaken(owner);
        if (claimed) this.#tables.about.put(OWNER_KEY, mine);
      }),
    );
    return claimed;
  }

  get owner(): Buffer | undefined {
    return this.#tables.about.get(OWNER_KEY);
  }

  async disown(): Promise<void> {
    await committed(this.#tables.write(() => this.#tables.about.remove(OWNER_KEY)));
  }

  async close(): Promise<void> {
    await this.#tables.close();
  }
}

async function committed(transaction: Promise<void>): Promise<void> {
  try {
    await transaction;
  } catch (error) {
    throw diskError('committing the index', error);
  }
}

export function compareKeys(one: ShardKey, other: ShardKey): number {
  if (one.writeId === other.writeId) return one.index - other.index;
  return one.writeId < other.writeId ? -1 : 1;
}

function segmentKey(segment: number): Buffer {
  const key = zeros(8);
  writeUint64(key, segment, 0);
  return key;
}

function encodeKey(key: ShardKey): Buffer {
  const bytes = zeros(KEY_BYTES);
  writeIdBytes(key.writeId).copy(bytes, 0);
  bytes.writeUInt16BE(key.index, 16);
  return bytes;
}

function startBehind(after: ShardKey | undefined): Buffer | undefined {
  return after === undefined ? undefined : encodeKey(after);
}

function decodeKey(bytes: Buffer): ShardKey {
  return { writeId: parseWriteId(bytes.toString('hex', 0, 16)), index: bytes.readUInt16BE(16) };
}

function encodeEntry(key: Buffer, entry: IndexEntry): Buffer {
  const { extent } = entry;
  const row = zeros(ROW_BYTES[extent.format]);
  row.writeUInt16BE(extent.format, 0);
  row.writeUInt16BE(extent.keyEpoch, 2);
  writeUint64(row, extent.segment, 4);
  writeUint64(row, extent.offset, 12);
  writeUint64(row, extent.shardNumber, 28);
  writeUint64(row, extent.lengthBytes, 36);
  entry.objectHash.copy(row, 44);
  writeUint64(row, entry.rowOffset, 76);
  row.writeUInt32BE(entry.rowBytes, 84);
  if (extent.format === 1) writeUint64(row, extent.firstFragment, 20);
  else {
    writeUint64(row, extent.isInline ? FLAG_INLINE : 0, 20);
    row.write(extent.salt, 88, 'hex');
  }
  row.writeUInt32BE(rowChecksum(key, row), row.length - 4);
  return row;
}

function isWhole(key: Buffer, row: Buffer): boolean {
  const format = row.length < 2 ? 0 : row.readUInt16BE(0);
  if ((format !== 1 && format !== 2) || row.length !== ROW_BYTES[format]) return false;
  return row.readUInt32BE(row.length - 4) === rowChecksum(key, row);
}

/**
 * Verifies the row's checksum, because the tables have none: a corrupt row must not point a reader at another
 * shard.
 */
function decodeEntry(keyBytes: Buffer, row: Buffer): IndexEntry {
  const key = decodeKey(keyBytes);
  if (!isWhole(keyBytes, row)) {
    throw new PredastoreError('shard-corrupt', `the index row of shard ${shardKeyText(key)} is damaged`);
  }
  return {
    key,
    extent: decodeExtent(row),
    objectHash: Buffer.from(row.subarray(44, 76)),
    rowOffset: readUint64(row, 76),
    rowBytes: row.readUInt32BE(84),
  };
}

function decodeExtent(row: Buffer): Extent {
  const keyEpoch = row.readUInt16BE(2);
  const segment = readUint64(row, 4);
  const offset = readUint64(row, 12);
  const shardNumber = readUint64(row, 28);
  const lengthBytes = readUint64(row, 36);
  if (row.readUInt16BE(0) === 1) {
    const firstFragment = readUint64(row, 20);
    return { format: 1, segment, offset, isInline: false, shardNumber, lengthBytes, keyEpoch, firstFragment };
  }
  const isInline = readUint64(row, 20) === FLAG_INLINE;
  const salt = row.toString('hex', 88, 104);
  return { format: 2, segment, offset, isInline, shardNumber, lengthBytes, keyEpoch, salt };
}

/** Covers the key and the row without its last four bytes, which hold the checksum. */
function rowChecksum(key: Buffer, row: Buffer): number {
  return crc32(row.subarray(0, row.length - 4), crc32(key));
}

function encodeTotals(key: Buffer, totals: SegmentTotals): Buffer {
  const row = zeros(TOTALS_BYTES);
  row.writeUInt32BE(TOTALS_VERSION, 0);
  writeUint64(row, totals.liveShards, 4);
  writeUint64(row, totals.liveBytes, 12);
  row.writeUInt32BE(rowChecksum(key, row), 20);
  return row;
}

function decodeTotals(key: Buffer, row: Buffer): SegmentTotals | undefined {
  if (row.length !== TOTALS_BYTES) return undefined;
  const version = row.readUInt32BE(0);
  if (version !== 1 && version !== TOTALS_VERSION) return undefined;
  const checksum = version === 1 ? crc32(row.subarray(0, 20)) : rowChecksum(key, row);
  if (row.readUInt32BE(20) !== checksum) return undefined;
  return { liveShards: readUint64(row, 4), liveBytes: readUint64(row, 12) };
}

function encodeMarks(marks: SidecarMarks): Buffer {
  const row = zeros(4 + marks.size * MARK_BYTES + 4);
  let at = row.writeUInt32BE(MARKS_VERSION, 0);
  for (const [segment, offset] of marks) {
    writeUint64(row, segment, at);
    writeUint64(row, offset, at + 8);
    at += MARK_BYTES;
  }
  row.writeUInt32BE(crc32(row.subarray(0, at)), at);
  return row;
}

function decodeMarks(row: Buffer): SidecarMarks {
  const end = row.length - 4;
  const whole = end % MARK_BYTES === 4 && row.readUInt32BE(end) === crc32(row.subarray(0, end));
  if (!whole || row.readUInt32BE(0) !== MARKS_VERSION)
    throw new PredastoreError(
      'store-damaged',
      'the sidecar marks in the index are damaged. Stop the node, run `s3d rebuild-index`, and start it.',
    );
  const marks = new Map<number, number>();
  for (let at = 4; at < end; at += MARK_BYTES) marks.set(readUint64(row, at), readUint64(row, at + 8));
  return marks;
}

/** Merges pages that are in key order into one, without duplicates. */
export function mergedPages<T>(
  pages: readonly (readonly T[])[],
  keyOf: (item: T) => ShardKey,
  limit: number,
): readonly T[] {
  if (pages.length <= 1) return pages[0] ?? [];
  const all = pages.flat().sort((one, other) => compareKeys(keyOf(one), keyOf(other)));
  const isFirst = (item: T, before: T | undefined): boolean =>
    before === undefined || compareKeys(keyOf(before), keyOf(item)) !== 0;
  return all.filter((item, at) => isFirst(item, all[at - 1])).slice(0, limit);
}
