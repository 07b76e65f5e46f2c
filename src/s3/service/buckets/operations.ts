// Handles the operations that create, inspect, list and delete buckets.

import { isDeepStrictEqual } from 'node:util';
import { isUnfinishedFork } from '../../../contracts/forks.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { deniedBecause, S3Error } from '../../../contracts/s3-errors.ts';
import { BUCKETS_PER_PAGE_MAX } from '../../../base/core/limits.ts';
import {
  accountAskedFor,
  authorizeBucket,
  noSuchBucket,
  requireAccount,
  requireBucketName,
} from '../access/access.ts';
import { describeAccount } from '../account-fields.ts';
import { onBucket } from '../bucket-settings.ts';
import { definedFields, type ServiceParts, type TypedHandler, untyped } from '../handler.ts';
import { decodeToken, encodeToken } from '../listing/listing.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { OWNERSHIP_DEFAULT, type BucketSettings } from '../../../contracts/bucket-settings.ts';
import { aclRefusal, requestedAcl } from '../acl/access-lists.ts';
import { bucketListerFor } from './bucket-lister.ts';
import { forkRemains } from './unfinished-fork.ts';
import { checkedBucketTags } from '../tagging/tags.ts';
import { ENCRYPTION_DEFAULT, ENCRYPTION_WITHOUT_CUSTOMER_KEYS } from '../encryption/rules.ts';

/** The region for which S3 reports an empty location. */
const UNNAMED_REGION = 'us-east-1';

export const bucketOperations = (parts: ServiceParts) => ({
  CreateBucket: untyped(createBucket(parts)),
  ...onBucket(parts, {
    DeleteBucket: (bucket) => deleteBucket(parts, bucket),
    HeadBucket: ({ name, region }) => ({
      BucketArn: arnOf(name),
      BucketRegion: region,
      AccessPointAlias: false,
    }),
  }),
  GetBucketLocation: untyped<'GetBucketLocation'>(async (request, call) => {
    const { region } = await authorizeBucket(parts, call, request, 's3:GetBucketLocation');
    return { result: region === UNNAMED_REGION ? {} : { LocationConstraint: region } };
  }),
  ListBuckets: untyped(listBuckets(parts)),
});

// DeleteBucket deletes only empty buckets, and never one that the configuration file declares.

const VERSIONS_LEFT =
  'The bucket you tried to delete is not empty. You must delete all versions in the bucket.';

async function deleteBucket(
  parts: ServiceParts,
  { name, versioning }: BucketRecord,
): Promise<Record<string, never>> {
  const outcome = await parts.buckets.remove(name);
  switch (outcome.kind) {
    case 'removed':
      return {};
    case 'not-empty':
      throw new S3Error('BucketNotEmpty', versioning === undefined ? undefined : VERSIONS_LEFT, {
        fields: { BucketName: name },
      });
    case 'fork-remains':
      throw forkRemains(name);
    case 'absent':
      throw noSuchBucket(name);
    case 'declared':
      throw deniedBecause('The bucket is part of the configuration of this store.');
    case 'conflict':
      throw new S3Error('OperationAborted');
  }
}

// ListBuckets lists the caller's buckets. An `every_account` credential may name another account.

function listBuckets(parts: ServiceParts): TypedHandler<'ListBuckets'> {
  return async (request, call) => {
    const { own, list } = await bucketListerFor(parts, call);
    const account = accountAskedFor(parts, call, own, request.OwnerAccountId);
    const token = request.ContinuationToken ?? '';
    const page = await list({
      account,
      prefix: request.Prefix ?? '',
      after: token === '' ? '' : decodeToken(token),
      limit: Math.min(request.MaxBuckets ?? BUCKETS_PER_PAGE_MAX, BUCKETS_PER_PAGE_MAX),
    });
    const last = page.truncated ? page.records.at(-1) : undefined;
    const region = parts.anyRegion ? undefined : request.BucketRegion;
    const shown = page.records.filter((record) => region === undefined || record.region === region);
    const result = definedFields<ReplyOf<'ListBuckets'>>({
      Buckets: shown.map(({ name, created, region }) => ({
        Name: name,
        CreationDate: created,
        BucketRegion: region,
        BucketArn: arnOf(name),
      })),
      Owner: describeAccount(parts, account),
      Prefix: request.Prefix,
      ContinuationToken: last === undefined ? undefined : encodeToken(last.name),
    });
    return { result };
  };
}

