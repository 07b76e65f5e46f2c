// Implements the S3 side of SSE-KMS: it selects the KMS key of a new object and checks the caller's
// permission to encrypt or decrypt with a key.

import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import { repeatedNameIn } from '../../../base/core/json-names.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord, KmsUse } from '../../../contracts/records.ts';
import { deniedBecause, invalidArgument, isS3Error } from '../../../contracts/s3-errors.ts';
import type { CustomerKey } from '../../../objects/customer-key.ts';
import { isOfEveryAccount } from '../access/access.ts';
import { requireKmsKey, signatureRequiredError, type KmsAccessRequest } from '../access/kms-access.ts';
import type { ServiceParts } from '../handler.ts';
import { requestedKmsKey } from './rules.ts';
import { writeKeyOf, type EncryptionFields } from './customer-key.ts';

/** The key of a new object: an SSE-C key, a KMS key, or neither for SSE-S3. */
export interface WriteEncryption {
  readonly customerKey?: CustomerKey;
  readonly kms?: KmsUse;
}

export function writeEncryptionOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  fields: EncryptionFields & { readonly Key: string },
): MaybePromise<WriteEncryption> {
  const own = writeKeyOf(bucket, fields);
  const asked = own.customerKey === undefined ? requestedKmsKey(bucket, fields) : undefined;
  if (asked === undefined) return own;
  const { accountId } = call.context;
  if (accountId === undefined) throw signatureRequiredError();
  const context = encryptionContext(fields.SSEKMSEncryptionContext);
  const account = isOfEveryAccount(parts, call.context) ? bucket.account : accountId;
  requireReadableByOwner(bucket, account);
  const { algorithm, bucketKey, name } = asked;
  const how = { algorithm, ...context, ...(bucketKey && { bucketKey }) };
  const object = { bucketName: bucket.name, key: fields.Key };
  const permit = (key: string): Promise<void> =>
    requireKmsKey(parts, call, { action: 'kms:GenerateDataKey', use: { ...how, key }, object });
  return parts.keyService
    .choose(account, name, permit)
    .then(({ arn: key, generation, secret }) => ({ customerKey: secret, kms: { ...how, key, generation } }));
}

/**
 * Only its own account can use a KMS key. Another account therefore cannot write under a bucket's default
 * key, as on AWS without a key policy. It may not use its own key either, because the bucket's owner could
 * not read the object.
 */
function requireReadableByOwner(bucket: BucketRecord, account: string): void {
  if (account === bucket.account || requestedKmsKey(bucket, {}) === undefined) return;
  throw deniedBecause(
    'This bucket encrypts with a KMS key of its owner, which other accounts cannot use. Write with credentials of the owner, or ask for AES256.',
  );
}

/** The callback that checks `kms:Decrypt` when an object has a KMS key. */
export function kmsPermit(
  parts: ServiceParts,
  call: OperationCall,
  object: KmsAccessRequest['object'],
): { readonly permitKms: (use: KmsUse) => Promise<void> } {
  return { permitKms: (use) => requireKmsKey(parts, call, { action: 'kms:Decrypt', use, object }) };
}

/** Whether the caller may see values derived from the plaintext, such as checksums. */
export async function mayDecrypt(
  parts: ServiceParts,
  call: OperationCall,
  { kms }: { readonly kms?: KmsUse },
  object: KmsAccessRequest['object'],
): Promise<boolean> {
  if (kms === undefined) return true;
  try {
    await requireKmsKey(parts, call, { action: 'kms:Decrypt', use: kms, object });
    return true;
  } catch (error) {
    if (isS3Error(error) && (error.code === 'AccessDenied' || error.code === 'InvalidArgument')) return false;
    throw error;
  }
}

/** The encryption context field of the reply to a write. */
export function contextOf({ kms }: { readonly kms?: KmsUse }): { SSEKMSEncryptionContext?: string } {
  return kms?.context === undefined ? {} : { SSEKMSEncryptionContext: kms.context };
}

function encryptionContext(text: string | undefined): { context?: string } {
  if (text === undefined) return {};
  try {
    const json = Buffer.from(text, 'base64').toString('utf8');
    const value: unknown = repeatedNameIn(json) === undefined ? JSON.parse(json) : undefined;
    const isContext = typeof value === 'object' && value !== null && !Array.isArray(value);
    if (isContext && Object.values(value).every((one) => typeof one === 'string')) return { context: text };
  } catch {
    // The error below covers this case too.
  }
  throw invalidArgument(
    'The header x-amz-server-side-encryption-context must be a Base64-encoded UTF-8 string holding JSON which contains a string to string mapping',
    'x-amz-server-side-encryption-context',
    text,
  );
}
