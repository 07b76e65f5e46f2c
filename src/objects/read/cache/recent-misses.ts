// Remembers which fragments the cache has missed recently, and how many others have been read since.
//
// It keeps a hash and a time for each fragment, 32 bytes for every 8 KiB that it covers. A wrong answer
// after a collision only changes what is cached, never what is read.

import { crc32 } from 'node:zlib';
import type { ByteRange } from '../../../base/core/body.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';

/** On average, one entry of a set is within the reach. With four, few of those are overwritten. */
const WAYS = 4;

/** Reuse distances are counted in fragments. */
export interface Repeats {
  /** How many fragments were already missed within the reach. */
  readonly count: number;
  /** The longest of their reuse distances. */
  readonly distance: number;
}

export class RecentMisses {
  /** Counts the fragments that have been read. */
  now = 0;
  readonly #reach: number;
  /** Pairs of the hash of a write id and a time. Consecutive fragments use consecutive sets. */
  readonly #table: Uint32Array;

  /** `reach`: the longest reuse distance that counts as a repeat. */
  constructor(reach: number) {
    this.#reach = reach;
    this.#table = new Uint32Array(2 * WAYS * reach);
  }

  /** Records a miss of whole fragments. */
  note(write: WriteId, { start, end }: ByteRange): Repeats {
    const hash = crc32(write);
    let count = 0;
    let distance = 0;
    for (let at = start; at < end; at += FRAGMENT_BODY_BYTES) {
      const number = hash + at / FRAGMENT_BODY_BYTES;
      // In a long blob, several fragments share a set. Zero marks an unused entry.
      const tag = (hash + Math.floor(number / this.#reach)) >>> 0 || 1;
      const age = this.#replace(2 * WAYS * (number % this.#reach), tag);
      if (age > this.#reach) continue;
      count += 1;
      distance = Math.max(distance, age);
    }
    return { count, distance };
  }

  /** Overwrites the entry with this tag and returns its age, or else overwrites the oldest entry. */
  #replace(set: number, tag: number): number {
    const table = this.#table;
    this.now += 1;
    let chosen = set;
    let chosenAge = -1;
    for (let at = set; at < set + 2 * WAYS; at += 2) {
      const age = table[at] === 0 ? Infinity : (this.now - (table[at + 1] ?? 0)) >>> 0;
      if (table[at] === tag) {
        table[at + 1] = this.now;
        return age;
      }
      if (age <= chosenAge) continue;
      chosen = at;
      chosenAge = age;
    }
    table[chosen] = tag;
    table[chosen + 1] = this.now;
    return Infinity;
  }
}
