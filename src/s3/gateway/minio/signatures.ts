// With `[s3] minio_dialect`, accepts the signed requests that MinIO accepts and AWS refuses, if that is
// harmless. docs/reference/minio.md lists the rest.
//
// Invariant: no unsigned header selects another operation or object, replaces a signed value, or sets tags,
// grants, locks or encryption.

import type { IncomingHttpHeaders } from 'node:http';
import type { ReceivedRequest } from '../../../auth/signature-claim.ts';
import type { Authentication } from '../../../auth/sigv4.ts';
import { bytesOfText } from '../../../base/core/text.ts';
import { receivedText } from '../header-text.ts';
import { readableHeaders } from '../request-headers.ts';
import type { RequestTarget } from '../request-target.ts';

type Headers = ReadonlyMap<string, string>;

/** Browsers and HTTP libraries add the login of a proxy or an application to every request. */
const OTHER_LOGIN = /^(?:$|(?:Basic|Bearer)\b)/i;
/** These have no effect, can only make a request fail, or enter the signature in another way. */
const HARMLESS =
  /^x-amz-(?:cf-.*|user-agent|request-payer|expected-bucket-owner|date|security-token|sdk-checksum-algorithm|checksum-(?:crc|sha)\w+)$/;
/** Without a signature, these are accepted and then removed. */
const IGNORED = ['x-amz-acl', 'x-amz-storage-class'];
const METADATA = 'x-amz-meta-';
const CUSTOMER_KEY = 'x-amz-server-side-encryption-customer-';
/** Pages append these to links, to bypass caches or to count visits. No operation reads them. */
const APPENDED_PARAMETER = /&(?:[\d.]+|_|t|ts|v|cb|timestamp|fbclid|gclid|utm_\w+)(?:=[^&]*)?(?=&|$)/g;

export function readAsMinio(request: ReceivedRequest, { query }: RequestTarget): ReceivedRequest {
  const headers = new Map(request.headers);
  if (OTHER_LOGIN.test(headers.get('authorization') ?? '')) headers.delete('authorization');
  if (headers.get('x-amz-security-token') === '') headers.delete('x-amz-security-token');
  const ofQuery = (): IncomingHttpHeaders => readableHeaders({}, [], query);
  return {
    method: request.method,
    target: query.has('AWSAccessKeyId') ? withoutAppended(request.target) : request.target,
    headers,
    leniency: {
      toleratedOf: (names) => {
        const signed = ofQuery();
        return names.filter((name) =>
          name in signed ? signed[name] === headers.get(name) : isTolerated(name, request.method, headers),
        );
      },
      otherHeaders: () => {
        const restored = withRemovedHeaders(headers, ofQuery());
        return [restored, withFoldedSpaces(restored)];
      },
    },
    ...(request.hostBucket !== undefined && { hostBucket: request.hostBucket }),
  };
}

function withoutAppended(target: string): string {
  return target.replace(/\?.*/s, (query) => query.replace(APPENDED_PARAMETER, ''));
}

function isTolerated(name: string, method: string, headers: Headers): boolean {
  // MinIO does not let the holder of a presigned URL add metadata either.
  if (name.startsWith(METADATA)) return headers.has('authorization');
  if (name.startsWith(CUSTOMER_KEY)) return method === 'GET' || method === 'HEAD';
  if (name === 'x-amz-storage-class') return headers.get(name) === 'STANDARD';
  return HARMLESS.test(name) || IGNORED.includes(name);
}

/** Proxies remove `Expect` and a length of 0, and some signers list a header that is in the query. */
function withRemovedHeaders(headers: Headers, ofQuery: IncomingHttpHeaders): Headers {
  const removed = Object.entries(ofQuery).map(([name, value]) => [name, String(value)] as const);
  if (!headers.has('transfer-encoding')) removed.push(['content-length', '0']);
  return new Map([['expect', '100-continue'], ...removed, ...headers]);
}

/**
 * minio-go signs every kind of white space as a space, as in the name of a macOS screenshot. Only free
 * text may differ in this way: with such a space, a range would be ignored, and a host would name no bucket.
 */
function withFoldedSpaces(headers: Headers): Headers {
  const fold = (text: string): string => bytesOfText(receivedText(text).replace(/\p{White_Space}+/gu, ' '));
  const folded = new Map(headers);
  for (const [name, value] of headers) {
    if (name.startsWith(METADATA)) folded.set(name, fold(value));
    else if (name === 'content-disposition') folded.set(name, value.replace(/=.*/s, fold));
  }
  return folded;
}

/** The headers that an operation may read after `readAsMinio`. */
export function effectiveHeaders(
  method: string,
  {
    headers,
    target,
    authentication,
  }: { headers: IncomingHttpHeaders; target: RequestTarget; authentication: Authentication },
): IncomingHttpHeaders {
  const hasBody = 'content-length' in headers || 'transfer-encoding' in headers;
  const all =
    method === 'PUT' && target.level === 'object' && !hasBody
      ? { 'content-length': '0', ...headers }
      : headers;
  const unsigned = authentication.kind === 'signed' ? authentication.unsignedHeaders : undefined;
  if (unsigned === undefined) return all;
  const kept = Object.entries(all).filter(([name]) => !(IGNORED.includes(name) && unsigned.includes(name)));
  return { ...readableHeaders({}, [], target.query), ...Object.fromEntries(kept) };
}
