// Handles ListBucketUsage, which reports the usage of the calling account's buckets.
//
// It requires `s3:ListBucket` on each bucket, because a caller who may list a bucket could compute the totals
// anyway. Buckets of other accounts are omitted regardless of their policies.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { Usage } from '../../contracts/usage.ts';
import { USAGE_PER_PAGE_MAX } from '../../core/limits.ts';
import { accountOf, isAllowedOnKey } from '../access/access.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { decodeToken, encodeToken } from '../listing/listing.ts';

type BucketUsage = ReplyOf<'ListBucketUsage'>['Buckets'][number];

export function listBucketUsage(parts: ServiceParts): TypedHandler<'ListBucketUsage'> {
  return async ({ BucketName: only, ContinuationToken: token = '' }, call) => {
    const account = accountOf(call.context);
    if (account === undefined) throw new S3Error('AccessDenied');
    const { usage } = parts;
    if (usage === undefined) return { result: { Buckets: [] } };
    const after = token === '' ? '' : decodeToken(token);
    await usage.catchUp();
    const own = usage
      .buckets()
      .filter(
        (bucket) =>
          bucket.account === account && bucket.name > after && (only === undefined || bucket.name === only),
      );
    const listed: BucketRecord[] = [];
    for (const bucket of own) {
      if (listed.length > USAGE_PER_PAGE_MAX) break;
      if (await isAllowedOnKey(parts, call, bucket, { action: 's3:ListBucket' })) listed.push(bucket);
    }
    const page = listed.slice(0, USAGE_PER_PAGE_MAX);
    const last = listed.length > page.length ? page.at(-1) : undefined;
    return {
      result: definedFields<ReplyOf<'ListBucketUsage'>>({
        Buckets: page.map((bucket) => described(bucket, usage.of(bucket.id))),
        ContinuationToken: last === undefined ? undefined : encodeToken(last.name),
      }),
    };
  };
}

function described({ name, settings }: BucketRecord, usage: Usage): BucketUsage {
  return definedFields<BucketUsage>({
    Name: name,
    Objects: usage.objects,
    Bytes: usage.bytes,
    Versions: usage.versions,
    VersionBytes: usage.versionBytes,
    Uploads: usage.uploads,
    PartBytes: usage.partBytes,
    QuotaBytes: settings?.quota?.bytes,
    QuotaObjects: settings?.quota?.objects,
  });
}
