// Caches the records of one KV bucket while a watch on the bucket is active.
//
// Invariants:
//   1. Records are cached only while the watch reports every change. A change, or an interruption of the
//      watch, invalidates them before the next lookup.
//   2. The cache holds the promise of a read, so concurrent lookups share one read. A failed read is evicted.
//   3. The cache holds at most IAM_CACHE_RECORDS_MAX records and evicts the least recently used.

import { LRUCache } from 'lru-cache';
import type { RecordReader } from './records.ts';
import { IAM_CACHE_RECORDS_MAX } from '../../core/limits.ts';

/** A KV bucket that another program writes, as the host finds it on NATS. */
export interface RecordBucket {
  /** Undefined: there is none. Throws when that cannot be known now. */
  read(key: string): Promise<Uint8Array | undefined>;
  /** Reports changes until the process ends. */
  watch(listener: BucketListener): void;
}

export interface BucketListener {
  onLive(): void;
  onChange(key: string): void;
  onInterrupted(): void;
}

export class RecordCache<Record> {
  readonly #bucket: RecordBucket;
  readonly #read: RecordReader<Record>;
  readonly #onUnreadable: (key: string) => void;
  readonly #known = new LRUCache<string, Promise<Record | undefined>>({ max: IAM_CACHE_RECORDS_MAX });
  #live = false;

  constructor(bucket: RecordBucket, read: RecordReader<Record>, onUnreadable: (key: string) => void) {
    this.#bucket = bucket;
    this.#read = read;
    this.#onUnreadable = onUnreadable;
  }

  get live(): boolean {
    return this.#live;
  }

  /** Begins to remember; `onChange` is called after every change, when this cache has forgotten. */
  follow(onChange: () => void): void {
    this.#bucket.watch({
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
    const reading = this.#readNow(key);
    if (this.#live) cacheRead(this.#known, key, reading);
    return reading;
  }

  async #readNow(key: string): Promise<Record | undefined> {
    const bytes = await this.#bucket.read(key);
    if (bytes === undefined) return undefined;
    const record = this.#read(bytes);
    if (record === undefined) this.#onUnreadable(key);
    return record;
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
