// Authorizes requests, identically for HTTP and NATS. A handler first calls this module, which resolves the
// bucket and the caller's identity and evaluates policies and ACLs.
//
// Invariants:
//  1. Authorization fails closed. A request without an account is anonymous. A malformed account, or a
//     principal of another account, is denied. An unknown principal has no permissions.
//  2. If an identity source fails, the request fails with 503. It is neither allowed nor denied.
//  3. An `every_account` credential acts as the account that owns the bucket, and as no other.
//  4. As on AWS, only callers who may list the bucket learn whether a key exists. ./guards.ts exempts
//     MinIO's clients.
//  5. The policy of a VPC endpoint applies to every S3 action. It does not apply to the use of KMS keys.
//  6. Policies and ACLs do not stop the removal of a Spinifex account (./account-remover.ts).
//  7. In MinIO's dialect, a stored `/a` receives requests that would otherwise reach `a`. Policies must
//     therefore allow both names.
//  8. No grant opens the buckets of an account that Spinifex has closed or removed.
//  9. A verdict that depends on the tags or the ACL of an object holds only for that record. The handler
//     passes `permitOf` to the store, which repeats the check with the record that it uses. The
//     exceptions are the permissions to replicate, and to test whether an object exists.

import type { CallContext, OperationCall } from '../../../net/bus/rpc/operation.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { isSnapshotBucketName } from '../../../contracts/snapshot-buckets.ts';
import { isBucketName } from '../../../base/core/bucket-name.ts';
import { whenResolved, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import {
  authorize,
  endpointVerdict,
  type AccessRequest,
  type EndpointCheck,
  type OwnedBucket,
  type StoredObject,
} from '../../../auth/authorize.ts';
import { compileBucketAccess, type BucketAccess } from '../../../auth/bucket-access.ts';
import { accountOfArn, isRootArn, type Identity } from '../../../auth/identity.ts';
import { endpointPolicyOf } from '../../../auth/policy/endpoint-policy.ts';
import { accountCaller, ANONYMOUS, LOGGING_SERVICE } from '../../../auth/policy/principal.ts';
import type { ObjectPermit } from '../../../objects/object-store.ts';
import { isRemoving } from './account-remover.ts';
import { isClosed } from './closed-accounts.ts';
import { leasedRecordOf } from '../fast-reads/leased-reads.ts';
import { definedFields, type ServiceParts } from '../handler.ts';
import { hasDefaultGrants, isGrantedByDefault } from '../multipart/default-grants.ts';
import { requireFinished } from '../buckets/unfinished-fork.ts';
import { checkSnapshotAccess, concernsSnapshots } from '../snapshot-reads/snapshot-check.ts';
import { requireSnapshotRead, resolveReadable, sourceNameOf } from '../snapshot-reads/snapshot-names.ts';
import { accessDenied } from './access-denied.ts';
import { requestValuesOf, type KeyUse, encryptionOfUpload, kmsKeyOfWrite } from './request-values.ts';
import { isAclWaived, requiredActions } from './required-actions.ts';
import { hasSlash, withoutSlash } from './slash-keys.ts';

const ACCOUNT_ID_PATTERN = /^[0-9]{12}$/;

export interface BucketRequest {
  readonly Bucket: string;
  readonly ExpectedBucketOwner?: string | undefined;
}

/** The bucket of a request, from the local view. current-view.ts ensures that the view is new enough. */
export function authorizeBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest,
  action: string,
): MaybePromise<BucketRecord> {
  requireNameFor(call, request.Bucket);
  return whenResolved(resolveReadable(parts, request.Bucket), (bucket) =>
    admit(parts, call, { request, action, bucket }),
  );
}

/** Authorizes reading the source of a copy, which may be in a snapshot although the operation writes. */
export async function authorizeSourceBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest,
  stored?: ObjectRecord,
): Promise<BucketRecord> {
  if (!isSnapshotBucketName(request.Bucket)) requireBucketName(request.Bucket);
  const bucket = await resolveReadable(parts, request.Bucket);
  return admit(parts, call, { request, action: 's3:GetObject', bucket, stored });
}

