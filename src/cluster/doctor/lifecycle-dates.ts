// Reports the lifecycle rules that an earlier release stored with a date that the store no longer acts on.

import type { LifecycleRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { isEnabled, ruleDateMs } from '../../objects/expiry.ts';
import { examplesOf, found, type Check } from './check.ts';

export function checkLifecycleDates(buckets: readonly BucketRecord[]): readonly Check[] {
  const names = buckets
    .filter(({ settings }) => settings?.lifecycle?.Rules.some(hasInvalidDate) === true)
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const detail = `A lifecycle rule has an invalid date in ${examplesOf(names)}.`;
  return [found('lifecycle-date-invalid', detail, 'Write each date like 2030-01-31T00:00:00Z.')];
}

function hasInvalidDate(rule: LifecycleRule): boolean {
  const dates = [rule.Expiration, ...(rule.Transitions ?? [])].flatMap((action) => action?.Date ?? []);
  return isEnabled(rule) && dates.some((date) => ruleDateMs(date) === undefined);
}
