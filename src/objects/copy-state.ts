// The replication state of a version: what is pending for each destination, and how the record changes after
// an attempt.
//
// `copies` has one entry for each destination that was attempted, and `replication` summarizes them for
// clients. Earlier releases left `copies` out if there was only one destination.

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type { CopyRecord, ObjectProperties, ObjectRecord } from '../contracts/records.ts';

type States = Pick<ObjectRecord, 'replication' | 'copies'>;

/** `bytes`: the whole version. `changes`: its tags, ACL or lock. */
export type PendingWork = 'bytes' | 'changes';

const PENDING_IN_STATE: Partial<Record<CopyRecord['state'], PendingWork>> = {
  PENDING: 'bytes',
  CHANGED: 'changes',
};

/**
 * Returns what must still be sent to a destination for this version, if anything. `rules` are the rules that
 * replicate it, one for each destination.
 */
export function pendingFor(
  { replication, copies }: States,
  rule: ReplicationRule,
  rules: readonly ReplicationRule[],
): PendingWork | undefined {
  const copy = copies?.[rule.Destination.Bucket];
  if (copy !== undefined) return PENDING_IN_STATE[copy.state];
  if (replication === 'PENDING') return 'bytes';
  // A record of an earlier release does not name its only destination.
  const isSettled = replication === 'COMPLETED' || replication === 'FAILED';
  if (isSettled && copies === undefined && rules.length === 1) return undefined;
  return rule.ExistingObjectReplication?.Status === 'Enabled' ? 'bytes' : undefined;
}

/** The properties of a version after an attempt at the destination of `rule` ended with `copy`. */
export function withCopy(
  properties: ObjectProperties,
  { Destination: { Bucket: to } }: ReplicationRule,
  copy: CopyRecord,
  rules: readonly ReplicationRule[],
): ObjectProperties {
  const next = { ...properties, copies: { ...properties.copies, [to]: copy } };
  if (next.replication === 'REPLICA' || rules.some((rule) => pendingFor(next, rule, rules))) return next;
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
