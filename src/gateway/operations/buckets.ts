// Handles ListBuckets, whose reply includes the caller's display name, and GetBucketLocation, the only S3
// reply whose root element contains plain text.

import { invalidArgument } from '../../contracts/s3-errors.ts';
import { declaredReply } from '../declared-operation.ts';
import { readFields } from '../field-codec.ts';
import { given } from '../header-text.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { document, escapeXml } from '../xml.ts';

/**
 * Whose buckets; Spinifex sends it when it takes an account down. Only a signed request gets as far as this.
 */
const OWNER_HEADER = 'x-predastore-owner-account-id';

export async function listBuckets(request: GatewayRequest): Promise<GatewayReply> {
  const { authentication, headers } = request;
  const { result } = await request.call('ListBuckets', {
    ...readFields(request, 'ListBuckets'),
    ...given({ OwnerAccountId: ownerAccountId(headers[OWNER_HEADER]) }),
  });
  const credential = authentication.kind === 'signed' ? authentication.credential : undefined;
  const isOwn = credential?.accountId === result.Owner.ID;
  const DisplayName = (isOwn ? credential.displayName : undefined) ?? result.Owner.DisplayName;
  return declaredReply('ListBuckets', { ...result, Owner: { ID: result.Owner.ID, DisplayName } });
}

function ownerAccountId(header: string | string[] | undefined): string | undefined {
  if (header === undefined) return undefined;
  if (typeof header === 'string' && /^[0-9]{12}$/.test(header)) return header;
  throw invalidArgument(`${OWNER_HEADER} must be twelve digits`, OWNER_HEADER, String(header));
}

export async function getBucketLocation(request: GatewayRequest): Promise<GatewayReply> {
  const { result } = await request.call('GetBucketLocation', readFields(request, 'GetBucketLocation'));
  return { status: 200, xml: document('LocationConstraint', escapeXml(result.LocationConstraint ?? '')) };
}
