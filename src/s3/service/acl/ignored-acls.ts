// Implements `[s3] ignore_canned_acls` for the requests that create an object or a bucket.
//
// Invariants:
//   1. The ACL is removed before the request is authorized. It therefore needs no permission and grants
//      nothing, whatever the settings of the bucket are.
//   2. Conditions on `s3:x-amz-acl` see it, as `IgnoredACL`, only if it describes at least the access that
//      the request gives. It therefore never authorizes the grants beside it.

import { isCannedAcl } from '../../../auth/acl.ts';
import type { OperationName } from '../../../contracts/operations.ts';
import { mapHandlers, type OperationTable, type ServiceParts } from '../handler.ts';
import { hasGrantHeaders } from './access-lists.ts';

type Setting = Pick<ServiceParts, 'ignoresCannedAcls'>;

const CREATIONS: readonly OperationName[] = [
  'CopyObject',
  'CreateBucket',
  'CreateMultipartUpload',
  'PutObject',
];

/** They admit only the bucket's owner, who may need them to read what another account uploads. */
const KEPT_ACLS: readonly unknown[] = ['bucket-owner-full-control', 'bucket-owner-read'];

export function withoutCannedAcls(parts: Setting, table: OperationTable): OperationTable {
  if (!parts.ignoresCannedAcls) return table;
  return mapHandlers(table, (handler, name) => {
    if (!CREATIONS.includes(name)) return handler;
    return (call) => {
      if (!isIgnoredAcl(parts, name, call.parameters['ACL'])) return handler(call);
      const { ACL, ...others } = call.parameters;
      const parameters = hasGrantHeaders(others) ? others : { IgnoredACL: nameForConditions(ACL), ...others };
      return handler({ ...call, parameters });
    };
  });
}

/** The result is private, which every canned ACL includes. Any other name could match a pattern by chance. */
function nameForConditions(acl: unknown): string {
  return typeof acl === 'string' && (isCannedAcl(acl, 'object') || isCannedAcl(acl, 'bucket'))
    ? acl
    : 'private';
}

export function isIgnoredAcl({ ignoresCannedAcls }: Setting, name: OperationName, acl: unknown): boolean {
  if (!ignoresCannedAcls || acl === undefined || !CREATIONS.includes(name)) return false;
  return !KEPT_ACLS.includes(acl) || name === 'CreateBucket';
}
