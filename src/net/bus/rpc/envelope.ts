// Encodes and decodes the headers and small JSON documents of `s3.*` messages, as docs/reference/nats-api.md
// specifies them. This module checks syntax only; it does not authenticate the caller that a request names.

import { headers as newHeaders, type Msg, type MsgHdrs } from '@nats-io/transport-node';

import { DIGEST_ALGORITHMS, type DigestAlgorithm, type DigestClaim } from '../../../base/core/body.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import { REQUEST_HEADER_BYTES_MAX } from '../../../base/core/limits.ts';
import type { WireClaim } from '../../../contracts/messages.ts';
import { S3Error, isS3ErrorCode, validationError } from '../../../contracts/s3-errors.ts';
import type { CallContext } from './operation.ts';
import { anyFields, isObject, parsed } from '../../../contracts/stored-fields.ts';

/** Version of the envelope and of the stream protocol, carried in every protocol header. */
export const PROTOCOL_VERSION = 1;

export const HEADER = {
  accountId: 'X-Account-ID',
  principalArn: 'X-Principal-ARN',
  /** Request: covered by the caller's signature or by that of the origin. */
  sessionToken: 'X-Amz-Security-Token',
  requestId: 'X-Amz-Request-Id',
  idempotencyKey: 'Spinifex-Idempotency-Key',
  traceparent: 'traceparent',
  tracestate: 'tracestate',
  /** Request: the origin that a gateway of the cluster has signed (origin-signature.ts). */
  origin: 'S3-Origin',
  /** Request: parameters as JSON while the payload is the body. */
  params: 'S3-Params',
  /** Request: how the body travels (SendHeader). */
  send: 'S3-Send',
  /** Request: the reply formats that the caller supports (AcceptHeader). */
  accept: 'S3-Accept',
  /** Request: it only asks which node is there, and runs nothing. */
  probe: 'S3-Probe',
  /** Reply: the suffix with which the operation's subject reaches the answering node alone. */
  node: 'S3-Node',
  /** Request: the id of the NATS server on the caller's machine. Reply: the node is there too, and ready. */
  near: 'S3-Near',
  /** Reply to a probe, and request: with this token the caller can cancel its PutObject. */
  writeToken: 'S3-Write-Token',
  /** Request: it stores nothing, but cancels the PutObject that had this token. */
  cancel: 'S3-Cancel',
  /** Reply: where to send the body (GrantHeader). */
  grant: 'S3-Grant',
  /** Reply: how the body travels (BodyHeader). */
  body: 'S3-Body',
  /** Reply: result as JSON while the payload is the body. */
  result: 'S3-Result',
  /** Reply: a heartbeat, not the final reply. */
  alive: 'S3-Alive',
  status: 'S3-Status-Code',
  errorDetail: 'S3-Error-Detail',
  errorCode: 'Nats-Service-Error-Code',
  error: 'Nats-Service-Error',
  /** Stream control message: `ping`, `end` or `abort`. */
  stream: 'S3-Stream',
  /** Chunk for a caller in another NATS account: its number. */
  chunk: 'S3-Chunk',
} as const;

/** Among the headers of an error: a PutObject with a token has failed before its commit. */
export const NOT_STORED_HEADER = 'X-Predastore-Not-Stored';

/** Headers of a message by lower-case name, the first value of each. */
export type HeaderMap = ReadonlyMap<string, string>;

const NO_HEADERS: HeaderMap = new Map();

export function headerMap(msg: Msg): HeaderMap {
  const all = msg.headers;
  if (all === undefined) return NO_HEADERS;
  const map = new Map<string, string>();
  for (const [name, values] of all) map.set(name.toLowerCase(), values[0] ?? '');
  return map;
}

/** Lower-case names of the headers above, computed once. */
export const NAME = Object.fromEntries(
  Object.entries(HEADER).map(([key, name]) => [key, name.toLowerCase()]),
) as Readonly<Record<keyof typeof HEADER, string>>;

