// Recognizes the requests at `/` that are meant for another AWS service than S3.
//
// Invariant: no request that S3 can serve is recognized. S3 has no POST at `/` without a sub-resource, and a
// GET with an `Action` parameter remains ListBuckets if it is signed for S3.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isServiceSubResource } from '../routes.ts';
import { IAM, STS, type QueryService } from './actions.ts';

export interface QueryProtocol {
  /** `json` is the protocol of KMS and others. Its calls are only refused, in a form that SDKs can parse. */
  readonly format: 'query' | 'json';
  /** The service that the signature names. STS for an unsigned request, because IAM accepts none. */
  readonly service: QueryService;
}

/** The root path, also in absolute form, and its query. */
const ROOT = /^(?:\/|https?:\/\/[^/?]*\/?)(?:\?(.*))?$/i;
const FORM_TYPE = /^application\/x-www-form-urlencoded\s*(?:;|$)/i;
const CREDENTIAL = /Credential=([^,]*)/;

/** Undefined for an S3 request. Under the host name of a bucket, every request is one. */
export function protocolOf(
  { method, url = '/', headers }: IncomingMessage,
  hostBucket: string | undefined,
): QueryProtocol | undefined {
  const root = method === 'GET' || method === 'POST' ? ROOT.exec(url) : null;
  if (root === null || hostBucket !== undefined) return undefined;
  const query = new URLSearchParams(root[1]);
  if ([...query.keys()].some(isServiceSubResource)) return undefined;
  const signedFor = signedServiceOf(headers, query);
  const format = method === 'POST' ? formatOfPost(headers, query) : formatOfGet(signedFor, query);
  return format && { format, service: signedFor === IAM.name ? IAM : STS };
}

function formatOfPost(
  headers: IncomingHttpHeaders,
  query: URLSearchParams,
): QueryProtocol['format'] | undefined {
  if (headers['x-amz-target'] !== undefined) return 'json';
  return FORM_TYPE.test(headers['content-type'] ?? '') || query.has('Action') ? 'query' : undefined;
}

function formatOfGet(signedFor: string | undefined, query: URLSearchParams): 'query' | undefined {
  return query.has('Action') && signedFor !== 's3' ? 'query' : undefined;
}

/** What the signature claims; it is verified later. Only S3 has signatures without a scope. */
function signedServiceOf({ authorization }: IncomingHttpHeaders, query: URLSearchParams): string | undefined {
  const credential = CREDENTIAL.exec(authorization ?? '')?.[1] ?? query.get('X-Amz-Credential');
  if (credential !== null) return credential.split('/')[3];
  return authorization !== undefined || query.has('AWSAccessKeyId') ? 's3' : undefined;
}