/** Like `authorizeBucket`, but with an up-to-date record, for operations on the bucket itself. */
export async function authorizeCurrentBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest,
  action: string,
): Promise<BucketRecord> {
  // Snapshots are only read, and current-view.ts repeats a read that was answered from an outdated view.
  if (isSnapshotBucketName(request.Bucket)) return authorizeBucket(parts, call, request, action);
  requireBucketName(request.Bucket);
  return admit(parts, call, { request, action, bucket: await parts.buckets.head(request.Bucket) });
}

/**
 * Like `authorizeCurrentBucket`, for policy operations. Other accounts are rejected regardless of the policy.
 */
export async function authorizeOwnBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest,
  action: string,
): Promise<BucketRecord> {
  const bucket = await authorizeCurrentBucket(parts, call, request, action);
  if (!actsAsOwner(parts, call.context, bucket)) throw new S3Error('MethodNotAllowed');
  return bucket;
}

/** Resolves the bucket without authorizing anything. The caller then checks each key (`isAllowedOnKey`). */
export async function findBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: BucketRequest,
): Promise<BucketRecord> {
  requireNameFor(call, request.Bucket);
  const bucket = await parts.buckets.resolve(request.Bucket);
  if (bucket === undefined) throw noSuchBucket(request.Bucket);
  requireExpectedOwner(bucket, request);
  return bucket;
}

/** Authorizes an operation that has no existing bucket, and returns the caller's account. */
export async function requireAccount(
  parts: ServiceParts,
  call: OperationCall,
  action: string,
  bucketName?: string,
): Promise<string> {
  const account = accountOf(call.context);
  const identity = await identityOf(parts, call.context);
  const refusal = refusalInAccount(parts, call, { identity, action }, bucketName);
  if (refusal !== undefined) throw accessDenied(refusal);
  if (account === undefined) throw new S3Error('AccessDenied');
  return account;
}

/** The first denied check of an operation that has no existing bucket. */
export function refusalInAccount(
  parts: ServiceParts,
  call: OperationCall,
  { identity, action }: Pick<Question, 'identity' | 'action'>,
  bucketName?: string,
): AccessRequest | undefined {
  const bucket = bucketName === undefined ? {} : { bucket: { name: bucketName } };
  for (const needed of requiredActions(action, call.parameters)) {
    const sources = { identity, request: call.parameters };
    const [values, endpoint] = [valuesOf(parts, call, sources), endpointCheckOf(parts, call, sources)];
    const question = { action: needed, ...whoIs(identity), ...bucket, values, endpoint };
    if (authorize(question) !== 'allow') return question;
  }
  return undefined;
}

export function requireBucketName(name: string): void {
  if (!isBucketName(name))
    throw new S3Error('InvalidBucketName', undefined, { fields: { BucketName: name } });
}

function requireNameFor({ operation }: OperationCall, name: string): void {
  if (isSnapshotBucketName(name)) requireSnapshotRead(operation, name);
  else requireBucketName(name);
}

export function noSuchBucket(name: string): S3Error {
  return new S3Error('NoSuchBucket', undefined, { fields: { BucketName: name } });
}

/** Which object of a bucket an action is about. */
export interface KeyRequest {
  readonly Key?: string | undefined;
  readonly VersionId?: string | undefined;
  /** Set for a listing. */
  readonly Prefix?: string | undefined;
  /** The preconditions of a deletion. */
  readonly IfMatch?: string | undefined;
  readonly IfMatchLastModifiedTime?: string | undefined;
  readonly IfMatchSize?: number | undefined;
}

export interface KeyCheck extends KeyRequest {
  readonly action: string;
  /** The record to judge. Without it, the key is looked up if the verdict depends on its object. */
  readonly stored?: ObjectRecord | undefined;
}

/** The calls for which a check has looked up an object. */
const dependOnObjects = new WeakSet<OperationCall>();

interface PassedCheck {
  readonly action: string;
  readonly request: KeyRequest;
  /** The caller was also allowed to bypass GOVERNANCE retention. */
  readonly bypassGovernance?: boolean | undefined;
}

