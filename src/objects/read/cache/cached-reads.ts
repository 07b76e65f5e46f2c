// Serves the short reads of clients from the fragment cache, fills it, and reads ahead into it.
//
// Only `openDownload` uses this module. Repair, scrubbing, re-encoding, copies and replication read shards.
//
// Invariants:
//   C1. Only bytes from `readBlob` are stored. It delivers authenticated fragments, or cells computed from
//       them.
//   C2. A client never waits for read-ahead and never sees its failure.

import type { BlobRecord } from '../../../contracts/records.ts';
import { whenResolved, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import type { CounterMetric, Metrics } from '../../../base/platform/metrics.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { TransientMap } from '../../../base/core/transient.ts';
import type { BlobReadContext } from '../../object-context.ts';
import type { FindSuccessor } from '../read-blob.ts';
import { readBlob, type BlobBytes } from '../short-read.ts';
import { fragmentsOf, type Fill, type FragmentCache, type Span } from './fragment-cache.ts';
import { SequentialRanges } from './sequential-ranges.ts';

const WINDOW_BYTES_MAX = 1024 * 1024;
/** A window is at most this part of the cache, so that a small cache does not evict it before it is used. */
const WINDOW_SHARE_MAX = 1 / 16;
/** Bounds the buffers and the shard streams that read-ahead takes. */
const READS_AHEAD_MAX = 16;

export interface CachedReadsOptions {
  readonly cache: FragmentCache;
  readonly metrics: Metrics;
  /** Nothing is read ahead while this is true. */
  readonly isCongested: () => boolean;
}

export interface CachedRead {
  readonly blob: BlobRecord;
  readonly range: ByteRange;
  /** The account whose share of the cache the fragments count against. */
  readonly account: string;
  readonly findSuccessor: FindSuccessor | undefined;
}

export class CachedReads {
  readonly #context: BlobReadContext;
  readonly #cache: FragmentCache;
  readonly #isCongested: () => boolean;
  readonly #sequences: SequentialRanges;
  readonly #counters: Readonly<Record<'hits' | 'misses' | 'hitBytes' | 'aheadBytes', CounterMetric>>;
  /** The shard reads that clients wait for, by blob and range. */
  readonly #misses = new TransientMap<string, Promise<BlobBytes>>();
  readonly #readsAhead = new Set<Promise<void>>();
  #isStopped = false;

  constructor(context: BlobReadContext, { cache, metrics, isCongested }: CachedReadsOptions) {
    this.#context = context;
    this.#cache = cache;
    this.#isCongested = isCongested;
    this.#sequences = new SequentialRanges(
      Math.min(WINDOW_BYTES_MAX, cache.capacityBytes * WINDOW_SHARE_MAX),
    );
    this.#counters = {
      hits: metrics.counter('predastore_read_cache_hits_total', 'Short reads that needed no shard'),
      misses: metrics.counter('predastore_read_cache_misses_total', 'Short reads that needed shards'),
      hitBytes: metrics.counter('predastore_read_cache_hit_bytes_total', 'Bytes served by cache hits'),
      aheadBytes: metrics.counter('predastore_read_ahead_bytes_total', 'Bytes read ahead into the cache'),
    };
  }

  /** Like `readBlob`. */
  read(read: CachedRead): MaybePromise<BlobBytes> {
    const { blob, range } = read;
    const { start, end } = fragmentsOf(range, blob.size);
    const span = { write: blob.write, start, bytes: bodyBuffers.take(end - start) };
    // Large transfers must yield to short reads that open no shard, too.
    this.#context.bodyTurns.begin(range.end - range.start);
    const missing = this.#cache.copyTo(span, range);
    this.#readAhead(read);
    if (missing === undefined) {
      this.#counters.hits.add(1);
      this.#counters.hitBytes.add(range.end - range.start);
      return { kind: 'read', bytes: partOf(span, range).bytes, degradedShards: 0 };
    }
    this.#counters.misses.add(1);
    const kind = this.#cache.noteMiss(blob.write, missing);
    if (kind === 'unpromising') {
      bodyBuffers.give(span.bytes);
      return readBlob(this.#context, blob, range, read.findSuccessor);
    }
    const fill = { account: read.account, readEnd: range.end, kind };
    return whenResolved(this.#fetchOnce(read, missing, fill), (fetched): BlobBytes => {
      if (fetched.kind === 'gone') return fetched;
      const isPartial = fetched.bytes.length < span.bytes.length;
      if (isPartial) span.bytes.set(fetched.bytes, missing.start - start);
      bodyBuffers.give(isPartial ? fetched.bytes : span.bytes);
      const bytes = (isPartial ? span : fetched).bytes.subarray(range.start - start, range.end - start);
      return { kind: 'read', bytes, degradedShards: fetched.degradedShards };
    });
  }

  /** Starts no more read-ahead, and waits for that which is running. Its shard reads have timeouts. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#readsAhead);
  }

  /** Concurrent misses of the same fragments share one shard read. If it fails, each tries for itself. */
  #fetchOnce(read: CachedRead, missing: ByteRange, fill: Fill): MaybePromise<BlobBytes> {
    const name = `${read.blob.write}@${missing.start}-${missing.end}`;
    const running = this.#misses.get(name);
    if (running !== undefined) return this.#share(running, read, missing, fill);
    const fetching = this.#fetch(read, missing, fill);
    if (fetching instanceof Promise) {
      const forget = (): boolean => this.#misses.delete(name);
      this.#misses.set(name, fetching);
      fetching.then(forget, forget);
    }
    return fetching;
  }

  /** The buffer of the shared read belongs to its first reader, so this one copies from the cache. */
  async #share(
    running: Promise<BlobBytes>,
    read: CachedRead,
    missing: ByteRange,
    fill: Fill,
  ): Promise<BlobBytes> {
    const [shared] = await Promise.allSettled([running]);
    if (shared.status === 'fulfilled' && shared.value.kind === 'read') {
      const { start, end } = missing;
      const span = { write: read.blob.write, start, bytes: bodyBuffers.take(end - start) };
      if (this.#cache.copyTo(span, read.range) === undefined) return { ...shared.value, bytes: span.bytes };
    }
    return this.#fetch(read, missing, fill);
  }

  /** Reads whole fragments from shards and stores them. */
  #fetch({ blob, findSuccessor }: CachedRead, range: ByteRange, fill: Fill): MaybePromise<BlobBytes> {
    return whenResolved(readBlob(this.#context, blob, range, findSuccessor), (fetched) => {
      if (fetched.kind === 'read')
        this.#cache.store({ write: blob.write, start: range.start, bytes: fetched.bytes }, fill);
      return fetched;
    });
  }

  readonly #mayReadAhead = (): boolean =>
    !this.#isStopped && this.#readsAhead.size < READS_AHEAD_MAX && !this.#isCongested();

  #readAhead(read: CachedRead): void {
    const { write } = read.blob;
    const ahead = this.#sequences.observe(read.blob, read.range, this.#mayReadAhead);
    if (ahead === undefined) return;
    let { start } = ahead;
    while (start < ahead.end && this.#cache.has(write, start)) start += FRAGMENT_BODY_BYTES;
    if (start >= ahead.end) return;
    const running: Promise<void> = this.#fetchAhead(read, { start, end: ahead.end })
      .catch((error: unknown) =>
        this.#context.logger.debug('read-ahead failed', { write, reason: messageOf(error) }),
      )
      .finally(() => this.#readsAhead.delete(running));
    this.#readsAhead.add(running);
  }

  async #fetchAhead(read: CachedRead, { start, end }: ByteRange): Promise<void> {
    // The client's own request goes out first.
    await nextTurn();
    if (this.#isStopped) return;
    const kind = this.#cache.noteMiss(read.blob.write, { start, end });
    const fetched = await this.#fetch(read, { start, end }, { account: read.account, readEnd: 0, kind });
    if (fetched.kind === 'gone') return;
    this.#counters.aheadBytes.add(end - start);
    bodyBuffers.give(fetched.bytes);
  }
}

function partOf({ write, start, bytes }: Span, range: ByteRange): Span {
  return { write, start: range.start, bytes: bytes.subarray(range.start - start, range.end - start) };
}
