// Decides whether a stored version takes its bytes again when a site or an import sends it a second time.
//
// Invariants:
//   1. A version that cannot be read is never confirmed to its sender.
//   2. Only lost bytes are replaced: none that a silent node or a failed disk may hold, and no readable part
//      of a locked version. The sender may lack the right to delete those.
//   3. The version keeps its place, its date, its class, its tags, its ACL and its locks.
//   4. A version that needed a key to be read still needs one.

import { PredastoreError } from '../../base/core/errors.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { VersionLoss } from '../../contracts/replica.ts';
import type { ObjectContext } from '../object-context.ts';
import { lockVerdict } from '../object-lock.ts';

/** The fields that depend on how the bytes are stored. */
const STORED_FORM = ['v', 'blobs', 'parts', 'upload', 'appended', 'customerKey', 'kms'] as const;

export async function lossOf(
  { recordProbe, time }: ObjectContext,
  record: ObjectRecord,
): Promise<Exclude<VersionLoss, 'discarded' | 'possibly-discarded'>> {
  const fault = record.blobs.length === 0 ? undefined : await recordProbe?.faultOf(record);
  if (fault !== 'partly-lost') return fault ?? 'none';
  return lockVerdict(record, time) === 'free' ? 'lost' : 'locked';
}

function mayStandIn(sent: ObjectRecord, stored: ObjectRecord): boolean {
  const keepsEncryption =
    stored.kms === undefined ? stored.customerKey === undefined : sent.kms !== undefined;
  return keepsEncryption && stored.etag === sent.etag && stored.size === sent.size;
}

/** Resolves with undefined if `stored` is readable, and rejects if it is not and must stay as it is. */
export async function withBytesOf(
  context: ObjectContext,
  stored: ObjectRecord,
  sent: ObjectRecord,
): Promise<ObjectRecord | undefined> {
  const loss = await lossOf(context, stored);
  if (loss === 'none') return undefined;
  if (loss !== 'lost' || !mayStandIn(sent, stored))
    throw new PredastoreError(
      'shards-unavailable',
      'this version exists, and can be neither read nor replaced; see "predastore lost list"',
    );
  const isOfBytes = ([name]: [string, unknown]): boolean => STORED_FORM.some((field) => field === name);
  const kept = Object.entries(stored).filter((entry) => !isOfBytes(entry));
  return Object.fromEntries([...kept, ...Object.entries(sent).filter(isOfBytes)]) as unknown as ObjectRecord;
}