/** Repeats a check that has passed, for another record. Undefined if no verdict has depended on one. */
export function permitOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { action, request, bypassGovernance }: PassedCheck,
): ObjectPermit | undefined {
  if (!dependOnObjects.has(call)) return undefined;
  return async (stored) => {
    const { Key, VersionId } = request;
    let refusal = await refusalOnKey(parts, call, bucket, { ...request, action, stored });
    if (bypassGovernance === true && stored.retention?.mode === 'GOVERNANCE')
      refusal ??= await refusalOnKey(parts, call, bucket, {
        Key,
        VersionId,
        action: 's3:BypassGovernanceRetention',
        stored,
      });
    if (refusal !== undefined) throw accessDenied(refusal);
  };
}

/** Whether the caller may do something to one key, for operations on many. */
export async function isAllowedOnKey(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  request: KeyCheck,
): Promise<boolean> {
  return (await refusalOnKey(parts, call, bucket, request)) === undefined;
}

/** Like `isAllowedOnKey`, but returns the denied check. */
export async function refusalOnKey(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { action, stored, ...request }: KeyCheck,
): Promise<AccessRequest | undefined> {
  const identity = effectiveIdentity(parts, call.context, await identityOf(parts, call.context), bucket);
  if (isPlainlyOwn(parts, call.context, identity, bucket)) return undefined;
  return refusalOf(parts, call, { identity, bucket, action, stored, request: definedFields({ ...request }) });
}

/**
 * Returns, for each key, the denied check, if any. Throws if the caller belongs to another account and is
 * denied on all of them.
 */
export async function refusedKeys(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { action, keys }: { readonly action: string; readonly keys: readonly KeyRequest[] },
): Promise<readonly (AccessRequest | undefined)[]> {
  const refused: (AccessRequest | undefined)[] = [];
  for (const key of keys) refused.push(await refusalOnKey(parts, call, bucket, { ...key, action }));
  const isOwn = accountOf(call.context) === bucket.account;
  if (!isOwn && refused.every(Boolean)) throw new S3Error('AccessDenied');
  requireFinished(bucket);
  parts.rateLimits.admitTo(call, bucket, actsAsOwner(parts, call.context, bucket));
  return refused;
}

/** A key whose existence is revealed only to callers who may list the bucket. */
export interface Hidden {
  readonly bucketName: string;
  readonly key?: string;
}

/**
 * Replaces a 404 with a 403 unless the caller may list the bucket, as AWS does, because a 404 reveals which
 * keys exist. For policies that allow listing only some prefixes, the key is used as the prefix.
 */
export async function concealed(
  parts: ServiceParts,
  call: OperationCall,
  { bucketName, key }: Hidden,
  error: S3Error,
): Promise<S3Error> {
  // AWS's websites answer 404 to any caller who could read the key. The headers would reveal a deleted key.
  if (call.context.origin?.website === true)
    return new S3Error(error.code, error.message, { fields: error.fields }, error);
  const bucket = await resolveReadable(parts, bucketName);
  // The snapshot was deleted during the request, and the caller's right to list it is unknown.
  if (bucket === undefined) return isSnapshotBucketName(bucketName) ? noSuchBucket(bucketName) : error;
  const refusal = await refusalOnKey(parts, call, bucket, { action: 's3:ListBucket', Prefix: key });
  return refusal === undefined ? error : accessDenied(refusal, error);
}

/** Returns the access settings of a bucket, which are compiled once for each record. */
export function accessOf(parts: Pick<ServiceParts, 'accounts'>, bucket: BucketRecord): BucketAccess {
  const known = compiled.get(bucket);
  if (known !== undefined) return known;
  const aliases = (name: string): string | undefined => parts.accounts.principalOf(name);
  const access = compileBucketAccess(bucket.name, bucket.settings ?? {}, aliases);
  compiled.set(bucket, access);
  return access;
}

/** The view of a node holds one record for each bucket until it changes. */
const compiled = new WeakMap<BucketRecord, BucketAccess>();

interface BucketAccessRequest {
  readonly request: BucketRequest;
  readonly action: string;
  readonly bucket: BucketRecord | undefined;
  readonly stored?: ObjectRecord | undefined;
}

