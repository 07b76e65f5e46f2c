// Authorizes a request by combining identity policies, bucket policies, ACLs, object ownership and Block
// Public Access.
//
// Both S3 over HTTP and `s3.*` over NATS use this decision. It does no lookups: the caller supplies the
// bucket, its compiled access settings, the identity and, if the decision needs it, the stored object.
//
// An explicit Deny in any policy wins. Otherwise a caller of the owning account needs an Allow from its
// identity or from the bucket policy. A caller of another account needs one from its identity and one from
// the bucket (policy or ACL). An anonymous caller needs one from the bucket.
// A request through a VPC endpoint also needs an Allow from the endpoint's policy, for every caller.
// A session of a role also needs an Allow from the role's policy and one from its session policy.
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/how-s3-evaluates-access-control.html.
//
// Invariants:
//   1. Access is denied by default, and anything that is not understood is denied.
//   2. If the caller supplies no owner, the bucket is treated as nonexistent: only creating and listing
//      buckets can be allowed.
//   3. The owning account itself can always read, replace and delete its bucket's policy, whatever it says.
//      Only an endpoint policy can prevent that.

import type { AclPermission, AclRecord } from '../contracts/acl-record.ts';
import { aclGrants, bucketPermissionFor, objectPermissionFor } from './acl.ts';
import type { BucketAccess } from './bucket-access.ts';
import { levelOfAction } from './policy/actions.ts';
import { evaluate, evaluateStatements, type Policy, type PolicyVerdict } from './policy/document.ts';
import { evaluateForMinio } from './policy/minio-anonymous.ts';
import type { RequestValues } from './policy/pattern.ts';
import type { Caller } from './policy/principal.ts';

/** The fields of a bucket that decide ownership. A `BucketRecord` has them. */
export interface OwnedBucket {
  readonly name: string;
  readonly account: string;
  /** Declared public in the configuration: anonymous callers may read and list it. */
  readonly public: boolean;
}

/** The fields of a stored object that access decisions read. */
export interface StoredObject {
  /** Absent: the bucket's account owns it and has granted nothing. */
  readonly acl?: AclRecord | undefined;
}

export interface AccessRequest {
  /** `s3:GetObject` and so on, as AWS names the permission. */
  readonly action: string;
  readonly caller: Caller;
  /** The identity's policies. If they are absent, it may do whatever its account may. */
  readonly identity?: readonly Policy[] | undefined;
  /** The existing bucket, or only the name of one that is to be created; absent for `s3:ListAllMyBuckets`. */
  readonly bucket?: OwnedBucket | { readonly name: string } | undefined;
  readonly access?: BucketAccess | undefined;
  readonly key?: string | undefined;
  /** The ARN of a resource that is not a bucket or an object. */
  readonly resource?: string | undefined;
  /**
   * `new`: the request creates the object. `unknown`: if the verdict is `ask-object`, repeat the call with
   * the object.
   */
  readonly object?: StoredObject | 'new' | 'unknown' | undefined;
  readonly values: RequestValues;
  /** Set if the request came through a VPC endpoint that has a policy. */
  readonly endpoint?: EndpointCheck | undefined;
  /** `[s3] minio_dialect`. */
  readonly minioDialect?: boolean | undefined;
}

/** A denied request. `reason` is set if `denialOf` cannot explain it. */
export interface Refusal extends AccessRequest {
  readonly reason?: string;
}

/** An endpoint policy judges the signer of a request, even one that acts as the owner of every bucket. */
export interface EndpointCheck {
  readonly policy: Policy;
  readonly caller: Caller;
  readonly values: RequestValues;
}

/** `ask-object`: depends on the stored object. */
export type AccessVerdict = 'allow' | 'deny' | 'ask-object';

/**
 * What anonymous callers may do in a bucket that the configuration declares public. HEAD needs the same
 * permissions as GET.
 */
