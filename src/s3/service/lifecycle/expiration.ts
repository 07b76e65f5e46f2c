// Computes the lifecycle fields of replies: when an object expires, and when an upload will be aborted.
//
// The dates always use 24-hour days, as on AWS, even if a debug setting makes rules act sooner. A client
// therefore sees the date that the rule specifies.

import type { BucketRecord, ObjectRecord, UploadRecord } from '../../../contracts/records.ts';
import { ageStartMs, AWS_CALENDAR, currentExpiry, rulesOf, uploadExpiry } from '../../../objects/expiry.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';

/** Of the current version of a key. */
export function expirationFieldOf(
  bucket: BucketRecord,
  key: string,
  record: Pick<ObjectRecord, 'size' | 'tags' | 'modified' | 'arrived' | 'deleteMarker'>,
): { readonly Expiration?: string } {
  const rules = bucket.settings?.lifecycle?.Rules;
  if (rules === undefined) return {};
  const object = { key, size: record.size, tags: record.tags ?? {}, modifiedMs: ageStartMs(record) };
  const due = currentExpiry(rules, object, AWS_CALENDAR);
  if (due === undefined) return {};
  const date = new Date(due.atMs).toUTCString();
  return { Expiration: `expiry-date="${date}", rule-id="${encodeURIComponent(due.ruleId)}"` };
}

export function abortFieldsOf(
  bucket: BucketRecord,
  { key, initiated }: Pick<UploadRecord, 'key' | 'initiated'>,
): { readonly AbortDate?: string; readonly AbortRuleId?: string } {
  const due = uploadExpiry(rulesOf(bucket), { key, initiatedMs: isoTimeMs(initiated) }, AWS_CALENDAR);
  if (due === undefined) return {};
  return { AbortDate: new Date(due.atMs).toISOString(), AbortRuleId: due.ruleId };
}
