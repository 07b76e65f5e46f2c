// Handles the operations that create, inspect, list and delete buckets.

import type { ReplyOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { BUCKETS_PER_PAGE_MAX } from '../../core/limits.ts';
import {
  accountAskedFor,
  authorizeBucket,
  authorizeCurrentBucket,
  noSuchBucket,
  requireAccount,
} from '../access/access.ts';
import { describeAccount } from '../account-fields.ts';
import { onBucket } from '../bucket-settings.ts';
import { createBucket } from './create-bucket.ts';
import { definedFields, type ServiceParts, type TypedHandler, untyped } from '../handler.ts';
import { decodeToken, encodeToken } from '../listing/listing.ts';

/** The region that S3 does not name. */
const UNNAMED_REGION = 'us-east-1';

export const bucketOperations = (parts: ServiceParts) => ({
  CreateBucket: untyped(createBucket(parts)),
  DeleteBucket: untyped(deleteBucket(parts)),
  HeadBucket: onBucket(parts, 'HeadBucket', ({ region }) => ({ BucketRegion: region })),
  GetBucketLocation: untyped<'GetBucketLocation'>(async (request, call) => {
    const { region } = await authorizeBucket(parts, call, request, 's3:GetBucketLocation');
    return { result: region === UNNAMED_REGION ? {} : { LocationConstraint: region } };
  }),
  ListBuckets: untyped(listBuckets(parts)),
});

// DeleteBucket deletes only empty buckets, and never one that the configuration file declares.

const VERSIONS_LEFT =
  'The bucket you tried to delete is not empty. You must delete all versions in the bucket.';

export function deleteBucket(parts: ServiceParts): TypedHandler<'DeleteBucket'> {
  return async (request, call) => {
    const { name, versioning } = await authorizeCurrentBucket(parts, call, request, 's3:DeleteBucket');
    const outcome = await parts.buckets.remove(name);
    switch (outcome.kind) {
      case 'removed':
        return { result: {} };
      case 'not-empty':
        throw new S3Error('BucketNotEmpty', versioning === undefined ? undefined : VERSIONS_LEFT, {
          fields: { BucketName: name },
        });
      case 'absent':
        throw noSuchBucket(name);
      case 'declared':
        throw new S3Error('AccessDenied', 'The bucket is part of the configuration of this store.');
      case 'conflict':
        throw new S3Error('OperationAborted');
    }
  };
}

// ListBuckets lists the caller's buckets. An `every_account` credential may name another account.

export function listBuckets(parts: ServiceParts): TypedHandler<'ListBuckets'> {
  return async (request, call) => {
    const own = await requireAccount(parts, call, 's3:ListAllMyBuckets');
    const account = accountAskedFor(parts, call, own, request.OwnerAccountId);
    const token = request.ContinuationToken ?? '';
    const page = await parts.buckets.list({
      account,
      prefix: request.Prefix ?? '',
      after: token === '' ? '' : decodeToken(token),
      limit: Math.min(request.MaxBuckets ?? BUCKETS_PER_PAGE_MAX, BUCKETS_PER_PAGE_MAX),
    });
    const last = page.truncated ? page.records.at(-1) : undefined;
    const region = request.BucketRegion;
    const shown = page.records.filter((record) => region === undefined || record.region === region);
    const result = definedFields<ReplyOf<'ListBuckets'>>({
      Buckets: shown.map(({ name, created, region }) => ({
        Name: name,
        CreationDate: created,
        BucketRegion: region,
      })),
      Owner: describeAccount(parts, account),
      Prefix: request.Prefix,
      ContinuationToken: last === undefined ? undefined : encodeToken(last.name),
    });
    return { result };
  };
}
