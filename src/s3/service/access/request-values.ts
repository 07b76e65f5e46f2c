// Supplies the values of policy condition keys, such as `aws:SourceIp`, for a request.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/amazon-s3-policy-keys.html. A key that is not
// listed here has no value, and the condition operator determines the result.
//
// Invariant: a key has the value that takes effect. A value that the store ignores or overrides, such as an
// empty header, authorizes nothing. ../acl/ignored-acls.ts applies that to canned ACLs.

import type { CallContext, OperationCall } from '../../../net/bus/rpc/operation.ts';
import { parseCopySource } from '../../../contracts/copy-source.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { sessionTagValue } from '../../../contracts/sessions.ts';
import { isSnapshotBucket, type SourceRecord } from '../../../contracts/snapshot-buckets.ts';
import type { Identity } from '../../../auth/identity.ts';
import {
  IS_SNAPSHOT_KEY,
  PRINCIPAL_TAG_PREFIX,
  SOURCE_IDENTITY_KEY,
  TOKEN_ISSUE_TIME_KEY,
} from '../../../auth/policy/condition-keys.ts';
import {
  CANDIDATE_ADDRESSES,
  POSSIBLE_ADDRESSES,
  SENT_RESOURCES,
  UNKNOWN_VALUE,
  type RequestValue,
  type RequestValues,
} from '../../../auth/policy/pattern.ts';
import {
  BUCKET_TAG_PREFIX,
  EXISTING_TAG_PREFIX,
  PRINCIPAL_TAG_KEYS_KEY,
} from '../../../auth/policy/tag-keys.ts';
import { claimOfKey } from '../../../auth/policy/trust-policy.ts';
import { parseTagging } from '../tagging/tags.ts';
import { DAY_MS } from '../../../base/platform/clock.ts';
import { namedUpload } from '../multipart/default-grants.ts';
import { requestedKmsKey, type RequestedEncryption } from '../encryption/rules.ts';
import type { ServiceParts } from '../handler.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';

export interface ValueSources {
  readonly context: CallContext;
  /** The AWS name. */
  readonly operation: string;
  readonly request: Readonly<Record<string, unknown>>;
  readonly identity: Identity | undefined;
  readonly bucket: BucketRecord | undefined;
  /** The stored object, where the decision asked for it. */
  readonly object: ObjectRecord | undefined;
  readonly region: string;
  readonly nowMs: number;
  readonly minioDialect?: boolean;
  readonly unlistedProxies?: ServiceParts['unlistedProxies'];
  readonly sentKeys?: OperationCall['sentKeys'];
  /** Set if the request is checked against a KMS key. */
  readonly keyUse?: KeyUse | undefined;
  /** The ARN of the KMS key that would encrypt the write. */
  readonly writtenUnder?: () => string | undefined;
  /** Maps the name of a snapshot to that of its source bucket, which is the name that policies use. */
  readonly sourceNameOf?: (bucketName: string) => string;
}

export interface KeyUse {
  readonly aliases: readonly string[];
  readonly context: ReadonlyMap<string, string>;
}

type Reader = (sources: ValueSources) => RequestValue;

const REQUEST_TAG = 's3:requestobjecttag/';
const KEY_CONTEXT = 'kms:encryptioncontext:';
const YEAR_DAYS = 365;

const parameter =
  (name: string): Reader =>
  ({ request }) => {
    const value = request[name];
    if (typeof value === 'string') return value;
    return typeof value === 'number' || typeof value === 'boolean' ? String(value) : undefined;
  };

/** An empty header has no effect. */
const header =
  (name: string): Reader =>
  (sources) =>
    sources.request[name] === '' ? undefined : parameter(name)(sources);

/** A key that has no value for a service principal. */
const unlessService =
  (reader: Reader): Reader =>
  (sources) =>
    sources.identity?.caller.service === undefined ? reader(sources) : undefined;

