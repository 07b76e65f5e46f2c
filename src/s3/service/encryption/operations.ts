// Handles the operations on a bucket's default encryption, and UpdateObjectEncryption. Every object is
// encrypted at rest regardless of these settings.

import { changeBucket, onBucket, withSetting, requiredSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts, type TypedHandler } from '../handler.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, KmsUse } from '../../../contracts/records.ts';
import { deniedBecause, invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import type { ReencryptOutcome } from '../../../objects/multipart-store.ts';
import { authorizeBucket, permitOf } from '../access/access.ts';
import { requireKmsKey, type KmsAccessRequest } from '../access/kms-access.ts';
import { requireKey } from '../objects/object-headers.ts';
import { writeWarnings } from '../objects/put-object.ts';
import { absenceErrorOf } from '../reading/object-reading.ts';
import { versionOf } from '../versioning/version-id.ts';
import { checkedEncryption, withEncryptionRule, withoutEncryptionRule } from './rules.ts';

export const encryptionOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketEncryption: (bucket) => {
      // A bucket that an earlier version created has no stored default.
      const encryption = requiredSetting(
        bucket,
        'encryption',
        'ServerSideEncryptionConfigurationNotFoundError',
      );
      const rules = encryption.Rules.map((rule) => ({ BucketKeyEnabled: false, ...rule }));
      return { ServerSideEncryptionConfiguration: { Rules: rules } };
    },
    PutBucketEncryption: async (bucket, request) => {
      const rule = checkedEncryption(request.ServerSideEncryptionConfiguration.Rules);
      await changeBucket(parts, bucket, (current) =>
        withSetting(current, 'encryption', withEncryptionRule(current.settings?.encryption, rule)),
      );
      return {};
    },
    // The bucket goes back to the default; its objects stay encrypted.
    DeleteBucketEncryption: async (bucket) => {
      if (bucket.settings?.encryption === undefined) return {};
      await changeBucket(parts, bucket, (current) =>
        withSetting(current, 'encryption', withoutEncryptionRule(current.settings?.encryption)),
      );
      return {};
    },
  }),
  UpdateObjectEncryption: untyped(updateObjectEncryption(parts)),
});

// UpdateObjectEncryption re-encrypts a stored version under another KMS key. Permissions and errors follow
// https://docs.aws.amazon.com/AmazonS3/latest/API/API_UpdateObjectEncryption.html.

type Request = Readonly<RequestOf<'UpdateObjectEncryption'>>;
type KeyAction = KmsAccessRequest['action'];

const KEY_ARN = /^arn:aws[-a-z0-9]*:kms:[-a-z0-9]*:([0-9]{12}):key\/.+$/;
/** The permissions that AWS requires on the current key and on the new one. */
const OF_PRESENT: readonly KeyAction[] = ['kms:Decrypt', 'kms:ReEncryptFrom'];
const OF_NEXT: readonly KeyAction[] = ['kms:Encrypt', 'kms:GenerateDataKey', 'kms:ReEncryptTo'];

function updateObjectEncryption(parts: ServiceParts): TypedHandler<'UpdateObjectEncryption'> {
  return async (request, call) => {
    const { Key: key } = request;
    requireKey(key);
    const version = versionOf(request.VersionId);
    const action = 's3:UpdateObjectEncryption';
    const bucket = await authorizeBucket(parts, call, request, action);
    const { arn, bucketKey } = requestedNewKey(request, call, bucket);
    const permit = async (actions: readonly KeyAction[], use: KmsAccessRequest['use']): Promise<void> => {
      const object = { bucketName: bucket.name, key };
      for (const needed of actions) await requireKmsKey(parts, call, { action: needed, use, object });
    };
    const how = { algorithm: 'aws:kms', ...(bucketKey && { bucketKey }) } as const;
    const chosen = await parts.keyService.choose(bucket.account, arn, (name) =>
      permit(OF_NEXT, { ...how, key: name }),
    );
    const change = {
      bucket,
      key,
      ...version,
      kms: { ...how, key: chosen.arn, generation: chosen.generation },
      secret: chosen.secret,
      permit: permitOf(parts, call, bucket, { action, request }),
      permitKms: (use: KmsUse) => permit(OF_PRESENT, use),
      requestId: call.context.requestId,
      admission: call.admission,
      ...parts.rateLimits.copyPacing(call),
    };
    const outcome = await parts.multipart.reencrypt(change, call.signal);
    if (outcome.kind !== 'reencrypted') throw refusalOf(outcome, request);
    return { result: {}, headers: writeWarnings(outcome) };
  };
}

function requestedNewKey(
  { ObjectEncryption: { SSEKMS: asked } }: Request,
  { context }: OperationCall,
  bucket: BucketRecord,
): { readonly arn: string; readonly bucketKey: boolean } {
  if (context.accountId === undefined || context.origin?.signatureVersion === 'AWS')
    throw invalid('an object encryption configuration require AWS Signature Version 4.');
  if (asked === undefined)
    throw invalid(
      'an object encryption configuration require a valid new encryption type. Valid values are SSEKMS.',
    );
  const { KMSKeyArn: arn = '', BucketKeyEnabled: bucketKey = false } = asked;
  const [, owner] = KEY_ARN.exec(arn) ?? [];
  if (owner === undefined)
    throw invalid(
      "an object's encryption type to SSE-KMS require a valid AWS KMS key Amazon Resource Name (ARN).",
    );
  if (owner !== bucket.account)
    throw deniedBecause('The AWS KMS key in the request must be owned by the same account as the bucket.');
  return { arn, bucketKey };
}

function invalid(message: string): S3Error {
  return invalidRequest(`Requests that modify ${message}`);
}

function refusalOf(
  outcome: Exclude<ReencryptOutcome, { readonly kind: 'reencrypted' }>,
  request: Request,
): S3Error {
  switch (outcome.kind) {
    case 'unfit':
      return invalidRequest(
        "The UpdateObjectEncryption operation doesn't support source objects with the encryption type DSSE-KMS or SSE-C. Only source objects encrypted with SSE-S3 or SSE-KMS are supported.",
      );
    case 'locked':
      return deniedBecause(
        "The encryption type for the specified object can't be updated because that object is protected by S3 Object Lock.",
      );
    case 'conflict':
      return new S3Error('OperationAborted');
    default:
      return absenceErrorOf(outcome, request);
  }
}
