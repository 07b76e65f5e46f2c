// Serves buckets as static websites, as AWS's website endpoints do.
//
// It runs behind a listener of its own, so its pages never share an origin with the S3 API or the console. It
// reads through the `s3.*` operations, always anonymously: the bucket's policy, ACLs and public access block
// decide.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/WebsiteHosting.html

import type { WebsiteSettings } from '../../contracts/bucket-settings.ts';
import { isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import { isBucketName } from '../../base/core/bucket-name.ts';
import { OBJECT_KEY_BYTES_MAX } from '../../base/core/limits.ts';
import { optionsObject } from '../../s3/gateway/cross-origin.ts';
import { receivedText } from '../../s3/gateway/header-text.ts';
import { nameOf } from '../../s3/gateway/host-names.ts';
import type { GatewayReply, GatewayRequest, Operation, SiteRouter } from '../../s3/gateway/operation.ts';
import { getObject, headObject } from '../../s3/gateway/operations/read-object.ts';
import { checkKey, parseTarget, type RequestTarget } from '../../s3/gateway/request-target.ts';
import { errorHeadersOf, errorPage } from './error-page.ts';
import { redirectAll, redirectByRule, redirectTo, redirectToFolder, type Visit } from './redirects.ts';

const REDIRECT_HEADER = 'x-amz-website-redirect-location';
/** The only request headers that a read sees. */
const READ_HEADERS = [
  'range',
  'if-range',
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
];
/** The object exists, but a range or a condition kept it from being sent. */
const WITHHELD: ReadonlySet<string> = new Set(['NotModified', 'PreconditionFailed', 'InvalidRange']);
/** What a visitor can learn about a key that is not an object. */
const NO_OBJECT: ReadonlySet<string> = new Set(['NoSuchKey', 'AccessDenied']);

type Read = typeof getObject;

const OPERATIONS: ReadonlyMap<string, Operation> = new Map<string, Operation>([
  ['GET', { name: 'GetWebsitePage', handle: (request) => answer(request, getObject) }],
  ['HEAD', { name: 'HeadWebsitePage', handle: (request) => answer(request, headObject) }],
  ['OPTIONS', { name: 'OptionsObject', unsigned: true, handle: optionsObject }],
]);

export function createWebsite(domains: readonly string[]): SiteRouter {
  const longestFirst = [...domains].sort((a, b) => b.length - a.length);
  return {
    targetOf: (url, host) => siteTarget(url, host, longestFirst),
    operationOf: (method) => {
      const operation = OPERATIONS.get(method);
      if (operation !== undefined) return operation;
      const detail = { fields: { Method: method }, headers: { Allow: [...OPERATIONS.keys()].join(', ') } };
      throw new S3Error('MethodNotAllowed', undefined, detail);
    },
    errorReply: errorPage,
  };
}

async function answer(request: GatewayRequest, read: Read): Promise<GatewayReply> {
  const { result: settings } = await request.call('ResolveWebsite', { Bucket: request.bucket });
  const visit = visitOf(request);
  if (settings.RedirectAllRequestsTo !== undefined) return redirectAll(settings.RedirectAllRequestsTo, visit);
  const redirect = redirectByRule(settings.RoutingRules, visit);
  if (redirect !== undefined) return redirect;
  const found = await page(request, read, { visit, index: settings.IndexDocument?.Suffix ?? '' });
  if (!isS3Error(found)) return found;
  return (
    redirectByRule(settings.RoutingRules, visit, found.status) ?? errorReply(request, read, settings, found)
  );
}

function visitOf({ isSecure, headers, key, rawTarget }: GatewayRequest): Visit {
  const queryAt = rawTarget.indexOf('?');
  const search = queryAt < 0 ? '' : rawTarget.slice(queryAt);
  return { protocol: isSecure ? 'https' : 'http', host: headers.host ?? '', key, search };
}

/** The object or the index document that the visit names, a redirect, or the reason why there is none. */
async function page(
  request: GatewayRequest,
  read: Read,
  { visit, index }: { readonly visit: Visit; readonly index: string },
): Promise<GatewayReply | S3Error> {
  const isFolder = visit.key === '' || visit.key.endsWith('/');
  const key = isFolder ? visit.key + index : visit.key;
  const headers = Object.fromEntries(READ_HEADERS.map((name) => [name, request.headers[name]]));
  const found = await attempt(read, request.reading(key, headers));
  if (!isS3Error(found)) return orRedirect(found);
  if (WITHHELD.has(found.code)) {
    // A redirect takes precedence over conditions and ranges (RFC 9110, 13.2.1).
    const head = await attempt(headObject, request.reading(key, {}));
    const location = isS3Error(head) ? undefined : head.headers?.[REDIRECT_HEADER];
    return location === undefined ? found : redirectTo(receivedText(location));
  }
  if (isFolder || !NO_OBJECT.has(found.code)) return found;
  return (await folderRedirect(request, visit, `${key}/${index}`)) ?? found;
}

async function folderRedirect(
  request: GatewayRequest,
  visit: Visit,
  indexKey: string,
): Promise<GatewayReply | S3Error | undefined> {
  if (Buffer.byteLength(indexKey) > OBJECT_KEY_BYTES_MAX) return undefined;
  const head = await attempt(headObject, request.reading(indexKey, {}));
  if (!isS3Error(head)) return redirectToFolder(visit);
  // A cache could keep a 404 for a folder that exists.
  return head.status >= 500 ? head : undefined;
}

/** The bucket's error document with the status of `error`. Without one, `error` is thrown. */
async function errorReply(
  request: GatewayRequest,
  read: Read,
  { ErrorDocument: document }: WebsiteSettings,
  error: S3Error,
): Promise<GatewayReply> {
  if (document === undefined || error.status >= 500 || WITHHELD.has(error.code)) throw error;
  const found = await attempt(read, request.reading(document.Key, {}));
  if (isS3Error(found)) return errorPage(error, request.context.requestId, found);
  const reply = await orRedirect(found);
  if (reply !== found) return reply;
  return { ...found, status: error.status, headers: { ...found.headers, ...errorHeadersOf(error) } };
}

async function attempt(read: Read, request: GatewayRequest): Promise<GatewayReply | S3Error> {
  try {
    checkKey(request.key);
    return await read(request);
  } catch (error) {
    if (isS3Error(error)) return error;
    throw error;
  }
}

async function orRedirect(reply: GatewayReply): Promise<GatewayReply> {
  const location = reply.headers?.[REDIRECT_HEADER];
  if (location === undefined) return reply;
  await reply.stream?.bytes[Symbol.asyncIterator]().return?.();
  return redirectTo(receivedText(location));
}

const NO_BUCKET =
  'The host name does not name a bucket. Use BUCKET.DOMAIN with a domain of [website] domains, or a host name that is the name of a bucket.';

/** As at AWS, the host is `<bucket>.<domain>` or the bucket's own name. `domains` has the longest first. */
function siteTarget(url: string, host: string | undefined, domains: readonly string[]): RequestTarget {
  const name = nameOf(host ?? '');
  const domain = domains.find((candidate) => name.endsWith(`.${candidate}`));
  const bucket = domain === undefined ? name : name.slice(0, -(domain.length + 1));
  if (!isBucketName(bucket)) throw new S3Error('NoSuchBucket', NO_BUCKET);
  const [path = ''] = url.split('?', 1);
  return { ...parseTarget(path, bucket), raw: url };
}
