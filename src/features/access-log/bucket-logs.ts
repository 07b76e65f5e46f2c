// Turns requests into lines for the buckets that have logging enabled (PutBucketLogging).

import type { BucketRecord } from '../../contracts/records.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import type { AccessRecord } from '../../s3/gateway/access-record.ts';
import {
  batchDeletionsOf,
  copySourceOf,
  errorDocumentOf,
  renameSourceOf,
  requestAccessOf,
} from './accesses.ts';
import { objectLineOf, requestLineOf } from './aws-lines.ts';
import type { LogQueues } from './log-queues.ts';
import { snapshotSourceOf, usesOneOf } from './snapshot-sources.ts';

/** `bucketOf` and `snapshotsOf` read the local view. */
export function bucketLogWriter(
  bucketOf: (name: string) => BucketRecord | undefined,
  queues: LogQueues,
  snapshotsOf: (bucketId: string) => readonly SnapshotRecord[],
): (record: AccessRecord) => void {
  const addRequest = (record: AccessRecord, bucket: BucketRecord | undefined): void => {
    const logging = bucket?.settings?.logging;
    if (bucket === undefined || logging === undefined || isWithheld(record, bucket)) return;
    queues.add(bucket, logging, requestLineOf(record, requestAccessOf(record), bucket));
    for (const access of batchDeletionsOf(record) ?? [errorDocumentOf(record), renameSourceOf(record)]) {
      if (access !== undefined) queues.add(bucket, logging, objectLineOf(record, access, bucket));
    }
  };
  const addSnapshotUse = (record: AccessRecord): void => {
    const name = snapshotSourceOf(record.call)?.bucket;
    const bucket = name === undefined || name === record.bucket ? undefined : bucketOf(name);
    if (bucket !== undefined && usesOneOf(record, snapshotsOf(bucket.id))) addRequest(record, bucket);
  };
  return (record) => {
    addRequest(record, record.bucket === '' ? undefined : bucketOf(record.bucket));
    addSnapshotUse(record);
    const source = copySourceOf(record);
    if (source === undefined) return;
    const bucket = bucketOf(source.bucket);
    const logging = bucket?.settings?.logging;
    if (bucket !== undefined && logging !== undefined && !isWithheld(record, bucket))
      queues.add(bucket, logging, objectLineOf(record, source, bucket));
  };
}

/**
 * A guest could pass data to another account in the keys and headers of requests that its endpoint policy
 * refuses. The logs of such an account therefore get only the requests that the policy is known to allow.
 */
function isWithheld(record: AccessRecord, bucket: BucketRecord): boolean {
  const { endpoint, status, method } = record;
  if (endpoint?.policy === undefined || endpoint.accountId === bucket.account) return false;
  if (status >= 400 || method === 'OPTIONS') return true;
  return batchDeletionsOf(record)?.every(({ error }) => error !== '') === true;
}
