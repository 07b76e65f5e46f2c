// Screens an anonymous request before the gateway reads its document. Full authorization needs the document,
// so this check denies only if the bucket grants the action to no anonymous caller for any key.

import { aclGrants, bucketPermissionFor, objectPermissionFor } from '../../../auth/acl.ts';
import type { BucketAccess } from '../../../auth/bucket-access.ts';
import { mayAllowAnonymous } from '../../../auth/policy/statement.ts';
import { operations, type OperationName } from '../../../contracts/operations.ts';
import { deniedBecause, S3Error } from '../../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../../contracts/snapshot-buckets.ts';
import type { ServiceParts } from '../handler.ts';
import { currentBucket } from '../bucket-settings.ts';
import { requireSnapshotRead } from '../snapshot-reads/snapshot-names.ts';
import { accessOf } from './access.ts';

export async function admitAnonymousDocument(
  parts: Pick<ServiceParts, 'accounts' | 'buckets'>,
  operation: OperationName,
  bucketName: string,
): Promise<void> {
  const message = operations[operation].needsAccount;
  if (message !== false) throw deniedBecause(message);
  if (isSnapshotBucketName(bucketName)) requireSnapshotRead(operation, bucketName);
  // Not `resolve`: the policy may have been set a moment ago, through another node.
  const access = accessOf(parts, await currentBucket(parts, bucketName));
  const action = (operations[operation].action ?? '').toLowerCase();
  // A request for one version needs an action of its own.
  const actions = [action, action.replace('object', 'objectversion')];
  if (!actions.some((one) => mayGrant(access, one))) throw new S3Error('AccessDenied');
}

function mayGrant({ policy, aclsEnabled, acl, block }: BucketAccess, action: string): boolean {
  if (typeof policy === 'object' && policy.statements.some((one) => mayAllowAnonymous(one, action)))
    return true;
  if (!aclsEnabled) return false;
  if (objectPermissionFor(action) !== undefined) return true;
  const permission = bucketPermissionFor(action);
  if (acl === undefined || permission === undefined) return false;
  return aclGrants(acl, { accountId: undefined, permission, ignorePublic: block.IgnorePublicAcls });
}
