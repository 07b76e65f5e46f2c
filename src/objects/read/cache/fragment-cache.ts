// Holds fragments of blobs in a fixed amount of memory, by write id and position.
//
// A write id never names other bytes, so nothing is ever invalidated. Fragments are kept as the blob stores
// them: those of SSE-C and SSE-KMS objects are still encrypted.
//
// Invariants:
//   F1. Fragments live in slabs, which together never exceed the capacity. They are copied in and out, so no
//       reader holds memory of the cache and the cache holds none of a reader.
//   F2. Every copy that leaves is checked against the checksum taken when the fragment came in.
//   F3. While few fragments are read again at a distance that the capacity could serve, the cache stores only
//       those, and does not grow. It releases slabs that get no hits.

import { crc32 } from 'node:zlib';
import { present } from '../../../base/core/assert.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { CounterMetric, GaugeMetric } from '../../../base/platform/metrics.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { EvictionOrder, type Place } from './eviction-order.ts';
import { RecentMisses } from './recent-misses.ts';

const SLAB_BYTES = 1024 * 1024;
/** A fragment that is read again pays for storing this many others that are not. */
const CREDIT_PER_REUSE = 3;
/** Isolated repeats do not bring the credit from here above zero, and a new working set soon does. */
const CREDIT_MIN = -64;

export interface FragmentCacheOptions extends Pick<Runtime, 'logger' | 'metrics'> {
  /** Rounded down to whole MiB. */
  readonly capacityBytes: number;
  /** The cache is larger than this only while that brings hits. Absent: the capacity. */
  readonly initialBytes?: number | undefined;
}

/** Consecutive fragments of a blob. `start` is a multiple of the fragment size. */
export interface Span {
  readonly write: WriteId;
  readonly start: number;
  readonly bytes: Uint8Array;
}

/** `repeated`: the cache has recently missed the fragments before. */
export type MissKind = 'repeated' | 'promising' | 'unpromising';

/** Why fragments are stored. */
export interface Fill {
  /** The account whose share of the cache they count against. */
  readonly account: string;
  /** The position up to which a client has read them. 0 for read-ahead. */
  readonly readEnd: number;
  readonly kind: MissKind;
}

/** A period lasts until clients have read as many different fragments as the capacity holds. */
interface Slab {
  readonly slots: Slot[];
  /** The period of its last hit, or of its allocation. */
  period: number;
}

/** Room for one fragment. Slots are reused, so a full cache allocates little. */
interface Slot {
  readonly memory: Uint8Array;
  readonly slab: Slab;
  /** Undefined while the slot is free. */
  blob: CachedBlob | undefined;
  /** The position of the fragment in the blob. */
  start: number;
  checksum: number;
  /** The position in the blob up to which clients have read the fragment; 0 if none has. */
  readEnd: number;
  /** The period in which it was last read. */
  period: number;
  hasEarnedCredit: boolean;
}

/** A read looks its blob up once, and its fragments by their positions, so it builds and hashes no key. */
interface CachedBlob {
  readonly write: WriteId;
  readonly fragments: Map<number, Place<Slot>>;
}

export class FragmentCache {
  readonly capacityBytes: number;
  readonly #logger: Logger;
  readonly #blobs = new Map<WriteId, CachedBlob>();
  readonly #order = new EvictionOrder<Slot>();
  readonly #usedBytes: GaugeMetric;
  readonly #corrupt: CounterMetric;
  readonly #readAheadUsed: CounterMetric;
  readonly #recentMisses: RecentMisses;
  readonly #initialBytes: number;
  #slabs: Slab[] = [];
  #free: Slot[] = [];
  /** Slabs are added while they take less than this. */
  #allowedBytes: number;
  /** In fragments. It is positive while enough of them are read again to justify storing all. */
  #credit: number;
  #period = 0;

