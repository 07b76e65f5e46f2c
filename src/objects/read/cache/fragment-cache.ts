// Holds fragments of blobs in a fixed amount of memory, by write id and position.
//
// A write id never names other bytes, so nothing is ever invalidated. Fragments are kept as the blob stores
// them: those of SSE-C and SSE-KMS objects are still encrypted.
//
// Invariants:
//   F1. Fragments live in slabs, which together never exceed the capacity. They are copied in and out, so no
//       reader holds memory of the cache and the cache holds none of a reader.
//   F2. Every copy that leaves is checked against the checksum taken when the fragment came in (I8).

import { crc32 } from 'node:zlib';
import { present } from '../../../base/core/assert.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../../../base/platform/metrics.ts';
import { EvictionOrder, type Place } from './eviction-order.ts';

const SLAB_BYTES = 1024 * 1024;
/** With fewer places, collisions would hide most of a working set that has the size of the cache. */
const EVICTED_PLACES_PER_FRAGMENT = 4;

export interface FragmentCacheOptions {
  /** Rounded down to whole MiB. */
  readonly capacityBytes: number;
  /**
   * Beyond this size the cache grows only for fragments that it has evicted and must store again, so data
   * that is read once takes no more memory. Absent: the capacity.
   */
  readonly initialBytes?: number | undefined;
  readonly metrics: Metrics;
  readonly logger: Logger;
}

/** Consecutive fragments of a blob. `start` is a multiple of the fragment size. */
export interface Span {
  readonly write: WriteId;
  readonly start: number;
  readonly bytes: Uint8Array;
}

/** Room for one fragment. Slots are reused, so a full cache allocates little. */
interface Slot {
  readonly memory: Uint8Array;
  key: string;
  checksum: number;
  /** The position in the blob up to which clients have read the fragment; 0 if none has. */
  readEnd: number;
}

export class FragmentCache {
  readonly capacityBytes: number;
  readonly #logger: Logger;
  readonly #entries = new Map<string, Place<Slot>>();
  readonly #order = new EvictionOrder<Slot>();
  readonly #usedBytes: GaugeMetric;
  readonly #corrupt: CounterMetric;
  readonly #readAheadUsed: CounterMetric;
  #free: Slot[] = [];
  #allocatedBytes = 0;
  /** Slabs are added while they take less than this. */
  #allowedBytes: number;
  /** A table of the hashes of evicted keys. A collision overwrites. Empty if the cache cannot grow. */
  readonly #evicted: Uint32Array;

