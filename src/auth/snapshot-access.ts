// Authorizes every use of a snapshot: reads, listings, copies, restores, forks, diffs, locks and deletions.
// It asks authorize.ts, with less than the live bucket would grant. The rules are in
// docs/reference/bucket-features.md.
//
// Invariants:
//   1. A grant to other accounts or to the public applies only if its statement names snapshots.
//   2. A Deny of old versions also applies to snapshots.
//   3. Deleting an object or a bucket turns no refusal into a grant. What the deletion made unknown grants
//      nothing, and satisfies every Deny that depends on it.
//   4. A wildcard allows deleting and locking snapshots only where no deletion of objects is denied.

import type { DeletedSource } from '../contracts/snapshot-buckets.ts';
import { authorize, denialOf, type AccessRequest, type OwnedBucket, type Refusal } from './authorize.ts';
import type { BucketAccess } from './bucket-access.ts';
import { IS_SNAPSHOT_KEY, needsStoredObject } from './policy/condition-keys.ts';
import type { Condition } from './policy/condition.ts';
import type { Policy } from './policy/document.ts';
import { policyForPrefix } from './policy/prefix-policy.ts';
import { isPublicStatement } from './policy/public-policy.ts';
import { ANY_RESOURCE, keysOf, namesAction, type Statement } from './policy/statement.ts';

export interface SnapshotRequest extends AccessRequest {
  readonly bucket: OwnedBucket & { readonly deleted?: DeletedSource | undefined };
  readonly access: BucketAccess;
}

/** The facts besides the request that decide a read of a snapshot. */
export interface SnapshotRead {
  /** The same request for an old version, if that has another action. */
  readonly ofVersion: SnapshotRequest | undefined;
  /** The source no longer has the object, so its last tags and ACL are unknown. */
  readonly isObjectGone: boolean;
}

const VERSION_ID_KEY = 's3:versionid';
/** Actions that cannot be undone. */
const FINAL_ACTIONS: ReadonlySet<string> = new Set(['s3:SnapshotDelete', 's3:SnapshotLock']);
const DELETIONS = ['s3:DeleteObject', 's3:DeleteObjectVersion'];
/** A pattern that matches one of these does not name a final action. */
const ORDINARY_ACTIONS = ['s3:deleteobject', 's3:putbucketobjectlockconfiguration'];

export function isFinalAction(action: string): boolean {
  return FINAL_ACTIONS.has(action);
}

/** Whether the decision about an object of a snapshot needs its record. */
export function dependsOnObject(request: SnapshotRequest): boolean {
  return (
    request.access.aclsEnabled ||
    policiesOf(request).some(({ statements }) => statements.flatMap(keysOf).some(isOfObject))
  );
}

/**
 * Returns undefined if the request is allowed. Without `read`, it manages the snapshots of the bucket and
 * reads none. The request's `object` must not be `unknown`.
 */
export function snapshotRefusal(request: SnapshotRequest, read?: SnapshotRead): Refusal | undefined {
  const refusal = read === undefined ? ruleRefusal(request) : readRefusal(request, read);
  return refusal ?? (isFinalAction(request.action) ? wildcardRefusal(request) : undefined);
}

function readRefusal(
  request: SnapshotRequest,
  { ofVersion, isObjectGone }: SnapshotRead,
): Refusal | undefined {
  const narrowed = withSnapshotGrants(request);
  const refusal = ruleRefusal(narrowed) ?? aclRefusal(narrowed) ?? explicitDenial(ofVersion);
  if (refusal !== undefined || !isObjectGone) return refusal;
  const unknown = withUnknownObject(narrowed);
  if ((ruleRefusal(unknown) ?? explicitDenial(ofVersion && withUnknownObject(ofVersion))) === undefined)
    return undefined;
  const reason = 'because access depends on the last tags or ACL of an object that the bucket no longer has';
  return { ...request, reason };
}

function refusalOf(request: AccessRequest): Refusal | undefined {
  return authorize(request) === 'allow' ? undefined : request;
}

function explicitDenial(request: AccessRequest | undefined): Refusal | undefined {
  return request !== undefined && denialOf(request).endsWith('-deny') ? request : undefined;
}

function isOwn({ caller, bucket }: SnapshotRequest): boolean {
  return caller.accountId === bucket.account;
}

/** The ordinary decision, and the further rules for a deleted bucket. */
function ruleRefusal(request: SnapshotRequest): Refusal | undefined {
  const { bucket, access, identity } = request;
  const refusal = isOwn(request) || bucket.deleted === undefined ? refusalOf(request) : request;
  if (refusal !== undefined || bucket.deleted === undefined || identity === undefined) return refusal;
  // Only a key without a policy could always remove the bucket policy, whatever that said.
  if (bucket.deleted === 'policy-unknown')
    return {
      ...request,
      reason: 'because the last policy of the deleted bucket is unknown. Use a key without a policy',
    };
  // The name may belong to another bucket by now, so a grant for the name does not mean this one.
  const ofAnyBucket = {
    ...request,
    bucket: { ...bucket, name: '*' },
    access: { ...access, policy: undefined },
    endpoint: undefined,
  };
  if (authorize(ofAnyBucket) === 'allow') return undefined;
  return {
    ...request,
    reason: 'because the bucket was deleted. Use a key that has this permission for all buckets',
  };
}

