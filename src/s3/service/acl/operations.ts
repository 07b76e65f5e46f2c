// Handles the operations that read and set the ACLs of buckets and objects.

import { isDeepStrictEqual } from 'node:util';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { accessOf, authorizeBucket } from '../access/access.ts';
import { onBucket, storeSetting } from '../bucket-settings.ts';
import { type ServiceParts, resultHandlers } from '../handler.ts';
import { requireKey } from '../objects/object-headers.ts';
import { reviseVersion, findVersion } from '../objects/object-version.ts';
import { versionFieldOf } from '../versioning/version-id.ts';
import { describeAcl, effectiveAcl, requestedAcl, requiredAcl } from './access-lists.ts';

export const aclOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketAcl: (bucket) => describeAcl(parts, effectiveAcl(parts, bucket, bucket.settings?.acl)),
    PutBucketAcl: (bucket, request) => {
      const { account } = bucket;
      const acl = requiredAcl(parts, bucket, request, { of: 'bucket', owner: account, bucketOwner: account });
      return acl === undefined ? {} : storeSetting(parts, bucket, 'acl', acl);
    },
  }),
  ...resultHandlers({
    GetObjectAcl: async (request, call) => {
      const { bucket, record } = await findVersion(parts, call, { request, action: 's3:GetObjectAcl' });
      const list = describeAcl(parts, effectiveAcl(parts, bucket, record.acl));
      return { ...list, ...versionFieldOf(record, bucket, request.VersionId) };
    },
    PutObjectAcl: async (request, call) => {
      requireKey(request.Key);
      const action = 's3:PutObjectAcl';
      const bucket = await authorizeBucket(parts, call, request, action);
      const { record } = await findVersion(parts, call, { request, action, bucket });
      const target = { request, action, bucket, property: 'acl' } as const;
      const owner = record.acl?.owner ?? bucket.account;
      const subject = { of: 'object', owner, bucketOwner: bucket.account } as const;
      // An ACL that another site has replaced must not be in force again when the bucket's ACLs are enabled.
      const isOutdated =
        request.ReplicaModified !== undefined &&
        record.acl !== undefined &&
        !accessOf(parts, bucket).aclsEnabled &&
        !isDeepStrictEqual(requestedAcl(parts, request, subject), record.acl);
      if (isOutdated) return reviseVersion(parts, call, target, ({ acl: _outdated, ...others }) => others);
      const acl = requiredAcl(parts, bucket, request, subject);
      if (acl === undefined) return versionFieldOf(record, bucket, request.VersionId);
      return reviseVersion(parts, call, target, (now) => {
        // The new ACL names the owner of the object that was read above.
        if ((now.acl?.owner ?? bucket.account) !== owner) throw new S3Error('OperationAborted');
        return { ...now, acl };
      });
    },
  }),
});
