// Signature Version 2: HMAC-SHA1 over a short text, in base64. AWS CLI 1, boto3 and s3cmd still write
// presigned URLs with it in the older regions, unless configured otherwise.
//
// It covers the method, Content-MD5, Content-Type, the time, every `x-amz-*` header and the resource. Nothing
// else may change what a request means: a parameter that is not known to be harmless counts as part of the
// resource, signed or not.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/RESTAuthentication.html
//
// AWS's list of signed parameters ends before `?retention`, so without that rule a URL for an object would
// also be one for its locks. The `Authorization` header is accepted too, because it is valid for only 15
// minutes and adds no risk beyond that of a URL. A request with more than one kind of signature is refused.

import { createHmac, timingSafeEqual } from 'node:crypto';
import { deniedBecause, invalidRequest, refuseUnsignedHeaders, S3Error } from '../contracts/s3-errors.ts';
import { bytesOfText, decodedForm, lowerCased, textOfBytes, trimmed } from '../base/core/text.ts';
import type { ReceivedRequest } from './signature-claim.ts';
import { explained, unknownDomain } from './signature-mistakes.ts';
import { withoutSessionToken } from './token-redaction.ts';
import { compareText } from './canonical-request.ts';

/**
 * Where version 2 signatures are accepted: nowhere, in presigned URLs, or also in the Authorization header.
 */
export type SignatureV2Use = 'none' | 'presigned' | 'all';

/** The signature fields of a version 2 request, before verification. */
export interface VersionTwoClaim {
  readonly accessKeyId: string;
  /** 20 bytes in base64. */
  readonly signature: string;
  readonly sessionToken?: string;
  readonly time:
    | { readonly kind: 'presigned'; readonly expires: string }
    | { readonly kind: 'header'; readonly date: string };
}

/** HMAC-SHA1 in base64. */
const SIGNATURE_PATTERN = /^[A-Za-z0-9+/]{27}=$/;
const AUTHORIZATION_PATTERN = /^AWS ([^: ]{1,128}):([^: ]{1,128})$/;

/**
 * Parameters that a signature need not cover: they select a part of a listing, belong to the signature
 * itself, or repeat headers that are signed anyway.
 */
const NO_RESOURCE: ReadonlySet<string> = new Set([
  ...['awsaccesskeyid', 'signature', 'expires', 'content-type', 'content-md5'],
  ...['prefix', 'delimiter', 'marker', 'max-keys', 'encoding-type', 'list-type', 'continuation-token'],
  ...['start-after', 'fetch-owner', 'key-marker', 'version-id-marker', 'upload-id-marker', 'max-uploads'],
  ...['max-parts', 'part-number-marker', 'max-buckets', 'bucket-region', 'metadata'],
]);

/** It is signed before the overrides, so none of their values can pass for it. */
const READ_WITH_OVERRIDES = 'partNumber';
const VERSION_IN_VALUE = '&versionId=';

/** Reads the claim; `undefined` where there is none that `use` allows. */
export function versionTwoClaimOf(
  { headers }: ReceivedRequest,
  query: ReadonlyMap<string, string>,
  use: SignatureV2Use,
): VersionTwoClaim | undefined {
  if (use === 'none') return undefined;
  const authorization = headers.get('authorization');
  if (authorization === undefined) return presignedClaim(query);
  return use === 'all' ? headerClaim(authorization, headers) : undefined;
}

function presignedClaim(query: ReadonlyMap<string, string>): VersionTwoClaim | undefined {
  const accessKeyId = query.get('AWSAccessKeyId');
  const given = query.get('Signature');
  if (accessKeyId === undefined && given === undefined) return undefined;
  const expires = query.get('Expires');
  if (accessKeyId === undefined || given === undefined || expires === undefined)
    throw deniedBecause(
      'Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters',
    );
  if (!/^\d{1,12}$/.test(expires))
    throw deniedBecause(`Invalid date (should be seconds since epoch): ${expires}`);
  // A plus that was not encoded has become a space.
  const signature = given.replaceAll(' ', '+');
  const token = query.get('x-amz-security-token') ?? query.get('X-Amz-Security-Token');
  return { accessKeyId, signature, time: { kind: 'presigned', expires }, ...tokenOf(token) };
}

