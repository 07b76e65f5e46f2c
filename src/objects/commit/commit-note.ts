// Adds the caller to the note of a commit, if an event may need it.

import type { BucketRecord } from '../../contracts/records.ts';
import type { EventCaller } from '../../contracts/event-caller.ts';
import type { EventNote } from '../../metadata/records/event-note.ts';
import type { ObjectContext } from '../object-context.ts';

export interface Requested {
  readonly bucket: BucketRecord;
  /** The caller that requested the change. Absent if the change causes no event. */
  readonly caller?: EventCaller | undefined;
}

/**
 * The caller is stored only for a bucket with notifications. The view decides, because a small PUT reads its
 * bucket before its barrier.
 */
export function withCaller(
  { metadata }: ObjectContext,
  { bucket, caller }: Requested,
  note: EventNote | undefined,
): EventNote | undefined {
  if (caller === undefined) return note;
  const isNotified = metadata.viewedBucket(bucket.name)?.record.settings?.notification !== undefined;
  return isNotified ? { caller, ...note } : note;
}