/** For each operation that `s3:PutObject` permits, whether it creates an object. */
const CREATIONS: ReadonlyMap<string, boolean> = new Map([
  ['PutObject', true],
  ['CopyObject', true],
  ['CompleteMultipartUpload', true],
  ['CreateMultipartUpload', false],
  ['UploadPart', false],
  ['UploadPartCopy', false],
]);

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ['aws:sourceip', sourceIpOf],
  [POSSIBLE_ADDRESSES, ({ context }) => context.natsClient?.possibleAddresses],
  [CANDIDATE_ADDRESSES, candidatesOf],
  [SENT_RESOURCES, sentResourcesOf],
  ['aws:vpcsourceip', ({ context: { origin } }) => origin?.endpoint && origin.sourceIp],
  ['aws:sourcevpce', ({ context }) => context.origin?.endpoint?.id],
  ['aws:sourcevpc', ({ context }) => context.origin?.endpoint?.vpcId],
  ['aws:securetransport', ({ context }) => flag(context.origin?.secure)],
  ['aws:useragent', ({ context }) => context.origin?.userAgent],
  ['aws:referer', ({ context }) => context.origin?.referer],
  ['aws:currenttime', (sources) => new Date(arrivalMsOf(sources)).toISOString()],
  ['aws:epochtime', (sources) => String(Math.floor(arrivalMsOf(sources) / 1000))],
  ['aws:principalarn', unlessService(({ identity }) => principalArnOf(identity))],
  ['aws:principalaccount', unlessService(({ identity }) => identity?.caller.accountId)],
  ['aws:principaltype', unlessService(({ identity }) => principalTypeOf(identity))],
  ['aws:principalisawsservice', ({ identity }) => flag(identity?.caller.service !== undefined)],
  ['aws:principalservicename', ({ identity }) => identity?.caller.service],
  ['aws:principalservicenameslist', ({ identity }) => identity?.caller.service],
  ['aws:sourcearn', ({ context: { origin } }) => origin?.logSource && `arn:aws:s3:::${origin.logSource}`],
  ['aws:sourceaccount', ({ context }) => context.origin?.logSource && context.accountId],
  ['aws:username', ({ identity }) => identity?.userName],
  ['aws:userid', unlessService(({ identity }) => identity?.userId ?? identity?.caller.accountId)],
  [TOKEN_ISSUE_TIME_KEY, ({ identity }) => timeText(identity?.session?.issuedMs ?? identity?.keyIssuedMs)],
  [SOURCE_IDENTITY_KEY, ({ identity }) => identity?.assumedRole?.sourceIdentity],
  [PRINCIPAL_TAG_KEYS_KEY, ({ identity }) => principalTagKeys(identity)],
  ['aws:requestedregion', ({ region }) => region],
  ['aws:resourceaccount', ({ bucket }) => bucket?.account],
  ['s3:resourceaccount', ({ bucket }) => bucket?.account],
  [IS_SNAPSHOT_KEY, ({ bucket }) => flag(bucket !== undefined && isSnapshotBucket(bucket))],
  ['s3:authtype', ({ context }) => context.origin?.authType],
  [
    's3:signatureversion',
    ({ context }) => context.origin?.authType && (context.origin.signatureVersion ?? 'AWS4-HMAC-SHA256'),
  ],
  ['s3:signatureage', ({ context }) => numeral(context.origin?.signatureAgeMs)],
  ['s3:tlsversion', ({ context }) => context.origin?.tlsVersion],
  ['s3:x-amz-content-sha256', ({ context }) => context.origin?.contentSha256],
  ['s3:prefix', parameter('Prefix')],
  ['s3:delimiter', parameter('Delimiter')],
  ['s3:max-keys', parameter('MaxKeys')],
  ['s3:x-amz-acl', (sources) => parameter('ACL')(sources) ?? parameter('IgnoredACL')(sources)],
  ['s3:x-amz-grant-read', header('GrantRead')],
  ['s3:x-amz-grant-write', header('GrantWrite')],
  ['s3:x-amz-grant-read-acp', header('GrantReadACP')],
  ['s3:x-amz-grant-write-acp', header('GrantWriteACP')],
  ['s3:x-amz-grant-full-control', header('GrantFullControl')],
  ['s3:versionid', parameter('VersionId')],
  ['s3:x-amz-copy-source', copySourceOf],
  ['s3:x-amz-metadata-directive', parameter('MetadataDirective')],
  ['s3:x-amz-storage-class', parameter('StorageClass')],
  ['s3:if-match', header('IfMatch')],
  ['s3:if-none-match', header('IfNoneMatch')],
  ['s3:objectcreationoperation', ({ operation }) => flag(CREATIONS.get(operation))],
  ['s3:x-amz-website-redirect-location', parameter('WebsiteRedirectLocation')],
  ['s3:x-amz-server-side-encryption', parameter('ServerSideEncryption')],
  ['s3:x-amz-server-side-encryption-customer-algorithm', parameter('SSECustomerAlgorithm')],
  ['s3:x-amz-server-side-encryption-aws-kms-key-id', ({ writtenUnder }) => writtenUnder?.()],
  ['kms:viaservice', ({ region }) => `s3.${region}.amazonaws.com`],
  ['kms:calleraccount', ({ identity }) => identity?.caller.accountId],
  ['kms:resourcealiases', ({ keyUse }) => keyUse?.aliases],
  ['kms:encryptioncontextkeys', ({ keyUse }) => keyUse && [...keyUse.context.keys()]],
  ['s3:x-amz-object-ownership', parameter('ObjectOwnership')],
  ['s3:locationconstraint', ({ request }) => locationOf(request['CreateBucketConfiguration'])],
  ['s3:object-lock-mode', ({ request }) => lockOf(request).mode],
  ['s3:object-lock-legal-hold', ({ request }) => lockOf(request).legalHold],
  ['s3:object-lock-retain-until-date', ({ request }) => lockOf(request).until],
  ['s3:object-lock-remaining-retention-days', remainingRetentionDays],
  ['s3:requestobjecttagkeys', ({ request }) => [...requestTags(request).keys()]],
]);

