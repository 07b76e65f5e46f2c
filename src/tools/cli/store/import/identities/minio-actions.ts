// The S3 actions that MinIO's policies can name, up to its last release, RELEASE.2025-10-15T17-29-55Z.

import { matchesWildcard } from '../../../../../base/core/wildcard.ts';

const ACTIONS = [
  'AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket DeleteBucketCors',
  'DeleteBucketPolicy DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging',
  'ForceDeleteBucket GetBucketCors GetBucketLocation GetBucketNotification GetBucketObjectLockConfiguration',
  'GetBucketPolicy GetBucketPolicyStatus GetBucketTagging GetBucketVersioning GetEncryptionConfiguration',
  'GetLifecycleConfiguration GetObject GetObjectAttributes GetObjectLegalHold GetObjectRetention',
  'GetObjectTagging GetObjectVersion GetObjectVersionAttributes GetObjectVersionForReplication',
  'GetObjectVersionTagging GetReplicationConfiguration HeadBucket ListAllMyBuckets ListBucket',
  'ListBucketMultipartUploads ListBucketVersions ListMultipartUploadParts ListenBucketNotification',
  'ListenNotification PutBucketCors PutBucketNotification PutBucketObjectLockConfiguration PutBucketPolicy',
  'PutBucketTagging PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration PutObject',
  'PutObjectFanOut PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging',
  'PutReplicationConfiguration ReplicateDelete ReplicateObject ReplicateTags ResetBucketReplicationState',
  'RestoreObject',
].flatMap((line) => line.split(' ').map((name) => `s3:${name}`));

/** Whether an action belongs to another API of the source, and therefore decides no S3 request. */
export function isOfOtherApi(pattern: string): boolean {
  return /^(admin|iam|kms|s3tables|sns|sts):/.test(pattern);
}

/** Whether a pattern matches any S3 action of MinIO. Case matters there. */
export function isMinioAction(pattern: string): boolean {
  if (!/[*?]/.test(pattern)) return ACTIONS.includes(pattern);
  return ACTIONS.some((action) => matchesWildcard(pattern, action));
}
