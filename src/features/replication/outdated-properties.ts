// Decides which of a version's tags, ACL, retention and legal hold a destination needs, and which values and
// times it gets. send-changes.ts sends them.

import type { RevisedProperty } from '../../contracts/records.ts';
import { hasDisabledAcl, hasUnsentChange, takesReplicas } from '../../objects/copy-state.ts';
import { cameFrom } from './destination.ts';
import { isRecordedAsComplete, type AddressedVersion, type CopyParts } from './version-to-copy.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

type Version = AddressedVersion['record'];

export interface OutdatedProperties {
  readonly names: readonly RevisedProperty[];
  /** They are sent only in case the destination has lost them. */
  readonly isVerification: boolean;
}

/** For a destination that has the bytes. The origin of a refill also gets what a verification sends. */
export function outdatedProperties(
  parts: Pick<CopyParts, 'clock'>,
  version: AddressedVersion,
  mayBeOrigin: boolean,
): OutdatedProperties {
  const { bucket, record, pendingWork, copy, isRefill, destination } = version;
  const isUntouchedOrigin = mayBeOrigin && pendingWork === undefined && copy === undefined;
  const isVerification = isRecordedAsComplete(version) || isUntouchedOrigin;
  const isRefillOfOrigin = isRefill === true && cameFrom(record, destination) !== 'no';
  const verified = isVerification || isRefillOfOrigin ? verifiedProperties(parts, version) : [];
  const changed = isVerification
    ? []
    : [...changedProperties(version, mayBeOrigin), ...ignoredLocks(parts, version)];
  const names = [...new Set([...changed, ...verified])];
  // The settings of this bucket must not change the ACL of the original.
  const omitsAcl = (mayBeOrigin || isRefillOfOrigin) && hasDisabledAcl(bucket, record);
  return { names: omitsAcl ? names.filter((name) => name !== 'acl') : names, isVerification };
}

function changedProperties(version: AddressedVersion, mayBeOrigin: boolean): readonly RevisedProperty[] {
  const { bucket, record, rule, pendingWork, copy } = version;
  if (!mayBeOrigin)
    return pendingWork === 'changes' && !hasDisabledAcl(bucket, record)
      ? revisedProperties(record)
      : unsentProperties(record);
  const isUnfinished = copy?.state === 'FAILED' || copy?.state === 'PENDING';
  const isChanged = pendingWork === 'changes' || hasUnsentChange(record, rule);
  return isUnfinished || (isChanged && takesReplicas(rule)) ? revisedProperties(record) : [];
}

/**
 * A destination that was restored from a backup may lack later changes. Another Predastore recognizes an
 * outdated one by its time. Of the locks, only those in force are sent again.
 */
function verifiedProperties(
  parts: Pick<CopyParts, 'clock'>,
  { record, destination, rule, isRefill }: AddressedVersion,
): readonly RevisedProperty[] {
  const sendsChanges = record.replication !== 'REPLICA' || isRefill === true || takesReplicas(rule);
  if (!sendsChanges || destination.store !== 'predastore') return [];
  const locks = locksInForce(parts, record);
  // What came with the bytes may be a change that the restored origin has lost.
  const withBytes = isRefill === true && record.deleteMarker !== true ? ['tags', ...locks] : [];
  const wanted = [...unsentProperties(record), ...withBytes];
  return (['tags', 'acl', ...locks] as const).filter((name) => wanted.includes(name));
}

export function locksInForce(parts: Pick<CopyParts, 'clock'>, record: Version): readonly RevisedProperty[] {
  const locks: RevisedProperty[] = [];
  if (record.legalHold === 'ON') locks.push('legalHold');
  if (record.retention !== undefined && !hasExpired(parts, record)) locks.push('retention');
  return locks;
}

/**
 * Object Lock needs versioning, so a store without it has ignored the locks that came with the bytes. They
 * are sent in requests of their own, which it has to answer.
 */
export function ignoredLocks(
  parts: Pick<CopyParts, 'clock'>,
  { destination, record, copy }: AddressedVersion,
  copyId = copy?.version,
): readonly RevisedProperty[] {
  const hasNoVersions =
    destination.store === 'other' && (destination.isUnversioned === true || copyId === '');
  return hasNoVersions ? locksInForce(parts, record) : [];
}

function revisedProperties({ revised = {} }: Version): readonly RevisedProperty[] {
  return Object.keys(revised) as RevisedProperty[];
}

/** For a destination that has just got the bytes. An ACL is never sent with them. */
export function unsentProperties(record: Version): readonly RevisedProperty[] {
  const revised = revisedProperties(record);
  return record.acl === undefined || revised.includes('acl') ? revised : [...revised, 'acl'];
}

/**
 * A disabled ACL is sent as a private one. It is dated just after the stored ACL, so it replaces that, and no
 * later change at the destination. The margin is 2 ms, so that it also does so when it is verified.
 *
 * A verification dates tags and ACL just before their change. Release 0.2.0 gave a client's change of a
 * replica no time of its own, and that change must win the tie. An origin dates its changes, so in a refill
 * the tags that came with the bytes may win it.
 */
export function propertiesToSend(version: AddressedVersion, isVerification: boolean): Version {
  const { bucket, record, destination, isRefill } = version;
  const revised = { ...record.revised };
  const winsTie = isRefill === true && cameFrom(record, destination) === 'yes' && revised.tags === undefined;
  const backdated = winsTie ? (['acl'] as const) : (['tags', 'acl'] as const);
  for (const name of isVerification ? backdated : [])
    revised[name] = shifted(revised[name] ?? record.modified, -1);
  if (!hasDisabledAcl(bucket, record)) return { ...record, revised };
  const { acl: _disabled, ...others } = record;
  return { ...others, revised: { ...revised, acl: shifted(record.revised?.acl ?? record.modified, 2) } };
}

function shifted(time: string, byMs: number): string {
  return new Date(isoTimeMs(time) + byMs).toISOString();
}

export function hasExpired({ clock }: Pick<CopyParts, 'clock'>, { retention }: Version): boolean {
  return retention !== undefined && isoTimeMs(retention.until) <= clock.nowMs();
}
