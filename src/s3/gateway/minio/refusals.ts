// Finds MinIO's extensions (extensions.ts) in a request, and answers them with 501 and their alternative.
//
// Invariants:
//   1. A refusal repeats only the table, so it may precede the signature check and go to anonymous callers.
//   2. A request that S3 can serve from a bucket named `minio` reaches that bucket.
//   3. A request without an extension costs one map lookup for each header and parameter.

import { isS3Error, S3Error } from '../../../contracts/s3-errors.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { GatewayRequest, Operation } from '../operation.ts';
import { EXTENSIONS, WEB_IDENTITY_WITHOUT_ROLE, type Extension, type RoutedRequest } from './extensions.ts';

type Index = ReadonlyMap<string, readonly Extension[]>;

function indexOf(place: 'headers' | 'parameters' | 'elements' | 'formFields' | 'stsNames'): Index {
  const index = new Map<string, Extension[]>();
  for (const extension of EXTENSIONS)
    for (const name of extension[place] ?? []) getOrCreate(index, name, () => []).push(extension);
  return index;
}

const BY_HEADER = indexOf('headers');
const BY_PARAMETER = indexOf('parameters');
const BY_ELEMENT = indexOf('elements');
const BY_FORM_FIELD = indexOf('formFields');
const BY_STS_NAME = indexOf('stsNames');
const HEADER_PREFIXES = [...BY_HEADER.keys()].filter((name) => name.endsWith('*'));

/** The operation name of a refusal in logs and metrics. */
const REFUSED = 'MinioExtension';

/** The operations whose documents MinIO extends. */
const WITH_EXTENDED_DOCUMENT: ReadonlySet<string> = new Set([
  'PutBucketLifecycleConfiguration',
  'PutBucketNotificationConfiguration',
  'PutBucketReplication',
  'PutBucketVersioning',
]);

/** MinIO's admin clients sign without a region, and Prometheus sends a bearer token. */
const NOT_OF_S3 = /^Bearer |\/\d{8}\/\/s3\/aws4_request/;
const ADMIN_LIBRARY = ' madmin-go/';

/** Returns `operation` itself, unless the request has an extension. */
export function withMinioExtensions(operation: Operation, request: RoutedRequest): Operation {
  // A preflight only announces a request.
  if (operation.unsigned === true) return operation;
  const ofPath = extensionOfPath(request);
  if (ofPath !== undefined && isFromAdminClient(request)) return refusing(ofPath, true);
  const named = extensionInHeaders(request) ?? extensionInQuery(request);
  if (named?.replaces !== undefined)
    return explaining(marking(operation, named), ({ code }) => (code === named.replaces ? named : undefined));
  if (named !== undefined) return refusing(named, named.skipsSignature);
  if (ofPath !== undefined)
    return explaining(operation, (error, sent) => (findsNoObject(error, sent) ? ofPath : undefined));
  if (!WITH_EXTENDED_DOCUMENT.has(operation.name)) return operation;
  return explaining(operation, (error) => extensionInDocument(error, request));
}

/** Throws if a field of a browser form is an extension. */
export function refuseMinioFields(fields: ReadonlyMap<string, string>): void {
  refuseNames(BY_FORM_FIELD, fields.keys());
}

/** Throws if the action of an STS request, or one of its parameters, is an extension. */
export function refuseMinioSts(parameters: ReadonlyMap<string, string>): void {
  const action = parameters.get('Action') ?? '';
  refuseNames(BY_STS_NAME, [action, ...parameters.keys()]);
  if (action === 'AssumeRoleWithWebIdentity' && !parameters.has('RoleArn'))
    throw refusalOf(WEB_IDENTITY_WITHOUT_ROLE);
}

function refuseNames(index: Index, names: Iterable<string>): void {
  for (const name of names) {
    const extension = index.get(name)?.[0];
    if (extension !== undefined) throw refusalOf(extension);
  }
}

