// Decides whether a request may append to a stored object.
//
// An append is authorized as the requests that would have the same effect: the caller reads the object, and
// uploads it again with its tags, ACL and encryption. The offset and the checksum in the reply reveal the old
// content, and the new bytes become as public as the old ones.

import { isPublicAcl } from '../../auth/acl.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import {
  isKeyRefusal,
  unlockObject,
  type KmsSecrets,
  type ObjectCipher,
} from '../../objects/customer-key.ts';
import { accessDenied } from '../../s3/service/access/access-denied.ts';
import { accessOf, isOfEveryAccount, refusalOnKey, requireKmsKey } from '../../s3/service/access/access.ts';
import { putFieldsOf } from '../../s3/service/access/put-fields.ts';
import { writeKeyOf } from '../../s3/service/encryption/customer-key.ts';
import { kmsPermit } from '../../s3/service/encryption/kms.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { storageClassOf } from '../../s3/service/objects/object-headers.ts';

export interface Append {
  readonly parts: ServiceParts;
  readonly call: OperationCall;
  readonly bucket: BucketRecord;
  readonly request: Readonly<RequestOf<'PutObject'>>;
}

/** What only the request that creates an object can set. ContentType is ignored, as SDKs always send it. */
const PROPERTY =
  /^(Metadata|Tagging|ACL|Grant.+|ObjectLock.+|CacheControl|Content(Disposition|Encoding|Language)|Expires|WebsiteRedirectLocation)$/;

/** Throws S3's error unless the append is allowed. Returns the cipher of the object, if it has one. */
export async function admitAppend(
  append: Append,
  secrets: KmsSecrets,
  record: ObjectRecord,
): Promise<ObjectCipher | undefined> {
  await requirePermissions(append, record);
  requireSameProperties(append.request, record);
  const { parts, call, bucket, request } = append;
  const key = writeKeyOf(bucket, request);
  const object = { bucketName: bucket.name, key: request.Key };
  const cipher = await unlockObject(secrets, record, { ...key, ...kmsPermit(parts, call, object) });
  if (isKeyRefusal(cipher))
    throw new S3Error(cipher.kind === 'key-wrong' ? 'AccessDenied' : 'EncryptionTypeMismatch');
  if (namesOtherEncryption(append, record)) throw new S3Error('EncryptionTypeMismatch');
  if (record.kms !== undefined)
    await requireKmsKey(parts, call, { action: 'kms:GenerateDataKey', use: record.kms, object });
  return cipher;
}

async function requirePermissions(
  { parts, call, bucket, request: { Key, IfMatch, IfNoneMatch } }: Append,
  { acl: storedAcl, ...record }: ObjectRecord,
): Promise<void> {
  const { aclsEnabled, block } = accessOf(parts, bucket);
  const acl = aclsEnabled ? storedAcl : undefined;
  const put = { ...putFieldsOf({ ...record, ...(acl && { acl }) }, bucket), Key, IfMatch, IfNoneMatch };
  const refusal =
    (await refusalOnKey(parts, { ...call, operation: 'GetObject' }, bucket, {
      action: 's3:GetObject',
      Key,
    })) ?? (await refusalOnKey(parts, call, bucket, { ...put, action: 's3:PutObject' }));
  if (refusal !== undefined) throw accessDenied(refusal);
  if (acl !== undefined && block.BlockPublicAcls && isPublicAcl(acl))
    throw new S3Error('AccessDenied', 'The bucket blocks public ACLs. Make the object private first.');
}

function requireSameProperties(request: Append['request'], record: ObjectRecord): void {
  const isGiven = (value: unknown): boolean => Object.keys(value ?? {}).length > 0;
  const [name] =
    Object.entries(request).find(([field, value]) => PROPERTY.test(field) && isGiven(value)) ?? [];
  if (name !== undefined)
    throw invalidRequest(`An append keeps the properties of the object. Send the request without ${name}.`);
  const storageClass = storageClassOf(record);
  if ((request.StorageClass ?? storageClass) !== storageClass)
    throw invalidRequest(`An append keeps the storage class ${storageClass}. Send the request without one.`);
}

/** A request that names no encryption gets that of the object, whatever the default of the bucket. */
function namesOtherEncryption({ parts, bucket, request, call }: Append, { kms }: ObjectRecord): boolean {
  const { ServerSideEncryption: algorithm, SSEKMSKeyId: name, SSEKMSEncryptionContext: context } = request;
  if (algorithm !== undefined && algorithm !== (kms?.algorithm ?? 'AES256')) return true;
  if (context !== undefined && context !== kms?.context) return true;
  const account = isOfEveryAccount(parts, call.context) ? bucket.account : (call.context.accountId ?? '');
  return name !== undefined && parts.keyService.describe(account, name).arn !== kms?.key;
}
