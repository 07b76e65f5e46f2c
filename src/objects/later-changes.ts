// Replicates changes of the tags, ACL and lock of a version that is stored at several sites.
//
//   1. Each property has the time of its last change, and the latest change wins. Every site breaks a tie in
//      the same way.
//   2. A client's change is sent to every destination that has the version. A change from another site is
//      not forwarded, because it would circulate forever.

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type {
  BucketRecord,
  CopyRecord,
  ObjectProperties,
  ObjectRecord,
  RevisedProperty,
} from '../contracts/records.ts';
import { ruleMatches } from './expiry.ts';
import { propertiesOf } from './object-properties.ts';
import { replicationRules } from './replication-rules.ts';
import { isFutureStamp, STAMP_AHEAD_MS_MAX } from '../base/core/time-stamps.ts';

const REVISED: readonly RevisedProperty[] = ['tags', 'acl', 'retention', 'legalHold'];

export interface LaterChange {
  readonly bucket: BucketRecord;
  readonly key: string;
  readonly record: ObjectRecord;
  /** The record after the change. */
  readonly next: ObjectRecord;
  readonly nowMs: number;
  /** When another site made the change. Undefined if a client makes it at this site. */
  readonly changedAt: string | undefined;
}

export function afterChange(change: LaterChange): ObjectProperties {
  const { bucket, record, next } = change;
  const names = REVISED.filter((name) => textOf(record, name) !== textOf(next, name));
  const properties = propertiesOf(next);
  // A version that is older than its rule has no state until its first transfer has ended.
  const mayBeReplicated = (record.replication ?? record.copies ?? bucket.settings?.replication) !== undefined;
  if (!mayBeReplicated || names.length === 0) return properties;
  return change.changedAt === undefined
    ? localChange(change, properties, names)
    : latestOf(change, properties, names, change.changedAt);
}

/**
 * Gives a new time to changes that were made while the clock was ahead. Other sites would refuse them and all
 * later ones. They lose against a change that another site has just made, but not against an old one.
 */
export function withoutFutureChanges(
  record: ObjectRecord,
  { nowMs, changedAt }: Pick<LaterChange, 'nowMs' | 'changedAt'>,
): ObjectRecord {
  const names = REVISED.filter((name) => isFutureStamp(Date.parse(record.revised?.[name] ?? ''), nowMs));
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
  const arns = destinationsOfReplica(change);
  // The timestamp is needed even without a destination, because the source may send an older change again.
  return { ...properties, revised, ...(arns.length > 0 && { copies: withChanged(record, arns) }) };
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

export function takesReplicas({ SourceSelectionCriteria: criteria }: ReplicationRule): boolean {
  return criteria?.ReplicaModifications?.Status === 'Enabled';
}

function latestOf(
  { record }: LaterChange,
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
    else kept[name] = record[name];
  }
  // Removes the properties that are undefined.
  return propertiesOf({ ...properties, ...kept, revised } as ObjectProperties);
}

function textOf(properties: ObjectProperties, name: RevisedProperty): string {
  return JSON.stringify(properties[name] ?? null);
}

/** Returns a time later than the previous change, even if the clock is behind. */
function timeAfter(known: string | undefined, nowMs: number): string {
  return new Date(Math.max(nowMs, known === undefined ? 0 : Date.parse(known) + 1)).toISOString();
}
