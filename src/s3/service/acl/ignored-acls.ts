// Implements `[s3] ignore_canned_acls` for the requests that create an object or a bucket.
//
// Invariant: the ACL is removed before the request is authorized. It therefore needs no permission and grants
// nothing, whatever the settings of the bucket are.

import type { OperationName } from '../../../contracts/operations.ts';
import { mapHandlers, type OperationTable, type ServiceParts } from '../handler.ts';

type Setting = Pick<ServiceParts, 'ignoresCannedAcls'>;

const CREATIONS: readonly OperationName[] = [
  'CopyObject',
  'CreateBucket',
  'CreateMultipartUpload',
  'PutObject',
];

/** It needs no permission and admits only the bucket's owner, whose policy may require it. */
const KEPT_ACL = 'bucket-owner-full-control';

export function withoutCannedAcls(parts: Setting, table: OperationTable): OperationTable {
  if (!parts.ignoresCannedAcls) return table;
  return mapHandlers(table, (handler, name) => {
    if (!CREATIONS.includes(name)) return handler;
    return (call) => {
      if (!isIgnoredAcl(parts, name, call.parameters['ACL'])) return handler(call);
      const { ACL: _, ...parameters } = call.parameters;
      return handler({ ...call, parameters });
    };
  });
}

export function isIgnoredAcl({ ignoresCannedAcls }: Setting, name: OperationName, acl: unknown): boolean {
  if (!ignoresCannedAcls || acl === undefined || !CREATIONS.includes(name)) return false;
  return acl !== KEPT_ACL || name === 'CreateBucket';
}
