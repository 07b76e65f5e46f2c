// Handles a bucket's ownership controls, which determine who owns new objects and whether ACLs apply.

import { OWNERSHIP_DEFAULT } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';

export const ownershipOperations = (parts: ServiceParts) =>
  onBucket(parts, {
    // Without a setting the default is answered, as at AWS.
    GetBucketOwnershipControls: (bucket) => {
      const ownership = bucket.settings?.ownership ?? OWNERSHIP_DEFAULT;
      if (ownership === 'Deleted') throw notConfigured('OwnershipControlsNotFoundError', bucket);
      return { OwnershipControls: { Rules: [{ ObjectOwnership: ownership }] } };
    },
    PutBucketOwnershipControls: (bucket, request) => {
      const [rule] = request.OwnershipControls.Rules;
      if (rule === undefined) throw malformedXml('Add a Rule.');
      const { ObjectOwnership: ownership } = rule;
      if (ownership === OWNERSHIP_DEFAULT && grantsToOthers(bucket))
        throw new S3Error('InvalidBucketAclWithObjectOwnership');
      return storeSetting(parts, bucket, 'ownership', ownership);
    },
    // As at AWS, a bucket without ownership controls behaves as before them: writers own their objects.
    DeleteBucketOwnershipControls: (bucket) => storeSetting(parts, bucket, 'ownership', 'Deleted'),
  });

/** As on AWS, ACLs can be disabled only if the bucket's ACL grants nothing to others. */
function grantsToOthers({ account, settings }: BucketRecord): boolean {
  return settings?.acl?.grants.some(({ to }) => to !== account) === true;
}
