// Provides helpers for operations on a bucket record: they authorize the caller, change one setting, and map
// failures to S3 errors.

import type { BucketSettings } from '../../contracts/bucket-settings.ts';
import type { OperationHandler, OperationCall } from '../../net/bus/rpc/operation.ts';
import type { Revision } from '../../objects/buckets/bucket-store.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { operations, type OperationName, type RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error, type S3ErrorCode } from '../../contracts/s3-errors.ts';
import { present } from '../../base/core/assert.ts';
import { BUCKET_SETTINGS_BYTES_MAX } from '../../base/core/limits.ts';
import { authorizeCurrentBucket, noSuchBucket, type BucketRequest } from './access/access.ts';
import { untyped, type Result, type ServiceParts, mapHandlers } from './handler.ts';

type OnBucket = {
  [Name in OperationName]: RequestOf<Name> extends BucketRequest ? Name : never;
}[OperationName];

type BucketHandler<Name extends OnBucket> = (
  bucket: BucketRecord,
  request: Readonly<RequestOf<Name>>,
  call: OperationCall,
) => Result<Name> | Promise<Result<Name>>;

/** Builds handlers that first authorize the declared action of their operation on the current bucket. */
export function onBucket<Names extends OnBucket>(
  parts: ServiceParts,
  handlers: { readonly [Name in Names]: BucketHandler<Name> },
  authorize = authorizeCurrentBucket,
): Record<Names, OperationHandler> {
  return mapHandlers<Names, unknown>(handlers, (_, name) => {
    const action = present(operations[name].action, 'an operation on a bucket declares its action');
    return untyped<Names>(async (request, call) => {
      const bucket = await authorize(parts, call, request, action);
      return { result: await handlers[name](bucket, request, call) };
    });
  });
}

/** Reads the current record of a bucket without authorizing anything. */
export async function currentBucket(
  { buckets }: Pick<ServiceParts, 'buckets'>,
  name: string,
): Promise<BucketRecord> {
  const bucket = await buckets.head(name);
  if (bucket === undefined) throw noSuchBucket(name);
  return bucket;
}

/** Returns a setting, or throws `code` if the bucket does not have it. */
export function requiredSetting<Name extends keyof BucketSettings>(
  bucket: BucketRecord,
  name: Name,
  code: S3ErrorCode,
): NonNullable<BucketSettings[Name]> {
  const value = bucket.settings?.[name];
  if (value === undefined) throw notConfigured(code, bucket);
  return value;
}

/** The error for a setting that the bucket does not have. */
export function notConfigured(code: S3ErrorCode, { name }: BucketRecord): S3Error {
  return new S3Error(code, undefined, { fields: { BucketName: name } });
}

/** Replaces a setting. `undefined` deletes it, which succeeds if it is absent, as on AWS. */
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

/** Changes the record of a bucket. Returns `refused` if the revision function rejects the change. */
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
      throw invalidRequest(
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
