// Determines how a write will be encrypted, for policies with conditions on encryption.

import type { BucketRecord } from '../../contracts/records.ts';
import { MULTIPART_PARTS_MAX } from '../../core/limits.ts';
import type { Identity } from '../../auth/identity.ts';
import { requestedKmsKey, type RequestedEncryption } from '../encryption/requested-key.ts';
import type { ServiceParts } from '../handler.ts';

interface Write {
  readonly identity: Identity | undefined;
  readonly bucket?: BucketRecord | undefined;
  readonly request: Readonly<Record<string, unknown>>;
}

/** ARN of the key of the cluster that will encrypt, whoever names it: the request or its bucket. */
export function kmsKeyOfWrite(
  { keyService }: Pick<ServiceParts, 'keyService'>,
  { identity, bucket, request }: Write,
): string | undefined {
  const asked = bucket && requestedKmsKey(bucket, request);
  if (bucket === undefined || asked === undefined) return undefined;
  return keyService?.describe(identity?.caller.accountId ?? bucket.account, asked.name).arn;
}

/** What an open upload said when it was begun; undefined: there is none, or it has a key of its client. */
export async function encryptionOfUpload(
  { multipart }: Pick<ServiceParts, 'multipart'>,
  { bucket, request }: Write & { readonly bucket: BucketRecord },
): Promise<RequestedEncryption | undefined> {
  const { Key: key, UploadId: uploadId } = request;
  if (typeof key !== 'string' || typeof uploadId !== 'string') return undefined;
  const found = await multipart.listParts({ bucket, key, uploadId }, MULTIPART_PARTS_MAX, 1);
  if (found.kind !== 'page') return undefined;
  const { kms, customerKey } = found.upload;
  if (kms !== undefined) return { ServerSideEncryption: kms.algorithm, SSEKMSKeyId: kms.key };
  return customerKey === undefined ? { ServerSideEncryption: 'AES256' } : undefined;
}
