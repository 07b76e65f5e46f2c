// Decides which buckets ListBuckets shows. `s3:ListAllMyBuckets` shows all those of the account. Without it,
// a user of `predastore user add` or from MinIO sees those of its account that it may list or locate.

import type { Identity } from '../../../auth/identity.ts';
import { identityStatement } from '../../../auth/policy/document.ts';
import { LIST_BUCKETS } from '../../../auth/policy/key-scope.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import { BUCKETS_PER_ACCOUNT_MAX } from '../../../base/core/limits.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketStore } from '../../../objects/buckets/bucket-store.ts';
import { identityOf, isAllowedOnKey, refusalInAccount, requireAccount } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';

const BUCKETS_PER_TURN = 250;
const REVEALING_REQUESTS = [
  { action: 's3:ListBucket', Prefix: '', Delimiter: '/' },
  { action: 's3:GetBucketLocation' },
];

interface BucketLister {
  /** The caller's account. */
  readonly own: string;
  readonly list: BucketStore['list'];
}

/** Throws `AccessDenied` if the caller may not list buckets. */
export async function bucketListerFor(parts: ServiceParts, call: OperationCall): Promise<BucketLister> {
  try {
    const own = await requireAccount(parts, call, LIST_BUCKETS.Action);
    return { own, list: (request) => parts.buckets.list(request) };
  } catch (error) {
    if (!isS3Error(error) || error.code !== 'AccessDenied') throw error;
    const identity = await identityOf(parts, call.context);
    const own = identity?.caller.accountId;
    if (identity === undefined || own === undefined || !mayListUsable(parts, call, identity)) throw error;
    const usable = await usableBuckets(parts, call, own);
    if (usable.length === 0 && identity.isFromMinio === true) throw error;
    const list: BucketLister['list'] = ({ prefix, after, limit }) => {
      const rest = usable.filter(({ name }) => name.startsWith(prefix) && name > after);
      return Promise.resolve({ records: rest.slice(0, limit), truncated: rest.length > limit });
    };
    return { own, list };
  }
}

/**
 * A user of `user add` is judged as if its own policy allowed the listing, so that a Deny, a session policy
 * and an endpoint policy still apply. MinIO lists the usable buckets in spite of a Deny.
 */
function mayListUsable(parts: ServiceParts, call: OperationCall, user: Identity): boolean {
  if (user.isFromMinio === true) return true;
  if (user.isFromUserAdd !== true) return false;
  const listing = identityStatement(LIST_BUCKETS, false);
  const policies = (user.policies ?? []).map((one) =>
    one.boundary === 'session' ? one : { ...one, statements: [...one.statements, listing] },
  );
  const identity = { ...user, policies };
  return refusalInAccount(parts, call, { identity, action: LIST_BUCKETS.Action }) === undefined;
}

async function usableBuckets(
  parts: ServiceParts,
  call: OperationCall,
  account: string,
): Promise<readonly BucketRecord[]> {
  const all = await parts.buckets.list({ account, prefix: '', after: '', limit: BUCKETS_PER_ACCOUNT_MAX });
  const usable: BucketRecord[] = [];
  for (const [index, bucket] of all.records.entries()) {
    if ((index + 1) % BUCKETS_PER_TURN === 0) await nextTurn();
    const verdicts = REVEALING_REQUESTS.map((request) => isAllowedOnKey(parts, call, bucket, request));
    if ((await Promise.all(verdicts)).includes(true)) usable.push(bucket);
  }
  return usable;
}
