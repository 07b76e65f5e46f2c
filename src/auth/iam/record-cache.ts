// Caches the records of one KV bucket while a watch on the bucket is active.
//
// Invariants:
//   1. Records are cached only while the watch reports every change. A change, or an interruption of the
//      watch, invalidates them before the next lookup.
//   2. The cache holds the promise of a read, so concurrent lookups share one read. A failed read is evicted.
//   3. The cache holds at most IAM_CACHE_RECORDS_MAX records and evicts the least recently used.

import { LRUCache } from 'lru-cache';
import { IAM_CACHE_RECORDS_MAX } from '../../base/core/limits.ts';

interface Source<Record> {
  readonly bucket: { watch(listener: BucketListener): void };
  read(key: string): Promise<Record | undefined>;
}

export interface BucketListener {
  onLive(): void;
  onChange(key: string): void;
  onInterrupted(): void;
}

export class RecordCache<Record> {
  readonly #source: Source<Record>;
  readonly #known = new LRUCache<string, Promise<Record | undefined>>({ max: IAM_CACHE_RECORDS_MAX });
  #live = false;

  constructor(source: Source<Record>) {
    this.#source = source;
  }

  get live(): boolean {
    return this.#live;
  }

  /** Starts caching. `onChange` is called after every change, once the cache has been invalidated. */
  follow(onChange: () => void): void {
    this.#source.bucket.watch({
      onLive: () => {
        this.#live = true;
      },
      onChange: (key) => {
        this.#known.delete(key);
        onChange();
      },
      onInterrupted: () => {
        this.#live = false;
        this.#known.clear();
        onChange();
      },
    });
  }

  get(key: string): Promise<Record | undefined> {
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const reading = this.#source.read(key);
    if (this.#live) cacheRead(this.#known, key, reading);
    return reading;
  }
}

/** Caches a read that is in progress, so that concurrent lookups share it. A read that fails is evicted. */
export function cacheRead<Value>(
  cache: LRUCache<string, Promise<Value>>,
  key: string,
  read: Promise<Value>,
): void {
  cache.set(key, read);
  read.catch(() => {
    // Current waiters get the failure; the next lookup reads again.
    if (cache.peek(key) === read) cache.delete(key);
  });
}
