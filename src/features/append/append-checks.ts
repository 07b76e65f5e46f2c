// Decides whether a request may append to a stored object.
//
// An append is authorized as the requests that would have the same effect: the caller reads the object, and
// uploads it again with its tags, ACL and encryption. The offset and the checksum in the reply reveal the old
// content, and the new bytes become as public as the old ones.

import { contentHeaders } from '../../contracts/members.ts';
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
import { isOfEveryAccount } from '../../s3/service/access/access.ts';
import { requireKmsKey } from '../../s3/service/access/kms-access.ts';
import { requireRewriteAllowed } from '../../s3/service/access/rewrite-permissions.ts';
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
const isProperty = (field: string): boolean =>
  field in contentHeaders ||
  /^(Metadata|Tagging|ACL|Grant.+|ObjectLock.+|WebsiteRedirectLocation)$/.test(field);

/** Throws S3's error unless the append is allowed. Returns the cipher of the object, if it has one. */
export async function admitAppend(
  append: Append,
  secrets: KmsSecrets,
  record: ObjectRecord,
): Promise<ObjectCipher | undefined> {
  const { parts, call, bucket, request } = append;
  const { Key, IfMatch, IfNoneMatch } = request;
  const upload = { Key, IfMatch, IfNoneMatch };
  await requireRewriteAllowed(parts, call, { bucket, record, sourceKey: Key, upload });
  requireSameProperties(request, record);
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

function requireSameProperties(request: Append['request'], record: ObjectRecord): void {
  const isGiven = (value: unknown): boolean => Object.keys(value ?? {}).length > 0;
  const [name] = Object.entries(request).find(([field, value]) => isProperty(field) && isGiven(value)) ?? [];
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
