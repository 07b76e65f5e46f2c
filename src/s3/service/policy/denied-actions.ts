// Handles ListDeniedActions, by which the console learns which buttons to leave out.
//
// Invariant: the answer authorizes nothing. The key and the headers of a later request are unknown, so an
// action on objects, or on no particular bucket, is reported only if no statement could allow it.

import type { Identity } from '../../../auth/identity.ts';
import { levelOfAction } from '../../../auth/policy/actions.ts';
import type { Policy } from '../../../auth/policy/document.ts';
import { mayAllow, type TextMatcher } from '../../../auth/policy/statement.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { deniedBecause, S3Error } from '../../../contracts/s3-errors.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { identityOf, noSuchBucket, refusalOnKey } from '../access/access.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { resolveReadable } from '../snapshot-reads/snapshot-names.ts';

const ARN = 'arn:aws:s3:::';
/** Stands for the name of a new object. */
const ANY_NAME = 'a';

export function listDeniedActions(parts: ServiceParts): TypedHandler<'ListDeniedActions'> {
  return async ({ Actions: actions, BucketName: name, Prefix: prefix = '' }, call) => {
    if (call.context.origin?.endpoint !== undefined)
      throw deniedBecause('ListDeniedActions is not available through a VPC endpoint.');
    const identity = await identityOf(parts, call.context);
    if (identity === undefined) throw new S3Error('AccessDenied');
    if (name === undefined)
      return { result: { Denied: actions.filter((action) => isDeniedEverywhere(parts, identity, action)) } };
    const bucket = await resolveReadable(parts, name);
    if (bucket === undefined) throw noSuchBucket(name);
    const denied: string[] = [];
    for (const action of actions)
      if (await isDeniedIn(parts, call, bucket, { action, prefix })) denied.push(action);
    return { result: { Denied: denied } };
  };
}

function isDeniedEverywhere(
  { usage }: ServiceParts,
  { caller, policies }: Identity,
  action: string,
): boolean {
  if (policies === undefined) return false;
  const taken =
    action === 's3:CreateBucket' ? usage.buckets().filter(({ account }) => account === caller.accountId) : [];
  const counts = (resource: TextMatcher): boolean => !taken.some(({ name }) => namesOnly(resource, name));
  return !someAllows(policies, { action, caller }, counts);
}

/** Whether the pattern is for this bucket or its objects, and has no wildcard in the bucket's name. */
function namesOnly(resource: TextMatcher, bucket: string): boolean {
  const arn = ARN + bucket;
  const isOfBucket = resource.matches(arn, () => undefined) || resource.couldBegin(`${arn}/`);
  return isOfBucket && !resource.couldBegin(`${arn}-`);
}

async function isDeniedIn(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { action, prefix }: { readonly action: string; readonly prefix: string },
): Promise<boolean> {
  if (levelOfAction(action.toLowerCase()) !== 'object')
    return (await refusalOnKey(parts, call, bucket, { action, Prefix: prefix })) !== undefined;
  const refusal = await refusalOnKey(parts, call, bucket, { action, Key: prefix + ANY_NAME });
  if (refusal === undefined) return false;
  const { caller, identity, access } = refusal;
  const isOwn = caller.accountId === bucket.account;
  if (isOwn && identity === undefined) return false;
  const question = { action, caller };
  // The prefix must not decide here. Otherwise a caller could learn the policy's folders letter by letter.
  if (typeof access?.policy === 'object' && someAllows([access.policy], question, () => true)) return false;
  const own = isOwn ? (identity ?? []) : [];
  const beginning = `${ARN}${bucket.name}/${prefix}`;
  return !someAllows(own, question, (resource) => resource.couldBegin(beginning));
}

function someAllows(
  policies: readonly Policy[],
  { action, caller }: { readonly action: string; readonly caller: Identity['caller'] },
  counts: (resource: TextMatcher) => boolean,
): boolean {
  const question = { action: action.toLowerCase(), caller, values: () => undefined };
  return policies.some(({ statements }) => statements.some((one) => mayAllow(one, question, counts)));
}
