// Sums the usage rows of each account's buckets, so that checking an account's quota reads only the rows that
// changed.
//
// The sums are kept in memory, and only for accounts that were asked for. A deleted bucket counts while
// a snapshot covers it, and after that until its row changes.

import type { BucketRecord } from '../../contracts/records.ts';
import { snapshotBucketName } from '../../contracts/snapshots.ts';
import type { DeletedBucket, Usage } from '../../contracts/usage.ts';
import { bucketCharge, minus, NO_CHARGE, plus, type Charge } from '../records/charge.ts';
import type { DecodedTables } from './decoded-tables.ts';

type BucketsAndSnapshots = Pick<DecodedTables, 'buckets' | 'snapshots'>;

interface Source {
  readonly decoded: BucketsAndSnapshots;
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
  /** The account of each bucket that is counted or stale, by bucket id. It also knows deleted buckets. */
  readonly #owners = new Map<string, Account>();

  constructor(view: Source) {
    this.#view = view;
  }

  /** As of the view's last transaction. Only the first call for an account looks at all buckets. */
  of(accountId: string): Charge {
    const account = this.#accounts.get(accountId) ?? this.#track(accountId);
    for (const bucketId of account.stale) {
      const charge = bucketCharge(this.#view.usage(bucketId));
      uncount(account, bucketId);
      if (!isCharged(this.#view.decoded, bucketId)) {
        this.#owners.delete(bucketId);
        continue;
      }
      account.counted.set(bucketId, charge);
      account.total = plus(account.total, charge);
    }
    return account.total;
  }

  /** What each bucket has contributed to the last result of `of`, by bucket id. */
  bucketsOf(accountId: string): ReadonlyMap<string, Charge> {
    return this.#accounts.get(accountId)?.counted ?? new Map();
  }

  /** Whether snapshots retain bytes of the account. It reads the row of every counted bucket. */
  hasSnapshotBytes(accountId: string): boolean {
    const bucketIds = [...this.bucketsOf(accountId).keys()];
    return bucketIds.some((id) => this.#view.usage(id).snapshotBytes > 0);
  }

  /** A transaction has changed the rows of these buckets. */
  invalidate(bucketIds: Iterable<string>): void {
    if (this.#accounts.size === 0) return;
    for (const bucketId of bucketIds) this.#owners.get(bucketId)?.stale.add(bucketId);
  }

  /** The record under a bucket name has changed; undefined: there is none. */
  readonly replaceBucket = (before: BucketRecord | undefined, after: BucketRecord | undefined): void => {
    if (before !== undefined) this.#markStale(before);
    if (after !== undefined) this.#markStale(after);
  };

  clear(): void {
    this.#accounts.clear();
    this.#owners.clear();
  }

  #track(accountId: string): Account {
    const account: Account = { total: NO_CHARGE, counted: new Map(), stale: new Set() };
    const { decoded } = this.#view;
    this.#accounts.set(accountId, account);
    const live = [...decoded.buckets.values()].map(({ record }) => record);
    for (const bucket of [...live, ...deletedBucketsIn(decoded)])
      if (bucket.account === accountId) this.#markStale(bucket);
    return account;
  }

  #markStale({ id, account: accountId }: Pick<BucketRecord, 'id' | 'account'>): void {
    const account = this.#accounts.get(accountId);
    if (account === undefined) return;
    this.#owners.set(id, account);
    account.stale.add(id);
  }
}

function uncount(account: Account, bucketId: string): void {
  account.total = minus(account.total, account.counted.get(bucketId) ?? NO_CHARGE);
  account.counted.delete(bucketId);
  account.stale.delete(bucketId);
}

/** The deleted buckets that snapshots still cover. They count towards the quota of their last owner. */
export function deletedBucketsIn({ buckets, snapshots }: BucketsAndSnapshots): readonly DeletedBucket[] {
  const deleted = new Map<string, DeletedBucket>();
  for (const { number, buckets: covered } of snapshots.all().toReversed()) {
    for (const bucket of covered) {
      if (buckets.hasNamed(bucket.id) || deleted.has(bucket.id)) continue;
      deleted.set(bucket.id, { ...bucket, alias: snapshotBucketName(bucket, number) });
    }
  }
  return [...deleted.values()];
}

/** Whether the usage row of a bucket counts: the bucket exists, or a snapshot covers it. */
function isCharged({ buckets, snapshots }: BucketsAndSnapshots, bucketId: string): boolean {
  return buckets.hasNamed(bucketId) || snapshots.of(bucketId).length > 0;
}
