// Replicates changes of the tags, ACL and lock of a version that is stored at several sites.
//
//   1. Each property has the time of its last change, and the latest change wins. Every site breaks a tie in
//      the same way. A COMPLIANCE retention also wins against a later, weaker one, because its site cannot
//      undo it.
//   2. A client's change is sent to every destination that has the version. That of a replica is only
//      recorded unless the rule has ReplicaModifications.
//   3. A change from another site is forwarded only if it has changed a value here, so it cannot circulate.

import type {
  BucketRecord,
  CopyRecord,
  ObjectProperties,
  ObjectRecord,
  RevisedProperty,
} from '../contracts/records.ts';
import { OTHER_DESTINATIONS, REPLICA_CHANGE, takesReplicas } from './copy-state.ts';
import { ruleMatches } from './expiry.ts';
import { coversRetention } from './object-lock.ts';
import { propertiesOf } from './object-properties.ts';
import { replicationRules } from './replication-rules.ts';
import { isFutureStamp, STAMP_AHEAD_MS_MAX } from '../base/core/time-stamps.ts';
import { isoTimeMs } from '../base/core/time-text.ts';

const REVISED: readonly RevisedProperty[] = ['tags', 'acl', 'retention', 'legalHold'];

export interface LaterChange {
  readonly bucket: BucketRecord;
  readonly key: string;
  readonly record: ObjectRecord;
  /** The record after the change. */
  readonly next: ObjectRecord;
  /** The property that was set. A client that confirms a value overrules an earlier change elsewhere. */
  readonly property?: RevisedProperty | undefined;
  readonly nowMs: number;
  /** When another site made the change. Undefined if a client makes it at this site. */
  readonly changedAt: string | undefined;
}

export function afterChange(change: LaterChange): ObjectProperties {
  const { bucket, record, next, property } = change;
  const names = REVISED.filter((name) => name === property || differs(record, next, name));
  const properties = propertiesOf(next);
  // A version that is older than its rule has no state until its first transfer has ended.
  const mayBeReplicated = (record.replication ?? record.copies ?? bucket.settings?.replication) !== undefined;
  if (!mayBeReplicated || names.length === 0) return properties;
  if (change.changedAt === undefined) return localChange(change, properties, names);
  const latest = latestOf(change, properties, names, change.changedAt);
  if (!names.some((name) => differs(record, latest, name))) return latest;
  if (record.replication !== 'REPLICA') return { ...latest, ...statesOfOriginal(change) };
  return record.copies === undefined
    ? latest
    : { ...latest, copies: withChanged(record, Object.keys(record.copies)) };
}

/**
 * Gives a new time to changes that were made while the clock was ahead. Other sites would refuse them and all
 * later ones. They lose against a change that another site has just made, but not against an old one.
 */
export function withoutFutureChanges(
  record: ObjectRecord,
  { nowMs, changedAt }: Pick<LaterChange, 'nowMs' | 'changedAt'>,
): ObjectRecord {
  const names = REVISED.filter((name) => isFutureStamp(isoTimeMs(record.revised?.[name] ?? ''), nowMs));
  if (names.length === 0) return record;
  const time = new Date(changedAt === undefined ? nowMs : nowMs - STAMP_AHEAD_MS_MAX).toISOString();
  const revised = { ...record.revised };
  for (const name of names) revised[name] = time;
  return { ...record, revised };
}

function localChange(
  change: LaterChange,
  properties: ObjectProperties,
  names: readonly RevisedProperty[],
): ObjectProperties {
  const { record, nowMs } = change;
  const revised = { ...record.revised };
  for (const name of names) revised[name] = timeAfter(revised[name], nowMs);
  if (record.replication !== 'REPLICA') return { ...properties, revised, ...statesOfOriginal(change) };
  // The timestamp is needed even without a destination, because the source may send an older change again.
  return { ...properties, revised, copies: copiesOfChangedReplica(change) };
}

