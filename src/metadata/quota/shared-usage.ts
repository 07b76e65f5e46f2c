// Sums the bytes that the usage rows count more often than quotas do (key-sharing.ts).
//
// The sums are kept in memory, and only for buckets that were counted. The retained keys of a bucket are
// divided into ranges, so a count reads only the ranges that have changed.
//
// Invariant: a record that may have shared its data leaves the sum before it leaves the usage rows. So an
// outdated sum never hides stored data.

import { present } from '../../base/core/assert.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { BlobChange } from '../blobs/record-changes.ts';
import { retainedRowsEnd } from '../rows/retained-rows.ts';
import { viewKey } from '../rows/view-rows.ts';
import { parseSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';
import { sharedBytesOf } from './key-sharing.ts';

/** A range takes about 150 bytes of memory, and a millisecond to count. */
const RANGE_KEYS = 32;

type Source = Pick<View, 'read' | 'usage' | 'changes'>;

/** It ends where the next one starts. */
interface Range {
  /** A key, as Latin-1 text. */
  readonly start: string;
  bytes: number;
  /** What has left the range since its last count began. */
  removedBytes: number;
}

export class SharedUsage {
  readonly #view: Source;
  readonly #buckets = new Map<string, BucketSum>();
  #unwatch: (() => void) | undefined;

  constructor(view: Source) {
    this.#view = view;
  }

  /** It lacks what was shared since the last count. */
  ofBucket(bucketId: string): number {
    return this.#buckets.get(bucketId)?.bytes ?? 0;
  }

  /** The ids of the buckets that have a sum. */
  get bucketIds(): Iterable<string> {
    return this.#buckets.keys();
  }

  /** Brings the sum of a bucket up to date with the rows of the view. */
  async count(bucketId: string, signal?: AbortSignal): Promise<void> {
    if (this.#view.usage(bucketId).snapshotBytes === 0) this.#buckets.delete(bucketId);
    else await (this.#buckets.get(bucketId) ?? this.#track(bucketId)).count(signal);
  }

  #track(bucketId: string): BucketSum {
    const sum = new BucketSum(this.#view, bucketId);
    this.#buckets.set(bucketId, sum);
    const notify = (method: 'announce' | 'settle') => (subject: string, change: BlobChange) => {
      if (change.keepsWrites) return;
      const name = parseSubject(subject);
      if ('key' in name) this.#buckets.get(name.bucketId)?.[method](change, name.key);
    };
    // A new watch also reports the transaction in progress.
    this.#unwatch?.();
    this.#unwatch = this.#view.changes.watch({
      onChange: notify('announce'),
      onSettled: notify('settle'),
      onReplaced: () => this.#buckets.clear(),
    });
    return sum;
  }
}

class BucketSum {
  readonly #view: Source;
  readonly #bucketId: string;
  readonly #ranges: Range[] = [{ start: '', bytes: 0, removedBytes: 0 }];
  readonly #stale = new Set(this.#ranges);
  readonly #counts = new Limiter(1, Infinity);
  #bytes = 0;
  /** What the transaction in progress may remove. */
  #pendingBytes = 0;

  constructor(view: Source, bucketId: string) {
    this.#view = view;
    this.#bucketId = bucketId;
  }

  get bytes(): number {
    return Math.max(0, this.#bytes - this.#pendingBytes);
  }

  announce(change: BlobChange): void {
    this.#pendingBytes += removedBytesOf(change);
  }

  settle(change: BlobChange, key: Buffer): void {
    this.#pendingBytes = 0;
    const removedBytes = removedBytesOf(change);
    const mayShare = change.after.length > 0 && change.added.length === 0;
    if (removedBytes === 0 && !mayShare) return;
    const range = present(this.#ranges[this.#indexOf(key.toString('latin1'))], 'every key has a range');
    range.removedBytes += removedBytes;
    this.#set(range, range.bytes - removedBytes);
    this.#stale.add(range);
  }

  count(signal?: AbortSignal): Promise<void> {
    return this.#counts.run(() => runInSlices(this.#countStale(signal)));
  }

  /** Ranges that change meanwhile wait for the next count, so that this one ends. */
  *#countStale(signal?: AbortSignal): Steps {
    const due = [...this.#stale];
    for (const range of due) {
      if (signal?.aborted === true) return;
      const at = this.#indexOf(range.start);
      const keys = this.#keysFrom(range.start, this.#ranges[at + 1]?.start);
      const [surplus] = keys.splice(RANGE_KEYS);
      if (surplus !== undefined) {
        // Splitting in the middle keeps ranges from shrinking to single keys.
        const [middle = surplus] = keys.splice(RANGE_KEYS / 2);
        const rest = { start: middle.toString('latin1'), bytes: 0, removedBytes: 0 };
        this.#ranges.splice(at + 1, 0, rest);
        this.#stale.add(rest);
        due.push(rest);
      }
      if (keys.length === 0 && at > 0) this.#ranges.splice(at, 1);
      yield* this.#countRange(range, keys);
      yield;
    }
  }

  *#countRange(range: Range, keys: readonly Buffer[]): Steps {
    this.#stale.delete(range);
    range.removedBytes = 0;
    let bytes = 0;
    try {
      for (const key of keys) bytes += yield* sharedBytesOf(this.#view, { bucketId: this.#bucketId, key });
    } catch (error) {
      this.#stale.add(range);
      throw error;
    } finally {
      this.#set(range, bytes - range.removedBytes);
    }
  }

  /** At most one key more than a range holds. */
  #keysFrom(start: string, end: string | undefined): Buffer[] {
    const rowKey = (key: string): Buffer => viewKey(this.#bucketId, Buffer.from(key, 'latin1'));
    const bounds = {
      start: rowKey(start),
      end: end === undefined ? retainedRowsEnd(this.#bucketId, Infinity) : rowKey(end),
      limit: RANGE_KEYS + 1,
    };
    const prefixBytes = rowKey('').length;
    return this.#view.read(({ retainedKeys }) =>
      Array.from(retainedKeys.getRange(bounds), ({ key }) => key.subarray(prefixBytes)),
    );
  }

  #set(range: Range, bytes: number): void {
    this.#bytes += Math.max(0, bytes) - range.bytes;
    range.bytes = Math.max(0, bytes);
  }

  #indexOf(key: string): number {
    let [low, high] = [0, this.#ranges.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#ranges[middle]?.start ?? '') <= key) low = middle;
      else high = middle;
    }
    return low;
  }
}

/** A record that held the last reference to a blob has shared its data with no other. */
function removedBytesOf({ before, released }: BlobChange): number {
  return released.length > 0 ? 0 : before.reduce((sum, { size }) => sum + size, 0);
}
