// The interface through which RestoreSnapshot and ForkBucket write the objects of a snapshot, key by key.
//
// Both commit ordinary records that name the blobs of the snapshot. Like a copy, each commit has the
// condition that the record which holds those blobs is unchanged. So the blobs cannot have been reclaimed
// after a deletion of the snapshot, moved by repair, or replaced by re-encoding.

import type { AclRecord, BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { Requested } from '../commit/commit-note.ts';
import type { ObjectLocator } from '../object-store.ts';
import type { ForecastRequest, QuotaForecast } from './quota-forecast.ts';

export interface RestoreKeyRequest extends ObjectLocator, Requested {
  readonly snapshot: number;
  /** The object that may be replaced or deleted; undefined: the key must be absent. */
  readonly expected: ObjectRecord | undefined;
  readonly dryRun: boolean;
  /** Reduces an old ACL to what the bucket's current rules permit. */
  readonly permittedAcl: (acl: AclRecord | undefined) => AclRecord | undefined;
  /** Throws unless the caller may write the record. `isNew`: the key has no current object. */
  readonly permitWrite: (record: ObjectRecord, isNew: boolean) => Promise<void>;
  /** Throws unless the caller may delete the key. */
  readonly permitRemoval: () => Promise<void>;
  readonly requestId: string;
}

export type RestoreKeyOutcome =
  | { readonly kind: 'restored'; readonly sizeBytes: number }
  /** `conflict`: the key does not have the expected object, and was left as it is. */
  | { readonly kind: 'removed' | 'unchanged' | 'conflict' | 'no-such-bucket' | 'no-such-snapshot' };

export interface ForkKeyRequest extends ObjectLocator {
  readonly source: Pick<BucketRecord, 'id'>;
  readonly snapshot: number;
  /** Throws unless the caller may read the record of the snapshot, and write it to the fork. */
  readonly permitRead: (record: ObjectRecord) => Promise<void>;
  readonly requestId: string;
}

/**
 * `ended`: the fork is complete or deleted, and nothing was written. `discarded`: the object was lost, and an
 * operator has removed it from the snapshot since the key was listed.
 */
export interface ForkKeyOutcome {
  readonly kind: 'present' | 'discarded' | 'ended' | 'no-such-snapshot';
}

/**
 * `restoreKey` and `forkKey` reject with `quota-exceeded` if the object does not fit, and with an
 * `UnreadableError` if the snapshot's object cannot be read.
 */
export interface Restorer {
  restoreKey(request: RestoreKeyRequest): Promise<RestoreKeyOutcome>;
  forkKey(request: ForkKeyRequest): Promise<ForkKeyOutcome>;
  forecastQuotas(request: ForecastRequest): Promise<QuotaForecast>;
}
