// The internal id of an object from before versioning.
//
// Such an object has no id and sorts below all versions of its key. That is not enough once two sites each
// have one, so replication gives it an id from its modification time. Clients still know it as `null`, like a
// version that was written while versioning was suspended. Other sites store it under the id, so it never
// replaces their own null version.

import { createHash } from 'node:crypto';
import type { ObjectRecord } from '../../contracts/records.ts';
import { composeEarlierVersionId } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';
import { versionsOfKey, type FoundRecord } from '../read/find-record.ts';
import type { ObjectContext } from '../object-context.ts';

/**
 * The record with an id that keeps its position among the versions here. Commit it only if the record is
 * unchanged.
 */
export async function withVersionId(
  { metadata }: ObjectContext,
  { bucketId, key }: ObjectAddress,
  { record, isCurrent }: FoundRecord,
): Promise<ObjectRecord> {
  if (record.versionId !== undefined) return record;
  let oldestId: string | undefined;
  if (!isCurrent)
    for await (const version of versionsOfKey(metadata, bucketId, key))
      oldestId = version.record.versionId ?? oldestId;
  // Not random: after a restore of older metadata the object gets the id under which other sites have it.
  const unique = createHash('sha256')
    .update([bucketId, key, record.etag, record.modified].join('\0'))
    .digest();
  const versionId = composeEarlierVersionId(isoTimeMs(record.modified), unique, oldestId);
  return { ...record, versionId, nullVersion: true };
}
