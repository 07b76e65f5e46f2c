// Counts the pending, failed and excluded versions of all replicated buckets from their records.
//
// The keys of a bucket are divided into ranges of a few hundred versions, each with its own counts. A commit
// invalidates one range, and only that range is read again. So the counts are exact without a full scan for
// each status request, and memory does not grow with the number of pending versions. Scans use the ranges to
// skip what is replicated.

import type { BucketRecord } from '../../../contracts/records.ts';
import { assert } from '../../../base/core/assert.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { ReplicationSites } from '../sites/replication-sites.ts';
import type { ScanOptions, VersionReader } from '../version-reader.ts';
import { countState, mergeCounts, type SiteCounts } from './counts.ts';
import { statesOf } from './version-state.ts';

/** A range ends at the first key boundary after this many versions. */
const RANGE_VERSIONS = 250;
/** One step counts at most this many ranges, so that a large bucket does not hold up the others. */
const RANGES_PER_STEP = 8;
/** Counting takes at most half of the time during the first scan of a bucket, and a tenth afterwards. */
const FIRST_SCAN_REST_FACTOR = 1;
const RECOUNT_REST_FACTOR = 9;
const IDLE_MS = 1_000;
const CATCH_UP_LIMIT_MS = 1_000;

export interface InventoryParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly reader: VersionReader;
  readonly sites: Pick<ReplicationSites, 'route'>;
}

interface Bucket {
  readonly record: BucketRecord;
  /** In key order, and never empty. The first one begins after the empty key. */
  readonly ranges: Range[];
}

interface Range {
  readonly bucket: Bucket;
  /** The range has the keys after this one, up to and including `after` of the next range. */
  readonly after: Buffer;
  versions: number;
  /** Undefined if the range has not been counted yet. */
  counts: SiteCounts | undefined;
}

interface Piece {
  readonly after: string;
  versions: number;
  readonly counts: SiteCounts;
}

export class Inventory {
  readonly #parts: InventoryParts;
  readonly #buckets = new Map<string, Bucket>();
  readonly #uncounted = new Set<Range>();
  /** The ranges that changed since their count began, each with the sequence of its first such commit. */
  readonly #invalid = new Map<Range, number>();
  /** The ranges that are counted again as a precaution, when nothing else is to do. */
  readonly #unchecked = new Set<Range>();
  #step: { readonly range: Range; readonly sequence: number; readonly done: Promise<boolean> } | undefined;
  #steps = 0;

  constructor(parts: InventoryParts) {
    this.#parts = parts;
  }

  /** Whether every record has been counted at least once. */
  get isComplete(): boolean {
    return this.#uncounted.size === 0;
  }