function extensionOfPath({ target: { bucket, key, hostBucket } }: RoutedRequest): Extension | undefined {
  if (bucket !== 'minio' || hostBucket !== undefined) return undefined;
  return EXTENSIONS.find(({ path }) => path?.test(key));
}

function isFromAdminClient({
  headers: { authorization = '', 'user-agent': agent = '' },
}: RoutedRequest): boolean {
  return NOT_OF_S3.test(authorization) || agent.includes(ADMIN_LIBRARY);
}

/** An anonymous caller gets the same answer whether or not a private bucket `minio` exists. */
function findsNoObject({ code }: S3Error, { isAnonymous }: GatewayRequest): boolean {
  return code === 'NoSuchBucket' || code === 'NotImplemented' || (isAnonymous && code === 'AccessDenied');
}

/** An extension that is always refused takes precedence. */
function extensionInHeaders(request: RoutedRequest): Extension | undefined {
  const { headers } = request;
  let conditional: Extension | undefined;
  for (const name in headers) {
    const candidates = BY_HEADER.get(name) ?? byHeaderPrefix(name);
    const found = candidates && applying(candidates, request, String(headers[name]));
    if (found !== undefined && found.replaces === undefined) return found;
    conditional ??= found;
  }
  return conditional;
}

function byHeaderPrefix(name: string): readonly Extension[] | undefined {
  if (!name.startsWith('x-minio-')) return undefined;
  return BY_HEADER.get(HEADER_PREFIXES.find((prefix) => name.startsWith(prefix.slice(0, -1))) ?? '');
}

function extensionInQuery(request: RoutedRequest): Extension | undefined {
  const { query } = request.target;
  if (query.size === 0) return undefined;
  for (const [name, value] of query) {
    const candidates = BY_PARAMETER.get(name);
    const found = candidates && applying(candidates, request, value);
    if (found !== undefined) return found;
  }
  return undefined;
}

function applying(
  candidates: readonly Extension[],
  request: RoutedRequest,
  value: string,
): Extension | undefined {
  return candidates.find(({ applies }) => applies?.(request, value) ?? true);
}

/** The error for a document names the first element or value that the store does not know. */
function extensionInDocument({ code, fields }: S3Error, request: RoutedRequest): Extension | undefined {
  const { Element = '', ArgumentName = '', ArgumentValue = '' } = fields;
  if (code === 'MalformedXML') return applying(BY_ELEMENT.get(Element) ?? [], request, '');
  return EXTENSIONS.find(({ argument }) => argument?.test(`${ArgumentName}=${ArgumentValue}`));
}

function refusing(extension: Extension, unsigned: true | undefined): Operation {
  return { name: REFUSED, ...(unsigned && { unsigned }), handle: () => Promise.reject(refusalOf(extension)) };
}

function marking(operation: Operation, { marks }: Extension): Operation {
  if (marks === undefined) return operation;
  return { ...operation, handle: (request) => operation.handle(request.markedAs(marks)) };
}

/** Runs the operation, and replaces an error for which `causeOf` finds an extension. */
function explaining(
  operation: Operation,
  causeOf: (error: S3Error, request: GatewayRequest) => Extension | undefined,
): Operation {
  const handle: Operation['handle'] = async (request) => {
    try {
      return await operation.handle(request);
    } catch (error) {
      const extension = isS3Error(error) ? causeOf(error, request) : undefined;
      throw extension === undefined ? error : refusalOf(extension, error);
    }
  };
  return { ...operation, handle };
}

/** The reply to HEAD has no document, so minio-go also reads the error from two headers. */
function refusalOf({ feature, alternative }: Extension, cause?: unknown): S3Error {
  const message = `Predastore does not have MinIO's ${feature}. ${alternative}`;
  const headers = { 'x-minio-error-code': 'NotImplemented', 'x-minio-error-desc': message };
  return new S3Error('NotImplemented', message, { headers }, cause);
}