  constructor({ capacityBytes, initialBytes = capacityBytes, metrics, logger }: FragmentCacheOptions) {
    this.capacityBytes = Math.floor(capacityBytes / SLAB_BYTES) * SLAB_BYTES;
    this.#initialBytes = Math.min(initialBytes, this.capacityBytes);
    this.#allowedBytes = this.#initialBytes;
    this.#credit = this.#initialBytes / FRAGMENT_BODY_BYTES;
    this.#recentMisses = new RecentMisses(this.capacityBytes / FRAGMENT_BODY_BYTES);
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
    return this.#blobs.get(write)?.fragments.has(start) === true;
  }

  /**
   * Fills the span with the fragments that are cached, for a client that reads `wanted`. Returns the smallest
   * range that covers the others, or undefined if the span is complete.
   */
  copyTo({ write, start, bytes }: Span, wanted: ByteRange): ByteRange | undefined {
    const fragments = this.#blobs.get(write)?.fragments;
    if (fragments === undefined) return { start, end: start + bytes.length };
    let missing: ByteRange | undefined;
    for (let at = 0; at < bytes.length; at += FRAGMENT_BODY_BYTES) {
      const fragment = { start: start + at, end: start + Math.min(bytes.length, at + FRAGMENT_BODY_BYTES) };
      const place = fragments.get(fragment.start);
      if (place !== undefined && this.#copyVerified(place, bytes.subarray(at, at + FRAGMENT_BODY_BYTES)))
        this.#noteRead(place, fragment, wanted);
      else missing = { start: missing?.start ?? fragment.start, end: fragment.end };
    }
    return missing;
  }

  /** Records that whole fragments must be read from shards, and judges whether they are worth storing. */
  noteMiss(write: WriteId, range: ByteRange): MissKind {
    const fragments = Math.ceil((range.end - range.start) / FRAGMENT_BODY_BYTES);
    const { count, distance } = this.#recentMisses.note(write, range);
    const hadCredit = this.#credit > 0;
    this.#addCredit(CREDIT_PER_REUSE * count - (fragments - count));
    this.#endPeriodIfDue();
    if (2 * count < fragments) return hadCredit ? 'promising' : 'unpromising';
    // Reuse distances vary, so the cache aims at twice the one that it sees.
    if (hadCredit && 2 * distance * FRAGMENT_BODY_BYTES > this.#allowedBytes)
      this.#allowedBytes = Math.min(this.capacityBytes, this.#allowedBytes + count * FRAGMENT_BODY_BYTES);
    return 'repeated';
  }

  /** Stores verified bytes. */
  store({ write, start, bytes }: Span, { account, readEnd, kind }: Fill): void {
    for (let at = 0; at < bytes.length; at += FRAGMENT_BODY_BYTES) {
      if (this.has(write, start + at)) continue;
      const fragment = bytes.subarray(at, at + FRAGMENT_BODY_BYTES);
      const slot = this.#takeSlot();
      // Making room may have evicted the last fragment of this blob.
      slot.blob = getOrCreate(this.#blobs, write, () => ({ write, fragments: new Map() }));
      slot.start = start + at;
      slot.checksum = crc32(fragment);
      slot.readEnd = Math.min(readEnd, start + at + fragment.length);
      slot.period = this.#period;
      slot.hasEarnedCredit = kind === 'repeated';
      slot.memory.set(fragment);
      const place = this.#order.add(account, slot);
      if (kind === 'repeated') this.#order.protect(place);
      slot.blob.fragments.set(slot.start, place);
    }
  }

  /** Leaves all slabs to the garbage collector. */
  clear(): void {
    this.#blobs.clear();
    this.#order.clear();
    this.#free = [];
    this.#slabs = [];
    this.#allowedBytes = this.#initialBytes;
    this.#usedBytes.set(0);
  }

  #copyVerified({ value: slot }: Place<Slot>, target: Uint8Array): boolean {
    target.set(target.length === slot.memory.length ? slot.memory : slot.memory.subarray(0, target.length));
    if (crc32(target) === slot.checksum) return true;
    this.#corrupt.add(1);
    this.#logger.error('a cached fragment is corrupt and is read again; test the memory of this machine', {
      fragment: `${slot.blob?.write}@${slot.start}`,
    });
    this.#evict(slot);
    return false;
  }