  totals(): SiteCounts {
    const totals: SiteCounts = new Map();
    for (const { ranges } of this.#buckets.values())
      for (const { counts } of ranges)
        if (counts !== undefined && counts.size > 0) mergeCounts(totals, counts);
    return totals;
  }

  /** Counts a bucket from the beginning, because it is new or its rules have changed. */
  reset(record: BucketRecord): void {
    this.remove(record.id);
    const bucket: Bucket = { record, ranges: [] };
    const range = { bucket, after: Buffer.alloc(0), versions: 0, counts: undefined };
    bucket.ranges.push(range);
    this.#buckets.set(record.id, bucket);
    this.#uncounted.add(range);
  }

  remove(bucketId: string): void {
    for (const range of this.#buckets.get(bucketId)?.ranges ?? []) this.#forget(range);
    this.#buckets.delete(bucketId);
  }

  /** The commit at `sequence` changed a record of `key`. */
  invalidate(bucketId: string, key: Buffer, sequence: number): void {
    const ranges = this.#buckets.get(bucketId)?.ranges ?? [];
    const range = ranges[indexOf(ranges, key)];
    if (range !== undefined) this.#invalidate(range, sequence);
  }

  /** Reads all records again. The present counts stay valid meanwhile. */
  recheck(): void {
    for (const { ranges } of this.#buckets.values()) for (const range of ranges) this.#unchecked.add(range);
  }

  /** Makes a scan skip the ranges whose counts are up to date and do not satisfy `isWanted`. */
  only(bucketId: string, isWanted: (counts: SiteCounts) => boolean): ScanOptions {
    const isRead = (range: Range): boolean =>
      range.counts === undefined ||
      this.#invalid.has(range) ||
      this.#unchecked.has(range) ||
      range === this.#step?.range ||
      isWanted(range.counts);
    return {
      skip: (position) => {
        const ranges = this.#buckets.get(bucketId)?.ranges;
        if (ranges === undefined) return position;
        const first = indexOf(ranges, Buffer.from(position.key));
        for (let index = first; index < ranges.length; index += 1) {
          const range = ranges[index];
          if (range === undefined || !isRead(range)) continue;
          return index === first ? position : { key: range.after.toString('utf8'), version: '' };
        }
        return undefined;
      },
    };
  }

  /** Counts in the background until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    const step = async (): Promise<number> => {
      const startMs = clock.monotonicMs();
      const hasCounted = await this.#countNext();
      const factor = this.isComplete ? RECOUNT_REST_FACTOR : FIRST_SCAN_REST_FACTOR;
      const restMs = Math.min(IDLE_MS, (clock.monotonicMs() - startMs) * factor);
      return hasCounted ? restMs : IDLE_MS;
    };
    return new Task({ name: 'counting the versions to replicate', clock, signal, step }).run();
  }

  /**
   * Counts at full speed for a short time. Returns true if the counts then include all commits up to
   * `sequence`.
   */
  async catchUp(sequence: number): Promise<boolean> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + CATCH_UP_LIMIT_MS;
    const count = async (): Promise<void> => {
      while (!this.#includes(sequence) && clock.monotonicMs() < deadlineMs)
        if (!(await this.#countNext())) return;
    };
    await settledWithin(clock, CATCH_UP_LIMIT_MS, count());
    return this.#includes(sequence);
  }

  #includes(sequence: number): boolean {
    if (!this.isComplete || (this.#step?.sequence ?? Infinity) <= sequence) return false;
    for (const first of this.#invalid.values()) if (first <= sequence) return false;
    return true;
  }

  #invalidate(range: Range, sequence: number): void {
    this.#invalid.set(range, Math.min(this.#invalid.get(range) ?? Infinity, sequence));
  }

  /**
   * Begins the next step, or joins the running one. Resolves with false if there was nothing to count or it
   * failed.
   */
  #countNext(): Promise<boolean> {
    if (this.#step !== undefined) return this.#step.done;
    const range = this.#nextRange();
    if (range === undefined) return Promise.resolve(false);
    const sequence = this.#invalid.get(range) ?? Infinity;
    this.#invalid.delete(range);
    const done = this.#count(range, sequence).finally(() => (this.#step = undefined));
    this.#step = { range, sequence, done };
    return done;
  }

  /** First scans and recounts take turns. */
  #nextRange(): Range | undefined {
    this.#steps += 1;
    const [uncounted] = this.#uncounted;
    if (uncounted !== undefined && this.#steps % 2 === 0) return uncounted;
    const [changed] = this.#invalid.keys();
    return changed ?? uncounted ?? this.#unchecked.values().next().value;
  }

  async #count(range: Range, sequence: number): Promise<boolean> {
    const isCurrent = (): boolean => this.#buckets.get(range.bucket.record.id) === range.bucket;
    try {
      const { pieces, restAfter } = await this.#read(range);
      if (isCurrent()) this.#replace(range, pieces, restAfter);
      return true;
    } catch (error) {
      this.#parts.logger.warn('replication status cannot read some records', { reason: messageOf(error) });
      // The range goes to the end of its queue, so that the others are still counted.
      if (this.#uncounted.delete(range)) this.#uncounted.add(range);
      else if (isCurrent()) this.#invalidate(range, sequence);
      return false;
    }
  }

  /** `restAfter` is the last key that was counted, if the step ended before the range did. */
  async #read(range: Range): Promise<{ readonly pieces: readonly Piece[]; readonly restAfter?: string }> {
    const { record: bucket, ranges } = range.bucket;
    const end = ranges[positionIn(ranges, range) + 1]?.after;
    let key = range.after.toString('utf8');
    let piece: Piece = { after: key, versions: 0, counts: new Map() };
    const pieces = [piece];
    const sitesOfKey = new Set<string>();
    for await (const version of this.#parts.reader.scan(bucket.id, { after: { key, version: '' } })) {
      if (version.key !== key) {
        if (end !== undefined && end.compare(Buffer.from(version.key)) < 0) break;
        if (piece.versions >= RANGE_VERSIONS) {
          if (pieces.length >= RANGES_PER_STEP) return { pieces, restAfter: key };
          piece = { after: key, versions: 0, counts: new Map() };
          pieces.push(piece);
        }
        key = version.key;
        sitesOfKey.clear();
      }
      piece.versions += 1;
      for (const state of statesOf(this.#parts.sites, bucket, version)) {
        countState(piece.counts, state, !sitesOfKey.has(state.site));
        if (state.state === 'pending') sitesOfKey.add(state.site);
      }
    }
    return { pieces };
  }

  #replace(range: Range, pieces: readonly Piece[], restAfter: string | undefined): void {
    const { bucket } = range;
    const index = positionIn(bucket.ranges, range);
    const made: Range[] = pieces.map((piece) => ({ ...piece, bucket, after: Buffer.from(piece.after) }));
    const changedAt = this.#invalid.get(range);
    // A commit during the step may or may not have been read.
    if (changedAt !== undefined) for (const piece of made) this.#invalidate(piece, changedAt);
    if (restAfter !== undefined) {
      const rest = { bucket, after: Buffer.from(restAfter), versions: 0, counts: undefined };
      made.push(rest);
      this.#uncounted.add(rest);
    }
    this.#forget(range);
    bucket.ranges.splice(index, 1, ...made);
    this.#joinIfSmall(bucket.ranges, index + made.length - 1);
    this.#joinIfSmall(bucket.ranges, index - 1);
  }

  /** Joins a range with the next one. Without this, deletions would leave more and more empty ranges. */
  #joinIfSmall(ranges: Range[], index: number): void {
    const [range, next] = [ranges[index], ranges[index + 1]];
    if (range?.counts === undefined || next?.counts === undefined) return;
    if (range.versions + next.versions > RANGE_VERSIONS) return;
    range.versions += next.versions;
    mergeCounts(range.counts, next.counts);
    const changedAt = this.#invalid.get(next);
    if (changedAt !== undefined) this.#invalidate(range, changedAt);
    if (this.#unchecked.has(next)) this.#unchecked.add(range);
    this.#forget(next);
    ranges.splice(index + 1, 1);
  }

  #forget(range: Range): void {
    this.#uncounted.delete(range);
    this.#invalid.delete(range);
    this.#unchecked.delete(range);
  }
}

/** The index of the range that contains `key`. */
function indexOf(ranges: readonly Range[], key: Buffer): number {
  let [low, high] = [0, ranges.length - 1];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((ranges[middle]?.after.compare(key) ?? 0) < 0) low = middle;
    else high = middle - 1;
  }
  return low;
}

function positionIn(ranges: readonly Range[], range: Range): number {
  const index = range.after.length === 0 ? 0 : indexOf(ranges, range.after) + 1;
  assert(ranges[index] === range, 'a range is in the list of its bucket');
  return index;
}
