// Tells lifecycle rules which versions another site may still need (objects/removal.ts). Every node answers
// from the records, whether or not it replicates.
//
// A version is claimed while it is pending or failed for a site that exists, and while its destination is
// being verified or is in doubt (loss-doubts.ts). One that is left out on purpose is not. A copy that lacks
// only some properties counts as delivered.

import type { Clock } from '../../base/platform/clock.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { ReplicationClaim } from '../../objects/removal.ts';
import { replicationRules } from '../../objects/replication-rules.ts';
import { unfinishedAt, type Controls } from './controls.ts';
import type { LossDoubts } from './loss-doubts.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';
import { statesOf, type Exclusion } from './status/version-state.ts';

/** Each deletion asks, and a read takes several requests. */
const CACHE_MS = 1_000;
const WITH_BYTES: readonly Exclusion[] = ['not-implemented', 'replica-change'];

export interface ClaimParts {
  readonly sites: Pick<ReplicationSites, 'route'>;
  readonly controls: Pick<Controls, 'unfinished'>;
  readonly doubts: Pick<LossDoubts, 'of' | 'answers'>;
  readonly clock: Clock;
}

export function claimsOf({
  sites,
  controls,
  doubts,
  clock,
}: ClaimParts): (bucket: BucketRecord) => Promise<ReplicationClaim> {
  let cached:
    | { readonly atMs: number; readonly answers: number; readonly read: ReturnType<Controls['unfinished']> }
    | undefined;
  return async (bucket) => {
    const inDoubt = await doubts.of(bucket);
    if (cached?.answers !== doubts.answers || clock.monotonicMs() - cached.atMs >= CACHE_MS)
      cached = { atMs: clock.monotonicMs(), answers: doubts.answers, read: controls.unfinished() };
    const verifications = await cached.read;
    return (key, record) => {
      const states = statesOf(sites, bucket, { key, record });
      return replicationRules(bucket, key, record).some((rule) => {
        const route = sites.route(bucket, rule, record);
        const state = states.find((one) => one.rule === rule);
        // Access to a site may have been withdrawn by mistake, or its secret may be unreadable for now.
        if (route.kind === 'refused' && route.cause !== 'site-access') return false;
        const isThere =
          state === undefined || (state.state === 'excluded' && WITH_BYTES.includes(state.exclusion));
        if (!isThere) return state.state !== 'excluded' || state.exclusion === 'no-access';
        if (inDoubt.has(rule.Destination.Bucket)) return true;
        return unfinishedAt(verifications, route.siteName, bucket.name).length > 0;
      });
    };
  };
}