const PUBLIC_ACTIONS: ReadonlySet<string> = new Set(['s3:getobject', 's3:listbucket']);
/** Actions that make sense before a bucket has an owner. */
const OWNERLESS_ACTIONS: ReadonlySet<string> = new Set([
  's3:listallmybuckets',
  's3:createbucket',
  // Settings that CreateBucket can include.
  's3:putbucketacl',
  's3:putbucketownershipcontrols',
  's3:putbucketobjectlockconfiguration',
  's3:putbucketversioning',
  // KMS keys belong to accounts, not to buckets.
  'kms:decrypt',
  'kms:encrypt',
  'kms:generatedatakey',
  'kms:reencryptfrom',
  'kms:reencryptto',
]);
/** What the account that owns a bucket can do in spite of its policy. */
const POLICY_ACTIONS: ReadonlySet<string> = new Set([
  's3:getbucketpolicy',
  's3:putbucketpolicy',
  's3:deletebucketpolicy',
]);

/** A pure function, so that HTTP and NATS requests get the same decision. */
export function authorize(question: AccessRequest): AccessVerdict {
  if (question.endpoint === undefined) return authorizeCaller(question);
  const isOfObject =
    question.object === 'unknown' && levelOfAction(question.action.toLowerCase()) === 'object';
  if (isOfObject && question.endpoint.policy.needsStoredObject) return 'ask-object';
  return endpointVerdict(question) === 'allow' ? authorizeCaller(question) : 'deny';
}

/** What the policy of the request's VPC endpoint says; `allow` if there is none. */
export function endpointVerdict(question: AccessRequest): PolicyVerdict {
  const { endpoint, bucket } = question;
  if (endpoint === undefined) return 'allow';
  const action = question.action.toLowerCase();
  const resource = bucket === undefined ? 'arn:aws:s3:::*' : resourceOf(question, action);
  return evaluate(endpoint.policy, { action, resource, caller: endpoint.caller, values: endpoint.values });
}

function authorizeCaller(question: AccessRequest): AccessVerdict {
  const { bucket, access, caller, identity } = question;
  const owned = bucket !== undefined && 'account' in bucket ? bucket : undefined;
  // The fast path of nearly every request: the caller's own bucket, without a policy or ACLs.
  const own = owned !== undefined && caller.accountId === owned.account;
  if (own && identity === undefined && access?.plain === true) return 'allow';
  const action = question.action.toLowerCase();
  if (owned === undefined || access === undefined) return ownerless(question, action);
  // Every request of a session comes here, and a spread would cost more than the policies do.
  const { key, resource, object, values, minioDialect } = question;
  return decide({
    action,
    caller,
    identity,
    bucket: owned,
    access,
    key,
    resource,
    object,
    values,
    own,
    minioDialect,
  });
}

/**
 * Why a request is denied: by an explicit Deny (`deny`), for lack of an Allow (`silent`), or for any other
 * reason (`ungranted`).
 */
export type Denial =
  `${'identity' | 'session' | 'endpoint'}-${'deny' | 'silent'}` | 'resource-deny' | 'ungranted';

/** Explains a `deny` for error messages. Call it after `authorize`, never instead of it. */
export function denialOf(question: AccessRequest): Denial {
  const { access } = question;
  const action = question.action.toLowerCase();
  const endpoint = endpointVerdict(question);
  if (endpoint === 'deny') return 'endpoint-deny';
  const identity = identityDenial(question, action);
  if (identity === 'identity-deny' || identity === 'session-deny') return identity;
  const policy = access?.policy;
  if (policy === 'unreadable') return 'ungranted';
  const resource = resourceOf(question, action);
  if (policy !== undefined && evaluate(policy, { ...question, action, resource }) === 'deny')
    return 'resource-deny';
  if (endpoint !== 'allow') return 'endpoint-silent';
  return identity;
}

/** `ungranted` if the caller's own policies allow the request. */
function identityDenial(question: AccessRequest, action: string): Denial {
  if (identityVerdict(question, action) === 'allow') return 'ungranted';
  const { identity = [], caller, values } = question;
  const asked = { action, resource: resourceOf(question, action), caller, values };
  const denying = identity.find((policy) => evaluateStatements(policy, asked) === 'deny');
  if (denying !== undefined) return `${denying.boundary ?? 'identity'}-deny`;
  const silent = identity.find((policy) => evaluate(policy, asked) === 'deny');
  return `${silent?.boundary ?? 'identity'}-silent`;
}

