// Defines the interface to the stored rate limits. A bucket's limit is one of its settings, so it is deleted
// with the bucket. An account's limit is a separate record.

import type { RateLimit } from './bucket-settings.ts';
import type { BucketRecord } from './records.ts';

/** Reads answer from the local view, without a barrier. */
export interface RateLimitTable {
  bucket(name: string): BucketRecord | undefined;
  /** In name order. */
  buckets(): readonly BucketRecord[];
  ofAccount(account: string): RateLimit | undefined;
  accounts(): ReadonlyMap<string, RateLimit>;
  /** `undefined` lifts the limit. The change is in the local view when this resolves. */
  setOfAccount(account: string, limit: RateLimit | undefined): Promise<void>;
}
