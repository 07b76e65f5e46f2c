// The interface for creating, reading, updating, listing and deleting buckets. stored-buckets.ts implements
// it.

import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { BucketRecord } from '../../contracts/records.ts';

export interface CreateBucketRequest extends Pick<
  BucketRecord,
  'name' | 'account' | 'region' | 'settings' | 'fork'
> {
  /** Absent: not versioned. */
  readonly versioning?: 'Enabled';
}

export type CreateBucketOutcome =
  | { readonly kind: 'created'; readonly record: BucketRecord }
  | { readonly kind: 'exists'; readonly record: BucketRecord }
  | { readonly kind: 'too-many' };

export interface RemoveBucketOutcome {
  /** `fork-remains`: an unfinished fork has more objects than one call removes. */
  readonly kind: 'removed' | 'not-empty' | 'absent' | 'declared' | 'conflict' | 'fork-remains';
}

export type ReviseOutcome =
  | { readonly kind: 'revised'; readonly record: BucketRecord }
  /** The revision function rejected the change. */
  | { readonly kind: 'refused' }
  /** There is no such bucket (any more). */
  | { readonly kind: 'absent' }
  /** The settings would exceed BUCKET_SETTINGS_BYTES_MAX. */
  | { readonly kind: 'too-large' }
  /** Concurrent updates won every attempt. */
  | { readonly kind: 'conflict' };

/**
 * Computes the next record of a bucket from the current one, or returns undefined to reject the change. It is
 * called again after a conflict, so it must depend on nothing else.
 */
export type Revision = (current: BucketRecord) => BucketRecord | undefined;

export interface ListBucketsRequest {
  readonly account: string;
  readonly prefix: string;
  /** Only names after this one; empty: from the start. */
  readonly after: string;
  readonly limit: number;
}

export interface BucketPage {
  readonly records: readonly BucketRecord[];
  readonly truncated: boolean;
}

export interface BucketStore {
  /** For the path of every object request: may answer from the local view when it knows the bucket. */
  resolve(name: string): MaybePromise<BucketRecord | undefined>;
  /** A consistent read, which sees every change that was acknowledged before the call. */
  head(name: string): Promise<BucketRecord | undefined>;
  create(request: CreateBucketRequest): Promise<CreateBucketOutcome>;
  /** Safe against concurrent PUTs: see commit/bucket-condition.ts. */
  remove(name: string): Promise<RemoveBucketOutcome>;
  /**
   * Updates the bucket's record by compare-and-set, so that no concurrent change is lost. `resolve` sees the
   * change on this node when the promise resolves, and on other nodes after their next barrier.
   */
  revise(bucket: Pick<BucketRecord, 'id' | 'name'>, revision: Revision): Promise<ReviseOutcome>;
  list(request: ListBucketsRequest): Promise<BucketPage>;
  /** Makes sure that a bucket of the configuration exists; keeps an existing one. */
  declare(request: CreateBucketRequest & { readonly public: boolean }): Promise<BucketRecord>;
}
