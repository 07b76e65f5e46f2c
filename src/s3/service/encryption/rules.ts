// Validates a bucket's encryption configuration, and determines which KMS key a write requests. The
// configuration selects SSE-S3, which applies to every object, or SSE-KMS in addition, and it can block
// customer-provided keys (SSE-C).

import type { BucketSettings, EncryptionRule } from '../../../contracts/bucket-settings.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, KmsUse } from '../../../contracts/records.ts';
import { deniedBecause, invalidArgument, malformedXml } from '../../../contracts/s3-errors.ts';

type Encryption = NonNullable<BucketSettings['encryption']>;
type GivenRule = RequestOf<'PutBucketEncryption'>['ServerSideEncryptionConfiguration']['Rules'][number];

const STORE_KEYS_CHOSEN = { SSEAlgorithm: 'AES256' } as const;
const STORE_KEYS = { ApplyServerSideEncryptionByDefault: STORE_KEYS_CHOSEN } as const;
const CUSTOMER_KEYS_BLOCKED = { BlockedEncryptionTypes: { EncryptionType: ['SSE-C'] } } as const;

/** The setting of a new bucket. */
export const ENCRYPTION_DEFAULT: Encryption = { Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false }] };
/** The setting of a new bucket if the configuration blocks SSE-C by default, as AWS does. */
export const ENCRYPTION_WITHOUT_CUSTOMER_KEYS: Encryption = {
  Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false, ...CUSTOMER_KEYS_BLOCKED }],
};

/** Validates the rule and returns the form to store. Throws AWS's errors. */
export function checkedEncryption(rules: readonly GivenRule[]): EncryptionRule {
  const [rule] = rules;
  if (rule === undefined || rules.length > 1) throw malformedXml('Send exactly one Rule.');
  const { ApplyServerSideEncryptionByDefault: chosen, BucketKeyEnabled } = rule;
  const blocked = blockedTypes(rule);
  if (chosen === undefined && blocked === undefined)
    throw malformedXml('Add ApplyServerSideEncryptionByDefault to Rule.');
  return {
    ApplyServerSideEncryptionByDefault: chosen === undefined ? STORE_KEYS_CHOSEN : checkedChoice(chosen),
    ...(BucketKeyEnabled !== undefined && { BucketKeyEnabled }),
    ...(blocked && { BlockedEncryptionTypes: blocked }),
  };
}

type Choice = NonNullable<EncryptionRule['ApplyServerSideEncryptionByDefault']>;

/** As on AWS, only the writes that use the key check that it exists. */
function checkedChoice({
  SSEAlgorithm: algorithm,
  KMSMasterKeyID: key,
}: NonNullable<GivenRule['ApplyServerSideEncryptionByDefault']>): Choice {
  if (algorithm === 'aws:kms' || algorithm === 'aws:kms:dsse')
    return { SSEAlgorithm: algorithm, ...(key !== undefined && { KMSMasterKeyID: key }) };
  if (algorithm !== 'AES256') throw malformedXml('SSEAlgorithm must be AES256, aws:kms or aws:kms:dsse.');
  if (key === undefined) return STORE_KEYS_CHOSEN;
  throw invalidArgument(
    'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse',
    'ApplyServerSideEncryptionByDefault',
  );
}

function blockedTypes({
  BlockedEncryptionTypes: blocked,
}: GivenRule): EncryptionRule['BlockedEncryptionTypes'] {
  if (blocked === undefined) return undefined;
  const [type, ...others] = blocked.EncryptionType;
  if ((type !== 'SSE-C' && type !== 'NONE') || others.length > 0)
    throw malformedXml('Send one EncryptionType, either SSE-C or NONE.');
  return { EncryptionType: [type] };
}

/** Replaces the rule. As on AWS, the SSE-C block is unchanged unless the new rule sets it. */
export function withEncryptionRule(before: Encryption | undefined, rule: EncryptionRule): Encryption {
  return { Rules: [{ ...blockOf(before), ...rule }] };
}

/** Resets the rule to the default but keeps the SSE-C block, which only `NONE` lifts. */
export function withoutEncryptionRule(before: Encryption | undefined): Encryption {
  return { Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false, ...blockOf(before) }] };
}

function blockOf(
  encryption: Encryption | undefined,
): Pick<EncryptionRule, 'BlockedEncryptionTypes'> | undefined {
  const blocked = encryption?.Rules[0]?.BlockedEncryptionTypes;
  return blocked && { BlockedEncryptionTypes: blocked };
}

/** Rejects SSE-C in a bucket that blocks it. */
export function requireCustomerKeysAllowed({ settings }: BucketRecord): void {
  if (settings?.encryption?.Rules[0]?.BlockedEncryptionTypes?.EncryptionType.includes('SSE-C') !== true)
    return;
  throw deniedBecause(
    'This bucket has blocked uploads that specify Server Side Encryption with Customer provided keys (SSE-C).',
  );
}

export const KMS = /^aws:kms(:dsse)?$/;

export interface RequestedKmsKey {
  readonly algorithm: KmsUse['algorithm'];
  /** Undefined for the account's default key. */
  readonly name: string | undefined;
  readonly bucketKey: boolean;
}

export interface RequestedEncryption {
  readonly ServerSideEncryption?: string;
  readonly SSEKMSKeyId?: string;
  readonly BucketKeyEnabled?: boolean;
}

/** The request's headers take precedence over the bucket's default. */
export function requestedKmsKey(
  { settings }: BucketRecord,
  request: RequestedEncryption,
): RequestedKmsKey | undefined {
  const { ServerSideEncryption: asked, SSEKMSKeyId: name, BucketKeyEnabled: bucketKey } = request;
  const { ApplyServerSideEncryptionByDefault: byDefault, BucketKeyEnabled: defaultBucketKey } =
    settings?.encryption?.Rules[0] ?? {};
  const algorithm = asked ?? byDefault?.SSEAlgorithm;
  if (!isKms(algorithm)) return undefined;
  const defaultName = asked === undefined ? byDefault?.KMSMasterKeyID : undefined;
  // As on AWS, dual-layer encryption has no bucket keys.
  const wanted = bucketKey ?? defaultBucketKey;
  return { algorithm, name: name ?? defaultName, bucketKey: wanted === true && algorithm === 'aws:kms' };
}

function isKms(algorithm: string | undefined): algorithm is KmsUse['algorithm'] {
  return algorithm !== undefined && KMS.test(algorithm);
}