function headerClaim(
  authorization: string,
  headers: ReadonlyMap<string, string>,
): VersionTwoClaim | undefined {
  const [, accessKeyId, signature] = AUTHORIZATION_PATTERN.exec(authorization) ?? [];
  if (accessKeyId === undefined || signature === undefined) return undefined;
  const date = headers.get('x-amz-date') ?? headers.get('date') ?? '';
  const token = headers.get('x-amz-security-token');
  return { accessKeyId, signature, time: { kind: 'header', date }, ...tokenOf(token) };
}

function tokenOf(sessionToken: string | undefined): { sessionToken?: string } {
  return sessionToken === undefined ? {} : { sessionToken };
}

/** Compares in constant time; throws SignatureDoesNotMatch with the text that should have been signed. */
export function checkVersionTwo(
  request: ReceivedRequest,
  claim: VersionTwoClaim,
  secretAccessKey: string,
): void {
  refuseUncovered(request);
  const holds = (signed: ReceivedRequest): boolean =>
    stringsToSign(signed, claim).some((text) =>
      macsVersionTwo(secretAccessKey, Buffer.from(text, 'latin1'), claim.signature),
    );
  if (holds(request)) return;
  const [text = ''] = stringsToSign(request, claim);
  const error = new S3Error('SignatureDoesNotMatch', undefined, {
    fields: {
      AWSAccessKeyId: claim.accessKeyId,
      StringToSign: withoutSessionToken(text),
      SignatureProvided: claim.signature,
    },
  });
  // This version signs neither port nor region, but it does sign a bucket in the host name.
  const [, hostBucket, domain = ''] = /^([^.]+)\.([^:]+)/.exec(request.headers.get('host') ?? '') ?? [];
  if (hostBucket === undefined || request.hostBucket !== undefined) throw error;
  throw holds({ ...request, hostBucket }) ? explained(error, unknownDomain(hostBucket, domain)) : error;
}

