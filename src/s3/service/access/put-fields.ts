// Describes a stored object as the PutObject request that would write it, so that policies can judge an
// operation that writes the object without such a request.

import { isDeepStrictEqual } from 'node:util';
import { cannedAcl, OBJECT_CANNED_ACLS, URI_OF_GROUP } from '../../../auth/acl.ts';
import type { AclPermission } from '../../../contracts/acl-record.ts';
import type { AclRecord, BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { STORAGE_CLASS_DEFAULT } from '../../../contracts/storage-classes.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ServiceParts } from '../handler.ts';
import { storageClassOf } from '../objects/object-headers.ts';
import { refusalOnKey } from './access.ts';

type Fields = Readonly<Record<string, string | undefined>>;

const GRANT_FIELDS: Readonly<Record<AclPermission, string>> = {
  READ: 'GrantRead',
  WRITE: 'GrantWrite',
  READ_ACP: 'GrantReadACP',
  WRITE_ACP: 'GrantWriteACP',
  FULL_CONTROL: 'GrantFullControl',
};

/**
 * Returns the denied check, unless the caller may upload the record. `more` has the key and its conditions.
 * An upload in the default class of the bucket may name that class or not, and a policy may require either.
 */
export async function refusalOfUpload(
  parts: ServiceParts,
  call: OperationCall,
  { bucket, record }: { readonly bucket: BucketRecord; readonly record: ObjectRecord },
  more: Fields,
): ReturnType<typeof refusalOnKey> {
  const put = { ...call, operation: 'PutObject' };
  const unnamed = { ...putFieldsOf(record, bucket), ...more, action: 's3:PutObject' };
  const named = { ...unnamed, StorageClass: storageClassOf(record) };
  const refusal = await refusalOnKey(parts, put, bucket, named);
  const isDefault = named.StorageClass === (bucket.settings?.storageClass ?? STORAGE_CLASS_DEFAULT);
  return refusal !== undefined && isDefault ? refusalOnKey(parts, put, bucket, unnamed) : refusal;
}

/** The fields that policies can test, except the storage class. */
function putFieldsOf(record: ObjectRecord, bucket: BucketRecord): Fields {
  const { tags, acl, kms, customerKey, websiteRedirect } = record;
  const pairs = Object.entries(tags ?? {}).map((pair) => pair.map(encodeURIComponent).join('='));
  const usesCustomerKey = kms === undefined && customerKey !== undefined;
  return {
    ...(acl && aclFieldsOf(acl, bucket)),
    ...(usesCustomerKey
      ? { SSECustomerAlgorithm: customerKey.algorithm }
      : { ServerSideEncryption: kms?.algorithm ?? 'AES256', SSEKMSKeyId: kms?.key }),
    Tagging: pairs.length === 0 ? undefined : pairs.join('&'),
    WebsiteRedirectLocation: websiteRedirect,
  };
}

function aclFieldsOf(acl: AclRecord, { account }: BucketRecord): Fields {
  const canned = OBJECT_CANNED_ACLS.find((name) =>
    isDeepStrictEqual(cannedAcl(name, acl.owner, account), acl),
  );
  if (canned !== undefined) return { ACL: canned };
  const fields: Record<string, string> = {};
  for (const { to, may } of acl.grants) {
    const uri = URI_OF_GROUP.get(to);
    const grantee = uri === undefined ? `id=${to}` : `uri=${uri}`;
    const before = fields[GRANT_FIELDS[may]];
    fields[GRANT_FIELDS[may]] = before === undefined ? grantee : `${before}, ${grantee}`;
  }
  return fields;
}
