// The scope of an access key: which buckets it may use, and what it may do there. This file turns a
// scope into a policy and back. Only the policy is stored.
//
// Invariant: a bucket pattern matches bucket names only. The policy language cannot express that, and an
// added Deny would also take away objects of the named buckets. `parseKeyPolicy` therefore recognizes the
// text of a scope and narrows its resources. The stored text stays the one that earlier releases read.

import { invalidRequest } from '../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { anyFields, isObject, parsed } from '../../contracts/stored-fields.ts';
import { parseIdentityPolicy, type Policy } from './document.ts';
import { Pattern } from './pattern.ts';
import { hasRequestVariable, S3_ARN, ScopeMatcher } from './scope-matcher.ts';

/** Named as in the admin operations. */
export interface KeyScope {
  /** Empty: all buckets of the account. */
  readonly buckets: string[];
  readonly read_only: boolean;
  /** The policy names the actions that write replicas for another site. */
  readonly replication: boolean;
}

const UNLIMITED: KeyScope = { buckets: [], read_only: false, replication: false };
const READ_ACTIONS = ['s3:Get*', 's3:List*'];
const REPLICA_ACTIONS = ['s3:ReplicateObject', 's3:ReplicateDelete'];
/** What else the replication of another site sends. None of it removes a version or changes the bucket. */
const REPLICATOR_ACTIONS = [
  's3:GetBucketVersioning',
  's3:ListBucket',
  's3:GetObject*',
  's3:PutObject',
  's3:DeleteObject',
  's3:AbortMultipartUpload',
  's3:ListMultipartUploadParts',
  's3:PutObjectTagging',
  's3:PutObjectVersionTagging',
  's3:DeleteObjectVersionTagging',
  's3:PutObjectVersionAcl',
  's3:PutObjectRetention',
  's3:BypassGovernanceRetention',
  's3:PutObjectLegalHold',
];
const KMS_ACTIONS = ['kms:Decrypt', 'kms:Encrypt', 'kms:GenerateDataKey', 'kms:ReEncrypt*'];
export const LIST_BUCKETS = { Effect: 'Allow', Action: 's3:ListAllMyBuckets', Resource: '*' };
const WILDCARD_OR_VARIABLE = /[*?$]/;

/**
 * The policy of a key after a change of its scope; what `change` omits is kept. `before` is empty for a key
 * without a policy. A custom policy is replaced only by a complete scope, because a default could grant more.
 */
export function policyWithScope(before: string, change: Partial<KeyScope>): string {
  const replicated = replicatedBucketsOf(before);
  const staysReplicator =
    replicated !== undefined && change.read_only === undefined && change.replication !== false;
  return staysReplicator ? replicatorPolicy(change.buckets ?? replicated) : changedPolicy(before, change);
}

function changedPolicy(before: string, change: Partial<KeyScope>): string {
  refuseSnapshotNames(change.buckets ?? []);
  refuseRequestVariables(change.buckets ?? []);
  const kept = before === '' ? UNLIMITED : scopeOf(before);
  const buckets = change.buckets ?? kept?.buckets;
  const readOnly = change.read_only ?? kept?.read_only;
  if (buckets === undefined || readOnly === undefined) {
    throw invalidRequest(
      'The key has a custom policy, and replacing it may grant more. Send a new policy, or name both the buckets and whether the key is read-only or read-write.',
    );
  }
  const replication = replicationAfter(kept, change, readOnly);
  // The policy also withholds the admin operations, so a key of all buckets keeps one and shows it as "*".
  const isEverything = buckets.length === 0 && !readOnly;
  return policyOf({ buckets: isEverything ? ['*'] : buckets, read_only: readOnly, replication });
}

/** The policy of a key that can only replicate into these buckets, or without any into all. */
export function replicatorPolicy(buckets: readonly string[]): string {
  refuseSnapshotNames(buckets);
  refuseRequestVariables(buckets);
  return replicatorText(buckets.length === 0 ? ['*'] : buckets);
}

function refuseSnapshotNames(buckets: readonly string[]): void {
  const snapshot = buckets.find(isSnapshotBucketName);
  if (snapshot === undefined) return;
  throw invalidRequest(
    `${snapshot} is the name of a snapshot. Name its source bucket instead: a key that may read a bucket may also read its snapshots.`,
  );
}

function refuseRequestVariables(buckets: readonly string[]): void {
  const bucket = buckets.find(hasRequestVariable);
  if (bucket === undefined) return;
  throw invalidRequest(
    `${bucket} names no bucket, because its variable does not describe the caller. Give a bucket name or a pattern such as logs-*, or write a policy.`,
  );
}

