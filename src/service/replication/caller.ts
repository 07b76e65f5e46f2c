// The caller of a replication request, in the form that policies are evaluated with.

import type { Identity } from '../../auth/identity.ts';
import type { RequestValues } from '../../auth/policy/pattern.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { identityOf, effectiveIdentity } from '../access/access.ts';
import { requestValuesOf } from '../access/request-values.ts';
import type { ServiceParts } from '../handler.ts';

interface SignedCaller {
  readonly identity: Identity;
  readonly account: string;
  readonly values: RequestValues;
}

/**
 * Refuses anonymous callers, whatever the bucket grants them. `purpose` completes "Anonymous users cannot …".
 */
export async function callerIn(
  parts: ServiceParts,
  { context, operation, parameters: request }: OperationCall,
  bucket: BucketRecord,
  purpose: string,
): Promise<SignedCaller> {
  const identity = effectiveIdentity(parts, context, await identityOf(parts, context), bucket);
  const account = identity?.caller.accountId;
  if (identity === undefined || account === undefined)
    throw new S3Error('AccessDenied', `Anonymous users cannot ${purpose}. Please authenticate.`);
  const sources = { context, operation, request, identity, bucket, object: undefined };
  return {
    identity,
    account,
    values: requestValuesOf({ ...sources, region: parts.region, nowMs: parts.nowMs() }),
  };
}
