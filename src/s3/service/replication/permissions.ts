// Authorizes the callers that configure replication and those that send replicas.
//
// A rule belongs to its bucket and outlives the key that installed it. The caller of PutBucketReplication
// must therefore be able to list, read and decrypt everything that the rule can ever copy, including objects
// and KMS keys that are created later. A replica has the tags of its original, so those count too.

import { authorize, type AccessRequest, type EndpointCheck } from '../../../auth/authorize.ts';
import { accountOfArn, type Identity } from '../../../auth/identity.ts';
import { evaluateStatements } from '../../../auth/policy/document.ts';
import type { RequestValues } from '../../../auth/policy/pattern.ts';
import { policyForPrefix, type ResourcePrefix } from '../../../auth/policy/prefix-policy.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplicationRule } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { needsStoredObject } from '../../../auth/policy/condition-keys.ts';
import { EXISTING_TAG_PREFIX } from '../../../auth/policy/tag-keys.ts';
import { deniedBecause } from '../../../contracts/s3-errors.ts';
import { prefixOf, tagsOf } from '../../../objects/expiry.ts';
import {
  accessOf,
  identityOf,
  effectiveIdentity,
  endpointCheckOf,
  authorizeBucket,
  type BucketRequest,
  type KeyRequest,
} from '../access/access.ts';
import { requireListing } from '../access/sent-keys.ts';
import type { ServiceParts } from '../handler.ts';
import { requestValuesOf } from '../access/request-values.ts';
import {
  namesAction,
  reachOfStatement,
  type PolicyRequest,
  type Statement,
} from '../../../auth/policy/statement.ts';

const READ_ACTIONS = [
  's3:GetObject',
  's3:GetObjectVersion',
  's3:GetObjectTagging',
  's3:GetObjectVersionTagging',
];
const WRITE_ACTIONS = ['s3:putobject', 's3:deleteobject'];
/** A caller with all of these gains nothing from a backdated version. */
const SHORTENING_ACTIONS = ['s3:deleteobject', 's3:deleteobjectversion', 's3:putobjectretention'];
const CALLER_KEY = /^aws:(principal|user|source|securetransport)/;
/** Whether the value of a condition key depends on the object or on its KMS key. */
const isVarying = (key: string): boolean =>
  needsStoredObject(key) || /^(s3:versionid$|kms:encryptioncontext|kms:resourcealiases$)/.test(key);

interface Installer {
  readonly identity: Identity;
  readonly values: RequestValues;
  readonly bucket: BucketRecord;
  readonly endpoint: EndpointCheck | undefined;
}

/**
 * Throws `AccessDenied` unless the caller may install the configuration. Returns the account that the caller
 * acts for.
 */
export async function requireInstaller(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { Role: role, Rules: rules }: { readonly Role: string; readonly Rules: readonly ReplicationRule[] },
): Promise<string> {
  const { identity, account, values } = await callerIn(parts, call, bucket, 'configure replication');
  const endpoint = endpointCheckOf(parts, call, { identity, bucket, request: call.parameters });
  const installer = { identity, values, bucket, endpoint };
  requireRole(installer, role);
  const enabled = rules.filter(({ Status }) => Status === 'Enabled');
  for (const rule of enabled) {
    requireRead(parts, installer, rule);
    await requireListing(parts, call, bucket, { sender: 'A replication rule', prefix: prefixOf(rule) });
  }
  if (enabled.some((rule) => rule.SourceSelectionCriteria?.SseKmsEncryptedObjects?.Status === 'Enabled'))
    requireDecrypt(installer, parts.region);
  return account;
}

/** A role grants nothing here, but a role that AWS would reject is rejected too. */
function requireRole({ identity, values, bucket }: Installer, role: string): void {
  if (role === '') return;
  if ((accountOfArn(role) ?? bucket.account) !== bucket.account)
    throw deniedBecause(
      'Role belongs to another account than the bucket. Name a role of the same account, or leave Role empty.',
    );
  const question = { action: 'iam:passrole', resource: role, caller: identity.caller, values };
  if (identity.policies?.some((policy) => evaluateStatements(policy, question) === 'deny') === true)
    throw deniedBecause('A policy of the caller denies iam:PassRole for this Role.');
}

function requireRead(parts: ServiceParts, installer: Installer, rule: ReplicationRule): void {
  const { bucket, values } = installer;
  const key = prefixOf(rule);
  const tags = tagsRequiredBy(rule);
  const scope: ResourcePrefix = {
    prefix: `arn:aws:s3:::${bucket.name}/${key}`,
    values: (name) => tags.get(name) ?? values(name),
    varies: (name) => isVarying(name) && !tags.has(name),
  };
  const access = accessOf(parts, bucket);
  const policy = typeof access.policy === 'object' ? policyForPrefix(access.policy, scope) : access.policy;
  const endpoint = installer.endpoint && endpointOver(installer.endpoint, scope, tags);
  const question = { ...callerOver(installer, scope), bucket, key, access: { ...access, policy }, endpoint };
  const refused = READ_ACTIONS.find((action) => authorize({ ...question, action }) !== 'allow');
  if (refused !== undefined)
    throw deniedBecause(
      `A replication rule needs ${refused} on every object that it can copy (${scope.prefix}*). ` +
        "Narrow the rule's filter, or use a key that can read all of them.",
    );
}

function endpointOver(
  endpoint: EndpointCheck,
  scope: ResourcePrefix,
  tags: ReadonlyMap<string, string>,
): EndpointCheck {
  const values: RequestValues = (name) => tags.get(name) ?? endpoint.values(name);
  return { policy: policyForPrefix(endpoint.policy, { ...scope, values }), caller: endpoint.caller, values };
}

