// The field `Reason` of an InvalidRequest error, which lets a program tell the causes of that code apart.

import { S3Error } from './s3-errors.ts';

export const VERSIONED_BUCKET = 'VersionedBucket';
export const EMPTY_APPEND = 'EmptyAppend';

export function refusedFor(reason: typeof VERSIONED_BUCKET | typeof EMPTY_APPEND, message: string): S3Error {
  return new S3Error('InvalidRequest', message, { fields: { Reason: reason } });
}

export function appendInVersionedBucket(): S3Error {
  return refusedFor(
    VERSIONED_BUCKET,
    'Appending is not possible in a bucket that is or was versioned, which includes buckets with Object Lock or replication. Write a new object instead.',
  );
}
