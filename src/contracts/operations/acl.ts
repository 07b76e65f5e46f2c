// Declares the operations on access control lists (ACLs).

import { operation } from '../declaration.ts';
import {
  cannedObjectAcl,
  digestOfDocument,
  grants,
  ofBucket,
  replicatedChange,
  requestCharged,
  requestPayer,
} from '../members.ts';
import { text, oneOf, list, object } from '../shape.ts';
import {
  BUCKET_ERRORS,
  BUCKET_CHANGE_ERRORS,
  VERSION_READ_ERRORS,
  VERSION_CHANGE_ERRORS,
  GRANT_ERRORS,
  cannedBucketAcl,
  NO_ANONYMOUS_USE,
} from './shared.ts';

const owner = object({
  ID: text(128, 'Canonical user id: the account id.').optional(),
  DisplayName: text(256).optional(),
});

const grantee = object({
  Type: oneOf(['CanonicalUser', 'Group', 'AmazonCustomerByEmail']).element('xsi:type'),
  ID: text(128, 'Of a canonical user: the account id.').optional(),
  DisplayName: text(256).optional(),
  URI: text(256, 'Of a group.').optional(),
  EmailAddress: text(320, 'Address of a configured account; returned as its canonical user.').optional(),
});

const grant = object({
  Grantee: grantee,
  Permission: oneOf(['FULL_CONTROL', 'READ', 'WRITE', 'READ_ACP', 'WRITE_ACP']),
});

const accessControlPolicy = object(
  { Owner: owner.optional(), Grants: list(100, grant).wrapping('Grant').optional() },
  'The whole ACL; its owner cannot be changed.',
);

const shownVersion = text(1024, 'Version of the object; absent: the current one.')
  .header('x-amz-version-id')
  .optional();

const ofObjectAcl = {
  ...ofBucket,
  Key: text([1, 1024], 'Key of the object.'),
  RequestPayer: requestPayer,
  VersionId: text(1024, 'Version of the object; absent: the current one.').query('versionId').optional(),
} as const;

export const getBucketAcl = operation('GetBucketAcl', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the access control list of a bucket.',
  support: { remark: 'canonical ids are account ids' },
  http: 'GET bucket?acl',
  action: 's3:GetBucketAcl',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  reply: { Owner: owner, Grants: list(100, grant).wrapping('Grant') },
});

export const putBucketAcl = operation('PutBucketAcl', {
  kind: 'change',
  withdrawsAccess: true,
  needsAccount: NO_ANONYMOUS_USE,
  about: 'Sets the ACL of a bucket from a canned ACL, grant headers or a document.',
  http: 'PUT bucket?acl',
  action: 's3:PutBucketAcl',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    ...GRANT_ERRORS,
    'AccessControlListNotSupported',
    'InvalidArgument',
    'InvalidRequest',
    'MissingSecurityHeader',
    'UnexpectedContent',
  ],
  request: {
    ...ofBucket,
    ACL: cannedBucketAcl,
    AccessControlPolicy: accessControlPolicy.document('AccessControlPolicy').optional(),
    ...grants,
    ...digestOfDocument,
  },
  reply: {},
});

export const getObjectAcl = operation('GetObjectAcl', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the access control list of an object.',
  http: 'GET object?acl',
  action: 's3:GetObjectAcl',
  errors: VERSION_READ_ERRORS,
  request: ofObjectAcl,
  reply: {
    RequestCharged: requestCharged,
    Owner: owner,
    Grants: list(100, grant).wrapping('Grant'),
    VersionId: shownVersion,
  },
});

export const putObjectAcl = operation('PutObjectAcl', {
  kind: 'change',
  withdrawsAccess: true,
  needsAccount: NO_ANONYMOUS_USE,
  about: 'Sets the ACL of an object from a canned ACL, grant headers or a document.',
  http: 'PUT object?acl',
  action: 's3:PutObjectAcl',
  errors: [
    ...VERSION_CHANGE_ERRORS,
    ...GRANT_ERRORS,
    'AccessControlListNotSupported',
    'InvalidRequest',
    'MissingSecurityHeader',
    'UnexpectedContent',
  ],
  request: {
    ...ofObjectAcl,
    ACL: cannedObjectAcl,
    AccessControlPolicy: accessControlPolicy.document('AccessControlPolicy').optional(),
    ...grants,
    ...replicatedChange,
    ...digestOfDocument,
  },
  reply: { RequestCharged: requestCharged, VersionId: shownVersion },
});