/** The values of a call that concerns no bucket. Its parameters provide none. */
export function callerValuesOf(
  { region, nowMs }: { readonly region: string; readonly nowMs: () => number },
  { context, operation }: Pick<ValueSources, 'context' | 'operation'>,
  identity: ValueSources['identity'],
): RequestValues {
  const nothing = { request: {}, bucket: undefined, object: undefined };
  return requestValuesOf({ context, operation, identity, ...nothing, region, nowMs: nowMs() });
}

/** Looks keys up when a policy asks for them, and not before. */
export function requestValuesOf(sources: ValueSources): RequestValues {
  return (key) => {
    const reader = READERS.get(key);
    if (reader !== undefined) return reader(sources);
    if (key.startsWith(REQUEST_TAG))
      return tagValue(requestTags(sources.request), key.slice(REQUEST_TAG.length));
    if (key.startsWith(KEY_CONTEXT))
      return tagValue(sources.keyUse?.context ?? new Map(), key.slice(KEY_CONTEXT.length));
    if (key.startsWith(EXISTING_TAG_PREFIX)) {
      const tags = new Map(Object.entries(sources.object?.tags ?? {}));
      return tagValue(tags, key.slice(EXISTING_TAG_PREFIX.length));
    }
    if (key.startsWith(BUCKET_TAG_PREFIX))
      return bucketTag(sources.bucket, key.slice(BUCKET_TAG_PREFIX.length));
    if (key.startsWith(PRINCIPAL_TAG_PREFIX))
      return principalTag(sources.identity, key.slice(PRINCIPAL_TAG_PREFIX.length));
    return webIdentityValue(sources.identity, key);
  };
}

function sentResourcesOf({
  minioDialect,
  sentKeys,
  bucket,
  request: { Key: key },
}: ValueSources): RequestValue {
  if (minioDialect !== true || bucket === undefined) return undefined;
  const sent = typeof key === 'string' ? sentKeys?.get(key) : undefined;
  return sent === undefined ? [] : [`arn:aws:s3:::${bucket.name}/${sent}`];
}

