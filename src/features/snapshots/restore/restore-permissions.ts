// Decides what a restore or a fork may write to a single key. Each write is authorized like the ordinary
// request that would have the same effect, so the permission to restore or fork gets around no other rule.

import { isDeepStrictEqual } from 'node:util';
import { isPublicAcl } from '../../../auth/acl.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { AclRecord, BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { deniedBecause, S3Error } from '../../../contracts/s3-errors.ts';
import { versionName, type ObjectLocator } from '../../../objects/object-store.ts';
import type { RestoreKeyRequest } from '../../../objects/restore/restorer.ts';
import { accessOf, isAllowedOnKey } from '../../../s3/service/access/access.ts';
import { requireKmsKey } from '../../../s3/service/access/kms-access.ts';
import { refusalOfUpload } from '../../../s3/service/access/put-fields.ts';
import { requireCustomerKeysAllowed } from '../../../s3/service/encryption/rules.ts';
import { liveVersion } from '../../../s3/service/snapshot-reads/snapshot-check.ts';
import type { SnapshotService } from '../snapshot-parts.ts';
import { requireReadable } from '../snapshot-source.ts';
import type { ChangedKey } from '../../../metadata/snapshots/snapshot-diff.ts';

/** Without a call the caller is an operator, to whom the settings of the bucket apply, but no policy. */
export function restorePermissions(
  parts: SnapshotService,
  call: OperationCall | undefined,
  { bucket, snapshot }: { readonly bucket: BucketRecord; readonly snapshot: number },
  change: ChangedKey,
): Pick<RestoreKeyRequest, 'permittedAcl' | 'permitWrite' | 'permitRemoval'> {
  const { key } = change;
  return {
    permittedAcl: (acl) => permittedAcl(parts, bucket, acl),
    permitRemoval: async () => {
      const [operation, request] = ['DeleteObject', { action: 's3:DeleteObject', Key: key }];
      if (call === undefined || (await isAllowedOnKey(parts, { ...call, operation }, bucket, request)))
        return;
      throw denied(operation);
    },
    permitWrite: async (record, isNew) => {
      if (call !== undefined) {
        await requireReadable(parts, call, { source: { ...bucket, snapshot }, key }, record);
        const upload = { Key: key, IfNoneMatch: isNew ? '*' : undefined };
        if ((await refusalOfUpload(parts, call, { bucket, record }, upload)) !== undefined)
          throw denied('PutObject');
        await requireRetagging(parts, call, bucket, change);
      }
      const { kms: use, customerKey } = record;
      if (use === undefined && customerKey !== undefined) requireCustomerKeysAllowed(bucket);
      if (use === undefined || call === undefined) return;
      // As for a copy of the object onto itself.
      await requireKmsKey(parts, call, {
        action: 'kms:GenerateDataKey',
        use,
        object: { bucketName: bucket.name, key },
      });
    },
  };
}

function denied(operation: string): S3Error {
  return deniedBecause(`The caller's policies do not allow this ${operation} request.`);
}

/** Throws unless the caller may write the object to the fork. It gets no ACL there. */
export async function requireForkWrite(
  parts: SnapshotService,
  call: OperationCall,
  { bucket, key }: ObjectLocator,
  { acl: _acl, ...record }: ObjectRecord,
): Promise<void> {
  const upload = { Key: key, IfNoneMatch: '*' };
  if ((await refusalOfUpload(parts, call, { bucket, record }, upload)) === undefined) return;
  throw deniedBecause(
    `A fork needs s3:PutObject in the new bucket, and s3:PutObjectTagging for objects with tags. That is denied for ${JSON.stringify(key)}. Repeat the fork with that permission, or delete the unfinished bucket.`,
  );
}

/**
 * Tags that a version got after the snapshot can deny access to it. A restore returns the same data without
 * them, so the caller must be allowed to change the tags of that version.
 */
async function requireRetagging(
  parts: SnapshotService,
  call: OperationCall,
  bucket: BucketRecord,
  { key, before, after }: ChangedKey,
): Promise<void> {
  if (before === undefined) return;
  const { tags = {} } = before.record;
  const live = await liveVersion(parts.objects, bucket, key, before.record);
  if (live === undefined || isDeepStrictEqual(live.tags ?? {}, tags)) return;
  const TagSet = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  const operation = TagSet.length === 0 ? 'DeleteObjectTagging' : 'PutObjectTagging';
  const isCurrent = after !== undefined && versionName(after.record) === versionName(live);
  const VersionId = isCurrent ? undefined : versionName(live);
  const request = { action: `s3:${operation}`, Key: key, VersionId, Tagging: { TagSet } };
  if (await isAllowedOnKey(parts, { ...call, operation }, bucket, request)) return;
  throw deniedBecause(
    `The object's tags have changed since the snapshot, and the caller's policies do not allow ${operation}.`,
  );
}

/** Drops the ACL if ACLs are disabled now, and its public grants if they are blocked. */
export function permittedAcl(
  parts: SnapshotService,
  bucket: BucketRecord,
  acl: AclRecord | undefined,
): AclRecord | undefined {
  const { aclsEnabled, block } = accessOf(parts, bucket);
  if (acl === undefined || !aclsEnabled) return undefined;
  if (!block.BlockPublicAcls && !block.IgnorePublicAcls) return acl;
  const { owner } = acl;
  return { owner, grants: acl.grants.filter((grant) => !isPublicAcl({ owner, grants: [grant] })) };
}