/** By condition key. Every object that the rule copies has these tags. */
function tagsRequiredBy(rule: ReplicationRule): ReadonlyMap<string, string> {
  return new Map(tagsOf(rule).map(({ Key, Value }) => [EXISTING_TAG_PREFIX + Key.toLowerCase(), Value]));
}

function requireDecrypt(installer: Installer, region: string): void {
  const { identity, bucket, values } = installer;
  const prefix = `arn:aws:kms:${region}:${bucket.account}:key/`;
  const caller = callerOver(installer, { prefix, values, varies: isVarying });
  const isAllowed = authorize({ ...caller, action: 'kms:Decrypt', resource: prefix }) === 'allow';
  if (!isAllowed || identity.caller.accountId !== bucket.account)
    throw deniedBecause(
      `A rule with SseKmsEncryptedObjects needs kms:Decrypt on every key of the bucket's account (${prefix}*).`,
    );
}

function callerOver(
  { identity }: Installer,
  scope: ResourcePrefix,
): Pick<AccessRequest, 'caller' | 'identity' | 'values'> {
  const policies = identity.policies?.map((policy) => policyForPrefix(policy, scope));
  return { caller: identity.caller, identity: policies, values: scope.values };
}

/** Rejects anonymous callers, whatever the bucket grants. `purpose` completes the error message. */
async function callerIn(
  parts: ServiceParts,
  { context, operation, parameters: request }: OperationCall,
  bucket: BucketRecord,
  purpose: string,
) {
  const identity = effectiveIdentity(parts, context, await identityOf(parts, context), bucket);
  const account = identity?.caller.accountId;
  if (identity === undefined || account === undefined)
    throw deniedBecause(`Anonymous users cannot ${purpose}. Please authenticate.`);
  const sources = { context, operation, request, identity, bucket, object: undefined };
  return {
    identity,
    account,
    values: requestValuesOf({
      ...sources,
      minioDialect: parts.minioDialect,
      region: parts.region,
      nowMs: parts.nowMs(),
    }),
  };
}

// Who may send replica headers, which choose the id and the time of a version.
//
// Beyond the usual authorization of s3:ReplicateObject or s3:ReplicateDelete:
//   - Anonymous callers never may, and no ACL grants it.
//   - Another account needs a statement in the bucket policy that names the action. `s3:*` is not enough.
//   - With `[s3] explicit_replica_permission`, the bucket's own account also needs such a statement, in
//     either policy. A session policy does not count, because its holder writes it.
//   - An imported version looks like an original and escapes the default retention. A caller that has
//     policies therefore always needs such a statement for it.
//
// Without such a statement the caller's time is untrusted: the version keeps it, but lifecycle rules and the
// default retention count from the arrival. The exception is an import by a caller that no policy restricts,
// because that caller can delete the versions and choose their retention anyway.

export type ReplicaAction = 's3:ReplicateObject' | 's3:ReplicateDelete';

interface ReplicaPermission {
  readonly bucket: BucketRecord;
  readonly isTimeTrusted: boolean;
}

export async function requireReplicaPermission(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest & KeyRequest & { readonly ImportedAs?: string },
  action: ReplicaAction,
): Promise<ReplicaPermission> {
  const bucket = await authorizeBucket(parts, call, request, action);
  const { identity, account, values } = await callerIn(parts, call, bucket, 'write replicas');
  const isOwn = account === bucket.account;
  const { policy } = accessOf(parts, bucket);
  const policies = [
    ...(typeof policy === 'object' ? [policy] : []),
    ...(isOwn ? (identity.policies ?? []).filter(({ boundary }) => boundary !== 'session') : []),
  ];
  const resource = `arn:aws:s3:::${bucket.name}/${request.Key ?? ''}`;
  const question = { action: action.toLowerCase(), resource, caller: identity.caller, values };
  if (policies.some((one) => namesAction(one.statements, question, WRITE_ACTIONS)))
    return { bucket, isTimeTrusted: true };
  if (isOwn && !parts.explicitReplicaPermission) {
    if (request.ImportedAs === undefined) return { bucket, isTimeTrusted: false };
    if (identity.policies === undefined)
      return { bucket, isTimeTrusted: isUnrestricted(call, policies, question) };
  }
  const remedy = isOwn ? `Use a key from \`${keyCommandFor(request)}\`` : 'Name it in the bucket policy';
  throw deniedBecause(`Writing a replica needs ${action}, which s3:* does not include. ${remedy}.`);
}

/** An import also creates buckets and writes their settings. */
function keyCommandFor({ ImportedAs }: { readonly ImportedAs?: string }): string {
  return `predastore key add ${ImportedAs === undefined ? '' : '--read-write '}--replication`;
}

function isUnrestricted(
  { context }: OperationCall,
  policies: readonly { readonly statements: readonly Statement[] }[],
  question: PolicyRequest,
): boolean {
  if (context.origin?.endpoint?.policy !== undefined) return false;
  return !policies.some(({ statements }) => statements.some((one) => mayDenyShortening(one, question)));
}

/** A condition that is not about the caller or its connection counts as met: another request may meet it. */
function mayDenyShortening(statement: Statement, question: PolicyRequest): boolean {
  if (statement.effect !== 'Deny') return false;
  const conditions = statement.conditions.filter(({ key }) => CALLER_KEY.test(key));
  return SHORTENING_ACTIONS.some(
    (action) => reachOfStatement({ ...statement, conditions }, { ...question, action }) !== 'none',
  );
}
