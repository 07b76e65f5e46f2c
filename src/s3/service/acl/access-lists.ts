// Converts between the S3 forms of an access control list (canned ACL, grant headers, document) and its
// stored form.
//
// Invariants:
//  1. A stored ACL names only accounts and groups, never e-mail addresses or access keys.
//  2. If object ownership disables ACLs, a new object may carry only an ACL that would change nothing. Any
//     other ACL is rejected.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { AclGrant, AclPermission, AclRecord } from '../../../contracts/acl-record.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { invalidRequest, invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { ACL_GRANTS_MAX } from '../../../base/core/limits.ts';
import { cannedAcl, GROUP_URIS, isCannedAcl, isPublicAcl, URI_OF_GROUP } from '../../../auth/acl.ts';
import { accessOf } from '../access/access.ts';
import { describeAccount } from '../account-fields.ts';
import type { ServiceParts } from '../handler.ts';

/** The fields in which a request may specify an ACL. */
export type AclRequest = Readonly<
  Pick<RequestOf<'PutBucketAcl'>, 'ACL' | 'AccessControlPolicy' | `Grant${GrantSuffix}`>
>;
type GrantSuffix = 'FullControl' | 'Read' | 'ReadACP' | 'Write' | 'WriteACP';

type Accounts = Pick<ServiceParts, 'accounts'>;
type Policy = NonNullable<AclRequest['AccessControlPolicy']>;
type Grantee = NonNullable<Policy['Grants']>[number]['Grantee'];

/** The bucket or object that an ACL belongs to. */
export interface AclSubject {
  readonly of: 'bucket' | 'object';
  readonly owner: string;
  readonly bucketOwner: string;
}

const HEADER_PERMISSIONS = {
  GrantRead: 'READ',
  GrantWrite: 'WRITE',
  GrantReadACP: 'READ_ACP',
  GrantWriteACP: 'WRITE_ACP',
  GrantFullControl: 'FULL_CONTROL',
} as const satisfies Partial<Record<keyof AclRequest, AclPermission>>;
const HEADER_FIELDS = Object.keys(HEADER_PERMISSIONS) as readonly (keyof typeof HEADER_PERMISSIONS)[];

/** Canned ACLs that change nothing when ACLs are disabled, because the bucket's owner owns every object. */
const HARMLESS: ReadonlySet<string> = new Set(['private', 'bucket-owner-full-control', 'bucket-owner-read']);

export function hasGrantHeaders(request: Readonly<Record<string, unknown>>): boolean {
  return HEADER_FIELDS.some((field) => (request[field] ?? '') !== '');
}

/** Returns the ACL that a request specifies, if any. */
export function requestedAcl(
  parts: Accounts,
  request: AclRequest,
  subject: AclSubject,
): AclRecord | undefined {
  const { ACL: canned, AccessControlPolicy: policy } = request;
  const headers = HEADER_FIELDS.filter((field) => (request[field] ?? '') !== '');
  if (policy !== undefined && (canned !== undefined || headers.length > 0))
    throw new S3Error('UnexpectedContent');
  if (canned !== undefined && headers.length > 0) {
    throw invalidRequest('Specifying both Canned ACLs and Header Grants is not allowed.');
  }
  if (policy !== undefined) return aclOfPolicy(parts, policy, subject);
  if (canned !== undefined) return aclOfName(canned, subject);
  if (headers.length === 0) return undefined;
  const grants = headers.flatMap((field) =>
    headerGrants(parts, request[field] ?? '', HEADER_PERMISSIONS[field]),
  );
  return bounded({ owner: subject.owner, grants });
}

/**
 * Returns the new ACL of a PutBucketAcl or PutObjectAcl request. Undefined: nothing changes, because the
 * request sets the default ACL where ACLs are disabled, and `[s3] ignore_canned_acls` accepts that.
 */
export function requiredAcl(
  parts: Accounts & Pick<ServiceParts, 'ignoresCannedAcls'>,
  bucket: BucketRecord,
  request: AclRequest,
  subject: AclSubject,
): AclRecord | undefined {
  const access = accessOf(parts, bucket);
  if (!access.aclsEnabled) {
    const { bucketOwner } = subject;
    const asked = parts.ignoresCannedAcls && requestedAcl(parts, request, { ...subject, owner: bucketOwner });
    if (asked && isPlain(asked, bucketOwner)) return undefined;
    throw aclRefusal('AccessControlListNotSupported', request.ACL === 'private' ? request : {});
  }
  const acl = requestedAcl(parts, request, subject);
  if (acl === undefined)
    throw new S3Error('MissingSecurityHeader', undefined, { fields: { MissingHeaderName: 'x-amz-acl' } });
  if (access.block.BlockPublicAcls && isPublicAcl(acl)) throw new S3Error('AccessDenied');
  return acl;
}

/** The ACL of a new object. Undefined if the bucket's owner owns it and it grants nothing to others. */
export function newObjectAcl(
  parts: Accounts,
  { context }: OperationCall,
  bucket: BucketRecord,
  request: AclRequest,
): AclRecord | undefined {
  const access = accessOf(parts, bucket);
  const { account: bucketOwner } = bucket;
  if (!access.aclsEnabled) {
    requireHarmless(request);
    return undefined;
  }
  const gives = access.ownership === 'BucketOwnerPreferred' && request.ACL === 'bucket-owner-full-control';
  const writer =
    context.accountId === undefined || context.accountId === '' ? bucketOwner : context.accountId;
  const subject: AclSubject = { of: 'object', owner: gives ? bucketOwner : writer, bucketOwner };
  const acl = requestedAcl(parts, request, subject) ?? cannedAcl('private', subject.owner, bucketOwner);
  if (access.block.BlockPublicAcls && isPublicAcl(acl)) throw new S3Error('AccessDenied');
  return isPlain(acl, bucketOwner) ? undefined : acl;
}

