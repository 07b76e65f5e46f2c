// Stores the delays of one node. During a delay no reply may reveal a change, because another node may still
// serve the old state under its read lease.
//
// Invariant: at most DELAYS_MAX objects and access keys have a delay of their own. Beyond that, a delay
// covers the whole bucket or all access keys.

import type { Revealed } from '../tables/table-parts.ts';

const DELAYS_MAX = 8_192;
/** The clock of this node may run this much faster than that of a node with a lease. */
const CLOCK_RATE_RATIO_MAX = 1.1;

/** The time after which every lease of this duration has expired. */
export const delayMsFor = (leaseMs: number): number => leaseMs * CLOCK_RATE_RATIO_MAX;

/** It ends at `endMs` on the monotonic clock, or when all members have acknowledged `sequence`. */
export interface Delay {
  readonly endMs: number;
  readonly sequence: number;
}

const NO_DELAY: Delay = { endMs: -Infinity, sequence: -Infinity };

/** A delay that ends no sooner than either. */
export function bothDelays(one: Delay, other: Delay | undefined): Delay {
  if (other === undefined || (other.endMs <= one.endMs && other.sequence <= one.sequence)) return one;
  return { endMs: Math.max(one.endMs, other.endMs), sequence: Math.max(one.sequence, other.sequence) };
}

const bucketName = (bucket: string): string => `b/${bucket}`;
const objectName = (bucket: string, key: string): string => `o/${bucket}/${key}`;
const accessKeyName = (id: string): string => `k/${id}`;

export class Delays {
  /** In the order in which they were made, which is nearly the order in which they end. */
  readonly #named = new Map<string, Delay>();
  #everything = NO_DELAY;
  #accessKeys = NO_DELAY;
  #kmsKeys = NO_DELAY;
  #sessions = NO_DELAY;
  #settings = NO_DELAY;
  #all = NO_DELAY;

  /** Ends no sooner than any delay. */
  get all(): Delay {
    return this.#all;
  }

  delayObject(bucket: string, key: string, delay: Delay): void {
    this.#set(this.#named.size < DELAYS_MAX ? objectName(bucket, key) : bucketName(bucket), delay);
  }

  /** Also delays the objects of the bucket. */
  delayBucket(bucket: string, delay: Delay): void {
    this.#set(bucketName(bucket), delay);
    this.#delaySettings(delay);
  }

  delayAccessKey(id: string, delay: Delay): void {
    if (this.#named.size < DELAYS_MAX) this.#set(accessKeyName(id), delay);
    else this.#accessKeys = bothDelays(delay, this.#accessKeys);
    this.#delaySettings(delay);
  }

  delayKmsKeys(delay: Delay): void {
    this.#kmsKeys = bothDelays(delay, this.#kmsKeys);
    this.#delaySettings(delay);
  }

  delaySessions(delay: Delay): void {
    this.#sessions = bothDelays(delay, this.#sessions);
    this.#delaySettings(delay);
  }

  delayEverything(delay: Delay): void {
    this.#everything = bothDelays(delay, this.#everything);
    this.#delaySettings(delay);
  }

  /** Combines the delays on anything in `revealed`. The result may have ended. */
  on(revealed: Revealed): Delay {
    const { bucket, accessKeyId, kmsKeys = false, sessions = false, settings = false } = revealed;
    let delay = settings ? this.#settings : this.#everything;
    if (kmsKeys) delay = bothDelays(delay, this.#kmsKeys);
    if (sessions) delay = bothDelays(delay, this.#sessions);
    if (accessKeyId !== undefined)
      delay = bothDelays(bothDelays(delay, this.#accessKeys), this.#named.get(accessKeyName(accessKeyId)));
    return bucket === undefined ? delay : bothDelays(delay, this.#inBucket(bucket, revealed));
  }

  /** Forgets the oldest delays, as far as they have ended. */
  prune(hasEnded: (delay: Delay) => boolean): void {
    for (const [name, delay] of this.#named) {
      if (!hasEnded(delay)) return;
      this.#named.delete(name);
    }
  }

  #inBucket(bucket: string, { keys = [], prefix }: Revealed): Delay {
    let delay = this.#named.get(bucketName(bucket)) ?? NO_DELAY;
    for (const key of keys) delay = bothDelays(delay, this.#named.get(objectName(bucket, key)));
    if (prefix === undefined) return delay;
    const start = objectName(bucket, prefix);
    for (const [name, other] of this.#named) if (name.startsWith(start)) delay = bothDelays(other, delay);
    return delay;
  }

  #set(name: string, delay: Delay): void {
    const both = bothDelays(delay, this.#named.get(name));
    this.#named.delete(name);
    this.#named.set(name, both);
    this.#all = bothDelays(delay, this.#all);
  }

  #delaySettings(delay: Delay): void {
    this.#settings = bothDelays(delay, this.#settings);
    this.#all = bothDelays(delay, this.#all);
  }
}
