// Adjusts the listings by which Spinifex finds what it has to delete in a terminating account.
//
// Spinifex removes the account's record as soon as ListBuckets returns nothing, and knows no snapshots. So
// ListBuckets shows one more bucket while the account has snapshots or schedules, and deleting that bucket
// deletes them. A listing itself changes nothing, because Spinifex also uses it for a dry run.
//
// If the account's state matters and cannot be read, these listings fail, and Spinifex keeps the account.

import type { OperationHandler } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { noSuchBucket } from '../../../s3/service/access/access.ts';
import { snapshotsOf } from './account-snapshots.ts';
import type { AccountRemoval } from '../../../s3/service/access/account-remover.ts';
import type { SnapshotService } from '../../snapshots/snapshot-parts.ts';

/** It has the form of a snapshot's derived name, which no bucket can have, and no snapshot has this one. */
const PLACEHOLDER = /^snapshots-of-(\d{12})-snap-1-xall-s3alias$/;

/**
 * Keys that Spinifex's S3 client cannot delete. Its XML parser rejects a listing with a control character.
 * It also normalizes paths, so for the key `../other/x` it would delete `x` in the bucket `other`.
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

/** Wraps ListObjectsV2 or ListMultipartUploads. DeleteBucket removes the entries that this leaves out. */
export function withDeletableKeys(
  parts: SnapshotService,
  removal: AccountRemoval,
  list: OperationHandler,
  field: 'Contents' | 'Uploads',
): OperationHandler {
  return async (call) => {
    const name = String(call.parameters['Bucket']);
    const isOfTerminating = async (): Promise<boolean> => {
      const { account = call.context.accountId ?? '' } = (await parts.buckets.resolve(name)) ?? {};
      return account !== call.context.accountId && removal.isTerminating(account);
    };
    const reply = await list(call).catch(async (error: unknown) => {
      // An unfinished fork cannot be listed, and Spinifex goes on to DeleteBucket only after NoSuchBucket.
      const isFork = isS3Error(error) && error.code === 'ForkIncomplete';
      throw isFork && (await isOfTerminating()) ? noSuchBucket(name) : error;
    });
    const entries = (reply.result[field] ?? []) as readonly { readonly Key: string }[];
    const safe = entries.filter(({ Key }) => !UNSAFE_KEY.test(Key));
    if (safe.length === entries.length || !(await isOfTerminating())) return reply;
    const { [field]: _listed, NextKeyMarker: marker, ...rest } = reply.result;
    const result = {
      ...rest,
      ...(safe.length > 0 && { [field]: safe }),
      ...(field === 'Contents' && { KeyCount: Number(rest['KeyCount']) - entries.length + safe.length }),
      ...(typeof marker === 'string' && !UNSAFE_KEY.test(marker) && { NextKeyMarker: marker }),
    };
    return { result };
  };
}