function admit(
  parts: ServiceParts,
  call: OperationCall,
  attempt: BucketAccessRequest,
): MaybePromise<BucketRecord> {
  const { bucket, request, action, stored } = attempt;
  if (bucket === undefined) throw noSuchBucket(request.Bucket);
  const checked = whenResolved(identityOf(parts, call.context), (known) => {
    const identity = effectiveIdentity(parts, call.context, known, bucket);
    if (isPlainlyOwn(parts, call.context, identity, bucket)) return undefined;
    return refusalOf(parts, call, { identity, bucket, action, stored, request: { ...request } });
  });
  return whenResolved(checked, (refusal) => {
    if (refusal !== undefined) throw accessDenied(refusal);
    requireExpectedOwner(bucket, request);
    if (action !== 's3:DeleteBucket') requireFinished(bucket);
    parts.rateLimits.admitTo(call, bucket, actsAsOwner(parts, call.context, bucket));
    return bucket;
  });
}

function actsAsOwner(parts: ServiceParts, context: CallContext, bucket: BucketRecord): boolean {
  return context.accountId === bucket.account || isOfEveryAccount(parts, context);
}

function requireExpectedOwner(bucket: BucketRecord, { ExpectedBucketOwner: expected }: BucketRequest): void {
  if (expected !== undefined && expected !== bucket.account) throw new S3Error('AccessDenied');
}

/** Returns the account to list: the caller's own, or any account for an `every_account` credential. */
export function accountAskedFor(
  parts: ServiceParts,
  { context }: OperationCall,
  own: string,
  asked: string | undefined,
): string {
  if (asked === undefined || asked === own || isOfEveryAccount(parts, context)) return asked ?? own;
  throw new S3Error('AccessDenied');
}

export function isOfEveryAccount(
  parts: Pick<ServiceParts, 'everyAccountPrincipals'>,
  { principalArn }: CallContext,
): boolean {
  return principalArn !== undefined && parts.everyAccountPrincipals.has(principalArn);
}

/** The caller's effective identity in a bucket. A credential's policies restrict it in every account. */
export function effectiveIdentity(
  parts: ServiceParts,
  context: CallContext,
  identity: Identity | undefined,
  bucket: BucketRecord,
): Identity | undefined {
  if (identity === undefined || !isOfEveryAccount(parts, context)) return identity;
  const caller = { ...identity.caller, ...accountCaller(bucket.account, identity.caller.arns) };
  return { ...identity, caller, signer: identity };
}

/** The fast path: an account in its own bucket, with no setting that could change the decision. */
function isPlainlyOwn(
  parts: ServiceParts,
  { origin }: CallContext,
  identity: Identity | undefined,
  bucket: BucketRecord,
): boolean {
  return (
    origin?.endpoint?.policy === undefined &&
    identity !== undefined &&
    identity.policies === undefined &&
    identity.caller.accountId === bucket.account &&
    (bucket.settings === undefined || accessOf(parts, bucket).plain)
  );
}

interface Question extends Pick<KeyCheck, 'action' | 'stored'> {
  readonly identity: Identity | undefined;
  readonly bucket: BucketRecord;
  readonly request: Readonly<Record<string, unknown>>;
  /** The name that policies see instead of the request's key. */
  readonly alias?: string;
}

/** Returns the first denied access check, or undefined if the request is allowed. */
async function refusalOf(
  parts: ServiceParts,
  call: OperationCall,
  question: Question,
): Promise<AccessRequest | undefined> {
  const key = question.request['Key'];
  let refusal = await refusalOfName(parts, call, question);
  if (parts.minioDialect && hasSlash(key))
    refusal ??= await refusalOfName(parts, call, { ...question, alias: withoutSlash(key) });
  // The caller's own account was checked with its identity.
  if (refusal !== undefined || actsAsOwner(parts, call.context, question.bucket)) return refusal;
  return (await isClosed(parts, question.bucket.account))
    ? questionOf(parts, call, question, 'unknown')
    : undefined;
}