/** Whether `signature` is the version 2 signature of these bytes. */
export function macsVersionTwo(secretAccessKey: string, bytes: Uint8Array, signature: string): boolean {
  if (!SIGNATURE_PATTERN.test(signature)) return false;
  const expected = createHmac('sha1', secretAccessKey).update(bytes).digest();
  const given = Buffer.from(signature, 'base64');
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Predastore's own headers change the meaning of a request, and version 2 cannot sign them. */
function refuseUncovered({ headers }: ReceivedRequest): void {
  refuseUnsignedHeaders([...headers.keys()].filter((name) => name.startsWith('x-predastore-')));
}

/**
 * The strings that the client may have signed. There are several if the bucket can be written in several
 * ways.
 */
function stringsToSign(request: ReceivedRequest, { time }: VersionTwoClaim): readonly string[] {
  const { method, headers, hostBucket } = request;
  const { path, parameters } = partsOf(request.target);
  const lines = [
    method,
    headers.get('content-md5') ?? '',
    headers.get('content-type') ?? '',
    timeLine(time, headers),
  ];
  const amz = amzHeaders(headers, parameters).map(([name, value]) => `${name}:${value}`);
  const query = resourceQuery(parameters);
  const sent = hostBucket === undefined ? path : `/${hostBucket}${path}`;
  const resources = resourcesOf(sent, query, parameters);
  return resources.map((resource) => [...lines, ...amz, resource].join('\n'));
}

/**
 * The resource as signers write it; a key's path is used as it was sent. A bucket is tried with and without a
 * slash: boto3 signs `/bucket/` and sends `/bucket`. For ListObjectsV2 boto3 1.26 (Debian 12) signs
 * `/bucket?list-type=2`.
 *
 * Accepting that is safe: `list-type` is not a sub-resource, so no other signer covers it, and it applies
 * only to a listing, which the shorter string also allows.
 */
function resourcesOf(path: string, query: string, parameters: readonly Parameter[]): readonly string[] {
  const [, bucket] = /^\/([^/%]+)\/?$/.exec(path) ?? [];
  if (bucket === undefined) return [`${path}${query}`];
  const resources = [`${path}${query}`, path.endsWith('/') ? `/${bucket}${query}` : `${path}/${query}`];
  const lists = query === '' && parameters.some(({ name, value }) => name === 'list-type' && value === '2');
  return lists ? [...resources, `/${bucket}?list-type=2`] : resources;
}

/** The date line of the string to sign. It is empty if `x-amz-date` is among the headers. */
function timeLine(time: VersionTwoClaim['time'], headers: ReadonlyMap<string, string>): string {
  if (time.kind === 'presigned') return time.expires;
  return headers.has('x-amz-date') ? '' : time.date;
}

interface Parameter {
  readonly name: string;
  /** The decoded value as a byte string; undefined if the parameter has no equals sign. */
  readonly value?: string;
}

function partsOf(target: string): { path: string; parameters: readonly Parameter[] } {
  const queryAt = target.indexOf('?');
  if (queryAt < 0) return { path: target, parameters: [] };
  const parameters = target
    .slice(queryAt + 1)
    .split('&')
    .filter((part) => part !== '')
    .map((part) => {
      const equals = part.indexOf('=');
      if (equals < 0) return { name: decodedBytes(part) };
      return { name: decodedBytes(part.slice(0, equals)), value: decodedBytes(part.slice(equals + 1)) };
    });
  return { path: target.slice(0, queryAt), parameters };
}

function decodedBytes(raw: string): string {
  return bytesOfText(decodedForm(textOfBytes(raw)));
}

/** Headers, and those that a signer moved into the query, by name. */
function amzHeaders(
  headers: ReadonlyMap<string, string>,
  parameters: readonly Parameter[],
): (readonly [name: string, value: string])[] {
  const all = new Map<string, string>();
  for (const { name, value = '' } of parameters) {
    const lower = lowerCased(name);
    if (!lower.startsWith('x-amz-')) continue;
    // If a name has two values, both must be signed, whichever one is used.
    all.set(lower, all.has(lower) ? `${all.get(lower) ?? ''},${value}` : value);
  }
  for (const [name, value] of headers) if (name.startsWith('x-amz-')) all.set(name, trimmed(value));
  return [...all].sort(([a], [b]) => compareText(a, b));
}

/** The query parameters that may select the operation or its target. */
function resourceQuery(parameters: readonly Parameter[]): string {
  const named = parameters.filter(({ name }) => isOfResource(lowerCased(name)));
  if (named.length === 0) return '';
  refuseAmbiguous(named);
  const sorted = named.toSorted((a, b) => compareText(a.name, b.name));
  return `?${sorted.map(({ name, value = '' }) => (value === '' ? name : `${name}=${value}`)).join('&')}`;
}

/**
 * `lower` is in lower case. S3 ignores `x-` parameters, except headers that were moved into the query, which
 * are signed as headers.
 */
function isOfResource(lower: string): boolean {
  return !NO_RESOURCE.has(lower) && (!lower.startsWith('x-') || lower.startsWith('x-predastore-'));
}

/**
 * Values are signed decoded, so an override whose value contains `&tagging` has the same signature as one
 * next to `?tagging`. A file name that a third party chose must not turn into another operation or version,
 * and a signed version must not turn into a part of the file name.
 */
function refuseAmbiguous(named: readonly Parameter[]): void {
  const isOverride = ({ name }: Parameter): boolean => name.startsWith('response-');
  if (!named.some(isOverride)) return;
  const hidesVersion = named.some(({ value = '' }) => value.includes(VERSION_IN_VALUE));
  const other = hidesVersion
    ? 'versionId'
    : named.find((one) => !isOverride(one) && one.name !== READ_WITH_OVERRIDES)?.name;
  if (other === undefined) return;
  throw invalidRequest(
    `With this signature the headers of a reply cannot be overridden together with ?${other}. Sign the request with Signature V4.`,
  );
}
