// Handles the bucket operations whose HTTP form is not fully declared: ListBuckets joins pages and adds the
// caller's display name, GetBucketLocation has plain text in its root element, and the body of a policy is
// the JSON itself.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { declaredReply } from '../declared-operation.ts';
import { readFields } from '../field-codec.ts';
import { given } from '../header-text.ts';
import { inAwsGrammar } from '../minio/policy-document.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { document, escapeXml } from '../xml.ts';
import { bodyOf } from '../../../base/core/body.ts';
import {
  BUCKET_POLICY_BYTES_MAX,
  BUCKETS_PER_ACCOUNT_MAX,
  BUCKETS_PER_PAGE_MAX,
} from '../../../base/core/limits.ts';

/** Names the account whose buckets are listed. Spinifex sends it, signed, when it removes an account. */
const OWNER_HEADER = 'x-predastore-owner-account-id';

export async function listBuckets(request: GatewayRequest): Promise<GatewayReply> {
  const { authentication, headers } = request;
  const result = await joinedPages(request, {
    ...readFields(request, 'ListBuckets'),
    ...given({ OwnerAccountId: ownerAccountId(headers[OWNER_HEADER]) }),
  });
  const credential = authentication.kind === 'signed' ? authentication.credential : undefined;
  const isOwn = credential?.accountId === result.Owner.ID;
  const DisplayName = (isOwn ? credential.displayName : undefined) ?? result.Owner.DisplayName;
  return declaredReply('ListBuckets', { ...result, Owner: { ID: result.Owner.ID, DisplayName } });
}

/** A page of the store must fit into a NATS message, so it is shorter than a page of AWS. */
async function joinedPages(
  request: GatewayRequest,
  asked: RequestOf<'ListBuckets'>,
  wanted = asked.MaxBuckets ?? BUCKETS_PER_ACCOUNT_MAX,
): Promise<ReplyOf<'ListBuckets'>> {
  const { result } = await request.call('ListBuckets', asked);
  const { ContinuationToken } = result;
  const left = wanted - BUCKETS_PER_PAGE_MAX;
  if (ContinuationToken === undefined || left <= 0) return result;
  // Spinifex's removal of an account is recognized by a request without a limit, so none is added.
  const limit = asked.MaxBuckets !== undefined && { MaxBuckets: left };
  const rest = await joinedPages(request, { ...asked, ...limit, ContinuationToken }, left);
  return { ...rest, Buckets: [...result.Buckets, ...rest.Buckets] };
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

const BYTE_ORDER_MARK_BYTES = 3;

export async function getBucketPolicy(request: GatewayRequest): Promise<GatewayReply> {
  const { result } = await request.call('GetBucketPolicy', readFields(request, 'GetBucketPolicy'));
  const text = Buffer.from(result.Policy);
  const headers = { 'Content-Type': 'application/json', 'Content-Length': String(text.length) };
  return { status: 200, headers, stream: bodyOf(text) };
}

export async function putBucketPolicy(request: GatewayRequest): Promise<GatewayReply> {
  const text = await request.text('PutBucketPolicy', 'MalformedPolicy', {
    limitBytes: BUCKET_POLICY_BYTES_MAX + BYTE_ORDER_MARK_BYTES,
    tooLong,
  });
  if (text === '')
    throw new S3Error('MalformedPolicy', "Policies must be valid JSON and the first byte must be '{'");
  if (Buffer.byteLength(text) > BUCKET_POLICY_BYTES_MAX) throw tooLong();
  const Policy = request.minioDialect ? inAwsGrammar(text) : text;
  if (Policy === undefined)
    await request.call('DeleteBucketPolicy', readFields(request, 'DeleteBucketPolicy'));
  else await request.call('PutBucketPolicy', { ...readFields(request, 'PutBucketPolicy'), Policy });
  return { status: 204 };
}

function tooLong(): S3Error {
  return new S3Error('MalformedPolicy', 'The policy exceeds the maximum allowed document size.');
}
