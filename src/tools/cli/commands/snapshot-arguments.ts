// Parses the scopes and names that the snapshot commands take, and limits their periods.

import type { RequestOf } from '../../../contracts/operations.ts';
import {
  NAMED_BUCKETS_MAX,
  PERIOD_SECONDS_MAX,
  SNAPSHOT_NAME,
} from '../../../contracts/snapshot-schedules.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { parseBucket } from '../store/location.ts';

export function scopeIn({
  bucket: names,
  all = false,
}: Input<typeof SNAPSHOT>['flags']): Pick<RequestOf<'CreateSnapshot'>, 'Buckets' | 'AllBuckets'> {
  if (all === (names !== undefined))
    throw misuse('give either --bucket NAME, once for each bucket, or --all');
  if (names === undefined) return { AllBuckets: true };
  if (names.length > NAMED_BUCKETS_MAX)
    throw misuse(`name at most ${NAMED_BUCKETS_MAX} buckets, or use --all`);
  return { Buckets: names.map(parseBucket) };
}

export function nameIn(text: string): string {
  if (new RegExp(`^${SNAPSHOT_NAME}$`).test(text)) return text;
  throw misuse(
    `a name starts with a letter and has at most 63 letters, digits, ".", "_" and "-", not "${text}"`,
  );
}

/** The shortest and the longest period of a lock or a schedule, in seconds. */
export const PERIODS = { min: 1, max: PERIOD_SECONDS_MAX };
