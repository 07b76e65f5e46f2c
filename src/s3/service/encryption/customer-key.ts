// Validates the server-side encryption fields of a request, including customer-provided keys (SSE-C), and
// builds the matching reply fields and errors.
//
// A customer key is passed only to objects/. It never appears in a reply, an error or a log.

import { createHash, timingSafeEqual } from 'node:crypto';
import { invalidRequest, invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import type { BucketRecord, KmsUse } from '../../../contracts/records.ts';
import type { CustomerKey } from '../../../objects/customer-key.ts';
import { definedFields } from '../handler.ts';
import { KMS, type RequestedEncryption, requireCustomerKeysAllowed } from './rules.ts';

export interface KeyFields {
  readonly SSECustomerAlgorithm?: string;
  readonly SSECustomerKey?: string;
  readonly SSECustomerKeyMD5?: string;
}

export interface SourceKeyFields {
  readonly CopySourceSSECustomerAlgorithm?: string;
  readonly CopySourceSSECustomerKey?: string;
  readonly CopySourceSSECustomerKeyMD5?: string;
}

export interface EncryptionFields extends KeyFields, RequestedEncryption {
  readonly SSEKMSEncryptionContext?: string;
}

export interface EncryptionReply {
  ServerSideEncryption?: KmsUse['algorithm'];
  SSEKMSKeyId?: string;
  BucketKeyEnabled?: boolean;
  SSECustomerAlgorithm?: 'AES256';
  SSECustomerKeyMD5?: string;
}

const ALGORITHM = 'AES256';
const KEY_BYTES = 32;
const HEADER = 'x-amz-server-side-encryption';
const CUSTOMER = 'Requests specifying Server Side Encryption with Customer provided keys must provide';

/** Returns the request's SSE-C key, if any. Throws AWS's errors for incomplete or inconsistent fields. */
export function customerKeyOf(fields: KeyFields): { customerKey?: CustomerKey } {
  const { SSECustomerAlgorithm: algorithm, SSECustomerKey: key, SSECustomerKeyMD5: md5 } = fields;
  if (algorithm === undefined && key === undefined && md5 === undefined) return {};
  if (algorithm === undefined) throw invalid(`${CUSTOMER} a valid encryption algorithm.`, 'algorithm');
  if (algorithm !== ALGORITHM) {
    throw new S3Error(
      'InvalidEncryptionAlgorithmError',
      'The Encryption request you specified is not valid. Supported value: AES256.',
      { fields: { ArgumentName: `${HEADER}-customer-algorithm`, ArgumentValue: algorithm } },
    );
  }
  if (key === undefined) throw invalid(`${CUSTOMER} an appropriate secret key.`, 'key');
  if (md5 === undefined) throw invalid(`${CUSTOMER} the client calculated MD5 of the secret key.`, 'key-MD5');
  const bytes = Buffer.from(key, 'base64');
  if (bytes.length !== KEY_BYTES)
    throw invalid('The secret key was invalid for the specified algorithm.', 'key');
  const actual = createHash('md5').update(bytes).digest();
  const claimed = Buffer.from(md5, 'base64');
  if (claimed.length !== actual.length || !timingSafeEqual(claimed, actual))
    throw invalid('The calculated MD5 hash of the key did not match the hash that was provided.', 'key-MD5');
  return { customerKey: { bytes } };
}

/** Returns the SSE-C key of a copy's source, if any. */
export function sourceKeyOf(fields: SourceKeyFields): { customerKey?: CustomerKey } {
  return customerKeyOf(
    definedFields<KeyFields>({
      SSECustomerAlgorithm: fields.CopySourceSSECustomerAlgorithm,
      SSECustomerKey: fields.CopySourceSSECustomerKey,
      SSECustomerKeyMD5: fields.CopySourceSSECustomerKeyMD5,
    }),
  );
}

/** Returns the SSE-C key of a part, after checking that the bucket allows SSE-C. */
export function partKeyOf(bucket: BucketRecord, fields: KeyFields): { customerKey?: CustomerKey } {
  const own = customerKeyOf(fields);
  if (own.customerKey !== undefined) requireCustomerKeysAllowed(bucket);
  return own;
}

/** Returns the SSE-C key of a new object, and rejects unsupported or conflicting encryption fields. */
export function writeKeyOf(bucket: BucketRecord, fields: EncryptionFields): { customerKey?: CustomerKey } {
  const { ServerSideEncryption: asked, SSEKMSKeyId: kmsKey } = fields;
  const own = partKeyOf(bucket, fields);
  if (asked !== undefined) {
    if (own.customerKey !== undefined)
      throw invalidArgument(
        'Server Side Encryption with Customer provided key is incompatible with the encryption method specified',
        HEADER,
        asked,
      );
    if (asked !== ALGORITHM && !KMS.test(asked))
      throw invalidArgument('The encryption method specified is not supported', HEADER, asked);
  }
  if (kmsKey !== undefined && !KMS.test(asked ?? '')) {
    throw invalidArgument(
      'Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms',
      HEADER,
      asked ?? 'null',
    );
  }
  return own;
}

/**
 * The encryption fields of a reply, for a caller whose key has been verified. The gateway adds the field for
 * SSE-S3.
 */
export function encryptionOf(
  { customerKey, kms }: { readonly customerKey?: unknown; readonly kms?: KmsUse },
  { SSECustomerKeyMD5: md5 }: KeyFields,
): EncryptionReply {
  if (kms !== undefined)
    return {
      ServerSideEncryption: kms.algorithm,
      SSEKMSKeyId: kms.key,
      ...(kms.bucketKey && { BucketKeyEnabled: true }),
    };
  if (customerKey === undefined) return {};
  return { SSECustomerAlgorithm: ALGORITHM, ...(md5 !== undefined && { SSECustomerKeyMD5: md5 }) };
}

type KeyRefusal = 'key-needed' | 'key-unneeded' | 'key-wrong';

const OBJECT_KEY_MESSAGES = {
  'key-needed':
    'The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.',
  'key-unneeded': 'The encryption parameters are not applicable to this object.',
};

const PART_KEY_MESSAGES = {
  'key-needed':
    'The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.',
  'key-unneeded':
    'The multipart upload initiate did not request encryption. Please resend the request without sending encryption parameters.',
  'key-wrong': 'The provided encryption parameters did not match the ones used originally.',
};

/** The S3 error for a request whose key does not match that of the object. */
export function keyErrorOf(kind: KeyRefusal): S3Error {
  if (kind === 'key-wrong') return new S3Error('AccessDenied');
  return invalidRequest(OBJECT_KEY_MESSAGES[kind]);
}

/** The S3 error for a request whose key does not match that of the upload. */
export function partKeyErrorOf(kind: KeyRefusal): S3Error {
  return invalidRequest(PART_KEY_MESSAGES[kind]);
}

function invalid(message: string, header: 'algorithm' | 'key' | 'key-MD5'): S3Error {
  return invalidArgument(message, `${HEADER}-customer-${header}`, 'null');
}
