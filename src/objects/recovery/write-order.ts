// Places the writes that a recovery finds in shards before or after its source, a backup or a view, and
// orders them among each other where a wrong clock has dated one.
//
// From cluster version 5 on, a shard has the position of the stream at which it was written. The time in the
// write id decides for older shards, and where the stream may have gone back and used a position twice.

import { originOf } from '../../contracts/blob-origin.ts';
import type { ObjectRecord, PartRecord } from '../../contracts/records.ts';
import {
  composeVersionId,
  isLaterVersion,
  versionIdBytes,
  versionIdTimeMs,
  writerOf,
  writeTimeMs,
  type NodeId,
  type WriteId,
} from '../../base/core/ids.ts';
import { SHARD_TURN_TIMEOUT_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { EmbeddedRecordTable, FoundEmbeddedRecord } from './embedded-record-table.ts';

/** Clocks of nodes differ by less. */
export const CLOCK_SLACK_MS = 60_000;
/** An upload is taken to be at least this fast. */
export const UPLOAD_BYTES_PER_MS = 32;
const VERSION_CHANCE_BYTES = 16;

export interface RecoverySource {
  readonly stream: string;
  readonly applied: number;
  /** Earlier streams, which may have gone beyond `applied`. */
  readonly supersedes?: readonly string[] | undefined;
  /** When it was at that position, by a clock that may have been wrong. */
  readonly timeMs: number | undefined;
  /** The last start of a node that it knows of. */
  readonly startedAt: (node: NodeId) => string | undefined;
  /** Asked only in the constructor. */
  readonly knows: (write: WriteId) => boolean;
}

type Written = ObjectRecord | PartRecord;

export class WriteOrder {
  /** The time of the source, or a lower bound if that is unknown or in the future. Zero without a source. */
  readonly sourceMs: number;
  readonly #seals: EmbeddedRecordTable;
  readonly #nowMs: number;
  readonly #source: RecoverySource | undefined;

  constructor(seals: EmbeddedRecordTable, nowMs: number, source: RecoverySource | undefined) {
    this.#seals = seals;
    this.#nowMs = nowMs;
    this.#source = source;
    this.sourceMs = source === undefined ? 0 : Math.floor(this.#timeOf(source));
  }

  isFuture(timeMs: number): boolean {
    return timeMs > this.#nowMs + CLOCK_SLACK_MS;
  }

  /**
   * Whether the position proves that the write is later than the source. A stream goes back only while the
   * nodes are stopped, so a write from before the start of its node may be of an abandoned history.
   */
  isAfterSource(found: FoundEmbeddedRecord): boolean {
    const { at } = found.sealed;
    if (at === undefined || this.#source === undefined || at[1] < this.#source.applied) return false;
    if (this.#source.supersedes?.some((stream) => isoTimeMs(stream) === at[0]) === true) return false;
    return isBackdated(found) || !this.precedesStart(found.write);
  }

  /** Whether the shards were written before the last change of the source. The commit may be later. */
  isBeforeSource({ sealed: { at } }: FoundEmbeddedRecord): boolean {
    const source = this.#source;
    return source !== undefined && at?.[0] === isoTimeMs(source.stream) && at[1] < source.applied;
  }

  /** Whether the source knows that the node of the write has started again since. */
  precedesStart(write: WriteId): boolean {
    const startedMs = isoTimeMs(this.#source?.startedAt(writerOf(write)) ?? '');
    return writeTimeMs(write) < startedMs && !this.isFuture(startedMs);
  }

  /**
   * Whether more time had passed at the source than an upload of this size takes. That includes a wait for a
   * slow node, unless a node may have reclaimed its shard of the write.
   */
  isOverdue({ write, sealed }: FoundEmbeddedRecord, mayBeDeleted: boolean): boolean {
    const uploadMs = sealed.record.size / UPLOAD_BYTES_PER_MS + (mayBeDeleted ? 0 : SHARD_TURN_TIMEOUT_MS);
    return writeTimeMs(write) + uploadMs + CLOCK_SLACK_MS <= this.sourceMs;
  }

  /** Positive if `one` was written later. */
  compare(one: FoundEmbeddedRecord, other: FoundEmbeddedRecord): number {
    const byTime = writeTimeMs(one.write) - writeTimeMs(other.write);
    if (this.#isMisdated(one) === this.#isMisdated(other)) return byTime;
    return positionDifference(one, other) || byTime;
  }

  /**
   * Returns the records of one key or part in the order of their commits. `known` are those of the source,
   * and `byAge` is the order under correct clocks.
   */
  sorted<T extends Written>(known: readonly T[], written: readonly T[], byAge: (a: T, b: T) => number): T[] {
    const records = [...known, ...written].sort(byAge);
    if (records.length < 2) return records;
    const writes = new Map(written.map((record) => [record, this.#writeOf(record)]));
    const overtakes = (one: T, other: T): boolean => {
      const [write, otherWrite] = [writes.get(one), writes.get(other)];
      if (write === undefined || !mayOvertake(one, other, write)) return false;
      if (!writes.has(other)) return this.isAfterSource(write) || this.#followsFutureRecord(write, other);
      if (otherWrite === undefined) return false;
      // An append inherits the date of its object if that is in the future.
      const isOneAhead = this.isFuture(isoTimeMs(one.modified)) !== this.isFuture(isoTimeMs(other.modified));
      const isOneWrong = isOneAhead || this.#isMisdated(write) !== this.#isMisdated(otherWrite);
      return isOneWrong && this.compare(write, otherWrite) > 0;
    };
    return records.sort((a, b) => Number(overtakes(a, b)) - Number(overtakes(b, a)) || byAge(a, b));
  }

  #followsFutureRecord({ write }: FoundEmbeddedRecord, { modified }: Written): boolean {
    const beganMs = writeTimeMs(write);
    return beganMs > this.sourceMs && !this.isFuture(beganMs) && this.isFuture(isoTimeMs(modified));
  }

  /** Undefined for an object that was made of parts, and for a version whose place its sender chose. */
  #writeOf(record: Written): FoundEmbeddedRecord | undefined {
    const write = record.blobs.map(originOf).at(-1);
    const sealed = write && this.#seals.embeddedIn(write);
    if (write === undefined || sealed === undefined) return undefined;
    if ('number' in record) return { write, sealed };
    const isGiven =
      record.replication === 'REPLICA' ||
      (record.versionId !== undefined &&
        Math.abs(isoTimeMs(record.modified) - writeTimeMs(write)) > CLOCK_SLACK_MS);
    return isGiven || sealed.upload !== undefined ? undefined : { write, sealed };
  }

  #isMisdated(found: FoundEmbeddedRecord): boolean {
    return this.isFuture(writeTimeMs(found.write)) || isBackdated(found);
  }

  #timeOf({ stream, timeMs, knows }: RecoverySource): number {
    if (timeMs !== undefined && !this.isFuture(timeMs)) return timeMs;
    const plausible = (oneMs: number): number => (this.isFuture(oneMs) ? 0 : oneMs);
    let newestMs = plausible(isoTimeMs(stream) || 0);
    for (const group of this.#seals.groups())
      for (const { write } of group)
        if (knows(write)) newestMs = Math.max(newestMs, plausible(writeTimeMs(write)));
    return newestMs;
  }
}

/** Zero unless both writes have a position in the same stream. */
export function positionDifference(one: FoundEmbeddedRecord, other: FoundEmbeddedRecord): number {
  const [a, b] = [one.sealed.at, other.sealed.at];
  return a !== undefined && a[0] === b?.[0] ? a[1] - b[1] : 0;
}

/**
 * A commit gives a version a new id if that in its shards is not later than the id of the current version.
 * This does the same for the `written` ones among `records`, which are in the order of their commits.
 */
export function withAscendingIds(
  records: readonly ObjectRecord[],
  written: ReadonlySet<ObjectRecord>,
): ObjectRecord[] {
  let previous: ObjectRecord | undefined;
  return records.map((record) => {
    const { versionId } = record;
    const after = previous?.versionId;
    if (previous === undefined || after === undefined || versionId === undefined) return (previous = record);
    if (!written.has(record) || !isLaterVersion(after, versionId)) return (previous = record);
    const id = composeVersionId(0, versionIdBytes(versionId).subarray(-VERSION_CHANCE_BYTES), after);
    const modified = previous.modified > record.modified ? previous.modified : record.modified;
    return (previous = { ...record, versionId: id, modified });
  });
}

/**
 * Version ids keep their order, unless a wrong clock has put that of `other` ahead of the write of `one`.
 * That write may store an old version again, for example under another encryption key.
 */
function mayOvertake(one: Written, other: Written, { write }: FoundEmbeddedRecord): boolean {
  if (!('versionId' in other)) return true;
  return 'versionId' in one && versionIdTimeMs(other.versionId) > writeTimeMs(write) + CLOCK_SLACK_MS;
}

/** Whether the write is dated before the creation of its own stream. */
function isBackdated({ write, sealed: { at } }: FoundEmbeddedRecord): boolean {
  return at !== undefined && writeTimeMs(write) + CLOCK_SLACK_MS < at[0];
}