  /** A scan in small steps touches a fragment several times. Only bytes that are read twice protect it. */
  #noteRead(place: Place<Slot>, fragment: ByteRange, wanted: ByteRange): void {
    const slot = place.value;
    if (slot.readEnd === 0) this.#readAheadUsed.add(fragment.end - fragment.start);
    else if (!slot.hasEarnedCredit) {
      slot.hasEarnedCredit = true;
      this.#addCredit(CREDIT_PER_REUSE);
    }
    // A fragment with many hits takes one slot, so it adds to the reuse distances only once in a period.
    if (slot.period !== this.#period) this.#recentMisses.now += 1;
    slot.period = this.#period;
    slot.slab.period = this.#period;
    if (Math.max(wanted.start, fragment.start) < slot.readEnd) this.#order.protect(place);
    slot.readEnd = Math.max(slot.readEnd, Math.min(wanted.end, fragment.end));
  }

  #addCredit(fragments: number): void {
    const most = this.#initialBytes / FRAGMENT_BODY_BYTES;
    this.#credit = Math.max(CREDIT_MIN, Math.min(most, this.#credit + fragments));
  }

  /** Releases the slabs beyond the initial size that have had no hit for a whole period. */
  #endPeriodIfDue(): void {
    if (this.#recentMisses.now * FRAGMENT_BODY_BYTES < (this.#period + 1) * this.capacityBytes) return;
    const spare = Math.max(0, this.#slabs.length - Math.ceil(this.#initialBytes / SLAB_BYTES));
    const unused = new Set(this.#slabs.filter(({ period }) => period < this.#period).slice(0, spare));
    this.#period += 1;
    if (unused.size === 0) return;
    for (const { slots } of unused) for (const slot of slots) if (slot.blob !== undefined) this.#evict(slot);
    this.#free = this.#free.filter(({ slab }) => !unused.has(slab));
    this.#slabs = this.#slabs.filter((slab) => !unused.has(slab));
    this.#allowedBytes = this.#slabs.length * SLAB_BYTES;
    this.#usedBytes.set(this.#allowedBytes);
  }

  #takeSlot(): Slot {
    if (this.#free.length === 0 && this.#slabs.length * SLAB_BYTES < this.#allowedBytes) this.#addSlab();
    if (this.#free.length === 0) this.#evict(this.#order.victim());
    return present(this.#free.pop(), 'a free slot');
  }

  #addSlab(): void {
    const bytes = new Uint8Array(SLAB_BYTES);
    const slab: Slab = { slots: [], period: this.#period };
    for (let at = 0; at < SLAB_BYTES; at += FRAGMENT_BODY_BYTES) {
      const memory = bytes.subarray(at, at + FRAGMENT_BODY_BYTES);
      slab.slots.push({
        memory,
        slab,
        blob: undefined,
        start: 0,
        checksum: 0,
        readEnd: 0,
        period: 0,
        hasEarnedCredit: false,
      });
    }
    this.#free.push(...slab.slots);
    this.#usedBytes.set(this.#slabs.push(slab) * SLAB_BYTES);
  }

  #evict(slot: Slot): void {
    const { write, fragments } = present(slot.blob, 'the blob of a used slot');
    this.#order.remove(present(fragments.get(slot.start), 'the entry of a used slot'));
    fragments.delete(slot.start);
    if (fragments.size === 0) this.#blobs.delete(write);
    slot.blob = undefined;
    this.#free.push(slot);
  }
}

/** The whole fragments that contain a range of a blob. The last fragment of a blob may be short. */
export function fragmentsOf({ start, end }: ByteRange, blobBytes: number): ByteRange {
  return {
    start: start - (start % FRAGMENT_BODY_BYTES),
    end: Math.min(blobBytes, Math.ceil(end / FRAGMENT_BODY_BYTES) * FRAGMENT_BODY_BYTES),
  };
}