  constructor({ capacityBytes, initialBytes = capacityBytes, metrics, logger }: FragmentCacheOptions) {
    this.capacityBytes = Math.floor(capacityBytes / SLAB_BYTES) * SLAB_BYTES;
    this.#allowedBytes = Math.min(initialBytes, this.capacityBytes);
    const fragments = this.#allowedBytes < this.capacityBytes ? this.capacityBytes / FRAGMENT_BODY_BYTES : 0;
    this.#evicted = new Uint32Array(EVICTED_PLACES_PER_FRAGMENT * fragments);
    this.#logger = logger;
    metrics.gauge('predastore_read_cache_capacity_bytes', 'Size limit of the cache').set(this.capacityBytes);
    this.#usedBytes = metrics.gauge('predastore_read_cache_bytes', 'Memory that the cache has allocated');
    this.#corrupt = metrics.counter(
      'predastore_read_cache_corrupt_total',
      'Cached fragments that failed their checksum',
    );
    this.#readAheadUsed = metrics.counter(
      'predastore_read_ahead_used_bytes_total',
      'Bytes read ahead that a client then asked for',
    );
  }

  has(write: WriteId, start: number): boolean {
    return this.#entries.has(keyOf(write, start));
  }

  /**
   * Fills the span with the fragments that are cached, for a client that reads `wanted`. Returns the smallest
   * range that covers the others, or undefined if the span is complete.
   */
  copyTo({ write, start, bytes }: Span, wanted: ByteRange): ByteRange | undefined {
    let missing: ByteRange | undefined;
    for (let at = 0; at < bytes.length; at += FRAGMENT_BODY_BYTES) {
      const target = bytes.subarray(at, at + FRAGMENT_BODY_BYTES);
      const fragment = { start: start + at, end: start + at + target.length };
      const place = this.#entries.get(keyOf(write, fragment.start));
      if (place !== undefined && this.#copyVerified(place, target)) this.#noteRead(place, fragment, wanted);
      else missing = { start: missing?.start ?? fragment.start, end: fragment.end };
    }
    return missing;
  }

  /** Stores verified bytes, which a client has read up to `readEnd`. Read-ahead passes 0. */
  store({ write, start, bytes }: Span, account: string, readEnd: number): void {
    for (let at = 0; at < bytes.length; at += FRAGMENT_BODY_BYTES) {
      const key = keyOf(write, start + at);
      if (this.#entries.has(key)) continue;
      const fragment = bytes.subarray(at, at + FRAGMENT_BODY_BYTES);
      const slot = this.#takeSlot(key);
      slot.key = key;
      slot.checksum = crc32(fragment);
      slot.readEnd = Math.min(readEnd, start + at + fragment.length);
      slot.memory.set(fragment);
      this.#entries.set(key, this.#order.add(account, slot));
    }
  }

  /** Leaves all slabs to the garbage collector. */
  clear(): void {
    this.#entries.clear();
    this.#order.clear();
    this.#free = [];
    this.#allocatedBytes = 0;
    this.#usedBytes.set(0);
  }

  #copyVerified({ value: slot }: Place<Slot>, target: Uint8Array): boolean {
    target.set(target.length === slot.memory.length ? slot.memory : slot.memory.subarray(0, target.length));
    if (crc32(target) === slot.checksum) return true;
    this.#corrupt.add(1);
    this.#logger.error('a cached fragment is corrupt and is read again; test the memory of this machine', {
      fragment: slot.key,
    });
    this.#evict(slot);
    return false;
  }

  /** A scan in small steps touches a fragment several times. Only bytes that are read twice protect it. */
  #noteRead(place: Place<Slot>, fragment: ByteRange, wanted: ByteRange): void {
    const slot = place.value;
    if (slot.readEnd === 0) this.#readAheadUsed.add(fragment.end - fragment.start);
    if (Math.max(wanted.start, fragment.start) < slot.readEnd) this.#order.protect(place);
    slot.readEnd = Math.max(slot.readEnd, Math.min(wanted.end, fragment.end));
  }

  #takeSlot(key: string): Slot {
    const mayGrow = this.#allowedBytes < this.capacityBytes;
    if (mayGrow && this.#wasEvicted(key)) this.#allowedBytes += FRAGMENT_BODY_BYTES;
    if (this.#free.length === 0 && this.#allocatedBytes < this.#allowedBytes) this.#addSlab();
    if (this.#free.length === 0) {
      const victim = this.#order.victim();
      if (mayGrow) this.#noteEviction(victim.key);
      this.#evict(victim);
    }
    return present(this.#free.pop(), 'a free slot');
  }

  #noteEviction(key: string): void {
    const hash = crc32(key);
    this.#evicted[hash % this.#evicted.length] = hash;
  }

  #wasEvicted(key: string): boolean {
    const hash = crc32(key);
    return this.#evicted[hash % this.#evicted.length] === hash;
  }

  #addSlab(): void {
    const slab = new Uint8Array(SLAB_BYTES);
    for (let at = 0; at < SLAB_BYTES; at += FRAGMENT_BODY_BYTES)
      this.#free.push({
        memory: slab.subarray(at, at + FRAGMENT_BODY_BYTES),
        key: '',
        checksum: 0,
        readEnd: 0,
      });
    this.#allocatedBytes += SLAB_BYTES;
    this.#usedBytes.set(this.#allocatedBytes);
  }

  #evict(slot: Slot): void {
    this.#order.remove(present(this.#entries.get(slot.key), 'the entry of a used slot'));
    this.#entries.delete(slot.key);
    this.#free.push(slot);
  }
}

function keyOf(write: WriteId, start: number): string {
  return `${write}@${start}`;
}

/** The whole fragments that contain a range of a blob. The last fragment of a blob may be short. */
export function fragmentsOf({ start, end }: ByteRange, blobBytes: number): ByteRange {
  return {
    start: start - (start % FRAGMENT_BODY_BYTES),
    end: Math.min(blobBytes, Math.ceil(end / FRAGMENT_BODY_BYTES) * FRAGMENT_BODY_BYTES),
  };
}
