// Reads earlier records of buckets from the metadata stream, and how far back they reach.
//
// The view has only the current records, but an event depends on the notification configuration at the time
// of its commit. The two differ when the publisher resumes behind a change of that configuration.

import type { LastMessage, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { isPredastoreError, PredastoreError, undefinedOn } from '../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { decodeBucket, decodeTruncation } from '../../metadata/records/record-codec.ts';
import { ANY_BUCKET, bucketSubject, TRUNCATION_SUBJECT } from '../../metadata/subjects.ts';
import { isNotified, NotifiedBuckets } from './event-targets.ts';
import type { EventPosition } from '../../cluster/election/leader-lease.ts';

type Stream = Pick<StreamClient, 'next'>;

/** Whether a bucket had a target at any time after `sequence`, however briefly. */
export async function wasNotifiedAfter(stream: Stream, sequence: number): Promise<boolean> {
  for await (const message of messagesAfter(stream, ANY_BUCKET, sequence)) {
    if (isNotified(recordIn(message)?.settings)) return true;
  }
  return false;
}

/**
 * The notified buckets as of a checkpoint. If truncation has removed a bucket's record of that time, its next
 * record takes the place, unless the checkpoint says that no bucket was notified. A bucket without a later
 * record in the stream always counts with its current one, because truncation may have passed the checkpoint.
 */
export async function notifiedAt(
  stream: Stream,
  { active, sequence }: EventPosition,
  current: readonly BucketRecord[],
): Promise<NotifiedBuckets> {
  const changed = new Map<string, BucketRecord>();
  for await (const message of messagesAfter(stream, ANY_BUCKET, sequence)) {
    const record = recordIn(message);
    if (record !== undefined && !changed.has(record.name)) changed.set(record.name, record);
  }
  const notified = new NotifiedBuckets([...current, ...changed.values()]);
  for (const name of changed.keys()) {
    if (!active) {
      notified.changed(name, undefined);
      continue;
    }
    for await (const message of messagesAfter(stream, bucketSubject(name), 0)) {
      if (message.sequence > sequence) break;
      notified.changed(name, recordIn(message));
    }
  }
  return notified;
}

/**
 * Up to where commits are gone from a stream that has no message up to `emptyTo`. Beyond the note of the last
 * truncation, only messages without events were purged.
 */
export async function truncatedTo(stream: Pick<StreamClient, 'last'>, emptyTo: number): Promise<number> {
  const outcome = await stream.last(TRUNCATION_SUBJECT, METADATA_REQUEST_TIMEOUT_MS);
  if (outcome.kind === 'unanswered')
    throw new PredastoreError('metadata-unavailable', `cannot read the last truncation: ${outcome.reason}`);
  return outcome.kind === 'none' ? emptyTo : Math.min(emptyTo, decodeTruncation(outcome.message.payload));
}

async function* messagesAfter(
  stream: Stream,
  subject: string,
  sequence: number,
): AsyncGenerator<LastMessage> {
  for (let after = sequence; ;) {
    const outcome = await stream.next(subject, after + 1, METADATA_REQUEST_TIMEOUT_MS);
    if (outcome.kind === 'none') return;
    if (outcome.kind === 'unanswered')
      throw new PredastoreError(
        'metadata-unavailable',
        `cannot read the records of buckets: ${outcome.reason}`,
      );
    yield outcome.message;
    after = outcome.message.sequence;
  }
}

/** Undefined for a tombstone, and for a record that cannot be decoded, which the view reports. */
function recordIn({ payload }: LastMessage): BucketRecord | undefined {
  return undefinedOn(isPredastoreError, () => (payload.length === 0 ? undefined : decodeBucket(payload)));
}
