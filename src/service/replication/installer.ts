// What the caller of PutBucketReplication must be allowed to do.
//
// A rule belongs to its bucket and outlives the key that installed it. The caller must therefore be able to
// read and decrypt everything that the rule can ever copy, including objects and KMS keys that are created
// later.

import { authorize, type AccessRequest } from '../../auth/authorize.ts';
import { accountOfArn, type Identity } from '../../auth/identity.ts';
import { evaluate } from '../../auth/policy/document.ts';
import type { RequestValues } from '../../auth/policy/pattern.ts';
import { policyForPrefix, type ResourcePrefix } from '../../auth/policy/prefix-policy.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { prefixOf, tagsOf } from '../../objects/expiry.ts';
import { accessOf } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { callerIn } from './caller.ts';

const READ_ACTIONS = ['s3:GetObject', 's3:GetObjectVersion'];
const EXISTING_TAG = 's3:existingobjecttag/';
/** Condition keys whose value depends on the object or on its KMS key. */
const VARYING_KEY = /^(s3:existingobjecttag\/|s3:versionid$|kms:encryptioncontext|kms:resourcealiases$)/;

interface Installer {
  readonly identity: Identity;
  readonly values: RequestValues;
  readonly bucket: BucketRecord;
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
  const installer = { identity, values, bucket };
  requireRole(installer, role);
  const enabled = rules.filter(({ Status }) => Status === 'Enabled');
  for (const rule of enabled) requireRead(parts, installer, rule);
  if (enabled.some((rule) => rule.SourceSelectionCriteria?.SseKmsEncryptedObjects?.Status === 'Enabled'))
    requireDecrypt(installer, parts.region);
  return account;
}

/**
 * A role grants nothing here, but a configuration that AWS would refuse because of its role is refused too.
 */
function requireRole({ identity, values, bucket }: Installer, role: string): void {
  if (role === '') return;
  if ((accountOfArn(role) ?? bucket.account) !== bucket.account)
    throw new S3Error(
      'AccessDenied',
      'Role belongs to another account than the bucket. Name a role of the same account, or leave Role empty.',
    );
  const question = { action: 'iam:passrole', resource: role, caller: identity.caller, values };
  if (identity.policies?.some((policy) => evaluate(policy, question) === 'deny') === true)
    throw new S3Error('AccessDenied', 'A policy of the caller denies iam:PassRole for this Role.');
}

function requireRead(parts: ServiceParts, installer: Installer, rule: ReplicationRule): void {
  const { bucket, values } = installer;
  const key = prefixOf(rule);
  const tags = tagsRequiredBy(rule);
  const scope: ResourcePrefix = {
    prefix: `arn:aws:s3:::${bucket.name}/${key}`,
    values: (name) => tags.get(name) ?? values(name),
    varies: (name) => VARYING_KEY.test(name) && !tags.has(name),
  };
  const access = accessOf(parts, bucket);
  const policy = typeof access.policy === 'object' ? policyForPrefix(access.policy, scope) : access.policy;
  const question = { ...callerOver(installer, scope), bucket, key, access: { ...access, policy } };
  const refused = READ_ACTIONS.find((action) => authorize({ ...question, action }) !== 'allow');
  if (refused !== undefined)
    throw new S3Error(
      'AccessDenied',
      `A replication rule needs ${refused} on every object that it can copy (${scope.prefix}*). ` +
        "Narrow the rule's filter, or use a key that can read all of them.",
    );
}

/** By condition key. Every object that the rule copies has these tags. */
function tagsRequiredBy(rule: ReplicationRule): ReadonlyMap<string, string> {
  return new Map(tagsOf(rule).map(({ Key, Value }) => [EXISTING_TAG + Key.toLowerCase(), Value]));
}

function requireDecrypt(installer: Installer, region: string): void {
  const { identity, bucket, values } = installer;
  const prefix = `arn:aws:kms:${region}:${bucket.account}:key/`;
  const caller = callerOver(installer, { prefix, values, varies: (name) => VARYING_KEY.test(name) });
  const isAllowed = authorize({ ...caller, action: 'kms:Decrypt', resource: prefix }) === 'allow';
  if (!isAllowed || identity.caller.accountId !== bucket.account)
    throw new S3Error(
      'AccessDenied',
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