interface Decision extends AccessRequest {
  readonly bucket: OwnedBucket;
  readonly access: BucketAccess;
  readonly own: boolean;
}

function ownerless(question: AccessRequest, action: string): 'allow' | 'deny' {
  if (question.caller.accountId === undefined || !OWNERLESS_ACTIONS.has(action)) return 'deny';
  return identityVerdict(question, action) === 'allow' ? 'allow' : 'deny';
}

function decide(decision: Decision): AccessVerdict {
  const { action, own, bucket } = decision;
  if (needsObject(decision)) return 'ask-object';
  const isRoot = own && decision.identity === undefined;
  if (isRoot && POLICY_ACTIONS.has(action)) return 'allow';
  const verdicts = evaluatePolicies(decision);
  if (verdicts === 'deny') return verdicts;
  if (bucket.public && PUBLIC_ACTIONS.has(action)) return 'allow';
  return isAllowed(decision, verdicts, isRoot) ? 'allow' : 'deny';
}

function isAllowed(decision: Decision, verdicts: Verdicts, isRoot: boolean): boolean {
  const { own, caller } = decision;
  if (caller.service !== undefined) return own && serviceMay(decision, verdicts, caller.service);
  return own ? insideAccount(decision, verdicts, isRoot) : fromOutside(decision, verdicts);
}

/**
 * Unlike at AWS, a service needs no grant in the buckets of the account that it works for. Once the policy
 * has a grant for the service, the service may do only what the policy allows.
 */
function serviceMay({ access: { policy } }: Decision, verdicts: Verdicts, service: string): boolean {
  if (verdicts.policy === 'allow' || typeof policy !== 'object') return true;
  return !policy.statements.some(
    ({ effect, principals }) =>
      effect === 'Allow' && principals?.inverted === false && principals.list.namesService(service),
  );
}

function evaluatePolicies(decision: Decision): Verdicts | 'deny' {
  const hasAccount = decision.caller.accountId !== undefined;
  const identity = hasAccount ? identityVerdict(decision, decision.action) : 'none';
  const policy = bucketPolicyVerdict(decision);
  if (identity === 'deny' || policy === 'deny') return 'deny';
  return { identity, policy: policySpeaks(decision) ? policy : 'none' };
}

/** The verdicts of the identity's and the bucket's policies, when neither denies. */
interface Verdicts {
  readonly identity: PolicyVerdict;
  readonly policy: PolicyVerdict;
}

function insideAccount(decision: Decision, { identity, policy }: Verdicts, isRoot: boolean): boolean {
  return policy === 'allow' || (identity === 'allow' && ownerMay(decision, isRoot));
}

/** Access from another account needs an Allow from both the caller's account and the bucket. */
function fromOutside(decision: Decision, { identity, policy }: Verdicts): boolean {
  const mayLeave = decision.caller.accountId === undefined || identity === 'allow';
  return mayLeave && (policy === 'allow' || policy === 'allow-account' || listGrants(decision));
}

/** Whether an Allow of the bucket policy applies to this object and this caller. */
function policySpeaks(decision: Decision): boolean {
  const { access, own } = decision;
  const isRestricted = access.policyIsPublic && access.block.RestrictPublicBuckets && !own;
  return !isRestricted && !isForeign(decision);
}

/** Whether the answer depends on an object that was not looked up yet. */
function needsObject({ object, action, access, identity }: Decision): boolean {
  if (object !== 'unknown' || levelOfAction(action) !== 'object') return false;
  if (access.aclsEnabled && objectPermissionFor(action) !== undefined) return true;
  const policies =
    typeof access.policy === 'object' ? [access.policy, ...(identity ?? [])] : (identity ?? []);
  return policies.some((policy) => policy.needsStoredObject);
}

