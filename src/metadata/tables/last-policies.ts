// Keeps the access settings of a deleted bucket for as long as snapshots hold its objects.
//
// Invariant: the note is committed in one atomic batch with the removal of the bucket, so it has the last
// settings. A deleted bucket without a note has unknown settings, which is not the same as none.

import { lastPolicyFields, type LastPolicyRecord } from '../../contracts/snapshot-buckets.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { Commit } from '../records/commits.ts';
import { decode } from '../records/record-codec.ts';
import { lastPolicySubject } from '../subjects.ts';
import type { TableParts } from './table-parts.ts';
import type { View } from '../view/view.ts';

export function decodeLastPolicy(bytes: Uint8Array): LastPolicyRecord {
  return decode('last policy', lastPolicyFields, bytes) as LastPolicyRecord;
}

/** Commits the removal of a bucket, with the note if a snapshot covers the bucket. */
export async function removeKeepingPolicy(
  { log, view, catchUp }: Pick<TableParts, 'log' | 'view'> & { readonly catchUp: () => Promise<unknown> },
  { id, settings: { policy, ownership } = {} }: BucketRecord,
  removal: Commit,
): ReturnType<TableParts['log']['commit']> {
  if (!isCovered(view, id)) return log.commit(removal);
  const record = Buffer.from(JSON.stringify({ v: 1, policy, ownership }));
  const note = { subject: lastPolicySubject(id), record, expected: 'any' } as const;
  const outcome = await log.commitAll([note, removal]);
  if (outcome.kind !== 'committed') return outcome;
  // The collector may have released the last snapshot before the note existed.
  await catchUp();
  if (!isCovered(view, id)) await log.commit({ ...note, record: undefined });
  return { ...outcome, revision: outcome.revision + 1 };
}

/** The subjects of the notes of these buckets that no snapshot needs any more. */
export function unneededPolicies(view: View, buckets: readonly { readonly id: string }[]): readonly string[] {
  return buckets
    .filter(({ id }) => !isCovered(view, id))
    .map(({ id }) => lastPolicySubject(id))
    .filter((subject) => view.recordAt(subject) !== undefined);
}

function isCovered(view: View, bucketId: string): boolean {
  return view.decoded.snapshots.of(bucketId).length > 0;
}
