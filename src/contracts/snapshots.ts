// Defines the record of a snapshot, the limits on snapshots, and the bucket name under which one is read.

import type { SnapshotHold } from './snapshot-holds.ts';
import { count, fields, is, list, text, that, type Check } from './stored-fields.ts';
import { isoTimeMs } from '../base/core/time-text.ts';

/** Numbers are stored in four bytes. */
export const SNAPSHOT_NUMBER_MAX = 2 ** 32 - 1;
/** For each account that takes snapshots of the bucket, and separately for the operator. */
export const SNAPSHOTS_PER_BUCKET_MAX = 1_000;
/** The record of a snapshot must fit into one message. */
export const BUCKETS_PER_SNAPSHOT_MAX = 5_000;
// Every node keeps all snapshot records in memory. A snapshot of n buckets counts as n bucket snapshots.
export const BUCKET_SNAPSHOTS_PER_ACCOUNT_MAX = 20_000;
/** For all tenants together. The operator has the same number again, so tenants cannot block it. */
export const BUCKET_SNAPSHOTS_MAX = 100_000;

const BUCKET_NAME_CHARACTERS_MAX = 63;
const ID_CHARACTERS_MAX = 16;
const DERIVED_NAME = /-snap-([1-9][0-9]{0,9})(?:-x[a-z0-9]*)?-s3alias$/;

/** A bucket as it was named when the snapshot was taken. It may have been deleted since. */
export interface SnapshotBucket {
  readonly id: string;
  readonly name: string;
  /** The owner of the bucket. */
  readonly account: string;
}

/** A snapshot holds the current version of every key of its buckets, as of the commit that created it. */
export interface SnapshotRecord {
  readonly v: 1;
  /** Numbers ascend in the order of creation, and are never reused. */
  readonly number: number;
  readonly name?: string;
  /** The account that took the snapshot. */
  readonly account: string;
  /** An operator took the snapshot. It counts towards the operator's limits instead of the account's. */
  readonly operator?: true;
  /** ISO 8601 with milliseconds. */
  readonly created: string;
  /** Never changes. */
  readonly buckets: readonly SnapshotBucket[];
  /** ISO 8601 with milliseconds. */
  readonly lockedUntil?: string;
  /** The name of the schedule that took the snapshot. */
  readonly schedule?: string;
  /** Against that schedule. It may have ended. Written from cluster version 6 on. */
  readonly hold?: SnapshotHold;
}

/** The record of a deleted snapshot stays until the objects that only this snapshot needed are released. */
export interface StoredSnapshot extends SnapshotRecord {
  readonly deleted?: true;
}

const yes: Check<true> = is((value) => value === true);
const time = that(text, (value) => !Number.isNaN(isoTimeMs(value)));
const hold = fields({ untilMs: count }, { limitMs: count });

export const snapshotFields = fields(
  {
    number: that(count, (number) => number >= 1 && number <= SNAPSHOT_NUMBER_MAX),
    account: text,
    created: time,
    buckets: list(fields({ id: text, name: text, account: text }, {})),
  },
  { name: text, operator: yes, lockedUntil: time, schedule: text, hold, deleted: yes },
);

/**
 * The name of the read-only bucket that shows a bucket in a snapshot. No real bucket has the suffix. A name
 * that would be too long is shortened, and gets the bucket id after the number, so it differs from the
 * derived name of every other bucket.
 */
export function snapshotBucketName(bucket: Pick<SnapshotBucket, 'id' | 'name'>, number: number): string {
  const whole = `${bucket.name}-snap-${number}-s3alias`;
  if (whole.length <= BUCKET_NAME_CHARACTERS_MAX) return whole;
  const id = bucket.id.toLowerCase().replaceAll(/[^a-z0-9]/g, '');
  const suffix = `-snap-${number}-x${id.slice(0, ID_CHARACTERS_MAX)}-s3alias`;
  return bucket.name.slice(0, BUCKET_NAME_CHARACTERS_MAX - suffix.length).replace(/[.-]+$/, '') + suffix;
}

/** The snapshot number in a name that has the form of `snapshotBucketName`; otherwise undefined. */
export function snapshotNumberIn(bucketName: string): number | undefined {
  const digits = bucketName.endsWith('-s3alias') ? DERIVED_NAME.exec(bucketName)?.[1] : undefined;
  return digits === undefined ? undefined : Number(digits);
}
