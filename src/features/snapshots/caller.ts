// Decides what a caller may do with the snapshots of a bucket. Requests and scheduled runs share these rules.
//
// Invariants:
//   1. Only principals of the bucket's own account are ever allowed, whatever the bucket policy grants to
//      others. A snapshot uses the owner's quota, and a lock cannot be undone.
//   2. Within that account, identity, bucket and VPC endpoint policies apply (auth/snapshot-access.ts).
//   3. No policy applies to an operator.

import type { Refusal } from '../../auth/authorize.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { SourceRecord } from '../../contracts/snapshot-buckets.ts';
import { OPERATOR_OWNER } from '../../contracts/snapshot-schedules.ts';
import { reasonFor } from '../../s3/service/access/access-denied.ts';
import { accountOf, isOfEveryAccount, refusalOnKey } from '../../s3/service/access/access.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';

/** The denied check, or only the action if the bucket belongs to another account. */
type Denied = Refusal | { readonly action: string };

export interface SnapshotCaller {
  /** The owner of the snapshots and schedules that the caller creates: an account or OPERATOR_OWNER. */
  readonly account: string;
  /** The request that policies judge. Undefined for an operator. */
  readonly call: OperationCall | undefined;
  /** Whether the caller acts in the buckets of this account. */
  reaches(account: string): boolean;
  /** Undefined if the action is allowed. `prefix` is the value of `s3:prefix` for a listing. */
  refusal(action: string, bucket: SourceRecord, prefix?: string): Promise<Denied | undefined>;
}

/** The caller of an `s3.*` operation. Anonymous callers are refused. */
export function tenantCaller(parts: ServiceParts, call: OperationCall): SnapshotCaller {
  const account = accountOf(call.context);
  if (account === undefined) throw new S3Error('AccessDenied');
  const reaches = (other: string): boolean => other === account || isOfEveryAccount(parts, call.context);
  return {
    account,
    call,
    reaches,
    refusal: async (action, bucket, prefix) =>
      reaches(bucket.account) ? refusalOnKey(parts, call, bucket, { action, Prefix: prefix }) : { action },
  };
}

/** An operator, who acts for one account or for the whole cluster. */
export function operatorCaller(account: string = OPERATOR_OWNER): SnapshotCaller {
  const reaches = (other: string): boolean => account === OPERATOR_OWNER || other === account;
  return {
    account,
    call: undefined,
    reaches,
    refusal: (action, bucket) => Promise.resolve(reaches(bucket.account) ? undefined : { action }),
  };
}

/** Whether the caller may change a snapshot or a schedule of this owner, if its policies allow that. */
export function controls(caller: SnapshotCaller, owner: string): boolean {
  return caller.account === owner || caller.account === OPERATOR_OWNER;
}

/** The error names no bucket, because the caller may not be allowed to know it. */
export async function requireOnAll(
  caller: SnapshotCaller,
  action: string,
  buckets: readonly SourceRecord[],
): Promise<void> {
  for (const bucket of buckets)
    await requireAction(caller, action, bucket, { what: 'every bucket concerned' });
}

export async function requireAction(
  caller: SnapshotCaller,
  action: string,
  bucket: SourceRecord,
  { what, prefix }: { readonly what: string; readonly prefix?: string | undefined },
): Promise<void> {
  const refusal = await caller.refusal(action, bucket, prefix);
  if (refusal !== undefined) throw denied(refusal, what);
}

export function denied(refusal: Denied, what: string, remedy = ''): S3Error {
  const reason = 'caller' in refusal ? reasonFor(refusal) : undefined;
  const cause = reason === undefined ? '' : ` It is refused ${reason}.`;
  return new S3Error(
    'AccessDenied',
    `The caller needs ${refusal.action} on ${what}.${cause} ${remedy}`.trim(),
  );
}
