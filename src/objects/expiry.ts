// Computes when the lifecycle rules of a bucket expire an object, a version or an upload. The functions are
// pure: they take rules and times, and return times and rule ids.
//
// If several rules apply, the earliest expiry wins. A delete marker has neither size nor tags, so a rule that
// filters on either does not match it.
//
// Sources: AWS, "Lifecycle configuration elements" and "Expiring objects"
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html,
// lifecycle-expire-general-considerations.html).

import type { BucketRecord, ObjectRecord } from '../contracts/records.ts';
import type { LifecycleConditions, LifecycleRule, Tag } from '../contracts/bucket-settings.ts';
import { DAY_MS } from '../base/platform/clock.ts';
import type { Deadline } from '../base/platform/trusted-time.ts';
import { isoTimeMs } from '../base/core/time-text.ts';

/** Defines the length of a day for lifecycle rules. */
export interface Calendar {
  readonly dayMs: number;
  /** Whether due times are rounded up to midnight UTC, as at AWS. */
  readonly roundsToMidnight: boolean;
}

export const AWS_CALENDAR: Calendar = { dayMs: DAY_MS, roundsToMidnight: true };

/** `debugDayMs` is the setting that shortens a day. */
export function calendarOf({ debugDayMs }: { readonly debugDayMs?: number }): Calendar {
  return debugDayMs === undefined ? AWS_CALENDAR : { dayMs: debugDayMs, roundsToMidnight: false };
}

/** The fields that a rule's filter examines. A delete marker lacks the optional ones. */
export interface Candidate {
  readonly key: string;
  readonly size?: number;
  readonly tags?: Readonly<Record<string, string>>;
}

/** An expiry time and the rule that sets it. */
export interface Due extends Deadline {
  readonly ruleId: string;
}

/** A version that is not current any more. */
export interface Noncurrent extends Candidate {
  /** When its successor was written: milliseconds since 1970. */
  readonly sinceMs: number;
  /** Noncurrent versions of the key that are newer than this one. */
  readonly newer: number;
}

export const ABANDONED_UPLOAD_DAYS = 7;

/**
 * MinIO removes abandoned uploads without a rule, so a bucket that replaces one of MinIO has this default. It
 * is no part of the bucket's configuration, which programs replace, or set only if there is none.
 */
export const DEFAULT_ABORT: LifecycleRule = {
  ID: 'predastore-abandoned-uploads',
  Status: 'Enabled',
  AbortIncompleteMultipartUpload: { DaysAfterInitiation: ABANDONED_UPLOAD_DAYS },
};

/** The configured rules of a bucket, and the default if it has that. */
export function rulesOf({ settings }: BucketRecord): readonly LifecycleRule[] {
  const rules = settings?.lifecycle?.Rules ?? [];
  return settings?.abortsUploads === true ? [...rules, DEFAULT_ABORT] : rules;
}

/** UTC day, counted from 1970. */
export function utcDay(timeMs: number): number {
  return Math.floor(timeMs / DAY_MS);
}

/** When the current version of a key expires; not for a delete marker. */
export function currentExpiry(
  rules: readonly LifecycleRule[],
  object: Candidate & { readonly modifiedMs: number },
  calendar: Calendar,
): Due | undefined {
  return earliest(rules, object, ({ Expiration: expiration }) =>
    currentDeadline(expiration, object.modifiedMs, calendar),
  );
}

/** When a delete marker without older versions is removed. */
export function loneMarkerExpiry(
  rules: readonly LifecycleRule[],
  marker: { readonly key: string; readonly modifiedMs: number },
  calendar: Calendar,
): Due | undefined {
  return earliest(rules, { key: marker.key }, ({ Expiration: expiration }) =>
    expiration?.ExpiredObjectDeleteMarker === true
      ? { atMs: marker.modifiedMs, sinceMs: marker.modifiedMs }
      : currentDeadline(expiration, marker.modifiedMs, calendar),
  );
}

/** When a noncurrent version, or a noncurrent delete marker, expires. */
export function noncurrentExpiry(
  rules: readonly LifecycleRule[],
  version: Noncurrent,
  calendar: Calendar,
): Due | undefined {
  return earliest(rules, version, ({ NoncurrentVersionExpiration: action }) =>
    noncurrentDeadline(action, version, calendar),
  );
}

/** When the expiration or transition of a noncurrent version is due. */
export function noncurrentDeadline(
  action: LifecycleRule['NoncurrentVersionExpiration'],
  version: Noncurrent,
  calendar: Calendar,
): Deadline | undefined {
  if (action === undefined || version.newer < (action.NewerNoncurrentVersions ?? 0)) return undefined;
  const [{ NoncurrentDays: days }, { sinceMs }] = [action, version];
  return days === undefined ? { atMs: sinceMs, sinceMs } : afterDays(sinceMs, days, calendar);
}

