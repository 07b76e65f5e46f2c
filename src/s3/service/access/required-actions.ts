// Lists the IAM actions that a request needs. AWS has separate actions for requests that name a version. It
// also requires one action for each extra of a new object or bucket (tags, ACL, lock), and read permission if
// a precondition would reveal properties of the object.
//
// Sources: https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html, and of
// conditions
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-delete-enforce.html.

import { denialOf, type AccessRequest } from '../../../auth/authorize.ts';
import type { Identity } from '../../../auth/identity.ts';

type Request = Readonly<Record<string, unknown>>;

/** The name of the permission when a version is named. */
const OF_VERSION: ReadonlyMap<string, string> = new Map([
  ['s3:GetObject', 's3:GetObjectVersion'],
  ['s3:DeleteObject', 's3:DeleteObjectVersion'],
  ['s3:GetObjectAcl', 's3:GetObjectVersionAcl'],
  ['s3:PutObjectAcl', 's3:PutObjectVersionAcl'],
  ['s3:GetObjectTagging', 's3:GetObjectVersionTagging'],
  ['s3:PutObjectTagging', 's3:PutObjectVersionTagging'],
  ['s3:DeleteObjectTagging', 's3:DeleteObjectVersionTagging'],
  ['s3:GetObjectAttributes', 's3:GetObjectVersionAttributes'],
]);

/** The permission that the same request needs for old versions; undefined if there is no separate one. */
export function versionActionOf(action: string): string | undefined {
  return action === 's3:ListBucket' ? 's3:ListBucketVersions' : OF_VERSION.get(action);
}

const ACL_FIELD = /^(ACL|Grant(FullControl|Read|ReadACP|Write|WriteACP))$/;

/** Fields of a request for a new object that need a permission of their own. */
const EXTRAS: readonly (readonly [RegExp, string])[] = [
  [/^Tagging$/, 's3:PutObjectTagging'],
  [ACL_FIELD, 's3:PutObjectAcl'],
  [/^ObjectLock(Mode|RetainUntilDate)$/, 's3:PutObjectRetention'],
  [/^ObjectLockLegalHoldStatus$/, 's3:PutObjectLegalHold'],
];

/** Fields of a request for a new bucket that need a permission of their own. */
const BUCKET_EXTRAS: readonly (readonly [RegExp, string])[] = [
  [ACL_FIELD, 's3:PutBucketAcl'],
  [/^ObjectOwnership$/, 's3:PutBucketOwnershipControls'],
  [/^ObjectLockEnabledForBucket$/, 's3:PutBucketObjectLockConfiguration'],
  [/^ObjectLockEnabledForBucket$/, 's3:PutBucketVersioning'],
];

/** All permissions that a request needs; the first is the one of its operation. */
export function requiredActions(action: string, request: Request, identity?: Identity): readonly string[] {
  if (action === 's3:PutObject')
    return [action, ...extrasOf(request, EXTRAS), ...conditionActions(request, identity)];
  if (action === 's3:CreateBucket') return [action, ...extrasOf(request, BUCKET_EXTRAS)];
  const ofVersion = request['VersionId'] === undefined ? undefined : OF_VERSION.get(action);
  const own = ofVersion ?? action;
  if (own === 's3:GetObjectAttributes') return [own, 's3:GetObject'];
  if (own === 's3:GetObjectVersionAttributes') return [own, 's3:GetObjectVersion'];
  if (action === 's3:DeleteObject') return [own, ...conditionActions(request)];
  return [own];
}

/**
 * Whether a new object may have its ACL although nothing allows `s3:PutObjectAcl`. That holds for an ACL that
 * only gives the bucket's owner full control, unless a policy denies it: AWS's own examples of policies that
 * demand such an ACL allow `s3:PutObject` alone.
 *
 * Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/example-bucket-policies-condition-keys.html
 */
export function isAclWaived(refusal: AccessRequest, request: Request, bucketOwner: string): boolean {
  if (refusal.action !== 's3:PutObjectAcl' || denialOf(refusal).endsWith('-deny')) return false;
  const toOwner = new Map([
    ['ACL', ['bucket-owner-full-control']],
    ['GrantFullControl', [`id=${bucketOwner}`, `id="${bucketOwner}"`]],
  ]);
  return Object.entries(request)
    .filter(([name, value]) => ACL_FIELD.test(name) && value !== '')
    .every(([name, value]) => toOwner.get(name)?.includes(value as string) === true);
}

/**
 * A precondition on an object's properties needs read permission. `*` does not, since it tests only
 * existence. For Spinifex's principals, `If-Match: *` of a write does, as in the Go version.
 */
function conditionActions(request: Request, identity?: Identity): readonly string[] {
  const { IfMatch, IfNoneMatch, IfMatchLastModifiedTime, IfMatchSize, VersionId } = request;
  if (identity?.caller.ofSpinifex === true && IfMatch === '*') return ['s3:GetObject'];
  if (!namesEtag(IfMatch, IfNoneMatch) && IfMatchLastModifiedTime === undefined && IfMatchSize === undefined)
    return [];
  return [VersionId === undefined ? 's3:GetObject' : 's3:GetObjectVersion'];
}

export function namesEtag(...conditions: readonly unknown[]): boolean {
  return conditions.some((tag) => tag !== undefined && tag !== '*');
}

function extrasOf(
  request: Request,
  extrasByField: readonly (readonly [RegExp, string])[],
): readonly string[] {
  const extras = new Set<string>();
  for (const name in request) {
    for (const [pattern, action] of extrasByField)
      if (request[name] !== '' && request[name] !== false && pattern.test(name)) extras.add(action);
  }
  return [...extras];
}