/** The snapshots of a deleted bucket do not have its tags. */
function bucketTag(bucket: SourceRecord | undefined, lowerCaseKey: string): RequestValue {
  if (bucket?.deleted !== undefined) return UNKNOWN_VALUE;
  return bucket?.settings?.tags?.find(({ Key }) => Key.toLowerCase() === lowerCaseKey)?.Value;
}

function principalTagKeys(identity: Identity | undefined): readonly string[] {
  const { tags = [] } = identity?.assumedRole ?? identity?.session?.key?.federatedUser ?? {};
  return [...tags.map(({ key }) => key), ...(identity?.tags ?? []).map(({ Key }) => Key)];
}

function principalTag(identity: Identity | undefined, lowerCaseKey: string): string | undefined {
  const tagged = identity?.assumedRole ?? identity?.session?.key?.federatedUser;
  const stored = identity?.tags?.find(({ Key }) => Key.toLowerCase() === lowerCaseKey);
  return sessionTagValue(tagged?.tags ?? [], lowerCaseKey) ?? stored?.Value;
}

/** The value of `PROVIDER:sub` or `PROVIDER:aud`. */
function webIdentityValue(identity: Identity | undefined, key: string): string | undefined {
  const webIdentity = identity?.assumedRole?.webIdentity;
  if (webIdentity === undefined) return undefined;
  const claim = claimOfKey(key, webIdentity.provider);
  if (claim === 'sub') return webIdentity.subject;
  return claim === 'aud' ? webIdentity.audience : undefined;
}

function sourceIpOf({ context: { origin, natsClient } }: ValueSources): RequestValue {
  if (natsClient !== undefined) return natsClient.address ?? UNKNOWN_VALUE;
  if (origin?.doubt !== undefined) return UNKNOWN_VALUE;
  return origin?.endpoint ? undefined : origin?.sourceIp;
}

/** Only a statement that depends on the address asks for them. */
function candidatesOf({ context: { origin }, unlistedProxies }: ValueSources): RequestValue {
  const { candidates, unlistedProxy } = origin?.doubt ?? {};
  if (unlistedProxy !== undefined) unlistedProxies?.note(unlistedProxy);
  return candidates;
}

function flag(value: boolean | undefined): string | undefined {
  return value === undefined ? undefined : String(value);
}

function timeText(timeMs: number | undefined): string | undefined {
  return timeMs === undefined ? undefined : new Date(timeMs).toISOString();
}

function numeral(value: number | undefined): string | undefined {
  return value === undefined ? undefined : String(Math.max(0, Math.round(value)));
}

/** As at AWS, this is the role's ARN for a session, and the root user's ARN for an account. */
function principalArnOf(identity: Identity | undefined): string | undefined {
  if (identity === undefined) return undefined;
  const { accountId, arns } = identity.caller;
  return arns.at(-1) ?? (accountId === undefined ? undefined : `arn:aws:iam::${accountId}:root`);
}

function principalTypeOf(identity: Identity | undefined): string {
  if (identity === undefined) return 'Anonymous';
  if (identity.caller.arns.length > 1) return 'AssumedRole';
  return identity.caller.actsAsAccount ? 'Account' : 'User';
}

/** `bucket/key`, decoded, as policies write it. */
function copySourceOf({ request, sourceNameOf }: ValueSources): string | undefined {
  const value = request['CopySource'];
  if (typeof value !== 'string') return undefined;
  try {
    const { bucketName, key } = parseCopySource(value);
    return `${sourceNameOf?.(bucketName) ?? bucketName}/${key}`;
  } catch {
    // The handler rejects it with its own error.
    return value;
  }
}

function locationOf(configuration: unknown): string | undefined {
  if (typeof configuration !== 'object' || configuration === null) return undefined;
  const location = (configuration as Readonly<Record<string, unknown>>)['LocationConstraint'];
  return typeof location === 'string' ? location : undefined;
}

type LockDocuments = RequestOf<'PutObjectRetention'> &
  RequestOf<'PutObjectLegalHold'> &
  RequestOf<'PutObjectLockConfiguration'>;