function copiesOfChangedReplica(change: LaterChange): Record<string, CopyRecord> {
  const arns = destinationsOfReplica(change);
  const copies = withChanged(change.record, arns);
  for (const [arn, copy] of Object.entries(copies)) {
    const hasIt = copy.state === 'COMPLETED' || copy.state === 'CHANGED';
    if (hasIt && !arns.includes(arn)) copies[arn] = { ...copy, ...REPLICA_CHANGE };
  }
  return { ...copies, [OTHER_DESTINATIONS]: REPLICA_CHANGE };
}

/** Delivered copies are marked even if no rule applies now, because one may be enabled again. */
function statesOfOriginal({
  bucket,
  key,
  record,
  next,
}: LaterChange): Pick<ObjectRecord, 'copies' | 'replication'> {
  const arns = replicationRules(bucket, key, next).map(({ Destination }) => Destination.Bucket);
  const copies = withChanged(record, [...arns, ...Object.keys(record.copies ?? {})]);
  // A record of an earlier release does not name its only destination, so there is no entry to mark.
  if (Object.keys(copies).length === 0)
    return record.replication === 'COMPLETED' ? { replication: 'PENDING' } : {};
  const isPending = record.replication !== undefined && arns.some((arn) => copies[arn]?.state === 'CHANGED');
  return { copies, ...(isPending && { replication: 'PENDING' }) };
}

/** Includes those of disabled rules. */
function destinationsOfReplica({ bucket, key, next }: LaterChange): readonly string[] {
  const { size, tags } = next;
  const disabled = (bucket.settings?.replication?.Rules ?? []).filter(
    (rule) => rule.Status !== 'Enabled' && ruleMatches(rule, { key, size, ...(tags && { tags }) }),
  );
  const rules = [...replicationRules(bucket, key, next), ...disabled];
  return rules.filter(takesReplicas).map(({ Destination }) => Destination.Bucket);
}

/** Marks the copies at the destinations that already have the version as changed. */
function withChanged(record: ObjectRecord, arns: readonly string[]): Record<string, CopyRecord> {
  const copies = { ...record.copies };
  for (const arn of arns) {
    const copy = copies[arn];
    const hasIt =
      copy === undefined
        ? record.replication !== 'PENDING' && record.replication !== undefined
        : copy.state === 'COMPLETED';
    if (hasIt) copies[arn] = { ...copy, state: 'CHANGED' };
  }
  return copies;
}

function latestOf(
  { record, nowMs }: LaterChange,
  properties: ObjectProperties,
  names: readonly RevisedProperty[],
  changedAt: string,
): ObjectProperties {
  const kept: Partial<Record<RevisedProperty, unknown>> = {};
  const revised = { ...record.revised };
  for (const name of names) {
    const known = revised[name] ?? '';
    const isLater = changedAt === known ? textOf(properties, name) > textOf(record, name) : changedAt > known;
    if (isLater) revised[name] = changedAt;
    else if (name !== 'retention' || !isBinding(properties, record, nowMs)) kept[name] = record[name];
  }
  // Removes the properties that are undefined.
  return propertiesOf({ ...properties, ...kept, revised } as ObjectProperties);
}

/** Whether the other site can never accept the retention that is stored here in place of its own. */
function isBinding(sent: ObjectProperties, stored: ObjectProperties, nowMs: number): boolean {
  const isInForce = sent.retention?.mode === 'COMPLIANCE' && isoTimeMs(sent.retention.until) > nowMs;
  return isInForce && coversRetention(sent, stored.retention);
}

function differs(one: ObjectProperties, other: ObjectProperties, name: RevisedProperty): boolean {
  return textOf(one, name) !== textOf(other, name);
}

function textOf(properties: ObjectProperties, name: RevisedProperty): string {
  return JSON.stringify(properties[name] ?? null);
}

/** Returns a time later than the previous change, even if the clock is behind. */
function timeAfter(known: string | undefined, nowMs: number): string {
  return new Date(Math.max(nowMs, known === undefined ? 0 : isoTimeMs(known) + 1)).toISOString();
}