/** The host that a signed message is addressed to, so that any signer of HTTP requests can be used. */
export const SIGNED_HOST = 'predastore';
/** Headers that change what a message means: where there is a signature, it covers them. */
export const COVERED_HEADERS: readonly string[] = [
  NAME.params,
  NAME.send,
  NAME.idempotencyKey,
  NAME.accountId,
  NAME.principalArn,
];
/** Every header that signature verification reads, whether or not the signature lists it. */
export const SIGNED_HEADERS: readonly string[] = [
  'x-amz-date',
  'x-amz-content-sha256',
  NAME.sessionToken,
  ...COVERED_HEADERS,
];

const REQUEST_ID_PATTERN = /^[\w.-]{1,128}$/;
/**
 * Precedes the account, which may be empty, in a request through a VPC endpoint. A node that would ignore the
 * endpoint's policy refuses such an account as malformed.
 */
const ENDPOINT_MARK = 'vpce:';
/** Earlier releases send this very text. */
export const MALFORMED_ACCOUNT = `${HEADER.accountId} must be 12 digits`;

/** Whether the request must be refused unless its origin is verified and names a VPC endpoint. */
export function requiresEndpoint(headers: HeaderMap): boolean {
  return headers.get(NAME.accountId)?.startsWith(ENDPOINT_MARK) === true;
}

function accountIn(headers: HeaderMap): string | undefined {
  const value = optional(headers, NAME.accountId);
  if (value === ENDPOINT_MARK) return undefined;
  return requiresEndpoint(headers) ? value?.slice(ENDPOINT_MARK.length) : value;
}

/**
 * Reads the caller's identity. A malformed account is refused; a malformed or missing request id is replaced.
 */
export function readContext(headers: HeaderMap, newRequestId: () => string): CallContext {
  const requestId = headers.get(NAME.requestId);
  const accountId = accountIn(headers);
  const principalArn = optional(headers, NAME.principalArn);
  const idempotencyKey = optional(headers, NAME.idempotencyKey);
  const writeToken = optional(headers, NAME.writeToken);
  const cancels = optional(headers, NAME.cancel);
  const traceparent = optional(headers, NAME.traceparent);
  const tracestate = optional(headers, NAME.tracestate);
  if (accountId !== undefined && !ACCOUNT_ID_PATTERN.test(accountId)) {
    throw new S3Error('ValidationError', MALFORMED_ACCOUNT);
  }
  return {
    requestId: requestId !== undefined && REQUEST_ID_PATTERN.test(requestId) ? requestId : newRequestId(),
    ...(accountId === undefined ? {} : { accountId }),
    ...(principalArn === undefined ? {} : { principalArn }),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
    ...(writeToken === undefined ? {} : { writeToken }),
    ...(cancels === undefined ? {} : { cancels }),
    ...(traceparent === undefined ? {} : { traceparent }),
    ...(tracestate === undefined ? {} : { tracestate }),
  };
}

function optional(headers: HeaderMap, name: string): string | undefined {
  const value = headers.get(name);
  if (value === undefined || value === '') return undefined;
  if (value.length > REQUEST_HEADER_BYTES_MAX) throw validationError(`header ${name} is too long`);
  return value;
}

/** The headers that carry `context`. */
export function contextHeaders(context: CallContext): MsgHdrs {
  const headers = newHeaders();
  headers.append(HEADER.requestId, context.requestId);
  if (context.origin?.endpoint !== undefined)
    headers.append(HEADER.accountId, ENDPOINT_MARK + (context.accountId ?? ''));
  else if (context.accountId !== undefined) headers.append(HEADER.accountId, context.accountId);
  if (context.principalArn !== undefined) headers.append(HEADER.principalArn, context.principalArn);
  if (context.idempotencyKey !== undefined) headers.append(HEADER.idempotencyKey, context.idempotencyKey);
  if (context.traceparent !== undefined) headers.append(HEADER.traceparent, context.traceparent);
  if (context.tracestate !== undefined) headers.append(HEADER.tracestate, context.tracestate);
  return headers;
}

const NOT_PRINTABLE_ASCII = /[^\x20-\x7e]/g;

/** JSON that is safe in a header: printable ASCII only, anything else as \uXXXX. */
export function headerJson(value: unknown): string {
  return asciiJson(JSON.stringify(value));
}