/** Reads the requested lock from the fields of a new object, or from the document of a lock operation. */
function lockOf(request: ValueSources['request']) {
  const fields = request as Partial<RequestOf<'PutObject'> & LockDocuments>;
  const { Retention: retention, LegalHold: hold } = fields;
  const byDefault = fields.ObjectLockConfiguration?.Rule?.DefaultRetention;
  return {
    mode: fields.ObjectLockMode ?? retention?.Mode ?? byDefault?.Mode,
    until: fields.ObjectLockRetainUntilDate ?? retention?.RetainUntilDate,
    legalHold: fields.ObjectLockLegalHoldStatus ?? hold?.Status,
    /** The period of a default retention. */
    days: byDefault && daysOf(byDefault),
  };
}

function daysOf({ Days = 0, Years = 0 }: { readonly Days?: number; readonly Years?: number }): number {
  return Days + Years * YEAR_DAYS;
}

function arrivalMsOf({ context, nowMs }: ValueSources): number {
  return nowMs - (context.origin?.heldMs ?? 0);
}

function remainingRetentionDays({ request, nowMs }: ValueSources): string | undefined {
  const { until, days } = lockOf(request);
  if (days !== undefined) return String(days);
  const untilMs = until === undefined ? Number.NaN : isoTimeMs(until);
  return Number.isNaN(untilMs) ? undefined : String(Math.ceil((untilMs - nowMs) / DAY_MS));
}

/** Replaces the field `Tagging` for a copy that keeps the tags of its source. */
export interface CopiedTags {
  readonly copiedTags?: ReadonlyMap<string, string>;
}

/** Tags that a request brings: `a=1&b=2` with a new object, a TagSet in a document. */
function requestTags(request: ValueSources['request']): ReadonlyMap<string, string> {
  const { copiedTags }: CopiedTags = request;
  if (copiedTags !== undefined) return copiedTags;
  const tagging = request['Tagging'];
  const set =
    typeof tagging === 'object' && tagging !== null ? (tagging as { TagSet?: unknown }).TagSet : undefined;
  const tags = typeof tagging === 'string' ? tagsOfText(tagging) : set;
  if (!Array.isArray(tags)) return new Map();
  return new Map(
    (tags as readonly { Key?: unknown; Value?: unknown }[]).map(({ Key, Value }) => [
      String(Key),
      String(Value),
    ]),
  );
}

function tagsOfText(text: string): readonly unknown[] {
  try {
    return parseTagging(text);
  } catch {
    // The handler rejects it with its own error.
    return [];
  }
}

/** Condition keys are case-insensitive, so the tag's name is matched in any case. */
function tagValue(tags: ReadonlyMap<string, string>, lowerCaseKey: string): string | undefined {
  for (const [key, value] of tags) if (key.toLowerCase() === lowerCaseKey) return value;
  return undefined;
}

interface Write {
  readonly identity: Identity | undefined;
  readonly bucket?: BucketRecord | undefined;
  readonly request: Readonly<Record<string, unknown>>;
}

/** The ARN of the KMS key that will encrypt the write, from the request or the bucket's default. */
export function kmsKeyOfWrite(
  { keyService }: Pick<ServiceParts, 'keyService'>,
  { identity, bucket, request }: Write,
): string | undefined {
  // The customer's key takes the place of the bucket's default.
  if (request['SSECustomerAlgorithm'] !== undefined) return undefined;
  const asked = bucket && requestedKmsKey(bucket, request);
  if (bucket === undefined || asked === undefined) return undefined;
  return keyService.describe(identity?.caller.accountId ?? bucket.account, asked.name).arn;
}

/** The encryption that an upload was created with. Undefined if there is no upload or it uses SSE-C. */
export async function encryptionOfUpload(
  parts: Pick<ServiceParts, 'multipart'>,
  write: Write & { readonly bucket: BucketRecord },
): Promise<RequestedEncryption | undefined> {
  const upload = await namedUpload(parts, write);
  if (upload === undefined) return undefined;
  const { kms, customerKey } = upload;
  if (kms !== undefined) return { ServerSideEncryption: kms.algorithm, SSEKMSKeyId: kms.key };
  return customerKey === undefined ? { ServerSideEncryption: 'AES256' } : undefined;
}
