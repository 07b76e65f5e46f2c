// Decides which buckets ListBuckets shows. `s3:ListAllMyBuckets` shows all those of the account. Without it,
// a user from MinIO sees the buckets that it may list or locate, as it did there.

import { BUCKETS_PER_ACCOUNT_MAX } from '../../../base/core/limits.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketStore } from '../../../objects/buckets/bucket-store.ts';
import { identityOf, isAllowedOnKey, requireAccount } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';

const REVEALING_REQUESTS = [
  { action: 's3:ListBucket', Prefix: '', Delimiter: '/' },
  { action: 's3:GetBucketLocation' },
];

interface BucketLister {
  /** The caller's account. */
  readonly own: string;
  readonly list: BucketStore['list'];
}

/** Throws `AccessDenied` if the caller may see no bucket. */
export async function bucketListerFor(parts: ServiceParts, call: OperationCall): Promise<BucketLister> {
  try {
    const own = await requireAccount(parts, call, 's3:ListAllMyBuckets');
    return { own, list: (request) => parts.buckets.list(request) };
  } catch (error) {
    if (!isS3Error(error) || error.code !== 'AccessDenied') throw error;
    const identity = await identityOf(parts, call.context);
    const own = identity?.caller.accountId;
    if (identity?.isFromMinio !== true || own === undefined) throw error;
    const usable = await usableBuckets(parts, call, own);
    if (usable.length === 0) throw error;
    const list: BucketLister['list'] = ({ prefix, after, limit }) => {
      const rest = usable.filter(({ name }) => name.startsWith(prefix) && name > after);
      return Promise.resolve({ records: rest.slice(0, limit), truncated: rest.length > limit });
    };
    return { own, list };
  }
}

async function usableBuckets(
  parts: ServiceParts,
  call: OperationCall,
  account: string,
): Promise<readonly BucketRecord[]> {
  const all = await parts.buckets.list({ account, prefix: '', after: '', limit: BUCKETS_PER_ACCOUNT_MAX });
  const usable: BucketRecord[] = [];
  for (const bucket of all.records) {
    const verdicts = REVEALING_REQUESTS.map((request) => isAllowedOnKey(parts, call, bucket, request));
    if ((await Promise.all(verdicts)).includes(true)) usable.push(bucket);
  }
  return usable;
}