/** Escapes the non-ASCII characters of a JSON text, as `headerJson` does. */
export function asciiJson(json: string): string {
  return json.replace(
    NOT_PRINTABLE_ASCII,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** The last token of the subject on which a node that is cut off names its NATS server. */
export const CUT_OFF = 'cutoff';

/** Values of `S3-Probe`. A node that has left the queue group answers only `waiting` and `near`. */
export const PROBE = { plain: '1', waiting: 'waiting', near: 'near', left: 'left' } as const;

/** All suffixes of a node begin with the same digits, so that a caller can judge it over all operations. */
export const SUFFIX_NODE_CHARS = 8;

/** The subject on which only the node that has named `suffix` serves an operation. */
export function withSuffix(subject: string, suffix: string): string {
  return `${subject}-${suffix}`;
}

/** One header set, for replies and stream control. */
export function singleHeader(name: string, value: string): MsgHdrs {
  const headers = newHeaders();
  headers.append(name, value);
  return headers;
}

/** Bytes of a message as text, without a copy of the bytes. */
export function textOf(data: Uint8Array): string {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString('utf8');
}

/** A JSON object from a peer, or undefined. */
export function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  return parsed(anyFields, text);
}

/** Encodes an error for the bus. The payload is only `{"Code","Message"}`. */
export function errorPayload(error: S3Error): string {
  return JSON.stringify({ Code: error.code, Message: error.message });
}

/** The payload with which a caller aborts a stream that it will not use. */
export const DECLINED_BODY = errorPayload(new S3Error('RequestTimeout'));

/**
 * The error in `{"Code","Message"}`, with an optional detail header; codes we do not know become
 * InternalError.
 */
export function readError(text: string, detail?: string): S3Error {
  const document = parseObject(text);
  const code = document?.['Code'];
  const message = document?.['Message'];
  const words = typeof message === 'string' && message !== '' ? message : undefined;
  if (typeof code !== 'string' || !isS3ErrorCode(code)) {
    return new S3Error(
      'InternalError',
      `${typeof code === 'string' ? code : 'unreadable error'}: ${words ?? ''}`,
    );
  }
  const parsed = detail === undefined ? undefined : parseObject(detail);
  return new S3Error(code, words, {
    fields: textRecord(parsed?.['fields']),
    headers: textRecord(parsed?.['headers']),
  });
}

function textRecord(value: unknown): Record<string, string> {
  if (!isObject(value)) return {};
  return Object.fromEntries(
    Object.entries(value).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

const ALGORITHMS: readonly string[] = DIGEST_ALGORITHMS;

function isAlgorithm(value: unknown): value is DigestAlgorithm {
  return typeof value === 'string' && ALGORITHMS.includes(value);
}

export function wireClaims(claims: readonly DigestClaim[]): WireClaim[] {
  return claims.map((claim) => ({
    algorithm: claim.algorithm,
    digest: Buffer.from(claim.digest).toString('base64'),
    ...(claim.signedPayload === true ? { signedPayload: true } : {}),
    ...(claim.ofChecksum === true ? { ofChecksum: true } : {}),
  }));
}

/** Parses a peer's digest claims, and refuses malformed ones. */
export function readClaims(value: unknown): DigestClaim[] {
  if (value === undefined) return [];
  if (!Array.isArray(value) || value.length > ALGORITHMS.length) throw malformedClaims();
  return value.map((claim: unknown) => {
    if (!isObject(claim) || !isAlgorithm(claim['algorithm']) || typeof claim['digest'] !== 'string') {
      throw malformedClaims();
    }
    const digest = Buffer.from(claim['digest'], 'base64');
    const signed = claim['signedPayload'] === true ? { signedPayload: true } : {};
    const ofChecksum = claim['ofChecksum'] === true ? { ofChecksum: true } : {};
    return { algorithm: claim['algorithm'], digest, ...signed, ...ofChecksum };
  });
}

function malformedClaims(): S3Error {
  return validationError('claims must be a list of {algorithm, digest}');
}

/** Algorithms a peer announces. */
export function readAnnounced(value: unknown): readonly DigestAlgorithm[] {
  if (value === undefined) return [];
  if (!Array.isArray(value) || value.length > ALGORITHMS.length || !value.every(isAlgorithm)) {
    throw validationError(`announced must be a list of ${ALGORITHMS.join(', ')}`);
  }
  return value;
}
