// Who may send replica headers, which choose the id and the time of a version.
//
// Beyond the usual authorization of s3:ReplicateObject or s3:ReplicateDelete:
//   - Anonymous callers never may, and no ACL grants it.
//   - Another account needs a statement in the bucket policy that names the action. `s3:*` is not enough.
//   - With `[s3] explicit_replica_permission`, the bucket's own account also needs such a statement, in
//     either policy.

import type { Policy } from '../../auth/policy/document.ts';
import { reachOfStatement, type PolicyRequest } from '../../auth/policy/statement.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { accessOf, authorizeBucket, type BucketRequest, type KeyRequest } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { callerIn } from './caller.ts';

export type ReplicaAction = 's3:ReplicateObject' | 's3:ReplicateDelete';

export async function requireReplicaPermission(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest & KeyRequest,
  action: ReplicaAction,
): Promise<BucketRecord> {
  const bucket = await authorizeBucket(parts, call, request, action);
  const { identity, account, values } = await callerIn(parts, call, bucket, 'write replicas');
  const isOwn = account === bucket.account;
  if (isOwn && parts.explicitReplicaPermission !== true) return bucket;
  const { policy } = accessOf(parts, bucket);
  const policies = [
    ...(typeof policy === 'object' ? [policy] : []),
    ...(isOwn ? (identity.policies ?? []) : []),
  ];
  const resource = `arn:aws:s3:::${bucket.name}/${request.Key ?? ''}`;
  const question = { action: action.toLowerCase(), resource, caller: identity.caller, values };
  if (policies.some((one) => namesAction(one, question))) return bucket;
  const remedy = isOwn
    ? 'Use a key from `predastore key create --replication`'
    : 'Name it in the bucket policy';
  throw new S3Error(
    'AccessDenied',
    `Writing a replica needs ${action}, which s3:* does not include. ${remedy}.`,
  );
}

/** Whether an Allow applies through an action pattern that is too narrow to match ordinary writes. */
function namesAction({ statements }: Policy, question: PolicyRequest): boolean {
  return statements.some((statement) => {
    if (statement.effect !== 'Allow' || statement.actions.inverted) return false;
    const entries = statement.actions.entries.filter(
      (entry) => !['s3:putobject', 's3:deleteobject'].some((write) => entry.matches(write, question.values)),
    );
    return reachOfStatement({ ...statement, actions: { inverted: false, entries } }, question) !== 'none';
  });
}
