// Decides what a caller may do with the snapshots of a bucket. Requests and scheduled runs share these rules.
//
// Invariants:
//   1. Only principals of the bucket's own account are ever allowed, whatever the bucket policy grants to
//      others. A snapshot uses the owner's quota, and a lock cannot be undone.
//   2. Within that account, identity, bucket and VPC endpoint policies apply as to any other action.
//   3. No policy applies to an operator.

import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { OPERATOR_OWNER } from '../../contracts/snapshot-schedules.ts';
import { accountOf, isAllowedOnKey, isOfEveryAccount } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';

export interface SnapshotCaller {
  /** The owner of the snapshots and schedules that the caller creates: an account or OPERATOR_OWNER. */
  readonly account: string;
  /** The request that policies judge. Undefined for an operator. */
  readonly call: OperationCall | undefined;
  /** Whether the caller acts in the buckets of this account. */
  reaches(account: string): boolean;
  /** `prefix` is the value of `s3:prefix` for a listing. */
  may(action: string, bucket: BucketRecord, prefix?: string): Promise<boolean>;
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
    may: async (action, bucket, prefix) =>
      reaches(bucket.account) && (await isAllowedOnKey(parts, call, bucket, { action, Prefix: prefix })),
  };
}

/** An operator, who acts for one account or for the whole cluster. */
export function operatorCaller(account: string = OPERATOR_OWNER): SnapshotCaller {
  const reaches = (other: string): boolean => account === OPERATOR_OWNER || other === account;
  return {
    account,
    call: undefined,
    reaches,
    may: (_action, bucket) => Promise.resolve(reaches(bucket.account)),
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
  buckets: readonly BucketRecord[],
): Promise<void> {
  for (const bucket of buckets) {
    if (!(await caller.may(action, bucket)))
      throw new S3Error('AccessDenied', `The caller needs ${action} on every bucket concerned.`);
  }
}

/** What policies are evaluated against if no bucket exists: it has a name and an owner, but no settings. */
export function absentBucket({
  id,
  name,
  account,
}: Pick<BucketRecord, 'id' | 'name' | 'account'>): BucketRecord {
  return {
    v: 1,
    id,
    name,
    account,
    region: '',
    created: '',
    state: 'active',
    public: false,
    declared: false,
  };
}
