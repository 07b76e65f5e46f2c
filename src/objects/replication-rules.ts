// Selects the replication rules that apply to a version.
//
// If several rules name the same destination, the one with the highest priority applies. A replica is never
// marked `PENDING`: only a rule with ExistingObjectReplication forwards it (copy-state.ts). No rule applies
// to a delete marker that the store itself wrote (removal.ts).

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type { BucketRecord, ObjectRecord } from '../contracts/records.ts';
import { ruleMatches } from './expiry.ts';
import { isLocalMarker } from './removal.ts';

type Version = Omit<ObjectRecord, 'blobs' | 'parts'>;

/** The rules that replicate a version, one for each destination. */
export function replicationRules(
  bucket: BucketRecord,
  key: string,
  version: Version,
): readonly ReplicationRule[] {
  if (isLocalMarker(bucket, key, version)) return [];
  const chosen = new Map<string, ReplicationRule>();
  for (const rule of bucket.settings?.replication?.Rules ?? []) {
    if (!appliesTo(rule, key, version)) continue;
    const { Bucket: to } = rule.Destination;
    const other = chosen.get(to);
    if (other === undefined || priorityOf(rule) > priorityOf(other)) chosen.set(to, rule);
  }
  return [...chosen.values()];
}

function priorityOf({ Priority: priority = 0 }: ReplicationRule): number {
  return priority;
}

function appliesTo(rule: ReplicationRule, key: string, version: Version): boolean {
  const { size, tags, kms, deleteMarker } = version;
  if (rule.Status !== 'Enabled') return false;
  // As at AWS, SSE-KMS objects are replicated only if the rule says so.
  const includesKms = rule.SourceSelectionCriteria?.SseKmsEncryptedObjects?.Status === 'Enabled';
  if (kms !== undefined && !includesKms) return false;
  if (deleteMarker === true) return includesMarkers(rule) && ruleMatches(rule, { key });
  return ruleMatches(rule, { key, size, ...(tags && { tags }) });
}

/** A rule without `Filter` (the first version of the schema) always includes them. */
function includesMarkers({ DeleteMarkerReplication: markers, Filter: filter }: ReplicationRule): boolean {
  return markers === undefined ? filter === undefined : markers.Status === 'Enabled';
}

/** Marks a new version as `PENDING` if a rule applies to it. */
export function withReplication(bucket: BucketRecord, key: string, record: ObjectRecord): ObjectRecord {
  if (bucket.settings?.replication === undefined || record.replication === 'REPLICA') return record;
  return replicationRules(bucket, key, record).length === 0 ? record : { ...record, replication: 'PENDING' };
}
