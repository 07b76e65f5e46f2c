// Refuses the requests to a fork that does not have all objects of its snapshot yet.

import { isUnfinishedFork } from '../../../contracts/forks.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';

/** Call it after authorization, because the message names the source of the fork. */
export function requireFinished(bucket: BucketRecord): void {
  if (isUnfinishedFork(bucket)) throw forkIncomplete(bucket);
}

export function forkIncomplete({ name, fork }: BucketRecord): S3Error {
  if (fork?.state !== 'copying') return forkRemains(name);
  return new S3Error(
    'ForkIncomplete',
    `The bucket is an unfinished fork. Wait for it, resume it with "predastore bucket fork ${fork.source} ${name} --snapshot ${fork.snapshot}", or delete it.`,
    { fields: { BucketName: name } },
  );
}

export function forkRemains(name: string): S3Error {
  return new S3Error(
    'ForkIncomplete',
    `The bucket is an unfinished fork that is partly deleted. Repeat DeleteBucket until it succeeds, or run "predastore bucket remove ${name}".`,
    { fields: { BucketName: name } },
  );
}