function requireHarmless(request: AclRequest): void {
  const { ACL: canned } = request;
  if (canned !== undefined && !isCannedAcl(canned, 'object'))
    throw invalidArgument(undefined, 'x-amz-acl', canned);
  const grants = hasGrantHeaders(request);
  if (grants || (canned !== undefined && !HARMLESS.has(canned)))
    throw aclRefusal('AccessControlListNotSupported', grants ? {} : request);
}

/** The error for an ACL where ACLs are disabled. For a canned ACL, it names the setting that accepts it. */
export function aclRefusal(
  code: 'AccessControlListNotSupported' | 'InvalidBucketAclWithObjectOwnership',
  { ACL: canned }: AclRequest,
): S3Error {
  const error = new S3Error(code);
  if (canned === undefined) return error;
  const remedy = 'To accept this ACL without effect, the operator can set s3.ignore_canned_acls.';
  return new S3Error(code, error.message.replace(/\.?$/, `. ${remedy}`));
}

/** Whether the ACL equals the default, which is not stored. */
function isPlain({ owner, grants }: AclRecord, bucketOwner: string): boolean {
  const [only] = grants;
  return owner === bucketOwner && grants.length === 1 && only?.to === owner && only.may === 'FULL_CONTROL';
}

function aclOfName(name: string, { of, owner, bucketOwner }: AclSubject): AclRecord {
  if (!isCannedAcl(name, of)) throw invalidArgument(undefined, 'x-amz-acl', name);
  return cannedAcl(name, owner, bucketOwner);
}

function aclOfPolicy(
  parts: Accounts,
  { Owner: owner, Grants: grants = [] }: Policy,
  subject: AclSubject,
): AclRecord {
  const ownerId = owner?.ID ?? '';
  if (ownerId === '') throw new S3Error('MalformedACLError');
  const account = accountNamed(parts, ownerId, subject);
  // An ACL cannot transfer ownership.
  if (account !== subject.owner) throw new S3Error('AccessDenied');
  const kept = grants.map(({ Grantee: grantee, Permission: may }) => ({
    to: granteeOf(parts, grantee, subject),
    may,
  }));
  return bounded({ owner: subject.owner, grants: kept });
}

function granteeOf(parts: Accounts, grantee: Grantee, subject: AclSubject): string {
  const value = {
    CanonicalUser: grantee.ID,
    Group: grantee.URI,
    AmazonCustomerByEmail: grantee.EmailAddress,
  };
  const name = value[grantee.Type] ?? '';
  if (name === '') throw new S3Error('MalformedACLError');
  switch (grantee.Type) {
    case 'CanonicalUser':
      return accountNamed(parts, name, subject);
    case 'Group':
      return groupNamed(name);
    case 'AmazonCustomerByEmail':
      return accountOfEmail(parts, name);
  }
}

function accountNamed(parts: Accounts, id: string, subject?: AclSubject): string {
  if (subject !== undefined && (id === subject.owner || id === subject.bucketOwner)) return id;
  const account = parts.accounts.accountOf(id);
  if (account !== undefined) return account;
  throw invalidArgument('Invalid id', 'CanonicalUser/ID', id);
}

function groupNamed(uri: string): string {
  const group = GROUP_URIS.get(uri);
  if (group !== undefined) return group;
  throw invalidArgument('Invalid group uri', 'Group/URI', uri);
}

function accountOfEmail(parts: Accounts, email: string): string {
  const account = email.includes('@') ? parts.accounts.accountOf(email) : undefined;
  if (account === undefined) throw new S3Error('UnresolvableGrantByEmailAddress');
  return account;
}

const HEADER_GRANTEE = /^(id|uri|emailAddress)\s*=\s*"?([^"]*)"?$/i;

/** `id="…", uri="…"` */
function headerGrants(parts: Accounts, text: string, may: AclPermission): readonly AclGrant[] {
  return text.split(',').map((part) => {
    const [, kind, name] = HEADER_GRANTEE.exec(part.trim()) ?? [];
    if (kind === undefined || name === undefined || name === '') {
      throw invalidArgument('Argument format not recognized', 'x-amz-grant', part.trim());
    }
    switch (kind.toLowerCase()) {
      case 'uri':
        return { to: groupNamed(name), may };
      case 'emailaddress':
        return { to: accountOfEmail(parts, name), may };
      default:
        return { to: accountNamed(parts, name), may };
    }
  });
}

function bounded(acl: AclRecord): AclRecord {
  if (acl.grants.length <= ACL_GRANTS_MAX) return acl;
  throw new S3Error('MalformedACLError', `An access control list has at most ${ACL_GRANTS_MAX} grants.`);
}

/** Formats an ACL for GetBucketAcl and GetObjectAcl. */
export function describeAcl(parts: Accounts, { owner, grants }: AclRecord): ReplyOf<'GetBucketAcl'> {
  return {
    Owner: describeAccount(parts, owner),
    Grants: grants.map(({ to, may }) => {
      const uri = URI_OF_GROUP.get(to);
      return {
        Grantee:
          uri === undefined
            ? { Type: 'CanonicalUser', ...describeAccount(parts, to) }
            : { Type: 'Group', URI: uri },
        Permission: may,
      };
    }),
  };
}

/** The ACL in effect. It is `private` if ACLs are disabled or none was set. */
export function effectiveAcl(parts: Accounts, bucket: BucketRecord, acl: AclRecord | undefined): AclRecord {
  const counts = accessOf(parts, bucket).aclsEnabled ? acl : undefined;
  return counts ?? cannedAcl('private', bucket.account, bucket.account);
}
