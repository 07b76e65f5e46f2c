// Describes a stored object as the PutObject request that would write it, so that policies can judge an
// operation that writes the object without such a request.

import { isDeepStrictEqual } from 'node:util';
import { cannedAcl, OBJECT_CANNED_ACLS, URI_OF_GROUP } from '../../../auth/acl.ts';
import type { AclPermission } from '../../../contracts/acl-record.ts';
import type { AclRecord, BucketRecord, ObjectRecord } from '../../../contracts/records.ts';

export type Fields = Readonly<Record<string, string | undefined>>;

const GRANT_FIELDS: Readonly<Record<AclPermission, string>> = {
  READ: 'GrantRead',
  WRITE: 'GrantWrite',
  READ_ACP: 'GrantReadACP',
  WRITE_ACP: 'GrantWriteACP',
  FULL_CONTROL: 'GrantFullControl',
};

/** The fields of the PutObject request that would write the record, as far as policies can test them. */
export function putFieldsOf(record: ObjectRecord, bucket: BucketRecord): Fields {
  const { tags, acl, kms, customerKey, storageClass, websiteRedirect } = record;
  const pairs = Object.entries(tags ?? {}).map((pair) => pair.map(encodeURIComponent).join('='));
  const usesCustomerKey = kms === undefined && customerKey !== undefined;
  return {
    ...(acl && aclFieldsOf(acl, bucket)),
    ...(usesCustomerKey
      ? { SSECustomerAlgorithm: customerKey.algorithm }
      : { ServerSideEncryption: kms?.algorithm ?? 'AES256', SSEKMSKeyId: kms?.key }),
    Tagging: pairs.length === 0 ? undefined : pairs.join('&'),
    StorageClass: storageClass,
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
