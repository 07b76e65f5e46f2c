// CORS: produces the Access-Control-* headers of replies and answers preflight requests.
//
// Error replies carry the headers too. Without them, a browser hides the cause of the error from the script.

import type { IncomingHttpHeaders } from 'node:http';
import { allowedByDefault } from '../../contracts/default-cors.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { headerValue } from './header-text.ts';
import type { GatewayReply, GatewayRequest } from './operation.ts';
import type { RequestTarget } from './request-target.ts';
import type { RequestContext, S3Client } from './s3-client.ts';

export type CrossOriginHeaders = Readonly<Record<string, string>>;

const NONE: CrossOriginHeaders = {};

/** Every origin may call STS, as at AWS. A call proves its caller itself, and never with a cookie. */
export const STS_CROSS_ORIGIN: CrossOriginHeaders = {
  'Access-Control-Allow-Origin': '*',
  // SDKs correct their clock by `Date`.
  'Access-Control-Expose-Headers': 'x-amzn-RequestId, Date, Retry-After',
};
const STS_PREFLIGHT_SECONDS = 86_400;
const SERVICE_METHODS = ['GET', 'POST'];

/**
 * Fetches the CORS headers for a reply. Resolves with none if the bucket allows nothing or the lookup fails.
 */
export async function crossOriginHeadersOf(
  client: S3Client,
  context: RequestContext,
  headers: IncomingHttpHeaders,
  { method, target }: { readonly method: string; readonly target: RequestTarget },
): Promise<CrossOriginHeaders> {
  const origin = headerValue(headers, 'origin');
  if (origin === undefined) return NONE;
  const question = {
    Bucket: target.bucket,
    Origin: origin,
    RequestMethod: headerValue(headers, 'access-control-request-method') ?? method,
  };
  try {
    const asked = { ...question, RequestHeaders: [...requestedHeaders(headers)] };
    const { result } = await client.call('OptionsObject', asked, { context });
    // The client has checked the reply against the schema of this type.
    return crossOriginHeaders(result as unknown as ReplyOf<'OptionsObject'>);
  } catch {
    // Without CORS headers the browser hides the reply from the script, which is safe. The request continues.
    return NONE;
  }
}

/** The headers of a request without a bucket, such as ListBuckets, and of its preflight. */
export function serviceCrossOriginHeaders(
  defaultOrigins: readonly string[],
  headers: IncomingHttpHeaders,
): CrossOriginHeaders {
  // The preflight itself answers with the headers that it was asked for.
  const request = { origin: headerValue(headers, 'origin') ?? '', method: 'GET', headers: [] };
  const allowed = allowedByDefault(defaultOrigins, request);
  return allowed === undefined ? NONE : crossOriginHeaders({ ...allowed, AllowMethods: SERVICE_METHODS });
}

export async function optionsObject(request: GatewayRequest): Promise<GatewayReply> {
  const { headers, bucket, key } = request;
  const origin = headerValue(headers, 'origin');
  if (origin === undefined)
    throw new S3Error('BadRequest', 'Insufficient information. Origin request header needed.');
  const method = headerValue(headers, 'access-control-request-method');
  // AWS was seen to answer 403 without a method. For a bucket, ceph/s3-tests requires 400.
  if (method === undefined && key === '')
    throw new S3Error('BadRequest', 'Invalid Access-Control-Request-Method: null');
  const { result } = await request.call('OptionsObject', {
    Bucket: bucket,
    ...(key === '' ? {} : { Key: key }),
    Origin: origin,
    RequestMethod: method ?? 'OPTIONS',
    RequestHeaders: [...requestedHeaders(headers)],
  });
  return { status: 200, headers: crossOriginHeaders(result) };
}

/** The answer to a preflight at `/`. It makes no reply of S3 or IAM readable; those of STS always are. */
export function optionsOfSts({ headers }: GatewayRequest): Promise<GatewayReply> {
  const allowed = {
    ...STS_CROSS_ORIGIN,
    ...list('Access-Control-Allow-Methods', SERVICE_METHODS),
    ...list('Access-Control-Allow-Headers', requestedHeaders(headers)),
    'Access-Control-Max-Age': String(STS_PREFLIGHT_SECONDS),
    Vary: 'Access-Control-Request-Headers',
  };
  return Promise.resolve({ status: 200, headers: allowed });
}

/** RFC 9110, 5.6.2. */
const HEADER_NAME = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;

/** Returns the header names that a preflight asks for, and rejects invalid names. */
function requestedHeaders(headers: IncomingHttpHeaders): readonly string[] {
  const asked = headerValue(headers, 'access-control-request-headers') ?? '';
  const names = asked
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  const wrong = asked.split(',').find((name) => name.trim() !== '' && !HEADER_NAME.test(name.trim()));
  if (wrong === undefined) return names;
  throw new S3Error('BadRequest', `Access-Control-Request-Headers "${wrong}" contains invalid character.`);
}

function crossOriginHeaders(allowed: ReplyOf<'OptionsObject'>): CrossOriginHeaders {
  return {
    'Access-Control-Allow-Origin': allowed.AllowOrigin,
    'Access-Control-Allow-Methods': allowed.AllowMethods.join(', '),
    ...list('Access-Control-Allow-Headers', allowed.AllowHeaders),
    ...list('Access-Control-Expose-Headers', allowed.ExposeHeaders),
    ...(allowed.MaxAgeSeconds === undefined
      ? {}
      : { 'Access-Control-Max-Age': String(allowed.MaxAgeSeconds) }),
    ...(allowed.AllowCredentials ? { 'Access-Control-Allow-Credentials': 'true' } : {}),
    Vary: 'Origin, Access-Control-Request-Headers, Access-Control-Request-Method',
  };
}

function list(header: string, values: readonly string[]): CrossOriginHeaders {
  return values.length === 0 ? NONE : { [header]: values.join(', ') };
}
