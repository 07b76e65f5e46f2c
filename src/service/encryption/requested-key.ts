// Determines which KMS key a write requests. The request's headers take precedence over the bucket's default.

import type { BucketRecord, KmsUse } from '../../contracts/records.ts';

export const KMS = /^aws:kms(:dsse)?$/;

export interface RequestedKmsKey {
  readonly algorithm: KmsUse['algorithm'];
  /** Absent: that of the account. */
  readonly name: string | undefined;
  readonly bucketKey: boolean;
}

export interface RequestedEncryption {
  readonly ServerSideEncryption?: string;
  readonly SSEKMSKeyId?: string;
  readonly BucketKeyEnabled?: boolean;
}

export function requestedKmsKey(
  { settings }: BucketRecord,
  wishes: RequestedEncryption,
): RequestedKmsKey | undefined {
  const { ServerSideEncryption: asked, SSEKMSKeyId: name, BucketKeyEnabled: bucketKey } = wishes;
  const rule = settings?.encryption?.Rules[0];
  const byDefault = rule?.ApplyServerSideEncryptionByDefault;
  const algorithm = asked ?? byDefault?.SSEAlgorithm;
  if (!isKms(algorithm)) return undefined;
  const defaultName = asked === undefined ? byDefault?.KMSMasterKeyID : undefined;
  const wanted = bucketKey ?? rule?.BucketKeyEnabled;
  return { algorithm, name: name ?? defaultName, bucketKey: hasBucketKey(algorithm, wanted) };
}

/** There are none for two layers, at AWS either. */
function hasBucketKey(algorithm: KmsUse['algorithm'], wanted = false): boolean {
  return wanted && algorithm === 'aws:kms';
}

function isKms(algorithm: string | undefined): algorithm is KmsUse['algorithm'] {
  return algorithm !== undefined && KMS.test(algorithm);
}
