// Tells the reply of an S3 store from that of a proxy or a web server in front of it. A status code alone
// proves nothing: a proxy answers 200, 403 or 404 by itself while the store is down.

import type { TextResponse } from '../../net/outbound/http.ts';
import { errorIn, type S3Request } from '../../s3/remote-store-client.ts';

const DOCUMENT = /<(VersioningConfiguration|\w+Result)[\s>/]/;
const REQUEST_ID_HEADER = 'x-amz-request-id';

/** The request whose reply always has a document. */
export const ASK_VERSIONING = { method: 'GET', key: '', query: { versioning: '' } } as const;

/** `askBucket` sends ASK_VERSIONING. It decides for the stores that send no request id, such as Garage. */
export async function isStoreReply(
  request: S3Request,
  reply: TextResponse,
  askBucket: () => Promise<TextResponse>,
): Promise<boolean> {
  const verdict = judge(request, reply);
  if (verdict !== undefined) return verdict;
  const ofBucket = await askBucket();
  if (judge(ASK_VERSIONING, ofBucket) !== true) return false;
  // The store may have returned only now. Some stores leave the id out when they serve an object.
  const isObject = reply.status < 300 && hasEtag(reply);
  return isObject || ofBucket.headers[REQUEST_ID_HEADER] === undefined;
}

/** Undefined if the reply of a store would have nothing that this one lacks, and no more than a proxy's. */
function judge(request: S3Request, reply: TextResponse): boolean | undefined {
  const error = errorIn(reply);
  if (error === undefined) return judgeSuccess(request, reply);
  if (error.code !== String(reply.status) || hasStoreHeader(reply)) return true;
  return request.method === 'HEAD' ? undefined : false;
}

function judgeSuccess({ method, query = {} }: S3Request, reply: TextResponse): boolean | undefined {
  if (method === 'GET' || method === 'POST') return DOCUMENT.test(reply.text);
  const isEmpty = reply.text.trim() === '';
  const storesBytes = method === 'PUT' && (Object.keys(query).length === 0 || 'partNumber' in query);
  if (storesBytes) return isEmpty && hasEtag(reply);
  if (hasStoreHeader(reply)) return true;
  return isEmpty ? undefined : false;
}

function hasStoreHeader({ headers }: TextResponse): boolean {
  return (headers[REQUEST_ID_HEADER] ?? headers['x-amz-version-id']) !== undefined;
}

/** Web frameworks give their pages weak ETags. */
function hasEtag({ headers: { etag = '' } }: TextResponse): boolean {
  return etag !== '' && !etag.startsWith('W/');
}
