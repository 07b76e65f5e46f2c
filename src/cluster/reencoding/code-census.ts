// Counts the stored objects and bytes of each erasure code.
//
// A scan of the view fills the census, and the changes of the view keep it current afterwards. Changes during
// the scan can make the counts slightly wrong, so they serve only to report progress and to estimate space.
//
// Invariant: `hasOnly` is exact. It is true only if neither the scan nor any commit since the scan began has
// named a blob of another code. Full copies have a code if they have its parity.

import { sumOf } from '../../base/core/amounts.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import {
  codeName,
  isOnTarget,
  isSameCode,
  withFullCopies,
  type BlobLayout,
} from '../../storage/placement/blob-layout.ts';

export interface Amount {
  /** Objects, archived versions and parts of open uploads. A copy counts like its source. */
  readonly objects: number;
  readonly bytes: number;
}

export interface Tally extends BlobLayout {
  objects: number;
  bytes: number;
  /** The bytes in blobs that fit into one data shard. Each parity shard of such a blob is as large as it. */
  smallBytes: number;
}

export class CodeCensus {
  /** Has an entry for every code that was seen, even if its count has returned to zero. */
  readonly #tallies = new Map<string, Tally>();
  isComplete = false;

  /** Counts the blobs of one record that the scan has found. */
  add(blobs: readonly BlobRecord[]): void {
    this.#count(blobs, 1);
  }

  /** While the scan runs, it is not known whether it has counted the record, so only the codes are noted. */
  noteChange({ before, after }: BlobChange): void {
    if (this.isComplete) this.#count(before, -1);
    this.#count(after, this.isComplete ? 1 : 0);
  }

  hasOnly(code: BlobLayout): boolean {
    return this.isComplete && [...this.#tallies.values()].every((tally) => isOnTarget(tally, code));
  }

  /** The codes that are in use, the narrowest first. An object that has two codes counts for both. */
  get codes(): readonly (BlobLayout & Amount)[] {
    return this.#inUse()
      .map(({ smallBytes: _smallBytes, ...amount }) => amount)
      .sort((a, b) => a.k - b.k || a.m - b.m);
  }

  /** What does not have this code. */
  remaining(code: BlobLayout): Amount {
    const others = this.#inUse().filter((tally) => !isOnTarget(tally, code));
    return { objects: sumOf(others, ({ objects }) => objects), bytes: sumOf(others, ({ bytes }) => bytes) };
  }

  /** The factor by which the shards grow if everything gets this code; undefined if nothing was counted. */
  growth(code: BlobLayout): number | undefined {
    const tallies = this.#inUse();
    const before = sumOf(tallies, (tally) => shardBytesOf(tally, tally));
    return before > 0
      ? sumOf(tallies, (tally) => shardBytesOf(tally, withFullCopies(code, tally.fullCopy))) / before
      : undefined;
  }

  #inUse(): readonly Tally[] {
    return [...this.#tallies.values()].filter(({ objects, bytes }) => objects > 0 && bytes > 0);
  }

  #count(blobs: readonly BlobRecord[], sign: number): void {
    const counted: Tally[] = [];
    for (const blob of blobs) {
      let tally = counted.find((known) => isSameCode(known, blob) && known.fullCopy === blob.fullCopy);
      if (tally === undefined) {
        tally = this.#tallyOf(blob);
        tally.objects += sign;
        counted.push(tally);
      }
      tally.bytes += sign * blob.size;
      if (blob.size <= CELL_BYTES) tally.smallBytes += sign * blob.size;
    }
  }

  #tallyOf({ k, m, fullCopy }: BlobLayout): Tally {
    const code = { k, m, ...(fullCopy && { fullCopy }) };
    const name = `${codeName(code)} ${fullCopy === true}`;
    const tally = this.#tallies.get(name) ?? { ...code, objects: 0, bytes: 0, smallBytes: 0 };
    this.#tallies.set(name, tally);
    return tally;
  }
}

export function shardBytesOf({ bytes, smallBytes }: Tally, { k, m }: BlobLayout): number {
  return smallBytes * (1 + m) + ((bytes - smallBytes) * (k + m)) / k;
}
