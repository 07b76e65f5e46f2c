// Provides helpers for operations on a bucket record: they authorize the caller, change one setting, and map
// failures to S3 errors.

import type { BucketSettings } from '../contracts/bucket-settings.ts';
import type { OperationHandler } from '../bus/rpc/operation.ts';
import type { Revision } from '../buckets/bucket-store.ts';
import type { BucketRecord } from '../contracts/records.ts';
import { operations, type OperationName, type RequestOf } from '../contracts/operations.ts';
import { S3Error, type S3ErrorCode } from '../contracts/s3-errors.ts';
import { present } from '../core/assert.ts';
import { BUCKET_SETTINGS_BYTES_MAX } from '../core/limits.ts';
import { authorizeCurrentBucket, noSuchBucket, type BucketRequest } from './access/access.ts';
import { untyped, type Result, type ServiceParts } from './handler.ts';

type OnBucket = {
  [Name in OperationName]: RequestOf<Name> extends BucketRequest ? Name : never;
}[OperationName];

/** An operation on a bucket: `answer` is asked once the caller may do what the declaration names. */
export function onBucket<Name extends OnBucket>(
  parts: ServiceParts,
  name: Name,
  answer: (bucket: BucketRecord, request: Readonly<RequestOf<Name>>) => Result<Name> | Promise<Result<Name>>,
): OperationHandler {
  const { action } = operations[name];
  return untyped<Name>(async (request, call) => {
    const bucket = await authorizeCurrentBucket(parts, call, request, present(action, 'its action'));
    return { result: await answer(bucket, request) };
  });
}

/** What a bucket says that was never configured so. */
export function notConfigured(code: S3ErrorCode, { name }: BucketRecord): S3Error {
  return new S3Error(code, undefined, { fields: { BucketName: name } });
}

/**
 * Puts a setting in place of the one before; `undefined` deletes it, which succeeds when it is not there, as
 * at AWS. The reply has nothing to add.
 */
export async function storeSetting<Name extends keyof BucketSettings>(
  parts: Pick<ServiceParts, 'buckets'>,
  bucket: BucketRecord,
  name: Name,
  value: BucketSettings[Name] | undefined,
): Promise<Record<string, never>> {
  if (value !== undefined || bucket.settings?.[name] !== undefined)
    await changeBucket(parts, bucket, (current) => withSetting(current, name, value));
  return {};
}

/** Changes the record of a bucket; `refused` when the revision would not have it. */
export async function changeBucket(
  { buckets }: Pick<ServiceParts, 'buckets'>,
  bucket: BucketRecord,
  revision: Revision,
): Promise<'changed' | 'refused'> {
  const outcome = await buckets.revise(bucket, revision);
  switch (outcome.kind) {
    case 'revised':
      return 'changed';
    case 'refused':
      return outcome.kind;
    case 'absent':
      throw noSuchBucket(bucket.name);
    case 'conflict':
      throw new S3Error('OperationAborted');
    case 'too-large':
      throw new S3Error(
        'InvalidRequest',
        `The configurations of a bucket may have at most ${BUCKET_SETTINGS_BYTES_MAX} bytes together.`,
      );
  }
}

export function withSetting<Name extends keyof BucketSettings>(
  bucket: BucketRecord,
  name: Name,
  value: BucketSettings[Name] | undefined,
): BucketRecord {
  const { [name]: _replaced, ...others } = bucket.settings ?? {};
  return { ...bucket, settings: value === undefined ? others : { ...others, [name]: value } };
}
