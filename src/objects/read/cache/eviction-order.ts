// Chooses the entry that leaves the fragment cache when it is full.
//
// Invariants:
//   V1. The account with the most entries loses one, so no tenant pushes another below an equal share.
//   V2. An entry begins on probation and is protected once it is read again. While a quarter of an account's
//       entries are on probation only those are evicted, so a scan leaves its working set in place.

import { present } from '../../../base/core/assert.ts';

const PROBATION_SHARE = 1 / 4;

/** The position of a value in the order. */
export interface Place<Value> {
  readonly value: Value;
  readonly share: Share<Value>;
  queue: Queue<Value>;
  older: Place<Value> | undefined;
  newer: Place<Value> | undefined;
}

interface Queue<Value> {
  length: number;
  oldest: Place<Value> | undefined;
  newest: Place<Value> | undefined;
}

interface Share<Value> {
  readonly account: string;
  readonly probation: Queue<Value>;
  readonly protected: Queue<Value>;
}

export class EvictionOrder<Value> {
  readonly #shares = new Map<string, Share<Value>>();

  add(account: string, value: Value): Place<Value> {
    let share = this.#shares.get(account);
    if (share === undefined) {
      share = { account, probation: emptyQueue(), protected: emptyQueue() };
      this.#shares.set(account, share);
    }
    const place = { value, share, queue: share.probation, older: undefined, newer: undefined };
    append(share.probation, place);
    return place;
  }

  /** Makes an entry the last of its account to be evicted. */
  protect(place: Place<Value>): void {
    unlink(place);
    append(place.share.protected, place);
  }

  remove(place: Place<Value>): void {
    unlink(place);
    if (sizeOf(place.share) === 0) this.#shares.delete(place.share.account);
  }

  /** The entry to evict next. The order must not be empty. */
  victim(): Value {
    let largest: Share<Value> | undefined;
    for (const share of this.#shares.values())
      if (largest === undefined || sizeOf(share) > sizeOf(largest)) largest = share;
    const share = present(largest, 'an account with entries');
    const queue =
      share.probation.length >= sizeOf(share) * PROBATION_SHARE ? share.probation : share.protected;
    return present(queue.oldest, 'an entry to evict').value;
  }

  clear(): void {
    this.#shares.clear();
  }
}

function emptyQueue<Value>(): Queue<Value> {
  return { length: 0, oldest: undefined, newest: undefined };
}

function sizeOf<Value>(share: Share<Value>): number {
  return share.probation.length + share.protected.length;
}

function append<Value>(queue: Queue<Value>, place: Place<Value>): void {
  place.queue = queue;
  place.older = queue.newest;
  place.newer = undefined;
  if (queue.newest === undefined) queue.oldest = place;
  else queue.newest.newer = place;
  queue.newest = place;
  queue.length += 1;
}

function unlink<Value>({ queue, older, newer }: Place<Value>): void {
  if (older === undefined) queue.oldest = newer;
  else older.newer = newer;
  if (newer === undefined) queue.newest = older;
  else newer.older = older;
  queue.length -= 1;
}