async function refusalOfName(
  parts: ServiceParts,
  call: OperationCall,
  question: Question,
): Promise<AccessRequest | undefined> {
  const refusal = await firstRefusal(parts, call, question);
  if (refusal === undefined || (await isRemoving(parts, call, question.bucket.account))) return undefined;
  if (hasDefaultGrants(question.action)) {
    const mayWrite = async (): Promise<boolean> =>
      (await refusalOfName(parts, call, { ...question, action: 's3:PutObject' })) === undefined;
    return (await isGrantedByDefault(parts, question, refusal, mayWrite)) ? undefined : refusal;
  }
  if (question.action !== 's3:PutObject') return refusal;
  // Parts carry no encryption headers, so policies are evaluated against those of their upload.
  const encryption = await encryptionOfUpload(parts, question);
  if (encryption === undefined) return refusal;
  return firstRefusal(parts, call, { ...question, request: { ...question.request, ...encryption } });
}

async function firstRefusal(
  parts: ServiceParts,
  call: OperationCall,
  question: Question,
): Promise<AccessRequest | undefined> {
  if (concernsSnapshots(question))
    return checkSnapshotAccess(parts.objects, question, (action, request, object) =>
      questionOf(parts, call, { ...question, action, request }, object),
    );
  const actions = requiredActions(question.action, question.request, question.identity);
  const creates = question.action === 's3:PutObject';
  for (const action of actions) {
    const asked = action === question.action ? question : { ...question, action };
    // A condition on the object that a write replaces must be evaluated against the existing object.
    const isNew = creates && action !== 's3:GetObject';
    const first = questionOf(parts, call, asked, isNew || hasDefaultGrants(action) ? 'new' : 'unknown');
    const verdict = authorize(first);
    if (verdict === 'allow') continue;
    const refusal = verdict === 'deny' ? first : await refusalOfObject(parts, call, asked);
    if (refusal === undefined) continue;
    if (!creates || !isAclWaived(refusal, question.request, question.bucket.account)) return refusal;
  }
  return undefined;
}

/**
 * Repeats the check with the stored object. If there is none, a caller who may list the bucket is allowed an
 * action that then has no effect, and receives the 404 or 204 later.
 */
async function refusalOfObject(
  parts: ServiceParts,
  call: OperationCall,
  question: Question,
): Promise<AccessRequest | undefined> {
  const object = question.stored ?? (await storedObject(parts, call, question));
  const asked = questionOf(parts, call, question, object);
  if (authorize(asked) === 'allow') return undefined;
  if (object !== undefined || !needsAnObject(question) || endpointVerdict(asked) !== 'allow') return asked;
  const request = { ...question.request, Prefix: question.request['Key'] };
  const listing = questionOf(parts, call, { ...question, action: 's3:ListBucket', request }, undefined);
  return authorize(listing) === 'allow' ? undefined : listing;
}

/** With versioning, a deletion adds or removes a delete marker. */
function needsAnObject({ action, bucket }: Question): boolean {
  return action.startsWith('s3:Get') || (action.startsWith('s3:Delete') && bucket.versioning === undefined);
}

async function storedObject(
  { objects }: ServiceParts,
  call: OperationCall,
  { bucket, request }: Question,
): Promise<ObjectRecord | undefined> {
  const { Key: key, VersionId: versionId } = request as KeyRequest;
  if (key === undefined) return undefined;
  dependOnObjects.add(call);
  const version = versionId === undefined ? {} : { versionId };
  const leased = leasedRecordOf(call);
  const outcome = await objects.head({ bucket, key, leased, conditions: {}, ...version, recordOnly: true });
  return outcome.kind === 'found' ? outcome.record : undefined;
}

function questionOf(
  parts: ServiceParts,
  call: OperationCall,
  { identity, bucket, action, request, alias }: Question,
  object: ObjectRecord | 'new' | 'unknown' | undefined,
): AccessRequest & { readonly bucket: BucketRecord; readonly access: BucketAccess } {
  const stored = typeof object === 'object' ? object : undefined;
  const key = alias ?? request['Key'];
  const sources = { identity, request, bucket, object: stored };
  return {
    action,
    caller: identity?.caller ?? ANONYMOUS,
    identity: identity?.policies,
    bucket: bucket satisfies OwnedBucket,
    access: accessOf(parts, bucket),
    key: typeof key === 'string' ? key : undefined,
    object: object satisfies StoredObject | 'new' | 'unknown' | undefined,
    values: valuesOf(parts, call, sources),
    endpoint: endpointCheckOf(parts, call, sources),
    minioDialect: parts.minioDialect,
  };
}

