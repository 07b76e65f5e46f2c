// Prepares a commit that shortens or removes the read lease of a bucket, or removes the bucket.
//
// A node that starts knows only the newest record of a bucket, and takes the length of its delays from that.
// So the record keeps its old `leaseMs` until every lease of that length has expired: a first commit ends the
// leased reads, and the actual change follows when the delay on that commit has ended. A crash between the
// two leaves the bucket with ordinary reads.

import type { BucketRecord } from '../../contracts/records.ts';
import type { CommitOutcome, Versioned } from '../records/commits.ts';
import type { CommitDelays } from './table-parts.ts';

/** Resolves with the revision that the actual change must expect, or with a conflict. */
export async function endLeases(
  delays: CommitDelays,
  current: Versioned<BucketRecord>,
  replace: (record: BucketRecord) => Promise<CommitOutcome>,
): Promise<CommitOutcome> {
  const { record, revision } = current;
  const unleased = withoutLeasedReads(record);
  const outcome = unleased ? await replace(unleased) : ({ kind: 'committed', revision } as const);
  if (outcome.kind === 'conflict') return outcome;
  await delays.noted(outcome.revision);
  await delays.wait({ bucket: record.name });
  return outcome;
}

/** Undefined if the record permits no leased read. A bucket that is being deleted is empty. */
function withoutLeasedReads(record: BucketRecord): BucketRecord | undefined {
  const { settings, state } = record;
  const fastReads = settings?.fastReads;
  if (state === 'deleting' || fastReads?.rules.some(({ writeOnce }) => writeOnce === true) !== true)
    return undefined;
  const rules = fastReads.rules.map(({ writeOnce: _writeOnce, ...rule }) => rule);
  return { ...record, settings: { ...settings, fastReads: { ...fastReads, rules } } };
}
