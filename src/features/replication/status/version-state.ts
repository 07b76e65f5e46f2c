// Says, from its record alone, why a version is not at a destination. Counts and listings both use this.

import type { ReplicationRule } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord, CopyRecord } from '../../../contracts/records.ts';
import { destinationOf } from '../../../contracts/replica.ts';
import type { ListedVersion } from '../../../metadata/view/version-listing.ts';
import { hasUnsentChange, pendingFor, type PendingWork } from '../../../objects/copy-state.ts';
import { ruleMatches } from '../../../objects/expiry.ts';
import { isLocalMarker } from '../../../objects/removal.ts';
import { replicationRules } from '../../../objects/replication-rules.ts';
import type { ReplicationSites } from '../sites/replication-sites.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';

type Version = Pick<ListedVersion, 'key' | 'record'>;

/** The causes of an exclusion, each with its explanation. They are values of a metric label. */
export const EXCLUSIONS = {
  'no-access': 'the bucket may not replicate to this site',
  'sse-c': 'only the client has the key of an SSE-C object; copy it with that key',
  'sse-kms': 'the rule needs SseKmsEncryptedObjects and a ReplicaKmsKeyID',
  'existing-object': 'the version is older than the rule, which needs ExistingObjectReplication',
  'delete-marker': 'the rule needs DeleteMarkerReplication',
  'rule-disabled': 'the rule is disabled',
  superseded: 'the destination orders versions by arrival and already has a newer one',
  'unknown-origin':
    'the destination lacks the replica, but may be its origin and have deleted it; verify --refill sends it',
  'replica-change':
    'a client has changed the tags, ACL or lock of the replica; the rule needs ReplicaModifications',
  'not-implemented': 'the destination has the bytes, but does not implement these properties',
  'possible-expiry':
    'a lifecycle rule may have written the delete marker under release 0.7.0 or earlier; if a client did, delete the key again',
} as const;

export type Exclusion = keyof typeof EXCLUSIONS;

type Verdict =
  /** `sinceMs` is when a client wrote or last changed the version. */
  | { readonly state: 'pending'; readonly bytes: number; readonly sinceMs: number }
  | { readonly state: 'failed'; readonly reason: string }
  | { readonly state: 'excluded'; readonly exclusion: Exclusion; readonly reason: string };

export type VersionState = Verdict & { readonly site: string; readonly rule: ReplicationRule };

/** One state for each destination that lacks the version, although the filter of a rule for it matches. */
export function statesOf(
  sites: Pick<ReplicationSites, 'route'>,
  bucket: BucketRecord,
  { key, record }: Version,
): readonly VersionState[] {
  const chosen = replicationRules(bucket, key, record);
  const states: VersionState[] = [];
  for (const rule of chosen) {
    const pendingWork = pendingFor(bucket, record, rule, chosen);
    const verdict =
      pendingWork === undefined
        ? settled(record, rule, copyFor(sites, bucket, rule, record), chosen)
        : pending(record, pendingWork);
    if (verdict === undefined) continue;
    const route = sites.route(bucket, rule, record);
    const isRefused = route.kind === 'refused' && verdict.state === 'pending';
    states.push({
      site: route.siteName,
      rule,
      ...(isRefused ? excluded('no-access', route.reason) : verdict),
    });
  }
  return isLocalMarker(bucket, key, record)
    ? []
    : [...states, ...statesLeftOut(sites, bucket, { key, record }, chosen)];
}

/** The states at the destinations that none of the `chosen` rules names. */
function statesLeftOut(
  sites: Pick<ReplicationSites, 'route'>,
  bucket: BucketRecord,
  { key, record }: Version,
  chosen: readonly ReplicationRule[],
): readonly VersionState[] {
  const states: VersionState[] = [];
  const destinations = new Set(chosen.map(({ Destination }) => Destination.Bucket));
  for (const rule of bucket.settings?.replication?.Rules ?? []) {
    if (destinations.has(rule.Destination.Bucket)) continue;
    const verdict = leftOut({ key, record }, rule, copyFor(sites, bucket, rule, record));
    if (verdict === undefined) continue;
    destinations.add(rule.Destination.Bucket);
    states.push({ site: sites.route(bucket, rule).siteName, rule, ...verdict });
  }
  return states;
}