function identityVerdict(question: AccessRequest, action: string): PolicyVerdict {
  const { identity, caller, values } = question;
  if (identity === undefined) return 'allow';
  const asked = { action, resource: resourceOf(question, action), caller, values };
  let verdict: PolicyVerdict = 'none';
  for (const policy of identity) {
    const result = evaluate(policy, asked);
    if (result === 'deny') return result;
    if (result === 'allow') verdict = result;
  }
  return verdict;
}

function bucketPolicyVerdict(decision: Decision): PolicyVerdict {
  const { policy } = decision.access;
  if (policy === undefined) return 'none';
  if (policy === 'unreadable') return 'deny';
  const { action, caller, values } = decision;
  const asked = { action, resource: resourceOf(decision, action), caller, values };
  const isOfMinio = decision.minioDialect === true && caller.accountId === undefined;
  return isOfMinio ? evaluateForMinio(policy, asked) : evaluate(policy, asked);
}

/** `arn:aws:s3:::bucket`, `arn:aws:s3:::bucket/key`, or `*` where there is neither. */
export function resourceOf({ bucket, key, resource }: AccessRequest, action: string): string {
  if (resource !== undefined) return resource;
  if (bucket === undefined) return '*';
  const arn = `arn:aws:s3:::${bucket.name}`;
  return levelOfAction(action) === 'object' ? `${arn}/${key ?? ''}` : arn;
}

/**
 * Whether an account other than the bucket's owns the object. Neither the bucket policy nor the bucket's
 * owner can grant access to it.
 */
function isForeign({ object, access, bucket, action }: Decision): boolean {
  if (!access.aclsEnabled || objectPermissionFor(action) === undefined) return false;
  return typeof object === 'object' && object.acl !== undefined && object.acl.owner !== bucket.account;
}

/**
 * For a caller of the owning account whose identity allows the request: whether the account itself has the
 * permission.
 */
function ownerMay(decision: Decision, isRoot: boolean): boolean {
  const { access, object, action, caller } = decision;
  if (!access.aclsEnabled) return true;
  const ofObject = objectPermissionFor(action);
  if (ofObject !== undefined && typeof object === 'object') {
    if (object.acl === undefined) return true;
    const owner = object.acl.owner === caller.accountId;
    if (owner && (!isRoot || ofObject !== 'READ')) return true;
    return listGrants(decision);
  }
  const ofBucket = bucketPermissionFor(action);
  // An owner without any grant in its ACL can still read and change that ACL.
  if (!isRoot || access.acl === undefined || (ofBucket !== 'READ' && ofBucket !== 'WRITE')) return true;
  return listGrants(decision);
}

/** Whether the ACL that governs the action grants it. */
function listGrants(decision: Decision): boolean {
  const { access, object, action, caller, own } = decision;
  // As on AWS, WRITE lets only the bucket's owner destroy a version.
  if (!access.aclsEnabled || (action === 's3:deleteobjectversion' && !own)) return false;
  // The creator of an object owns it, and may set its ACL.
  if (object === 'new' && CREATION_EXTRAS.has(action)) return grantedBy(access.acl, 'WRITE', decision);
  const ofObject = objectPermissionFor(action);
  if (ofObject === undefined) return grantedBy(access.acl, bucketPermissionFor(action), decision);
  const acl = typeof object === 'object' ? object.acl : undefined;
  const isOwner = acl !== undefined && acl.owner === caller.accountId;
  return (isOwner && ofObject !== 'READ') || grantedBy(acl, ofObject, decision);
}

function grantedBy(
  acl: AclRecord | undefined,
  permission: AclPermission | undefined,
  { caller, access }: Decision,
): boolean {
  if (acl === undefined || permission === undefined) return false;
  return aclGrants(acl, {
    accountId: caller.accountId,
    permission,
    ignorePublic: access.block.IgnorePublicAcls,
  });
}

const CREATION_EXTRAS: ReadonlySet<string> = new Set(['s3:putobjectacl', 's3:putobjecttagging']);
