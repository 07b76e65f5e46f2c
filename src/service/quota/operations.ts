// Handles the admin operations that report usage and set quotas. own-usage.ts reports usage to tenants.

import type { Quota } from '../../contracts/bucket-settings.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { present } from '../../core/assert.ts';
import { USAGE_PER_PAGE_MAX } from '../../core/limits.ts';
import { noSuchBucket } from '../access/access.ts';
import { storeSetting } from '../bucket-settings.ts';
import { definedFields, untyped, type ServiceParts } from '../handler.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import { listBucketUsage } from './own-usage.ts';

export const quotaOperations = (parts: ServiceParts) => ({
  ListBucketUsage: untyped(listBucketUsage(parts)),
  AdminUsage: untyped<'AdminUsage'>(async ({ bucket, account, after = '' }) => {
    const source = sourceOf(parts);
    await source.tryCatchUp();
    const wanted = source
      .buckets()
      .filter(
        (record) =>
          record.name > after &&
          (bucket === undefined || record.name === bucket) &&
          (account === undefined || record.account === account),
      );
    const page = wanted.slice(0, USAGE_PER_PAGE_MAX);
    const accounts = [...source.quotas()].filter(([id]) => account === undefined || id === account);
    return {
      result: {
        buckets: page.map((record) => described(source, record)),
        accounts: accounts.map(([id, quota]) => ({ account: id, ...fieldsOf(quota) })),
        next: wanted.length > page.length ? (page.at(-1)?.name ?? '') : '',
      },
    };
  }),
  AdminSetQuota: untyped<'AdminSetQuota'>(async (request) => {
    const quota = quotaIn(request);
    const { bucket: name, account } = request;
    if ((name === undefined) === (account === undefined))
      throw new S3Error('InvalidRequest', 'A quota is for a bucket or for an account: name one of them.');
    if (account !== undefined) await sourceOf(parts).setQuota(account, quota);
    if (name !== undefined) {
      const bucket = await parts.buckets.head(name);
      if (bucket === undefined) throw noSuchBucket(name);
      await storeSetting(parts, bucket, 'quota', quota);
    }
    return { result: {} };
  }),
});

function sourceOf({ usage }: ServiceParts): UsageTable {
  return present(usage, 'a node knows how much there is');
}

function quotaIn({
  quota_bytes: bytes,
  quota_objects: objects,
}: RequestOf<'AdminSetQuota'>): Quota | undefined {
  const quota = definedFields<Quota>({ bytes, objects });
  return Object.keys(quota).length === 0 ? undefined : quota;
}

function fieldsOf(quota: Quota | undefined): { quota_bytes?: number; quota_objects?: number } {
  return definedFields({ quota_bytes: quota?.bytes, quota_objects: quota?.objects });
}

function described(source: UsageTable, { name, id, account, settings }: BucketRecord) {
  const { objects, bytes, versions, versionBytes, uploads, partBytes } = source.of(id);
  return {
    bucket: name,
    account,
    objects,
    bytes,
    versions,
    version_bytes: versionBytes,
    uploads,
    part_bytes: partBytes,
    ...fieldsOf(settings?.quota),
  };
}
