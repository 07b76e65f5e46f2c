// Handles the ACL operations. A request gives an ACL either in headers or in a document, in which the type of
// each grantee is an XML attribute.

import { ACL_PERMISSIONS } from '../../../auth/acl.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { ACL_GRANTS_MAX } from '../../../base/core/limits.ts';
import { readXml } from '../document-codec.ts';
import { readFields, replyHeaders } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest, Handler } from '../operation.ts';
import { document, element, leaf, type XmlElement } from '../xml.ts';

type AccessControlPolicy = NonNullable<RequestOf<'PutBucketAcl'>['AccessControlPolicy']>;
type Grant = NonNullable<AccessControlPolicy['Grants']>[number];

const NAME_FOR_PEOPLE = 'DisplayName';
const XSI = 'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"';
const GRANTEE_TYPES: ReadonlySet<string> = new Set(['CanonicalUser', 'Group', 'AmazonCustomerByEmail']);

export function aclReader(name: 'GetBucketAcl' | 'GetObjectAcl'): Handler {
  return async (request) => {
    const { result } = await request.call(name, readFields(request, name));
    return { status: 200, headers: replyHeaders(name, result), xml: render(result) };
  };
}

export function aclWriter(name: 'PutBucketAcl' | 'PutObjectAcl'): Handler {
  return async (request): Promise<GatewayReply> => {
    const parameters = { ...readFields(request, name), ...(await sentPolicy(request, name)) };
    const { result } = await request.call(name, parameters);
    return { status: 200, headers: replyHeaders(name, result) };
  };
}

/** Reads the ACL in the request body. There is none if the body is empty. */
async function sentPolicy(
  request: GatewayRequest,
  name: 'PutBucketAcl' | 'PutObjectAcl',
): Promise<{ AccessControlPolicy?: AccessControlPolicy }> {
  try {
    const root = await request.xml(name, 'AccessControlPolicy');
    return root === undefined ? {} : { AccessControlPolicy: readXml(root, parsePolicy) };
  } catch (error) {
    if (error instanceof S3Error && error.code === 'MalformedXML') throw malformedAcl(error);
    throw error;
  }
}

function parsePolicy(root: XmlElement): AccessControlPolicy {
  const of = root.child('Owner');
  const owner = of?.child('ID')?.text.trim() ?? '';
  if (owner === '') throw malformedAcl();
  of?.leaveOut(NAME_FOR_PEOPLE);
  const grants = root.child('AccessControlList')?.children('Grant') ?? [];
  if (grants.length > ACL_GRANTS_MAX) throw malformedAcl();
  return { Owner: { ID: owner }, Grants: grants.map(readGrant) };
}

function readGrant(grant: XmlElement): Grant {
  const grantee = grant.child('Grantee');
  const permission = grant.child('Permission')?.text.trim();
  const may = ACL_PERMISSIONS.find((one) => one === permission);
  if (grantee === undefined || may === undefined) throw malformedAcl();
  if (grantee.type !== undefined && !GRANTEE_TYPES.has(grantee.type)) throw malformedAcl();
  return { Grantee: readGrantee(grantee), Permission: may };
}

function readGrantee(grantee: XmlElement): Grant['Grantee'] {
  const id = grantee.child('ID')?.text.trim() ?? '';
  const uri = grantee.child('URI')?.text.trim() ?? '';
  const email = grantee.child('EmailAddress')?.text.trim() ?? '';
  grantee.leaveOut(NAME_FOR_PEOPLE);
  if ([id, uri, email].filter((name) => name !== '').length > 1) throw malformedAcl();
  if (id !== '') return { Type: 'CanonicalUser', ID: id };
  if (uri !== '') return { Type: 'Group', URI: uri };
  if (email !== '') return { Type: 'AmazonCustomerByEmail', EmailAddress: email };
  throw malformedAcl();
}

function malformedAcl(cause?: unknown): S3Error {
  const fields = cause instanceof S3Error ? cause.fields : {};
  return new S3Error('MalformedACLError', undefined, { fields }, cause);
}

function render({ Owner: owner, Grants: grants }: ReplyOf<'GetBucketAcl'>): string {
  return document(
    'AccessControlPolicy',
    element('Owner', leaf('ID', owner.ID), leaf('DisplayName', owner.DisplayName)),
    element('AccessControlList', ...grants.map(renderGrant)),
  );
}

function renderGrant({ Grantee: grantee, Permission: permission }: Grant): string {
  const content =
    leaf('ID', grantee.ID) + leaf('DisplayName', grantee.DisplayName) + leaf('URI', grantee.URI);
  const typed = `<Grantee ${XSI} xsi:type="${grantee.Type}">${content}</Grantee>`;
  return element('Grant', typed, leaf('Permission', permission));
}