function pending({ size, modified, revised = {} }: Version['record'], pendingWork: PendingWork): Verdict {
  const times = pendingWork === 'changes' ? [modified, ...Object.values(revised)] : [modified];
  const sinceMs = Math.max(...times.map((time) => isoTimeMs(time)));
  return { state: 'pending', bytes: pendingWork === 'bytes' ? size : 0, sinceMs };
}

/** The rule selects the version, and nothing is left to send. */
function settled(
  record: Version['record'],
  rule: ReplicationRule,
  copy: CopyRecord | undefined,
  chosen: readonly ReplicationRule[],
): Verdict | undefined {
  if (hasUnsentChange(record, rule)) return excluded('replica-change');
  if (copy?.state === 'SKIPPED') return skipped(copy);
  // A record of an earlier release does not name its only destination.
  const state = copy?.state ?? (chosen.length === 1 ? unnamedState(record) : undefined);
  if (state === 'FAILED') return failed(record, copy?.reason);
  return state !== undefined || record.replication === 'REPLICA'
    ? delivered(copy)
    : excluded('existing-object');
}

function delivered(copy: CopyRecord | undefined): Verdict | undefined {
  if (copy?.unsupported === undefined) return undefined;
  return excluded('not-implemented', `${EXCLUSIONS['not-implemented']}: ${copy.unsupported}`);
}

function skipped({ reason }: CopyRecord): Verdict {
  if (reason === 'Superseded') return excluded('superseded');
  return excluded(reason === 'PossibleExpiry' ? 'possible-expiry' : 'unknown-origin');
}

function unnamedState({ replication, copies }: Version['record']): Version['record']['replication'] {
  return copies === undefined ? replication : undefined;
}

/** The entry may be under another ARN of the same destination, with or without the name of the site. */
function copyFor(
  sites: Pick<ReplicationSites, 'route'>,
  bucket: BucketRecord,
  rule: ReplicationRule,
  { copies = {} }: Version['record'],
): CopyRecord | undefined {
  const placeOf = (Bucket: string): string =>
    `${sites.route(bucket, { ...rule, Destination: { Bucket } }).siteName}/${destinationOf(Bucket)?.bucket ?? ''}`;
  const { Bucket: arn } = rule.Destination;
  return copies[arn] ?? Object.entries(copies).find(([other]) => placeOf(other) === placeOf(arn))?.[1];
}

function failed({ customerKey, kms }: Version['record'], reason = 'no reason was recorded'): Verdict {
  return customerKey !== undefined && kms === undefined ? excluded('sse-c') : { state: 'failed', reason };
}

/** The rule does not select the version. That is an exclusion unless its filter is the cause. */
function leftOut(
  { key, record }: Version,
  rule: ReplicationRule,
  copy: CopyRecord | undefined,
): Verdict | undefined {
  const { deleteMarker, size, tags } = record;
  if (!ruleMatches(rule, deleteMarker === true ? { key } : { key, size, ...(tags && { tags }) }))
    return undefined;
  if ((copy?.state ?? unnamedState(record)) === 'COMPLETED') return undefined;
  if (rule.Status === 'Enabled') return excluded(deleteMarker === true ? 'delete-marker' : 'sse-kms');
  return isUnchangedReplica(record, rule, copy) ? undefined : excluded('rule-disabled');
}

function isUnchangedReplica(
  record: Version['record'],
  rule: ReplicationRule,
  copy: CopyRecord | undefined,
): boolean {
  return record.replication === 'REPLICA' && copy?.state !== 'CHANGED' && !hasUnsentChange(record, rule);
}

function excluded(exclusion: Exclusion, reason: string = EXCLUSIONS[exclusion]): Verdict {
  return { state: 'excluded', exclusion, reason };
}
