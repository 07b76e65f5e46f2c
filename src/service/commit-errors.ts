// Maps a rejected object commit to its S3 error, for PutObject, CompleteMultipartUpload and CopyObject.

import { S3Error } from '../contracts/s3-errors.ts';
import { noSuchBucket } from './access/access.ts';
import { preconditionFailed } from './reading/object-reading.ts';
import { noSuchKey } from './objects/object-headers.ts';

export type CommitRefusal = 'precondition-failed' | 'no-such-key' | 'no-such-bucket' | 'conflict';

interface WriteRequest {
  readonly Bucket: string;
  readonly Key: string;
  readonly IfMatch?: string;
  readonly IfNoneMatch?: string;
}

export function commitErrorOf(kind: CommitRefusal, request: WriteRequest): S3Error {
  const { Bucket, Key } = request;
  switch (kind) {
    case 'precondition-failed':
      return preconditionFailed(request);
    case 'no-such-key':
      return noSuchKey(Key);
    case 'no-such-bucket':
      return noSuchBucket(Bucket);
    case 'conflict':
      return new S3Error('ConditionalRequestConflict');
  }
}