function replicationAfter(kept: KeyScope | undefined, change: Partial<KeyScope>, readOnly: boolean): boolean {
  if (readOnly && change.replication === true)
    throw invalidRequest('A read-only key cannot write replicas. Make it read-write.');
  return !readOnly && (change.replication ?? kept?.replication ?? false);
}

/** Parses the policy that an operator gave a key or a role. A custom policy has AWS's meaning. */
export function parseKeyPolicy(text: string): Policy {
  const policy = parseIdentityPolicy(text);
  const buckets = scopeOf(text)?.buckets ?? replicatedBucketsOf(text) ?? [];
  if (!buckets.some((bucket) => WILDCARD_OR_VARIABLE.test(bucket))) return policy;
  const entries = buckets.flatMap((bucket) =>
    [bucket, `${bucket}/*`].map((resource) =>
      WILDCARD_OR_VARIABLE.test(bucket)
        ? new ScopeMatcher(resource)
        : new Pattern(S3_ARN + resource, { wildcards: true, variables: false }),
    ),
  );
  const written = statementsIn(text);
  const statements = policy.statements.map((statement, index) =>
    resourcesOf(written[index]).length === 0
      ? statement
      : { ...statement, resources: { inverted: false, entries } },
  );
  return { ...policy, statements };
}

function statementsIn(policy: string): readonly unknown[] {
  return [parsed(anyFields, policy)?.['Statement']].flat();
}

/** Empty for the statements of a scope that concern no bucket. */
function resourcesOf(statement: unknown): readonly unknown[] {
  const resources = isObject(statement) ? statement['Resource'] : undefined;
  return Array.isArray(resources) ? resources : [];
}

function bucketsIn(policy: string): string[] {
  return resourcesOf(statementsIn(policy)[0])
    .flatMap((arn, index) => (index % 2 === 0 && typeof arn === 'string' ? arn.slice(S3_ARN.length) : []))
    .filter((bucket) => bucket !== '');
}

/** Undefined unless `replicatorPolicy` has built the policy. */
function replicatedBucketsOf(policy: string): readonly string[] | undefined {
  const buckets = bucketsIn(policy);
  return replicatorText(buckets) === policy ? buckets : undefined;
}

/** The scope that a policy was built from; undefined for a custom policy, and for a replicator's. */
export function scopeOf(policy: string): KeyScope | undefined {
  const buckets = bucketsIn(policy);
  return [
    { buckets, read_only: true, replication: false },
    { buckets, read_only: false, replication: false },
    { buckets, read_only: false, replication: true },
  ].find((scope) => [policyOf(scope), policyOf(scope, []), earlierPolicyOf(scope)].includes(policy));
}

/** Whether it is the policy of a key with which another site writes replicas. */
export function isReplicationScope(policy: string): boolean {
  return scopeOf(policy)?.replication === true || replicatedBucketsOf(policy) !== undefined;
}

// Stored policies are recognized by their exact text. If this text changes, scopeOf must still accept the old
// one.
function policyOf(scope: KeyScope, listing = scope.buckets.includes('*') ? [LIST_BUCKETS] : []): string {
  const kms = { Effect: 'Allow', Action: scope.read_only ? 'kms:Decrypt' : KMS_ACTIONS, Resource: '*' };
  const access = bucketStatement(scope);
  const replicas = scope.replication ? [{ ...access, Action: REPLICA_ACTIONS }] : [];
  return JSON.stringify({ Version: '2012-10-17', Statement: [access, kms, ...replicas, ...listing] });
}

/** Like that of `policyOf`, this text must stay recognized. */
function replicatorText(buckets: readonly string[]): string {
  const access = bucketStatement({ ...UNLIMITED, buckets: [...buckets] });
  const kms = { Effect: 'Allow', Action: KMS_ACTIONS, Resource: '*' };
  const statements = [REPLICATOR_ACTIONS, REPLICA_ACTIONS].map((Action) => ({ ...access, Action }));
  return JSON.stringify({ Version: '2012-10-17', Statement: [...statements, kms] });
}

/** What the console of earlier versions stored: it lacks the statement for SSE-KMS. */
function earlierPolicyOf(scope: KeyScope): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: bucketStatement(scope) });
}

function bucketStatement({ buckets, read_only: readOnly }: KeyScope): object {
  const resources = buckets.flatMap((bucket) => [S3_ARN + bucket, `${S3_ARN}${bucket}/*`]);
  return {
    Effect: 'Allow',
    Action: readOnly ? READ_ACTIONS : 's3:*',
    Resource: resources.length === 0 ? '*' : resources,
  };
}
