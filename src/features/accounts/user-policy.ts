// Builds the inline policy of a user from `predastore user add`, and recognizes it again.
//
// Invariant: the policy names actions one by one or by a prefix of reads, so that it never allows a change of
// a bucket's policy, ACL or other settings, an IAM operation or the admin API.

import { USER_BUCKETS_MAX } from '../../contracts/accounts.ts';
import { USER_POLICY_NAME, type IamIdentity } from '../../contracts/iam.ts';
import type { ReplyOf } from '../../contracts/operations.ts';

type UserScope = NonNullable<ReplyOf<'AdminRemoveUser'>['scope']>;

const READ_ACTIONS = ['s3:Get*', 's3:List*'];
const WRITE_ACTIONS = [
  's3:AbortMultipartUpload',
  // Many programs create their bucket at every start. For an existing bucket this changes nothing.
  's3:CreateBucket',
  's3:DeleteObject',
  's3:DeleteObjectTagging',
  's3:DeleteObjectVersion',
  's3:DeleteObjectVersionTagging',
  's3:PutObject',
  's3:PutObjectLegalHold',
  's3:PutObjectRetention',
  's3:PutObjectTagging',
  's3:PutObjectVersionTagging',
  's3:RestoreObject',
];
const OBJECTS_OF_BUCKET = /"arn:aws:s3:::([^"]+)\/\*"/g;

// A stored policy is recognized by its exact text. If this text changes, scopeOfUser must accept the old one.
export function userPolicyOf({ buckets, read_only: readOnly }: UserScope): string {
  const names = [...new Set(buckets)].sort().map((bucket) => `arn:aws:s3:::${bucket}`);
  const objects = names.map((name) => `${name}/*`);
  const allow = (Action: readonly string[], Resource: readonly string[]) => ({
    Effect: 'Allow',
    Action,
    Resource,
  });
  const Statement = readOnly
    ? [allow(READ_ACTIONS, [...names, ...objects]), allow(['kms:Decrypt'], ['*'])]
    : [
        allow([...READ_ACTIONS, ...WRITE_ACTIONS], [...names, ...objects]),
        // rclone and s3fs send this ACL with every upload.
        {
          ...allow(['s3:PutObjectAcl'], objects),
          Condition: { StringEquals: { 's3:x-amz-acl': 'private' } },
        },
        allow(['kms:Decrypt', 'kms:GenerateDataKey'], ['*']),
      ];
  return JSON.stringify({ Version: '2012-10-17', Statement });
}

/** Undefined if the user lacks the policy, or if its account has rewritten it through IAM. */
export function scopeOfUser({ policies }: IamIdentity): UserScope | undefined {
  const document = policies.find(({ name }) => name === USER_POLICY_NAME)?.document ?? '';
  const buckets = [...new Set([...document.matchAll(OBJECTS_OF_BUCKET)].flatMap(([, name]) => name ?? []))];
  if (buckets.length === 0 || buckets.length > USER_BUCKETS_MAX) return undefined;
  return [true, false]
    .map((readOnly) => ({ buckets, read_only: readOnly }))
    .find((scope) => userPolicyOf(scope) === document);
}
