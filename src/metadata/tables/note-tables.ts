// Provides the tables for the cluster's own records ("notes"): the lease for running lifecycle rules, and the
// quotas and rate limits of accounts. The usage table also reports the usage of buckets.

import type { RateLimitTable } from '../../contracts/rate-limits.ts';
import type { LifecycleRecord } from '../../contracts/records.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { deletedBucketsIn } from '../view/account-totals.ts';
import type { CommitOutcome, Versioned } from '../records/commits.ts';
import { QUOTAS, RATE_LIMITS } from '../records/kinds.ts';
import { decoded, decodeLifecycle, encodeRecord } from '../records/record-codec.ts';
import { LIFECYCLE_SUBJECT } from '../subjects.ts';
import { recordTable } from './record-table.ts';
import type { TableParts } from './table-parts.ts';

/** How long a report waits for the stream before it answers from the view as it is. */
const USAGE_CATCH_UP_TIMEOUT_MS = 2_000;

export type LifecycleTable = ReturnType<typeof lifecycleTable>;

/** The lease of the node that runs lifecycle rules. maintenance/lifecycle-lease.ts interprets the record. */
export function lifecycleTable({ log, read }: TableParts) {
  return {
    /** Undefined if no node has held the lease yet. */
    get: async (): Promise<Versioned<LifecycleRecord> | undefined> =>
      decoded(await read(LIFECYCLE_SUBJECT), decodeLifecycle),

    /** Replaces the record at `revision`, or writes the first one. */
    put: (record: LifecycleRecord, revision: number | undefined): Promise<CommitOutcome> => {
      const expected = revision === undefined ? 'absent' : { revision };
      return log.commit({ subject: LIFECYCLE_SUBJECT, record: encodeRecord(record), expected });
    },
  };
}

export function usageTable(parts: TableParts, clock: Clock): UsageTable {
  const { view, catchUp } = parts;
  const quotas = recordTable(parts, QUOTAS);
  return {
    of: (bucketId) => view.usage(bucketId),
    catchUp,
    tryCatchUp: () =>
      new Promise((resolve) => {
        const timer = clock.after(USAGE_CATCH_UP_TIMEOUT_MS, resolve);
        const end = (): void => {
          timer.cancel();
          resolve();
        };
        // An unavailable or fenced stream is reported by the node's status, not by every report.
        catchUp().then(end, end);
      }),
    buckets: () => [...view.decoded.buckets.records().values()],
    deletedBuckets: () => deletedBucketsIn(view.decoded),
    quotaOf: (account) => quotas.get(account)?.quota,
    quotas: () =>
      new Map([...view.decoded.of(QUOTAS).records()].map(([account, { quota }]) => [account, quota])),
    setQuota: (account, quota) => quotas.put(account, quota && { v: 1, quota }),
  };
}

export function rateLimitTable(parts: TableParts): RateLimitTable {
  const { view } = parts;
  const limits = recordTable(parts, RATE_LIMITS);
  return {
    bucket: (name) => view.decoded.buckets.get(name)?.record,
    buckets: () => [...view.decoded.buckets.records().values()],
    ofAccount: (account) => limits.get(account)?.rateLimit,
    accounts: () =>
      new Map(
        [...view.decoded.of(RATE_LIMITS).records()].map(([account, kept]) => [account, kept.rateLimit]),
      ),
    setOfAccount: (account, rateLimit) => limits.put(account, rateLimit && { v: 1, rateLimit }),
  };
}
