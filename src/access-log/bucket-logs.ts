// Turns requests into lines for the buckets that have logging enabled (PutBucketLogging).

import type { BucketRecord } from '../contracts/records.ts';
import type { AccessRecord } from '../gateway/access-record.ts';
import { batchDeletionsOf, copySourceOf, errorDocumentOf, requestAccessOf } from './accesses.ts';
import { objectLineOf, requestLineOf } from './aws-lines.ts';
import type { LogQueues } from './log-queues.ts';

/** `bucketOf` reads the local view. */
export function bucketLogWriter(
  bucketOf: (name: string) => BucketRecord | undefined,
  queues: LogQueues,
): (record: AccessRecord) => void {
  const addRequest = (record: AccessRecord): void => {
    const bucket = record.bucket === '' ? undefined : bucketOf(record.bucket);
    const logging = bucket?.settings?.logging;
    if (bucket === undefined || logging === undefined) return;
    queues.add(bucket, logging, requestLineOf(record, requestAccessOf(record), bucket));
    for (const access of batchDeletionsOf(record) ?? [errorDocumentOf(record)]) {
      if (access !== undefined) queues.add(bucket, logging, objectLineOf(record, access, bucket));
    }
  };
  return (record) => {
    addRequest(record);
    const source = copySourceOf(record);
    if (source === undefined) return;
    const bucket = bucketOf(source.bucket);
    const logging = bucket?.settings?.logging;
    if (bucket !== undefined && logging !== undefined)
      queues.add(bucket, logging, objectLineOf(record, source, bucket));
  };
}
