// Adjusts the listings by which Spinifex finds what it has to delete in a terminating account.
//
// Spinifex deletes a bucket's versions one by one, and gives up at the first that is locked or whose key its
// client refuses. It is therefore shown empty buckets, and goes on to DeleteBucket, which does the work.
//
// Spinifex removes the account's record as soon as ListBuckets returns nothing, and knows no snapshots. So
// ListBuckets shows one more bucket while the account has snapshots or schedules, and deleting that bucket
// deletes them. A listing itself changes nothing, because Spinifex also uses it for a dry run.
//
// If the account's state matters and cannot be read, these listings fail, and Spinifex keeps the account.

import { isBucketName } from '../../../base/core/bucket-name.ts';
import type { OperationHandler, OperationReply } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { snapshotsOf } from './account-snapshots.ts';
import type { AccountRemoval } from '../../../s3/service/access/account-remover.ts';
import type { SnapshotService } from '../../snapshots/snapshot-parts.ts';

/** It has the form of a snapshot's derived name, which no bucket can have, and no snapshot has this one. */
const PLACEHOLDER = /^snapshots-of-(\d{12})-snap-1-xall-s3alias$/;

/**
 * Keys that Spinifex's S3 client cannot delete. Its XML parser rejects a listing with a control character.
 * Older ones normalize paths, so for the key `../other/x` they would delete `x` in the bucket `other`.
 */
// eslint-disable-next-line no-control-regex -- control characters are what it looks for
const UNSAFE_KEY = /[\0-\x1f\ufffe\uffff]|^\/|(?:^|\/)\.\.?(?:\/|$)/;

/** The account whose snapshots a bucket name stands for; undefined for any other name. */
export function accountOfPlaceholder(bucketName: string): string | undefined {
  return PLACEHOLDER.exec(bucketName)?.[1];
}

/** Wraps ListBuckets. */
export function withPlaceholder(
  parts: SnapshotService,
  removal: AccountRemoval,
  listBuckets: OperationHandler,
): OperationHandler {
  return async (call) => {
    const reply = await listBuckets(call);
    const { OwnerAccountId: account, Prefix, MaxBuckets } = call.parameters as RequestOf<'ListBuckets'>;
    const page = reply.result as ReplyOf<'ListBuckets'>;
    if (account === undefined || (Prefix ?? MaxBuckets ?? page.ContinuationToken) !== undefined) return reply;
    const { snapshots, schedules } = await snapshotsOf(parts, account);
    const created = snapshots[0]?.created ?? schedules[0]?.changed;
    if (created === undefined || !(await removal.isTerminating(account))) return reply;
    const Name = `snapshots-of-${account}-snap-1-xall-s3alias`;
    const placeholder = { Name, CreationDate: created, BucketRegion: parts.region };
    return { result: { ...page, Buckets: [...page.Buckets, placeholder] } };
  };
}

/** The replies for an empty bucket that never had versioning. */
const EMPTY_REPLIES = {
  GetBucketVersioning: (): ReplyOf<'GetBucketVersioning'> => ({}),
  ListMultipartUploads: (Bucket: string): ReplyOf<'ListMultipartUploads'> => ({
    Bucket,
    Prefix: '',
    KeyMarker: '',
    UploadIdMarker: '',
    MaxUploads: 0,
    IsTruncated: false,
  }),
  ListObjectsV2: (Name: string): ReplyOf<'ListObjectsV2'> => ({ ...emptyPage(Name), KeyCount: 0 }),
  ListObjectVersions: (Name: string): ReplyOf<'ListObjectVersions'> => ({
    ...emptyPage(Name),
    KeyMarker: '',
    VersionIdMarker: '',
  }),
};

export type Inspection = keyof typeof EMPTY_REPLIES;

function emptyPage(Name: string) {
  return { Name, Prefix: '', MaxKeys: 0, IsTruncated: false };
}

/**
 * Wraps an operation by which Spinifex looks into a bucket. Spinifex names the expected owner, and an
 * operator who looks for a locked version does not, and gets the true reply.
 */
export function withEmptyBuckets(
  parts: SnapshotService,
  removal: AccountRemoval,
  name: Inspection,
  inspect: OperationHandler,
): OperationHandler {
  const isUsedWithoutOwner = name === 'ListObjectsV2' || name === 'ListMultipartUploads';
  return async (call) => {
    const { Bucket, ExpectedBucketOwner: expected } = call.parameters as RequestOf<Inspection>;
    const owner = accountOfPlaceholder(Bucket) ?? (await ownerOf(parts, Bucket));
    if (owner === undefined || owner === call.context.accountId) return inspect(call);
    const empty = { result: EMPTY_REPLIES[name](Bucket) };
    if (expected === owner) return (await removal.isTerminating(owner)) ? empty : inspect(call);
    if (!isUsedWithoutOwner) return inspect(call);
    // Before 1.26, Spinifex may name no owner, and must still not see what would mislead or stop it.
    const reply = inspect({ ...call, defersBody: false });
    const isObstacle = await reply.then(
      hasUnsafeKey,
      (error: unknown) => isS3Error(error) && error.code === 'ForkIncomplete',
    );
    return isObstacle && (await removal.isTerminating(owner)) ? empty : reply;
  };
}

async function ownerOf({ buckets }: SnapshotService, name: string): Promise<string | undefined> {
  return isBucketName(name) ? (await buckets.resolve(name))?.account : undefined;
}

function hasUnsafeKey({ result }: OperationReply): boolean {
  const { Contents = [], Uploads = [] } = result as ReplyOf<'ListObjectsV2'> &
    ReplyOf<'ListMultipartUploads'>;
  return [...Contents, ...Uploads].some(({ Key }) => UNSAFE_KEY.test(Key));
}
