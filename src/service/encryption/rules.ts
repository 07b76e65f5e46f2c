// Validates a bucket's encryption configuration. It selects SSE-S3, which applies to every object, or SSE-KMS
// in addition, and it can block customer-provided keys (SSE-C).

import type { BucketSettings, EncryptionRule } from '../../contracts/bucket-settings.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../contracts/s3-errors.ts';

type Encryption = NonNullable<BucketSettings['encryption']>;
type GivenRule = RequestOf<'PutBucketEncryption'>['ServerSideEncryptionConfiguration']['Rules'][number];

const STORE_KEYS_CHOSEN = { SSEAlgorithm: 'AES256' } as const;
const STORE_KEYS = { ApplyServerSideEncryptionByDefault: STORE_KEYS_CHOSEN } as const;
const CUSTOMER_KEYS_BLOCKED = { BlockedEncryptionTypes: { EncryptionType: ['SSE-C'] } } as const;

/** Of a new bucket. */
export const ENCRYPTION_DEFAULT: Encryption = { Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false }] };
/** Of a new bucket where the operator wants it as AWS has it. */
export const ENCRYPTION_WITHOUT_CUSTOMER_KEYS: Encryption = {
  Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false, ...CUSTOMER_KEYS_BLOCKED }],
};

/** The rule as it may be kept, or the error that AWS answers. */
export function checkedEncryption({
  Rules: rules,
}: {
  readonly Rules: readonly GivenRule[];
}): EncryptionRule {
  const [rule] = rules;
  if (rule === undefined || rules.length > 1) throw new S3Error('MalformedXML');
  const { ApplyServerSideEncryptionByDefault: chosen, BucketKeyEnabled } = rule;
  const blocked = blockedTypes(rule);
  if (chosen === undefined && blocked === undefined) throw new S3Error('MalformedXML');
  return {
    ApplyServerSideEncryptionByDefault: chosen === undefined ? STORE_KEYS_CHOSEN : checkedChoice(chosen),
    ...(BucketKeyEnabled !== undefined && { BucketKeyEnabled }),
    ...(blocked && { BlockedEncryptionTypes: blocked }),
  };
}

type Choice = NonNullable<EncryptionRule['ApplyServerSideEncryptionByDefault']>;

/** Whether the key exists is judged by the writes that need it, as at AWS. */
function checkedChoice({
  SSEAlgorithm: algorithm,
  KMSMasterKeyID: key,
}: NonNullable<GivenRule['ApplyServerSideEncryptionByDefault']>): Choice {
  if (algorithm === 'aws:kms' || algorithm === 'aws:kms:dsse')
    return { SSEAlgorithm: algorithm, ...(key !== undefined && { KMSMasterKeyID: key }) };
  if (algorithm !== 'AES256') throw new S3Error('MalformedXML');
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
  if ((type !== 'SSE-C' && type !== 'NONE') || others.length > 0) throw new S3Error('MalformedXML');
  return { EncryptionType: [type] };
}

/**
 * The setting with a new rule. Which keys are blocked stays as it was when the rule does not say, as at AWS.
 */
export function withEncryptionRule(before: Encryption | undefined, rule: EncryptionRule): Encryption {
  return { Rules: [{ ...blockOf(before), ...rule }] };
}

/**
 * The setting once it is reset, which leaves alone which keys are blocked: that is lifted by saying `NONE`.
 */
export function withoutEncryptionRule(before: Encryption | undefined): Encryption {
  return { Rules: [{ ...STORE_KEYS, BucketKeyEnabled: false, ...blockOf(before) }] };
}

function blockOf(
  encryption: Encryption | undefined,
): Pick<EncryptionRule, 'BlockedEncryptionTypes'> | undefined {
  const blocked = encryption?.Rules[0]?.BlockedEncryptionTypes;
  return blocked && { BlockedEncryptionTypes: blocked };
}

/** Refuses keys of clients in a bucket that blocks them. */
export function requireCustomerKeysAllowed({ settings }: BucketRecord): void {
  if (settings?.encryption?.Rules[0]?.BlockedEncryptionTypes?.EncryptionType.includes('SSE-C') !== true)
    return;
  throw new S3Error(
    'AccessDenied',
    'This bucket has blocked uploads that specify Server Side Encryption with Customer provided keys (SSE-C).',
  );
}

/** The refusal where there is no key service. */
export function kmsNotImplemented(): S3Error {
  return new S3Error(
    'NotImplemented',
    'Server side encryption with AWS KMS keys is not implemented; every object is encrypted with AES256.',
  );
}
