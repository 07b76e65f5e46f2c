// Chooses the storage class of a blob that several records may name. The blob is stored once.
//
// Current objects decide. If there are none, noncurrent versions and parts of open uploads decide, and
// otherwise the records that snapshots retain. Among those, the class that is first in STORAGE_CLASSES wins.
//
// Invariant: the choice depends only on the records' classes, never on definitions or on where the blob is.

import { LRUCache } from 'lru-cache';
import { STORAGE_CLASS_DEFAULT, STORAGE_CLASSES } from '../../contracts/storage-classes.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { Steps } from '../../base/platform/steps.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { isObjectSubject, isRetainedSubject } from '../../metadata/subjects.ts';

/** Without caches, the time would be quadratic in the parts of an object, and in the copies of a blob. */
const CACHED_MAX = 4_096;

/** A record that names a blob. */
export interface Holder {
  readonly subject: string;
  readonly storageClass: string;
  /** The number of blobs that the record names. */
  readonly blobs: number;
}

export class SharingRule {
  readonly #ledger: MetadataPlane['blobs'];
  readonly #holders = new LRUCache<string, Holder>({ max: CACHED_MAX });
  /** An entry is created before the lookup, so that `forget` also discards a lookup that is under way. */
  readonly #decisions = new LRUCache<WriteId, { holder?: Holder | undefined }>({ max: CACHED_MAX });

  constructor(ledger: MetadataPlane['blobs']) {
    this.#ledger = ledger;
  }

  /** The record whose class applies. Undefined if no readable record names the blob. */
  *decide(write: WriteId): Steps<Holder | undefined> {
    const known = this.#decisions.get(write)?.holder;
    if (known !== undefined) return known;
    const decision: { holder?: Holder | undefined } = {};
    this.#decisions.set(write, decision);
    let best: Holder | undefined;
    let bestRank = Infinity;
    for (const subject of this.#ledger.holders(write)) {
      const holder = firstRankOf(subject) < bestRank ? this.#holderAt(subject) : undefined;
      if (holder !== undefined && rankOf(holder) < bestRank) [best, bestRank] = [holder, rankOf(holder)];
      if (bestRank === 0) break;
      yield;
    }
    decision.holder = best;
    return best;
  }

  /** Call it once the change is readable. Without these calls, decisions can be outdated. */
  forget(subject: string, { before, after }: BlobChange): void {
    this.#holders.delete(subject);
    for (const blobs of [before, after]) for (const { write } of blobs) this.#decisions.delete(write);
  }

  forgetAll(): void {
    this.#holders.clear();
    this.#decisions.clear();
  }

  #holderAt(subject: string): Holder | undefined {
    const known = this.#holders.get(subject);
    if (known !== undefined) return known;
    const record = this.#ledger.recordAt(subject);
    if (record === undefined) return undefined;
    const { storageClass = STORAGE_CLASS_DEFAULT, blobs } = record;
    const holder = { subject, storageClass, blobs: blobs.length };
    this.#holders.set(subject, holder);
    return holder;
  }
}

/** The lowest rank decides. An unknown class is stored like STANDARD, and ranks like it. */
function rankOf({ subject, storageClass }: Holder): number {
  const position = STORAGE_CLASSES.findIndex((name) => name === storageClass);
  return firstRankOf(subject) + Math.max(0, position);
}

/** The rank that the record at `subject` has if its class is STANDARD. */
function firstRankOf(subject: string): number {
  if (isObjectSubject(subject)) return 0;
  return STORAGE_CLASSES.length * (isRetainedSubject(subject) ? 2 : 1);
}
