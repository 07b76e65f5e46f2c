// Tags, lists and locks that are changed after a version was made, where it lies at several sites.
//
//   1. Each of them has the time of its last change; at every site the latest one wins, and of two at the same time the same one.
//   2. A client's change is owed to every destination that has the version. One that came from another site is not: it would never rest.

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type {
  BucketRecord,
  CopyRecord,
  ObjectProperties,
  ObjectRecord,
  RevisedProperty,
} from '../contracts/records.ts';
import { propertiesOf } from './object-properties.ts';
import { replicationRules } from './replication-rules.ts';

const REVISED: readonly RevisedProperty[] = ['tags', 'acl', 'retention', 'legalHold'];

export interface LaterChange {
  readonly bucket: BucketRecord;
  readonly key: string;
  readonly record: ObjectRecord;
  /** What it is to become. */
  readonly next: ObjectRecord;
  readonly nowMs: number;
  /** When it was made at another site; undefined: a client makes it here. */
  readonly changedAt: string | undefined;
}

/** The properties of a version after a change. */
export function afterChange(change: LaterChange): ObjectProperties {
  const { record, next } = change;
  const names = REVISED.filter((name) => textOf(record, name) !== textOf(next, name));
  const properties = propertiesOf(next);
  if (record.replication === undefined || names.length === 0) return properties;
  return change.changedAt === undefined
    ? owedChange(change, properties, names)
    : latestOf(change, properties, names, change.changedAt);
}

function owedChange(
  { bucket, key, record, next, nowMs }: LaterChange,
  properties: ObjectProperties,
  names: readonly RevisedProperty[],
): ObjectProperties {
  const isReplica = record.replication === 'REPLICA';
  const rules = replicationRules(bucket, key, next).filter((rule) => !isReplica || takesReplicas(rule));
  // Nobody hears of it: what comes from the other site wins, whenever that was.
  if (isReplica && rules.length === 0) return properties;
  const revised = { ...record.revised };
  for (const name of names) revised[name] = timeAfter(revised[name], nowMs);
  const copies: Record<string, CopyRecord> = { ...record.copies };
  for (const { Destination } of rules) {
    const copy = copies[Destination.Bucket];
    const hasIt =
      copy === undefined
        ? record.replication !== 'PENDING'
        : copy.state === 'COMPLETED' || copy.state === 'CHANGED';
    if (hasIt) copies[Destination.Bucket] = { ...copy, state: 'CHANGED' };
  }
  const isOwed = Object.values(copies).some(({ state }) => state === 'CHANGED');
  return {
    ...properties,
    revised,
    ...(isOwed && { copies, ...(!isReplica && { replication: 'PENDING' }) }),
  };
}

function takesReplicas({ SourceSelectionCriteria: criteria }: ReplicationRule): boolean {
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
  // What was absent is absent again.
  return propertiesOf({ ...properties, ...kept, revised } as ObjectProperties);
}

function textOf(properties: ObjectProperties, name: RevisedProperty): string {
  return JSON.stringify(properties[name] ?? null);
}

/** Later than the change that it follows, whatever the clock says. */
function timeAfter(known: string | undefined, nowMs: number): string {
  return new Date(Math.max(nowMs, known === undefined ? 0 : Date.parse(known) + 1)).toISOString();
}
