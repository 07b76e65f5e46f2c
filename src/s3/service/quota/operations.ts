// Handles the operations that report usage, to operators and to tenants, and that set quotas.

import type { Quota } from '../../../contracts/bucket-settings.ts';
import type { RequestOf, ReplyOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { USAGE_PER_PAGE_MAX } from '../../../base/core/limits.ts';
import { storeSetting, currentBucket } from '../bucket-settings.ts';
import { definedFields, untyped, type ServiceParts, resultHandlers, type TypedHandler } from '../handler.ts';
import type { UsageTable, Usage } from '../../../contracts/usage.ts';
import { accountOf, isAllowedOnKey } from '../access/access.ts';
import { decodeToken, encodeToken } from '../listing/listing.ts';
import { countClasses } from './class-usage.ts';

export const quotaOperations = (parts: ServiceParts) => ({
  ...resultHandlers({
    AdminUsage: async ({ bucket, account, after = '', count_classes: position }) => {
      if (position !== undefined && bucket === undefined)
        throw invalidRequest('Storage classes are counted for one bucket at a time: name it.');
      const source = parts.usage;
      await source.tryCatchUp();
      const wanted = reportedBuckets(parts, { name: bucket, account, after });
      const page = wanted.slice(0, USAGE_PER_PAGE_MAX);
      const accounts = [...source.quotas()].filter(([id]) => account === undefined || id === account);
      const named = page.find(({ name }) => name === bucket);
      return {
        buckets: page.map((reported) => described(source, reported)),
        accounts: accounts.map(([id, quota]) => ({ account: id, ...fieldsOf(quota) })),
        next: wanted.length > page.length ? (page.at(-1)?.name ?? '') : '',
        ...(parts.definesClasses?.() === true && { has_storage_classes: true }),
        ...(position && { counted_classes: await countClasses(parts.objects, named?.bucket, position) }),
      };
    },
    AdminSetQuota: async (request) => {
      const quota = quotaIn(request);
      const { bucket: name, account } = request;
      if ((name === undefined) === (account === undefined))
        throw invalidRequest('A quota is for a bucket or for an account: name one of them.');
      if (account !== undefined) await parts.usage.setQuota(account, quota);
      if (name !== undefined) await storeSetting(parts, await currentBucket(parts, name), 'quota', quota);
      return {};
    },
  }),
  ListBucketUsage: untyped(listBucketUsage(parts)),
});

interface Reported {
  /** For a deleted bucket, the name of its newest snapshot. */
  readonly name: string;
  readonly bucket: BucketRecord;
}

interface Selection {
  /** Also selects the deleted buckets that had this name. */
  readonly name: string | undefined;
  readonly account: string | undefined;
  readonly after: string;
}

/** The selected buckets by name, including deleted ones that still have snapshots. */
function reportedBuckets(parts: ServiceParts, { name, account, after }: Selection): readonly Reported[] {
  const source = parts.usage;
  const deleted = source.deletedBuckets().flatMap(({ alias }) => {
    const bucket = parts.snapshotBuckets.viewed(alias);
    return bucket === undefined ? [] : [{ name: alias, bucket }];
  });
  return [...source.buckets().map((bucket) => ({ name: bucket.name, bucket })), ...deleted]
    .filter(
      (one) =>
        one.name > after &&
        (name === undefined || name === one.name || name === one.bucket.name) &&
        (account === undefined || account === one.bucket.account),
    )
    .sort((a, b) => (a.name < b.name ? -1 : 1));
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

function described(source: UsageTable, { name, bucket }: Reported) {
  const { id, account, created, settings } = bucket;
  const { objects, bytes, versions, versionBytes, uploads, partBytes, snapshotObjects, snapshotBytes } =
    source.of(id);
  return {
    bucket: name,
    account,
    created,
    objects,
    bytes,
    versions,
    version_bytes: versionBytes,
    uploads,
    part_bytes: partBytes,
    ...(snapshotObjects > 0 && { snapshot_objects: snapshotObjects, snapshot_bytes: snapshotBytes }),
    ...(name !== bucket.name && { deleted_bucket: bucket.name }),
    ...fieldsOf(settings?.quota),
  };
}

// ListBucketUsage requires `s3:ListBucket` on each bucket, because a caller who may list a bucket could
// compute the totals anyway. Buckets of other accounts are omitted regardless of their policies.

type BucketUsage = ReplyOf<'ListBucketUsage'>['Buckets'][number];

function listBucketUsage(parts: ServiceParts): TypedHandler<'ListBucketUsage'> {
  return async ({ BucketName: only, ContinuationToken: token = '' }, call) => {
    const account = accountOf(call.context);
    if (account === undefined) throw new S3Error('AccessDenied');
    const { usage } = parts;
    const after = token === '' ? '' : decodeToken(token);
    await usage.catchUp();
    const listed: Reported[] = [];
    for (const own of reportedBuckets(parts, { name: only, account, after })) {
      if (listed.length > USAGE_PER_PAGE_MAX) break;
      if (await isAllowedOnKey(parts, call, own.bucket, { action: 's3:ListBucket' })) listed.push(own);
    }
    const page = listed.slice(0, USAGE_PER_PAGE_MAX);
    const last = listed.length > page.length ? page.at(-1) : undefined;
    return {
      result: definedFields<ReplyOf<'ListBucketUsage'>>({
        Buckets: page.map((own) => ownUsageOf(own, usage.of(own.bucket.id))),
        ContinuationToken: last === undefined ? undefined : encodeToken(last.name),
      }),
    };
  };
}

function ownUsageOf({ name, bucket }: Reported, usage: Usage): BucketUsage {
  const { settings } = bucket;
  const { snapshotObjects, snapshotBytes } = usage;
  return definedFields<BucketUsage>({
    Name: name,
    Objects: usage.objects,
    Bytes: usage.bytes,
    Versions: usage.versions,
    VersionBytes: usage.versionBytes,
    Uploads: usage.uploads,
    PartBytes: usage.partBytes,
    ...(snapshotObjects > 0 && { SnapshotObjects: snapshotObjects, SnapshotBytes: snapshotBytes }),
    DeletedBucket: name === bucket.name ? undefined : bucket.name,
    QuotaBytes: settings?.quota?.bytes,
    QuotaObjects: settings?.quota?.objects,
  });
}