/** When an upload that is neither completed nor aborted is aborted. */
export function uploadExpiry(
  rules: readonly LifecycleRule[],
  upload: { readonly key: string; readonly initiatedMs: number },
  calendar: Calendar,
): Due | undefined {
  // A configured rule for this upload replaces the default, even if it is disabled.
  const own = rules.filter(
    (rule) => rule !== DEFAULT_ABORT && expiresUploads(rule) && ruleMatches(rule, upload),
  );
  return earliest(
    own.length > 0 ? own : rules,
    { key: upload.key },
    ({ AbortIncompleteMultipartUpload: abort }) => {
      const days = abort?.DaysAfterInitiation;
      return days === undefined ? undefined : afterDays(upload.initiatedMs, days, calendar);
    },
  );
}

/**
 * The smallest set of prefixes that covers every key these rules may affect, without overlap, in byte order.
 */
export function coveredPrefixes(
  rules: readonly LifecycleRule[],
  acts: (rule: LifecycleRule) => boolean,
): string[] {
  const prefixes = rules.filter((rule) => isEnabled(rule) && acts(rule)).map((rule) => prefixOf(rule));
  const ordered = [...new Set(prefixes)].sort((a, b) => Buffer.from(a).compare(Buffer.from(b)));
  return ordered.filter((prefix) => !ordered.some((other) => other !== prefix && prefix.startsWith(other)));
}

export function expiresVersions({ Expiration, NoncurrentVersionExpiration }: LifecycleRule): boolean {
  return Expiration !== undefined || NoncurrentVersionExpiration !== undefined;
}

export function expiresUploads({ AbortIncompleteMultipartUpload: abort }: LifecycleRule): boolean {
  return abort !== undefined;
}

export function isEnabled({ Status: status }: LifecycleRule): boolean {
  return status === 'Enabled';
}

function earliest(
  rules: readonly LifecycleRule[],
  candidate: Candidate,
  timeOf: (rule: LifecycleRule) => Deadline | undefined,
): Due | undefined {
  let first: Due | undefined;
  for (const rule of rules) {
    if (!isEnabled(rule) || !ruleMatches(rule, candidate)) continue;
    const deadline = timeOf(rule);
    if (deadline !== undefined && deadline.atMs < (first?.atMs ?? Infinity))
      first = { ruleId: rule.ID, ...deadline };
  }
  return first;
}

/** When the expiration or transition of a current version is due. */
export function currentDeadline(
  action: LifecycleRule['Expiration'],
  modifiedMs: number,
  calendar: Calendar,
): Deadline | undefined {
  if (action?.Date !== undefined) {
    const atMs = ruleDateMs(action.Date);
    return atMs === undefined ? undefined : { atMs };
  }
  return action?.Days === undefined ? undefined : afterDays(modifiedMs, action.Days, calendar);
}

/**
 * The date of an action, if it is a midnight UTC in ISO 8601. Releases up to 0.9.0 stored other dates too,
 * such as `7`. Their meaning is unknown, so their actions are never due.
 */
export function ruleDateMs(text: string): number | undefined {
  const timeMs = isoTimeMs(text);
  return timeMs % DAY_MS === 0 ? timeMs : undefined;
}

/**
 * The first midnight after `days` days. An exact midnight rounds to the next one, so nothing expires early.
 */
function afterDays(sinceMs: number, days: number, { dayMs, roundsToMidnight }: Calendar): Deadline {
  const atMs = sinceMs + days * dayMs;
  return { atMs: roundsToMidnight ? (utcDay(atMs) + 1) * DAY_MS : atMs, sinceMs };
}

/** The key prefix that the filter of a rule requires. */
export function prefixOf({
  Prefix: prefix,
  Filter: filter,
}: Pick<LifecycleRule, 'Prefix' | 'Filter'>): string {
  return prefix ?? filter?.And?.Prefix ?? filter?.Prefix ?? '';
}

/** Whether a rule's filter matches an object. Replication rules use the same filters. */
export function ruleMatches(rule: Pick<LifecycleRule, 'Prefix' | 'Filter'>, candidate: Candidate): boolean {
  if (!candidate.key.startsWith(prefixOf(rule))) return false;
  const { And: all, ...alone } = rule.Filter ?? {};
  return hasTags(candidate, tagsOf(rule)) && hasSize(candidate, all ?? alone);
}

export function tagsOf({ Filter: filter }: Pick<LifecycleRule, 'Filter'>): readonly Tag[] {
  return filter?.And?.Tags ?? (filter?.Tag === undefined ? [] : [filter.Tag]);
}

function hasTags({ tags }: Candidate, wanted: readonly Tag[]): boolean {
  return wanted.every(
    ({ Key, Value }) => tags !== undefined && Object.hasOwn(tags, Key) && tags[Key] === Value,
  );
}

function hasSize(
  { size }: Candidate,
  { ObjectSizeGreaterThan: above, ObjectSizeLessThan: below }: LifecycleConditions,
): boolean {
  if (above === undefined && below === undefined) return true;
  return size !== undefined && size > (above ?? -1) && size < (below ?? Infinity);
}

/** The time from which lifecycle rules count the age of a version, and that of the version it replaced. */
export function ageStartMs({
  modified,
  arrived = modified,
}: Pick<ObjectRecord, 'modified' | 'arrived'>): number {
  return Math.max(isoTimeMs(modified), isoTimeMs(arrived));
}