/** Removes `public = true`, and the grants to outsiders and to the public that do not name snapshots. */
function withSnapshotGrants(request: SnapshotRequest): SnapshotRequest {
  const { bucket, access } = request;
  const namesSnapshots = (condition: Condition): boolean =>
    condition.key === IS_SNAPSHOT_KEY &&
    !condition.holds((key) => (key === IS_SNAPSHOT_KEY ? 'false' : request.values(key)));
  const applies = (statement: Statement): boolean =>
    statement.effect === 'Deny' ||
    (isOwn(request) && !isPublicStatement(statement)) ||
    statement.conditions.some(namesSnapshots);
  const policy =
    typeof access.policy === 'object'
      ? { ...access.policy, statements: access.policy.statements.filter(applies) }
      : access.policy;
  return { ...request, bucket: { ...bucket, public: false }, access: { ...access, policy } };
}

/** An ACL can withhold an object from an outsider, but cannot grant it. */
function aclRefusal(request: SnapshotRequest): Refusal | undefined {
  if (isOwn(request) || !request.access.aclsEnabled) return undefined;
  return refusalOf({ ...request, access: { ...request.access, aclsEnabled: false } });
}

function withUnknownObject(request: SnapshotRequest): SnapshotRequest {
  const { object, bucket } = request;
  const owner = typeof object === 'object' ? object.acl?.owner : undefined;
  const isForeign = owner !== undefined && owner !== bucket.account;
  const bare = { ...request, object: isForeign ? { acl: { owner, grants: [] } } : {} };
  return withPolicies(bare, (policy) => ({ ...policy, statements: policy.statements.flatMap(withoutTags) }));
}

function withoutTags(statement: Statement): readonly Statement[] {
  if (!keysOf(statement).some(needsStoredObject)) return [statement];
  if (statement.effect !== 'Deny') return [];
  const conditions = statement.conditions.filter(
    ({ key, variables }) => ![key, ...variables].some(needsStoredObject),
  );
  const hasTaggedResource = keysOf({ ...statement, conditions }).some(needsStoredObject);
  return [{ ...statement, conditions, ...(hasTaggedResource && { resources: ANY_RESOURCE }) }];
}

function wildcardRefusal(request: SnapshotRequest): Refusal | undefined {
  const { action, bucket, access, caller, identity, endpoint, values } = request;
  const resource = `arn:aws:s3:::${bucket.name}`;
  const question = { action: action.toLowerCase(), resource, caller, values };
  const names = ({ statements }: Policy): boolean => namesAction(statements, question, ORDINARY_ACTIONS);
  if (typeof access.policy === 'object' && names(access.policy)) return undefined;
  if (identity?.some((policy) => policy.boundary !== 'session' && names(policy)) === true) return undefined;
  // A session policy or an endpoint policy that names the action lifts only its own limits.
  const scope = { prefix: `${resource}/`, values, varies: isOfObject };
  const ofObjects = withPolicies(
    {
      ...request,
      resource,
      identity: identity && without(identity, names),
      endpoint: endpoint && names(endpoint.policy) ? undefined : endpoint,
    },
    // A grant of deletions on the bucket's own ARN is enough. A Deny for any of its keys counts.
    (policy) => {
      const reduced = policyForPrefix(policy, scope);
      const grants = policy.statements.filter(({ effect }) => effect === 'Allow');
      return { ...reduced, statements: [...grants, ...reduced.statements] };
    },
  );
  if (DELETIONS.every((deletion) => authorize({ ...ofObjects, action: deletion }) === 'allow'))
    return undefined;
  return {
    ...request,
    reason: `because the caller may not delete objects, and no policy names ${action}`,
  };
}

/** Undefined, which means no limits, if that removes the last policy. */
function without(
  policies: readonly Policy[],
  isLifted: (policy: Policy) => boolean,
): readonly Policy[] | undefined {
  const others = policies.filter((policy) => !isLifted(policy));
  return others.length === 0 && policies.length > 0 ? undefined : others;
}

function isOfObject(key: string): boolean {
  return key === VERSION_ID_KEY || needsStoredObject(key);
}

function policiesOf({ identity = [], access: { policy }, endpoint }: SnapshotRequest): readonly Policy[] {
  return [...identity, policy, endpoint?.policy].filter((one) => typeof one === 'object');
}

function withPolicies(request: SnapshotRequest, change: (policy: Policy) => Policy): SnapshotRequest {
  const { identity, access, endpoint } = request;
  return {
    ...request,
    identity: identity?.map(change),
    access: typeof access.policy === 'object' ? { ...access, policy: change(access.policy) } : access,
    endpoint: endpoint && { ...endpoint, policy: change(endpoint.policy) },
  };
}
