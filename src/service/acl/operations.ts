// Handles the operations that read and set the ACLs of buckets and objects.

import { authorizeBucket } from '../access/access.ts';
import { onBucket, storeSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { requireKey } from '../objects/object-headers.ts';
import { reviseVersion } from '../objects/object-revision.ts';
import { readErrorOf } from '../reading/object-reading.ts';
import { versionFieldOf, versionOf } from '../versioning/version-id.ts';
import { describeAcl, effectiveAcl, requiredAcl } from './access-lists.ts';

export const aclOperations = (parts: ServiceParts) => ({
  GetBucketAcl: onBucket(parts, 'GetBucketAcl', (bucket) =>
    describeAcl(parts, effectiveAcl(parts, bucket, bucket.settings?.acl)),
  ),
  PutBucketAcl: onBucket(parts, 'PutBucketAcl', (bucket, request) => {
    const { account } = bucket;
    const acl = requiredAcl(parts, bucket, request, { of: 'bucket', owner: account, bucketOwner: account });
    return storeSetting(parts, bucket, 'acl', acl);
  }),

  GetObjectAcl: untyped<'GetObjectAcl'>(async (request, call) => {
    requireKey(request.Key);
    const version = versionOf(request.VersionId);
    const bucket = await authorizeBucket(parts, call, request, 's3:GetObjectAcl');
    const outcome = await parts.objects.head({ bucket, key: request.Key, ...version, conditions: {} });
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const { record } = outcome;
    const list = describeAcl(parts, effectiveAcl(parts, bucket, record.acl));
    return { result: { ...list, ...versionFieldOf(record, bucket, request.VersionId) } };
  }),
  PutObjectAcl: untyped<'PutObjectAcl'>(async (request, call) => {
    requireKey(request.Key);
    const bucket = await authorizeBucket(parts, call, request, 's3:PutObjectAcl');
    const object = { bucket, key: request.Key, ...versionOf(request.VersionId) };
    const found = await parts.objects.head({ ...object, conditions: {} });
    if (found.kind !== 'found') throw readErrorOf(found, request);
    const owner = found.record.acl?.owner ?? bucket.account;
    const acl = requiredAcl(parts, bucket, request, { of: 'object', owner, bucketOwner: bucket.account });
    const target = { request, action: 's3:PutObjectAcl' };
    return { result: await reviseVersion(parts, call, target, (now) => ({ ...now, acl })) };
  }),
});