function createBucket(parts: ServiceParts): TypedHandler<'CreateBucket'> {
  return async (request, call) => {
    const { Bucket: name } = request;
    const account = await requireAccount(parts, call, 's3:CreateBucket', name);
    requireBucketName(name);
    requireRegion(parts, request.CreateBucketConfiguration?.LocationConstraint ?? '');
    const settings = initialSettings(parts, account, request);
    const outcome = await parts.buckets.create({
      name,
      account,
      region: parts.region,
      ...(request.ObjectLockEnabledForBucket === true && { versioning: 'Enabled' }),
      settings,
    });
    switch (outcome.kind) {
      case 'created':
        return { result: bucketFields(name) };
      case 'too-many':
        throw new S3Error('TooManyBuckets');
      case 'exists':
        return { result: existingBucketReply(parts, outcome.record, { account, settings }) };
    }
  };
}

/** Handles an existing bucket. As on AWS, a repeated creation by the owner succeeds only in us-east-1. */
function existingBucketReply(
  { region }: ServiceParts,
  record: BucketRecord,
  asked: { readonly account: string; readonly settings: BucketSettings },
): ReplyOf<'CreateBucket'> {
  const { name } = record;
  const fields = { BucketName: name };
  if (record.account !== asked.account) throw new S3Error('BucketAlreadyExists', undefined, { fields });
  // AWS would reset the bucket's ACL. This store refuses a creation that would change it, and one that
  // asks for an Object Lock that the bucket does not have.
  const lacksLock = asked.settings.objectLock !== undefined && record.settings?.objectLock === undefined;
  const isSame = isDeepStrictEqual(asked.settings.acl, record.settings?.acl) && !lacksLock;
  if (region === UNNAMED_REGION && isSame && !isUnfinishedFork(record)) return bucketFields(name);
  throw new S3Error('BucketAlreadyOwnedByYou', undefined, { fields });
}

function bucketFields(name: string): ReplyOf<'CreateBucket'> {
  return { Location: `/${name}`, BucketArn: arnOf(name) };
}

function arnOf(name: string): string {
  return `arn:aws:s3:::${name}`;
}

function requireRegion({ region, anyRegion }: ServiceParts, asked: string): void {
  // At AWS, us-east-1 is the default location and cannot be named explicitly.
  if (anyRegion || asked === '' || (asked === region && region !== UNNAMED_REGION)) return;
  const message =
    'The specified location constraint is not valid for this region. Omit it, or ask the operator to set s3.any_region.';
  throw new S3Error('InvalidLocationConstraint', message, { fields: { LocationConstraint: asked } });
}

/** The requested ownership, else the configured one. Undefined for the default, which is not stored. */
function ownershipOf(
  { objectOwnership: wanted }: ServiceParts,
  { ObjectOwnership: asked }: Readonly<RequestOf<'CreateBucket'>>,
): ServiceParts['objectOwnership'] | undefined {
  return asked ?? (wanted === OWNERSHIP_DEFAULT ? undefined : wanted);
}

/** The settings that every new bucket begins with. */
export function defaultSettings({ blockPublicAccess, blockCustomerKeys }: ServiceParts): BucketSettings {
  return {
    ...(blockPublicAccess && { publicAccessBlock: BLOCKED }),
    encryption: blockCustomerKeys ? ENCRYPTION_WITHOUT_CUSTOMER_KEYS : ENCRYPTION_DEFAULT,
  };
}

export function initialSettings(
  parts: ServiceParts,
  account: string,
  request: Readonly<RequestOf<'CreateBucket'>>,
): BucketSettings {
  const ownership = ownershipOf(parts, request);
  const acl = requestedAcl(parts, request, { of: 'bucket', owner: account, bucketOwner: account });
  const grants = acl?.grants.some(({ to }) => to !== account) === true;
  if (grants && (ownership ?? OWNERSHIP_DEFAULT) === OWNERSHIP_DEFAULT) {
    throw aclRefusal('InvalidBucketAclWithObjectOwnership', request);
  }
  const { Tags: tags = [] } = request.CreateBucketConfiguration ?? {};
  return definedFields<BucketSettings>({
    ...defaultSettings(parts),
    ownership,
    acl: grants ? acl : undefined,
    objectLock: request.ObjectLockEnabledForBucket === true ? { ObjectLockEnabled: 'Enabled' } : undefined,
    abortsUploads: request.AbortAbandonedUploads,
    tags: tags.length === 0 ? undefined : checkedBucketTags(tags),
  });
}

const BLOCKED = {
  BlockPublicAcls: true,
  IgnorePublicAcls: true,
  BlockPublicPolicy: true,
  RestrictPublicBuckets: true,
} as const;
