// Recognizes the requests that are meant for another AWS service than S3.
//
// Invariant: no request that S3 can serve is recognized. S3 accepts no signature for another service, has no
// POST at `/` without a sub-resource, and has no header `x-amz-account-id`. A GET with an `Action` parameter
// remains a listing if it is signed for S3.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isBucketSubResource, isServiceSubResource } from '../routes.ts';
import { IAM, STS, type QueryService } from './actions.ts';

/** Decides how errors are written. Only `query` and `control` (S3 Control) have calls that are served. */
type Format = 'query' | 'control' | 'ec2' | 'json' | 'cbor' | 'rest-xml';

export interface QueryProtocol {
  readonly format: Format;
  /** The service that the signature names. STS for an unsigned request, because IAM accepts none. */
  readonly service: QueryService;
}

/** Path and query, also in absolute form. */
const TARGET = /^(?:https?:\/\/[^/?]*)?([^?]*)(?:\?(.*))?$/i;
const FORM_TYPE = /^application\/x-www-form-urlencoded\s*(?:;|$)/i;
const CREDENTIAL = /Credential=([^,]*)/;
const CONTROL_PATH = '/v20180820/';
export const ACCOUNT_HEADER = 'x-amz-account-id';
/** Directory buckets, Outposts and Object Lambda use the protocol of S3. */
const S3_FAMILY = /^s3(?:express|-.*)?$/;
/** These have no requests without an action, so such a request is an S3 request with a wrong signature. */
const QUERY_ONLY: ReadonlySet<string> = new Set(['sts', 'iam', 'ec2']);
const REST_XML: ReadonlySet<string> = new Set(['route53', 'cloudfront']);

/** Undefined for an S3 request. */
export function protocolOf(
  request: IncomingMessage,
  hostBucket: string | undefined,
): QueryProtocol | undefined {
  if (isPlainlyS3(request)) return undefined;
  const { method, url = '/', headers } = request;
  const [, path = '', search] = TARGET.exec(url) ?? [];
  const query = new URLSearchParams(search);
  if (path.startsWith(CONTROL_PATH) && (ACCOUNT_HEADER in headers || query.has(ACCOUNT_HEADER)))
    return { format: 'control', service: STS };
  const signedFor = signedServiceOf(headers, query);
  const call = { method, headers, query, signedFor };
  const format =
    signedFor === undefined || S3_FAMILY.test(signedFor)
      ? formatAtRoot(call, path, hostBucket)
      : formatOfService(call, signedFor);
  return format && { format, service: signedFor === IAM.name ? IAM : STS };
}

/** True for nearly all S3 requests, which then need no parsing here. */
function isPlainlyS3({ method, url = '/', headers }: IncomingMessage): boolean {
  if (method === 'POST' || url.includes(CONTROL_PATH)) return false;
  const { authorization } = headers;
  if (authorization !== undefined) return authorization.includes('/s3/aws4_request');
  return !url.includes('?') || url.includes('%2Fs3%2Faws4_request');
}

interface Call {
  readonly method: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly query: URLSearchParams;
  readonly signedFor: string | undefined;
}

function formatOfService(call: Call, service: string): Format | undefined {
  const format = formatOfAction(call);
  if (format !== undefined) return format === 'query' && service === 'ec2' ? 'ec2' : format;
  if (QUERY_ONLY.has(service)) return undefined;
  if (call.headers['smithy-protocol'] === 'rpc-v2-cbor') return 'cbor';
  return REST_XML.has(service) ? 'rest-xml' : 'json';
}

/** For a request whose signature does not name another service. */
function formatAtRoot(call: Call, path: string, hostBucket: string | undefined): Format | undefined {
  if (path !== '/' && path !== '') return undefined;
  const isSubResource = hostBucket === undefined ? isServiceSubResource : isBucketSubResource;
  if ([...call.query.keys()].some(isSubResource)) return undefined;
  // A name such as sts.DOMAIN looks like that of a bucket. A browser's form or listing there remains S3's.
  const isPostOfSdk = call.method === 'POST' && 'amz-sdk-invocation-id' in call.headers;
  return hostBucket === undefined || isPostOfSdk ? formatOfAction(call) : undefined;
}

/** The format of a request that names an action in a header, a form or its query. */
function formatOfAction({ method, headers, query, signedFor }: Call): Format | undefined {
  if (method === 'GET') return query.has('Action') && signedFor !== 's3' ? 'query' : undefined;
  if (method !== 'POST') return undefined;
  if (headers['x-amz-target'] !== undefined) return 'json';
  return FORM_TYPE.test(headers['content-type'] ?? '') || query.has('Action') ? 'query' : undefined;
}

/** What the signature claims; it is verified later. Only S3 has signatures without a scope. */
function signedServiceOf({ authorization }: IncomingHttpHeaders, query: URLSearchParams): string | undefined {
  const credential = CREDENTIAL.exec(authorization ?? '')?.[1] ?? query.get('X-Amz-Credential');
  if (credential === null)
    return authorization !== undefined || query.has('AWSAccessKeyId') ? 's3' : undefined;
  // The verifier explains a malformed scope. Signature Version 4A has one without a region.
  const scope = credential.split('/');
  return scope.length === 5 && scope[4] === 'aws4_request' ? scope[3] : 's3';
}
