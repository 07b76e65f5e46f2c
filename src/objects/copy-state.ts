// The replication state of a version: what is pending for each destination, and how the record changes after
// an attempt.
//
// `copies` has one entry for each destination that was attempted, and `replication` summarizes them for
// clients. Earlier releases left `copies` out if there was only one destination.

import { OWNERSHIP_DEFAULT, type ReplicationRule } from '../contracts/bucket-settings.ts';
import type { BucketRecord, CopyRecord, ObjectProperties, ObjectRecord } from '../contracts/records.ts';

type States = Pick<ObjectRecord, 'replication' | 'copies'>;

/** `bytes`: the whole version. `changes`: its tags, ACL or lock. */
export type PendingWork = 'bytes' | 'changes';

const PENDING_IN_STATE: Partial<Record<CopyRecord['state'], PendingWork>> = {
  PENDING: 'bytes',
  CHANGED: 'changes',
};

/** A client has changed a replica, and no rule with ReplicaModifications has sent that to the destination. */
export const REPLICA_CHANGE = { state: 'SKIPPED', reason: 'ReplicaChange' } as const;
/** The name of the entry that stands for the destinations without one, also for those of later rules. */
export const OTHER_DESTINATIONS = '';
export const ACL_DISABLED = 'AclDisabled';

export function takesReplicas({ SourceSelectionCriteria: criteria }: ReplicationRule): boolean {
  return criteria?.ReplicaModifications?.Status === 'Enabled';
}

export function hasUnsentChange({ copies }: States, { Destination }: ReplicationRule): boolean {
  return (copies?.[Destination.Bucket] ?? copies?.[OTHER_DESTINATIONS])?.reason === REPLICA_CHANGE.reason;
}

/** For a change during an attempt, which the entry of an unfinished copy does not show. */
export function mayHaveUnsentChange({ copies }: States, { Destination }: ReplicationRule): boolean {
  const copy = copies?.[Destination.Bucket];
  const isUnfinished = copy === undefined || copy.state === 'PENDING' || copy.state === 'FAILED';
  return (isUnfinished ? copies?.[OTHER_DESTINATIONS] : copy)?.reason === REPLICA_CHANGE.reason;
}

/** Whether the version has grants to others that the ownership controls of its bucket have disabled. */
export function hasDisabledAcl(
  { account, settings }: BucketRecord,
  { acl }: Pick<ObjectRecord, 'acl'>,
): boolean {
  if (acl?.grants.some(({ to }) => to !== account) !== true) return false;
  return (settings?.ownership ?? OWNERSHIP_DEFAULT) === 'BucketOwnerEnforced';
}

/**
 * Returns what must still be sent to a destination for this version, if anything. `rules` are the rules that
 * replicate it, one for each destination.
 */
export function pendingFor(
  bucket: BucketRecord,
  record: States & Pick<ObjectRecord, 'acl'>,
  rule: ReplicationRule,
  rules: readonly ReplicationRule[],
): PendingWork | undefined {
  const work = recordedWork(record, rule, rules);
  if (work !== undefined || rule.Destination.AccessControlTranslation !== undefined) return work;
  const copy = record.copies?.[rule.Destination.Bucket];
  const state = record.copies === undefined && rules.length === 1 ? record.replication : copy?.state;
  const hasAcl = state === 'COMPLETED' && copy?.reason !== ACL_DISABLED;
  return hasAcl && hasDisabledAcl(bucket, record) ? 'changes' : undefined;
}

function recordedWork(
  record: States,
  rule: ReplicationRule,
  rules: readonly ReplicationRule[],
): PendingWork | undefined {
  const { replication, copies } = record;
  const copy = copies?.[rule.Destination.Bucket];
  const changes = unsentChanges(record, rule);
  if (copy !== undefined) return PENDING_IN_STATE[copy.state] ?? changes;
  if (replication === 'PENDING') return 'bytes';
  // A record of an earlier release does not name its only destination.
  const isSettled = replication === 'COMPLETED' || replication === 'FAILED';
  if (isSettled && copies === undefined && rules.length === 1) return undefined;
  return rule.ExistingObjectReplication?.Status === 'Enabled' ? 'bytes' : changes;
}

/** A rule that gets ReplicaModifications later also sends the changes from before. */
function unsentChanges(record: States, rule: ReplicationRule): 'changes' | undefined {
  return takesReplicas(rule) && hasUnsentChange(record, rule) ? 'changes' : undefined;
}

/** The properties of a version after an attempt at the destination of `rule` ended with `copy`. */
export function withCopy(
  properties: ObjectProperties,
  { Destination: { Bucket: to } }: ReplicationRule,
  copy: CopyRecord,
  rules: readonly ReplicationRule[],
): ObjectProperties {
  const next = { ...properties, copies: { ...properties.copies, [to]: copy } };
  if (next.replication === 'REPLICA' || rules.some((rule) => recordedWork(next, rule, rules))) return next;
  const states = rules.map(({ Destination }) => next.copies[Destination.Bucket]?.state);
  const isMissing = states.includes('FAILED') || states.includes('SKIPPED');
  return { ...next, replication: isMissing ? 'FAILED' : 'COMPLETED' };
}

/**
 * The properties after a retry at the destinations of `rules`; undefined if none of these copies has failed.
 */
export function withRetry(
  properties: ObjectProperties,
  rules: readonly ReplicationRule[],
): ObjectProperties | undefined {
  const { replication, copies } = properties;
  const retried = rules.flatMap(({ Destination: { Bucket: to } }): [string, CopyRecord][] => {
    // The entry may be missing, or be under another ARN of the same destination.
    const { state, reason: _reason, ...name } = copies?.[to] ?? { state: replication };
    return state === 'FAILED' ? [[to, { ...name, state: 'PENDING' }]] : [];
  });
  if (retried.length === 0) return undefined;
  const next = { ...properties, copies: { ...copies, ...Object.fromEntries(retried) } };
  return replication === 'REPLICA' ? next : { ...next, replication: 'PENDING' };
}

export const NO_COPIES: ReadonlySet<string> = new Set();

/**
 * Adds the ARNs of the destinations that gave `version` an id of their own, and so order versions by arrival.
 * Called for each version of a key, newest first, it yields the destinations to which the next older version
 * must not be sent.
 */
export function withDeliveredCopies(arns: ReadonlySet<string>, { copies = {} }: States): ReadonlySet<string> {
  const added = Object.keys(copies).filter((arn) => copies[arn]?.version !== undefined && !arns.has(arn));
  return added.length === 0 ? arns : new Set([...arns, ...added]);
}
