// The route table, which selects an operation by method, level and sub-resource. There is no fallback route:
// an unsupported sub-resource is rejected by name, so it is never treated as a listing or as CreateBucket.

import type { IncomingHttpHeaders } from 'node:http';
import { operationNames, operations, type OperationName } from '../../contracts/operations.ts';
import { invalidArgument, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { optionsObject, optionsOfSts } from './cross-origin.ts';
import { declaredHandler } from './declared-operation.ts';
import { withMinioExtensions } from './minio/refusals.ts';
import type { Handler, Operation } from './operation.ts';
import { aclReader, aclWriter } from './operations/acl.ts';
import { getBucketLocation, listBuckets, getBucketPolicy, putBucketPolicy } from './operations/buckets.ts';
import { completeMultipartUpload } from './operations/complete-multipart-upload.ts';
import { copyObject, uploadPartCopy } from './operations/copy-object.ts';
import { deleteObjects } from './operations/delete-objects.ts';
import { forkBucket, lister, listObjects, listObjectsV2, listObjectVersions } from './operations/listings.ts';
import { postObject } from './operations/post-object.ts';
import { putObject, uploadPart } from './operations/put-object.ts';
import { getObject, headObject } from './operations/read-object.ts';
import { renameObject } from './operations/rename-object.ts';
import { watch } from './operations/watch.ts';
import type { RequestTarget } from './request-target.ts';

/** The operations that need their own HTTP handler. All others are served from their declaration. */
const SPECIAL: Partial<Record<OperationName, Handler>> = {
  CompleteMultipartUpload: completeMultipartUpload,
  CopyObject: copyObject,
  DeleteObjects: deleteObjects,
  DiffSnapshots: lister('DiffSnapshots'),
  GetBucketAcl: aclReader('GetBucketAcl'),
  GetBucketLocation: getBucketLocation,
  GetBucketPolicy: getBucketPolicy,
  ForkBucket: forkBucket,
  GetObject: getObject,
  GetObjectAcl: aclReader('GetObjectAcl'),
  HeadObject: headObject,
  ListBuckets: listBuckets,
  ListMultipartUploads: lister('ListMultipartUploads'),
  ListObjects: listObjects,
  ListObjectsV2: listObjectsV2,
  ListObjectVersions: listObjectVersions,
  ListParts: lister('ListParts'),
  PutBucketAcl: aclWriter('PutBucketAcl'),
  PutBucketPolicy: putBucketPolicy,
  PutObject: putObject,
  PutObjectAcl: aclWriter('PutObjectAcl'),
  RenameObject: renameObject,
  RestoreSnapshot: lister('RestoreSnapshot'),
  UploadPart: uploadPart,
  UploadPartCopy: uploadPartCopy,
  Watch: watch,
};

interface Route {
  readonly operation: Operation;
  /** Query parameters that belong to the operation; absent: any. Others are refused. */
  readonly parameters?: readonly string[];
}

/** A browser form is a PutObject whose signature and policy are form fields. */
const POST_OBJECT: Operation = { name: 'PostObject', signedInBody: true, handle: postObject };
const OPTIONS_OBJECT: Operation = { name: 'OptionsObject', unsigned: true, handle: optionsObject };
const OPTIONS_OF_STS: Operation = { ...OPTIONS_OBJECT, handle: optionsOfSts };

/**
 * `METHOD level` or `METHOD level?sub-resource`; the method of a PUT with `x-amz-copy-source` is `PUT+copy`.
 */
const ROUTES: ReadonlyMap<string, Route> = new Map([
  ['POST bucket', { operation: POST_OBJECT, parameters: [] }],
  ...operationNames.flatMap((name): [string, Route][] => {
    const { http, request, longPoll, namesRegion, ignoresUnknown } = operations[name];
    if (http === undefined) return [];
    const operation = { name, longPoll, namesRegion, handle: SPECIAL[name] ?? declaredHandler(name) };
    const members = Object.values(request.parts.members ?? {});
    const parameters = members.flatMap(({ place }) => place.query ?? []);
    return [[http, ignoresUnknown === true ? { operation } : { operation, parameters }]];
  }),
]);

const SERVED: ReadonlySet<string> = new Set([
  ...[...ROUTES.values()].map(({ operation }) => operation.name),
  OPTIONS_OBJECT.name,
]);
const OPERATION_NAME = /^[A-Z][A-Za-z0-9]+$/;

/** @internal The operations that have a route; tests compare them with the documentation. */
export function routedOperations(): readonly string[] {
  return [...SERVED];
}

/** The sub-resources of this store's own operations that change a bucket. */
const OWN_BUCKET_CHANGES: readonly string[] = ['fork', 'restore-snapshot'];

/**
 * Every sub-resource that AWS knows, served or not, and those of this store's own operations.
 * `test/unit/s3/gateway/routes.test.ts` compares it with the model in AWS's own SDK.
 */
const SUB_RESOURCES: Readonly<Record<RequestTarget['level'], ReadonlySet<string>>> = {
  service: new Set(servedSubResources('service')),
  bucket: new Set([
    ...['abac', 'accelerate', 'acl', 'analytics', 'cors', 'delete', 'encryption', 'intelligent-tiering'],
    ...['inventory', 'lifecycle', 'list-type', 'location', 'logging', 'metadataAnnotationTable'],
    ...[
      'metadataConfiguration',
      'metadataInventoryTable',
      'metadataJournalTable',
      'metadataTable',
      'metrics',
    ],
    ...['notification', 'object-lock', 'ownershipControls', 'policy', 'policyStatus', 'publicAccessBlock'],
    ...['replication', 'requestPayment', 'session', 'tagging', 'uploads', 'versioning', 'versions'],
    'website',
    ...servedSubResources('bucket'),
  ]),
  object: new Set([
    ...['acl', 'annotation', 'append', 'attributes', 'encryption', 'legal-hold', 'renameObject', 'restore'],
    ...['retention', 'select', 'tagging', 'torrent', 'uploadId', 'uploads'],
  ]),
};

function servedSubResources(level: RequestTarget['level']): string[] {
  return [...ROUTES.keys()].flatMap((http) => http.split(` ${level}?`).slice(1));
}

export function isBucketSubResource(name: string): boolean {
  return SUB_RESOURCES.bucket.has(name);
}

export function isServiceSubResource(name: string): boolean {
  return SUB_RESOURCES.service.has(name);
}

/** The methods that each level allows without a sub-resource. A 405 must list them (RFC 9110, 15.5.6). */
const PLAIN_METHODS: Readonly<Record<RequestTarget['level'], readonly string[]>> = {
  service: ['GET'],
  bucket: ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'],
  object: ['GET', 'HEAD', 'PUT', 'DELETE'],
};

/**
 * Parameters that do not affect routing: those of presigned URLs (including the signed headers of version 2),
 * the SDK's operation name, and notes for access logs, which begin with `x-`
 * (https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html).
 */
const INDIFFERENT_PARAMETER = /^(x-.*|AWSAccessKeyId|Signature|Expires|content-type|content-md5)$/i;
/** Besides the sub-resources, these select or refuse an operation on an object. */
const ROUTING_PARAMETERS = ['partNumber', 'versionId', 'versions', 'x-id'];

/**
 * Finds the operation of a request. Without a route, it returns an operation that fails after authentication.
 */
export function routeOf(
  method: string,
  target: RequestTarget,
  headers: IncomingHttpHeaders = {},
  minioDialect = false,
): Operation {
  const operation = s3RouteOf(method, minioDialect ? withoutOwnParameters(method, target) : target, headers);
  return withMinioExtensions(operation, { operation: operation.name, method, target, headers });
}

/**
 * Removes the parameters that an application adds to a read or an upload, as in `logo.png?1700000`.
 * In an upload, one without a value may be a new sub-resource, whose document must not replace the object.
 */
function withoutOwnParameters(method: string, target: RequestTarget): RequestTarget {
  const { level, query } = target;
  if (level !== 'object' || query.size === 0 || method === 'POST' || method === 'DELETE') return target;
  const isKept = ([name, value]: [string, string]): boolean =>
    SUB_RESOURCES.object.has(name) || ROUTING_PARAMETERS.includes(name) || (method === 'PUT' && value === '');
  return { ...target, query: new Map([...query].filter(isKept)) };
}

function s3RouteOf(method: string, target: RequestTarget, headers: IncomingHttpHeaders): Operation {
  const { level, query } = target;
  const preflight = method === 'OPTIONS' ? preflightOf(level, headers) : undefined;
  if (preflight !== undefined) return preflight;
  const subResource = query.size === 0 ? undefined : subResourceOf(level, query);
  const verb = verbOf(method, level, headers);
  const route = ROUTES.get(
    subResource === undefined ? `${verb} ${level}` : `${verb} ${level}?${subResource}`,
  );
  const misplaced = misplacedOf(verb, target, headers);
  if (misplaced !== undefined) return refusing(misplaced);
  if (route === undefined) return refusing(withoutRoute(method, level, subResource));
  const unserved = subResource === undefined ? unservedName(query) : undefined;
  if (unserved !== undefined) return refusing(notImplemented(unserved));
  const unknown = route.parameters && unknownParameter(route.parameters, target, { method, subResource });
  return unknown === undefined ? route.operation : refusing(notImplemented(`${method} ?${unknown}`));
}

/**
 * Returns the operation that an SDK names in the URL, if it has no route. For an operation that is newer than
 * the list above, only this name distinguishes `GET key?brand-new` from a cache buster.
 */
function unservedName(query: ReadonlyMap<string, string>): string | undefined {
  const name = query.get('x-id');
  return name === undefined || !OPERATION_NAME.test(name) || SERVED.has(name) ? undefined : name;
}

/** A preflight is routed independently of the request that it announces. */
function preflightOf(
  level: RequestTarget['level'],
  headers: Readonly<Record<string, unknown>>,
): Operation | undefined {
  if (level !== 'service') return OPTIONS_OBJECT;
  return headers['access-control-request-method'] === undefined ? undefined : OPTIONS_OF_STS;
}

function verbOf(
  method: string,
  level: RequestTarget['level'],
  headers: Readonly<Record<string, unknown>>,
): string {
  const copies = level === 'object' && method === 'PUT' && headers['x-amz-copy-source'] !== undefined;
  return copies ? 'PUT+copy' : method;
}

/** Returns S3's specific error for a parameter that belongs to a different operation. */
function misplacedOf(
  verb: string,
  { level, query }: RequestTarget,
  headers: Readonly<Record<string, unknown>>,
): S3Error | undefined {
  const source = headers['x-amz-copy-source'];
  if (source !== undefined && !verb.startsWith('PUT') && level !== 'service')
    return invalidArgument(
      'You can only specify a copy source header for copy requests.',
      'x-amz-copy-source',
      source as string,
    );
  if (level !== 'object') return undefined;
  if (verb === 'GET') return misplacedInRead(query);
  return verb.startsWith('PUT') ? misplacedInWrite(query) : undefined;
}

function misplacedInRead(query: ReadonlyMap<string, string>): S3Error | undefined {
  if (query.has('versions'))
    return invalidRequest('There is no such thing as the ?versions sub-resource for a key');
  if (query.has('uploads'))
    return invalidRequest('Key is not expected for the GET method ?uploads subresource');
  return undefined;
}

function misplacedInWrite(query: ReadonlyMap<string, string>): S3Error | undefined {
  if (isOfUploadOnly(query)) return notAllowed('PUT', 'UPLOAD', ['DELETE', 'POST', 'GET']);
  if (!query.has('partNumber') || query.has('uploadId')) return undefined;
  const words = 'This operation does not accept partNumber without uploadId';
  return invalidArgument(words, 'partNumber', query.get('partNumber') ?? '');
}

/** Whether a query names an upload and none of its parts. */
function isOfUploadOnly(query: ReadonlyMap<string, string>): boolean {
  const names = [...query.keys()].filter((name) => !INDIFFERENT_PARAMETER.test(name));
  return names.length === 1 && names[0] === 'uploadId';
}

function subResourceOf(
  level: RequestTarget['level'],
  query: ReadonlyMap<string, string>,
): string | undefined {
  for (const name of query.keys()) if (SUB_RESOURCES[level].has(name)) return name;
  return undefined;
}

function unknownParameter(
  parameters: readonly string[],
  { level, query }: RequestTarget,
  { method, subResource }: { readonly method: string; readonly subResource: string | undefined },
): string | undefined {
  // AWS ignores unknown parameters next to a sub-resource (minio-go's `withUpdatedAt=true`) and in reads
  // (Ceph's `allow-unordered=true`, or a form's redirect). This store's own mutating operations reject them,
  // so that a misspelled option is not lost.
  const overlooks = isOfAws(level, subResource) || method === 'GET' || method === 'HEAD';
  for (const [name, value] of query) {
    if (name === subResource || parameters.includes(name)) continue;
    const isDetail = overlooks && value !== '' && !SUB_RESOURCES[level].has(name);
    if (!isDetail && !INDIFFERENT_PARAMETER.test(name)) return name;
  }
  return undefined;
}

function isOfAws(level: RequestTarget['level'], subResource: string | undefined): boolean {
  return subResource !== undefined && level !== 'service' && !OWN_BUCKET_CHANGES.includes(subResource);
}

function withoutRoute(
  method: string,
  level: RequestTarget['level'],
  subResource: string | undefined,
): S3Error {
  if (subResource !== undefined) return notImplemented(`${method} ?${subResource}`);
  return notAllowed(method, level.toUpperCase(), PLAIN_METHODS[level]);
}

function notAllowed(method: string, resource: string, allowed: readonly string[]): S3Error {
  return new S3Error('MethodNotAllowed', undefined, {
    fields: { Method: method, ResourceType: resource },
    headers: { Allow: allowed.join(', ') },
  });
}

/** AWS's error, extended by the name of the unsupported feature. */
function notImplemented(what: string): S3Error {
  return new S3Error('NotImplemented', undefined, { fields: { Request: what } });
}

/** The operation name in logs and metrics for requests without a route. */
export const UNSUPPORTED = 'Unsupported';

/** Anonymous callers are not told what is not implemented. */
function refusing(error: S3Error): Operation {
  const handle: Operation['handle'] = ({ isAnonymous }) =>
    Promise.reject(isAnonymous && error.code === 'NotImplemented' ? refusedUnsigned(error) : error);
  return { name: UNSUPPORTED, handle };
}

/** SelectObjectContent always needs an account, and AWS has a specific error for that. */
function refusedUnsigned(error: S3Error): S3Error {
  const isSelect = error.fields['Request'] === 'POST ?select';
  const words = isSelect ? 'Anonymous users cannot invoke this API. Please authenticate.' : undefined;
  return new S3Error('AccessDenied', words, {}, error);
}
