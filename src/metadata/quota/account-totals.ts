// Sums the usage rows of each account's buckets, so that checking an account's quota reads only the rows that
// changed.
//
// The sums are kept in memory, and only for accounts that were asked for.

import type { BucketRecord } from '../../contracts/records.ts';
import type { Usage } from '../../contracts/usage.ts';
import type { DecodedRows } from '../view/decoded-rows.ts';
import { bucketCharge, minus, NO_CHARGE, plus, type Charge } from './charge.ts';

interface Source {
  readonly decoded: { readonly buckets: DecodedRows<BucketRecord> };
  usage(bucketId: string): Usage;
}

interface Account {
  /** The sum of `counted`. */
  total: Charge;
  /** By bucket id. */
  readonly counted: Map<string, Charge>;
  /** Ids of the buckets whose rows must be read again. */
  readonly stale: Set<string>;
}

export class AccountTotals {
  readonly #view: Source;
  readonly #accounts = new Map<string, Account>();

  constructor(view: Source) {
    this.#view = view;
  }

  /** As of the view's last transaction. Only the first call for an account looks at all buckets. */
  of(accountId: string): Charge {
    const account = this.#accounts.get(accountId) ?? this.#track(accountId);
    for (const bucketId of account.stale) {
      const charge = bucketCharge(this.#view.usage(bucketId));
      uncount(account, bucketId);
      account.counted.set(bucketId, charge);
      account.total = plus(account.total, charge);
    }
    return account.total;
  }

  /** A transaction has changed the rows of these buckets. */
  invalidate(bucketIds: Iterable<string>): void {
    if (this.#accounts.size === 0) return;
    for (const bucketId of bucketIds) {
      const bucket = this.#view.decoded.buckets.named(bucketId)?.record;
      if (bucket !== undefined) this.#accounts.get(bucket.account)?.stale.add(bucketId);
    }
  }

  /** The record under a bucket name has changed; undefined: there is none. */
  readonly replaceBucket = (before: BucketRecord | undefined, after: BucketRecord | undefined): void => {
    const account = before && this.#accounts.get(before.account);
    if (before !== undefined && account !== undefined) uncount(account, before.id);
    if (after !== undefined) this.invalidate([after.id]);
  };

  clear(): void {
    this.#accounts.clear();
  }

  #track(accountId: string): Account {
    const account: Account = { total: NO_CHARGE, counted: new Map(), stale: new Set() };
    for (const { record } of this.#view.decoded.buckets.values())
      if (record.account === accountId) account.stale.add(record.id);
    this.#accounts.set(accountId, account);
    return account;
  }
}

function uncount(account: Account, bucketId: string): void {
  account.total = minus(account.total, account.counted.get(bucketId) ?? NO_CHARGE);
  account.counted.delete(bucketId);
  account.stale.delete(bucketId);
}