/** Undefined if no endpoint policy applies. None applies to the gateway's own lookup of a host name. */
export function endpointCheckOf(
  parts: ServiceParts,
  call: OperationCall,
  sources: KnownValues,
): EndpointCheck | undefined {
  const { origin } = call.context;
  if (origin?.endpoint?.policy === undefined || origin.hostLookup === true) return undefined;
  const identity = sources.identity?.signer ?? sources.identity;
  return {
    policy: endpointPolicyOf(origin.endpoint.policy),
    caller: identity?.caller ?? ANONYMOUS,
    values: valuesOf(parts, call, { ...sources, identity }),
  };
}

export function whoIs(identity: Identity | undefined): Pick<AccessRequest, 'caller' | 'identity'> {
  return { caller: identity?.caller ?? ANONYMOUS, identity: identity?.policies };
}

interface KnownValues {
  readonly identity: Identity | undefined;
  readonly request: Readonly<Record<string, unknown>>;
  readonly bucket?: BucketRecord;
  readonly object?: ObjectRecord | undefined;
  readonly keyUse?: KeyUse;
}

export function valuesOf(
  parts: ServiceParts,
  { context, operation, sentKeys }: OperationCall,
  sources: KnownValues,
): ReturnType<typeof requestValuesOf> {
  return requestValuesOf({
    identity: sources.identity,
    request: sources.request,
    bucket: sources.bucket,
    object: sources.object,
    keyUse: sources.keyUse,
    context,
    operation,
    sentKeys,
    unlistedProxies: parts.unlistedProxies,
    minioDialect: parts.minioDialect,
    region: parts.region,
    nowMs: parts.nowMs(),
    writtenUnder: () => kmsKeyOfWrite(parts, sources),
    sourceNameOf: (name) => sourceNameOf(parts, name),
  });
}

/** The identity of the caller; undefined: anonymous. A gateway has no `sessions`. */
export function identityOf(
  parts: Pick<ServiceParts, 'identities'> & Partial<Pick<ServiceParts, 'sessions'>>,
  context: CallContext,
): Identity | undefined | Promise<Identity | undefined> {
  const accountId = accountOf(context);
  const { principalArn, sessionToken } = context;
  if (sessionToken !== undefined) {
    if (parts.sessions === undefined) throw new S3Error('InvalidToken');
    return parts.sessions.identityOf(sessionToken, context.origin?.heldMs);
  }
  if (accountId === undefined) {
    if (principalArn !== undefined) throw new S3Error('AccessDenied');
    return undefined;
  }
  if (principalArn !== undefined && accountOfArn(principalArn) !== accountId)
    throw new S3Error('AccessDenied');
  if (context.origin?.logSource !== undefined)
    return { caller: { accountId, arns: [], actsAsAccount: false, service: LOGGING_SERVICE } };
  const found = parts.identities.identityOf(accountId, principalArn, context.origin?.heldMs);
  if (found instanceof Promise) return found.then((identity) => resolved(identity, accountId, principalArn));
  return resolved(found, accountId, principalArn);
}

function resolved(
  found: Identity | 'suspended' | undefined,
  accountId: string,
  principalArn: string | undefined,
): Identity {
  if (found === 'suspended') throw new S3Error('AccessDenied');
  if (found !== undefined) return found;
  // On the bus an account needs no record here; an unknown principal has no policies.
  if (principalArn === undefined || isRootArn(principalArn)) return { caller: accountCaller(accountId) };
  return { caller: { accountId, arns: [principalArn], actsAsAccount: false }, policies: [] };
}

export function accountOf(context: CallContext): string | undefined {
  const { accountId } = context;
  if (accountId === undefined || accountId === '') return undefined;
  if (!ACCOUNT_ID_PATTERN.test(accountId)) throw new S3Error('AccessDenied');
  return accountId;
}
