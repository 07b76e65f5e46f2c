// Stores the holds of one node. During a hold no reply may reveal a change, because another node may still
// serve the old state under its read lease.
//
// Invariant: at most HOLDS_MAX objects and access keys have a hold of their own. Beyond that, a hold covers
// the whole bucket or all access keys.

import type { Revealed } from '../tables/table-parts.ts';

const HOLDS_MAX = 8_192;
/** The clock of this node may run this much faster than that of a node with a lease. */
const CLOCK_RATE_RATIO_MAX = 1.1;

/** The time after which every lease of this duration has expired. */
export const holdMsFor = (leaseMs: number): number => leaseMs * CLOCK_RATE_RATIO_MAX;

/** It ends at `endMs` on the monotonic clock, or when all members have acknowledged `sequence`. */
export interface Hold {
  readonly endMs: number;
  readonly sequence: number;
}

const NO_HOLD: Hold = { endMs: -Infinity, sequence: -Infinity };

/** A hold that ends no sooner than either. */
export function bothHolds(one: Hold, other: Hold | undefined): Hold {
  if (other === undefined || (other.endMs <= one.endMs && other.sequence <= one.sequence)) return one;
  return { endMs: Math.max(one.endMs, other.endMs), sequence: Math.max(one.sequence, other.sequence) };
}

const bucketName = (bucket: string): string => `b/${bucket}`;
const objectName = (bucket: string, key: string): string => `o/${bucket}/${key}`;
const accessKeyName = (id: string): string => `k/${id}`;

export class Holds {
  /** In the order in which they were made, which is nearly the order in which they end. */
  readonly #named = new Map<string, Hold>();
  #everything = NO_HOLD;
  #accessKeys = NO_HOLD;
  #kmsKeys = NO_HOLD;
  #sessions = NO_HOLD;
  #settings = NO_HOLD;
  #all = NO_HOLD;

  /** Ends no sooner than any hold. */
  get all(): Hold {
    return this.#all;
  }

  holdObject(bucket: string, key: string, hold: Hold): void {
    this.#set(this.#named.size < HOLDS_MAX ? objectName(bucket, key) : bucketName(bucket), hold);
  }

  /** Also holds the objects of the bucket. */
  holdBucket(bucket: string, hold: Hold): void {
    this.#set(bucketName(bucket), hold);
    this.#holdSettings(hold);
  }

  holdAccessKey(id: string, hold: Hold): void {
    if (this.#named.size < HOLDS_MAX) this.#set(accessKeyName(id), hold);
    else this.#accessKeys = bothHolds(hold, this.#accessKeys);
    this.#holdSettings(hold);
  }

  holdKmsKeys(hold: Hold): void {
    this.#kmsKeys = bothHolds(hold, this.#kmsKeys);
    this.#holdSettings(hold);
  }

  holdSessions(hold: Hold): void {
    this.#sessions = bothHolds(hold, this.#sessions);
    this.#holdSettings(hold);
  }

  holdEverything(hold: Hold): void {
    this.#everything = bothHolds(hold, this.#everything);
    this.#holdSettings(hold);
  }

  /** Combines the holds on anything in `revealed`. The result may have ended. */
  on(revealed: Revealed): Hold {
    const { bucket, accessKeyId, kmsKeys = false, sessions = false, settings = false } = revealed;
    let hold = settings ? this.#settings : this.#everything;
    if (kmsKeys) hold = bothHolds(hold, this.#kmsKeys);
    if (sessions) hold = bothHolds(hold, this.#sessions);
    if (accessKeyId !== undefined)
      hold = bothHolds(bothHolds(hold, this.#accessKeys), this.#named.get(accessKeyName(accessKeyId)));
    return bucket === undefined ? hold : bothHolds(hold, this.#inBucket(bucket, revealed));
  }

  /** Forgets the oldest holds, as far as they have ended. */
  prune(hasEnded: (hold: Hold) => boolean): void {
    for (const [name, hold] of this.#named) {
      if (!hasEnded(hold)) return;
      this.#named.delete(name);
    }
  }

  #inBucket(bucket: string, { keys = [], prefix }: Revealed): Hold {
    let hold = this.#named.get(bucketName(bucket)) ?? NO_HOLD;
    for (const key of keys) hold = bothHolds(hold, this.#named.get(objectName(bucket, key)));
    if (prefix === undefined) return hold;
    const start = objectName(bucket, prefix);
    for (const [name, other] of this.#named) if (name.startsWith(start)) hold = bothHolds(other, hold);
    return hold;
  }

  #set(name: string, hold: Hold): void {
    const both = bothHolds(hold, this.#named.get(name));
    this.#named.delete(name);
    this.#named.set(name, both);
    this.#all = bothHolds(hold, this.#all);
  }

  #holdSettings(hold: Hold): void {
    this.#settings = bothHolds(hold, this.#settings);
    this.#all = bothHolds(hold, this.#all);
  }
}
