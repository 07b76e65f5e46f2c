// Parses the scopes, names and periods that the snapshot commands take.

import type { RequestOf } from '../../../contracts/operations.ts';
import {
  LOCK_DAYS_MAX,
  NAMED_BUCKETS_MAX,
  PERIOD_SECONDS_MAX,
  SNAPSHOT_NAME,
} from '../../../contracts/snapshot-schedules.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { parseBucket } from '../store/location.ts';
import { periodSeconds } from '../durations.ts';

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

export function secondsIn(what: string, text: string): number {
  const seconds = periodSeconds(text);
  if (seconds > 0 && seconds <= PERIOD_SECONDS_MAX) return seconds;
  throw misuse(`${what} takes a period such as 15m, 12h or 30d, at most ${LOCK_DAYS_MAX}d, not "${text}"`);
}
