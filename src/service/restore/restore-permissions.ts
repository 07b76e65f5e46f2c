// Decides what a restore may do to a single key. Each write is authorized like the PutObject or DeleteObject
// request that would have the same effect, so the permission to restore gets around no other rule.

import { isDeepStrictEqual } from 'node:util';
import { cannedAcl, GROUP_URIS, isPublicAcl, OBJECT_CANNED_ACLS } from '../../auth/acl.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { AclPermission } from '../../contracts/acl-record.ts';
import type { AclRecord, BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { ObjectLocator } from '../../objects/object-store.ts';
import type { RestoreKeyRequest } from '../../objects/restore/restorer.ts';
import { accessOf, isAllowedOnKey, requireKmsKey } from '../access/access.ts';
import { requireCustomerKeysAllowed } from '../encryption/rules.ts';
import type { ServiceParts } from '../handler.ts';

type Fields = Readonly<Record<string, string | undefined>>;

const GRANT_FIELDS: Readonly<Record<AclPermission, string>> = {
  READ: 'GrantRead',
  WRITE: 'GrantWrite',
  READ_ACP: 'GrantReadACP',
  WRITE_ACP: 'GrantWriteACP',
  FULL_CONTROL: 'GrantFullControl',
};
const URIS = new Map([...GROUP_URIS].map(([uri, group]) => [group, uri]));

/** Without a call the caller is an operator, to whom the settings of the bucket apply, but no policy. */
export function restorePermissions(
  parts: ServiceParts,
  call: OperationCall | undefined,
  object: ObjectLocator,
): Pick<RestoreKeyRequest, 'permittedAcl' | 'permitWrite' | 'permitRemoval'> {
  const { bucket, key } = object;
  const require = async (operation: 'PutObject' | 'DeleteObject', fields: Fields = {}): Promise<void> => {
    const request = { ...fields, action: `s3:${operation}`, Key: key };
    if (call === undefined || (await isAllowedOnKey(parts, { ...call, operation }, bucket, request))) return;
    throw new S3Error('AccessDenied', `The caller's policies do not allow this ${operation} request.`);
  };
  return {
    permittedAcl: (acl) => permittedAcl(parts, bucket, acl),
    permitRemoval: () => require('DeleteObject'),
    permitWrite: async (record, isNew) => {
      await require('PutObject', { ...putFieldsOf(record, bucket), IfNoneMatch: isNew ? '*' : undefined });
      const { kms: use, customerKey } = record;
      if (use === undefined && customerKey !== undefined) requireCustomerKeysAllowed(bucket);
      if (use === undefined || call === undefined) return;
      // As for a copy of the object onto itself.
      for (const action of ['kms:Decrypt', 'kms:GenerateDataKey'] as const)
        await requireKmsKey(parts, call, { action, use, object: { bucketName: bucket.name, key } });
    },
  };
}

/** Drops the ACL if ACLs are disabled now, and its public grants if they are blocked. */
function permittedAcl(
  parts: ServiceParts,
  bucket: BucketRecord,
  acl: AclRecord | undefined,
): AclRecord | undefined {
  const { aclsEnabled, block } = accessOf(parts, bucket);
  if (acl === undefined || !aclsEnabled) return undefined;
  if (!block.BlockPublicAcls && !block.IgnorePublicAcls) return acl;
  const { owner } = acl;
  return { owner, grants: acl.grants.filter((grant) => !isPublicAcl({ owner, grants: [grant] })) };
}

/** The fields of the PutObject request that would write the record, as far as policies can test them. */
function putFieldsOf(record: ObjectRecord, bucket: BucketRecord): Fields {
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
    const uri = URIS.get(to);
    const grantee = uri === undefined ? `id=${to}` : `uri=${uri}`;
    const before = fields[GRANT_FIELDS[may]];
    fields[GRANT_FIELDS[may]] = before === undefined ? grantee : `${before}, ${grantee}`;
  }
  return fields;
}
