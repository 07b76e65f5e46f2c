// Object Lock rules: whether a version may be deleted, how its retention may change, and which default
// retention a bucket gives to new versions.
//
// A caller that acts on a result makes its commit conditional on the record that it passed in. Retention
// expires by the trusted time (platform/trusted-time.ts).
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html.

import type { ObjectLockSettings } from '../contracts/bucket-settings.ts';
import type { ObjectRecord, RetentionRecord } from '../contracts/records.ts';
import { DAY_MS } from '../base/platform/clock.ts';
import type { TrustedTime } from '../base/platform/trusted-time.ts';
import { ageStartMs } from './expiry.ts';
import { isoTimeMs } from '../base/core/time-text.ts';

type Lock = Pick<ObjectRecord, 'retention' | 'legalHold' | 'modified' | 'arrived'>;

/** As AWS counts them. */
const YEAR_MS = 365 * DAY_MS;

/**
 * `free`: the version may be deleted. `governed`: only by callers that may bypass a retention of mode
 * GOVERNANCE. `locked`: it cannot be deleted. Delete markers are always free; nothing locks them.
 */
export type LockVerdict = 'free' | 'governed' | 'locked';

export function lockVerdict(version: Lock, time: TrustedTime): LockVerdict {
  const { retention, legalHold } = version;
  if (legalHold === 'ON') return 'locked';
  if (retention === undefined || isOver(version, retention, time)) return 'free';
  return retention.mode === 'COMPLIANCE' ? 'locked' : 'governed';
}

/**
 * Whether `next` may replace the current retention; undefined removes it. Any permitted caller may extend a
 * retention in the same mode. Other changes need the GOVERNANCE bypass and are impossible under COMPLIANCE.
 * Legal holds are irrelevant here.
 */
export function mayRetain(
  version: Lock,
  next: RetentionRecord | undefined,
  { time, bypass }: { readonly time: TrustedTime; readonly bypass: boolean },
): boolean {
  const { retention: present } = version;
  if (present === undefined || isOver(version, present, time)) return true;
  if (present.mode === 'GOVERNANCE' && bypass) return true;
  return next?.mode === present.mode && isoTimeMs(next.until) >= isoTimeMs(present.until);
}

/** Whether the present retention protects at least as strictly and as long as `other` (undefined: none). */
export function coversRetention(
  { retention: present }: Pick<Lock, 'retention'>,
  other: RetentionRecord | undefined,
): boolean {
  if (present === undefined || other === undefined) return other === undefined;
  const isAsStrict = present.mode === 'COMPLIANCE' || other.mode === 'GOVERNANCE';
  return isAsStrict && isoTimeMs(present.until) >= isoTimeMs(other.until);
}

/** The retention that a bucket gives a version without one of its own, counted from its creation. */
export function defaultRetention(
  settings: ObjectLockSettings | undefined,
  createdMs: number,
): RetentionRecord | undefined {
  const rule = settings?.Rule?.DefaultRetention;
  if (rule === undefined) return undefined;
  const periodMs = (rule.Days ?? 0) * DAY_MS + (rule.Years ?? 0) * YEAR_MS;
  return { mode: rule.Mode, until: new Date(createdMs + periodMs).toISOString() };
}

/** A default retention ends whole days after the arrival, to the millisecond. Any other end is a date. */
function isOver(version: Lock, { until }: RetentionRecord, time: TrustedTime): boolean {
  const [atMs, sinceMs] = [isoTimeMs(until), ageStartMs(version)];
  return time.hasPassed({ atMs, sinceMs, isDate: (atMs - sinceMs) % DAY_MS !== 0 });
}
