// Converts the path, headers and query of a request to the members of a message, and the members of a reply
// to headers. The operation's declaration gives the HTTP location of each member.
//
// document-codec.ts handles XML documents, and upload.ts handles bodies and their declared digests.

import { sentBody } from '../../contracts/members.ts';
import {
  operationNames,
  operations,
  type OperationName,
  type RequestOf,
} from '../../contracts/operations.ts';
import { invalidArgument, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { INT32_MAX, type AnyShape } from '../../contracts/shape.ts';
import { present } from '../../base/core/assert.ts';
import { trimmed } from '../../base/core/text.ts';
import { USER_METADATA_BYTES_MAX } from '../../base/core/limits.ts';
import { headerValue, httpDateOf, receivedMetadata, sendableMetadata, sendableText } from './header-text.ts';
import { invalidValue, isWithin, missingValue, refusesEmpty, refuseUnsupported } from './invalid-values.ts';
import type { GatewayRequest } from './operation.ts';

/** Repeats the location from the shape, because shapes differ in their layout and are slow to read. */
interface Field {
  readonly member: string;
  readonly shape: AnyShape;
  readonly header: string | undefined;
  readonly query: string | undefined;
  readonly isNeeded: boolean;
}

type Headers = GatewayRequest['headers'];

/**
 * Reads the parameters of a request other than its document and body. A form supplies fields instead of
 * headers.
 */
export function readFields<Name extends OperationName>(
  request: GatewayRequest,
  name: Name,
  headers: Headers = request.headers,
): RequestOf<Name> {
  refuseUnsupported(headers, name);
  const members: Record<string, unknown> = {};
  for (const field of present(REQUESTS.get(name), 'a declared operation')) {
    const value = fieldOf(request, headers, field);
    if (value !== undefined) members[field.member] = value;
    else if (field.isNeeded) requireValue(field);
  }
  if (members['SSECustomerKey'] !== undefined || members['CopySourceSSECustomerKey'] !== undefined)
    requireSecure(request);
  // The client validates the parameters against the shape that was used to read them.
  return members as RequestOf<Name>;
}

/** The members of `sentBody` come from the description of the body, not from here. */
const REQUESTS: ReadonlyMap<OperationName, readonly Field[]> = new Map(
  operationNames.map((name) => {
    const { request, takesBody } = operations[name];
    const fields = Object.entries(request.parts.members ?? {})
      .filter(([member, shape]) => isField(member, shape) && !(takesBody && member in sentBody))
      .map(([member, shape]) => {
        const { header, query } = shape.place;
        return { member, shape, header, query, isNeeded: shape.needed };
      });
    return [name, fields];
  }),
);

/** The bucket and the key come from the path. */
function isField(member: string, { place }: AnyShape): boolean {
  const { header, headers, query } = place;
  return member === 'Bucket' || member === 'Key' || (header ?? headers ?? query) !== undefined;
}

function requireValue({ header, query }: Field): void {
  const missing = missingValue(query ?? header ?? '');
  if (missing !== undefined) throw missing;
}

function fieldOf(request: GatewayRequest, headers: Headers, field: Field): unknown {
  const { member, shape, header, query } = field;
  if (member === 'Bucket') return request.bucket;
  if (member === 'Key') return request.key;
  if (query !== undefined)
    return request.query.has(query) ? typed(queryValue(request, query, shape), query, shape) : undefined;
  if (header === undefined) return metadataOf(headers, shape.place.headers ?? '');
  const text = headerValue(headers, header);
  if (text === undefined) return undefined;
  const value = typed(text, header, shape);
  if (isRefused(value, shape)) throw notImplemented('Header', header);
  return value;
}

function queryValue({ query }: GatewayRequest, name: string, { place }: AnyShape): string | undefined {
  const value = query.get(name);
  if (value !== '' || place.keepsEmpty === true) return value;
  if (refusesEmpty(name)) throw invalidValue(name, value);
  return undefined;
}

function typed(text: string | undefined, name: string, { schema, parts }: AnyShape): unknown {
  if (text === undefined) return undefined;
  switch (schema['type']) {
    case 'boolean':
      return flagOf(text, name);
    case 'integer':
      return integerOf(text, name, schema);
    case 'array':
      return choicesOf(text, name, parts.items);
    default:
      if (schema['enum'] !== undefined) return choiceOf(text, name, schema['enum'] as readonly string[]);
      if (name === 'content-encoding') return withoutFraming(text);
      // A number, though messages carry it as text.
      return name.endsWith('part-number-marker')
        ? String(integerOf(text, name, { maximum: INT32_MAX }))
        : text;
  }
}

/** Flags for which treating an unknown value as false would be harmful. */
const STRICT_FLAGS: ReadonlySet<string> = new Set(['dry-run', 'x-amz-bucket-object-lock-enabled']);

function flagOf(text: string, name: string): boolean {
  const word = text.toLowerCase();
  if (STRICT_FLAGS.has(name) && word !== 'true' && word !== 'false') throw invalidValue(name, text);
  return word === 'true';
}

function integerOf(text: string, name: string, schema: AnyShape['schema']): number {
  const value = /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (isWithin(name, value, Number(schema['maximum']))) return value;
  throw invalidValue(name, text);
}

/** Checksum algorithm names are case-insensitive. */
function choiceOf(text: string, name: string, choices: readonly string[]): string | undefined {
  const word = name.startsWith('x-amz-checksum-') ? text.toUpperCase() : text;
  if (choices.includes(word)) return word;
  if (name === 'x-amz-checksum-mode') return undefined;
  throw invalidValue(name, text);
}

/** A comma-separated list. Fixed choices come once each, in declared order. Undefined if it is empty. */
function choicesOf(text: string, name: string, items: AnyShape | undefined): readonly string[] | undefined {
  const words = text
    .split(',')
    .map(trimmed)
    .filter((word) => word !== '');
  const choices = (items?.schema['enum'] ?? [...new Set(words)]) as readonly string[];
  if (!words.every((word) => choices.includes(word))) throw invalidValue(name, words.join(','));
  return words.length === 0 ? undefined : choices.filter((choice) => words.includes(choice));
}

/** Removes `aws-chunked`, which describes the transfer and not the content. */
function withoutFraming(value: string): string | undefined {
  if (!value.includes('aws-chunked')) return value;
  const rest = value.split(',').filter((token) => !['aws-chunked', ''].includes(trimmed(token)));
  return rest.length === 0 ? undefined : trimmed(rest.join(','));
}

function metadataOf(headers: Headers, prefix: string): Record<string, string> | undefined {
  // Use a Map, because `__proto__` is a valid metadata name.
  const metadata = new Map<string, string>();
  let bytes = 0;
  for (const header in headers) {
    if (!header.startsWith(prefix)) continue;
    const name = header.slice(prefix.length);
    if (name === '') throw invalidArgument('A user metadata header has no name.');
    const value = receivedMetadata(String(headers[header]));
    bytes += name.length + Buffer.byteLength(value);
    metadata.set(name, value);
  }
  if (bytes === 0) return undefined;
  if (bytes <= USER_METADATA_BYTES_MAX) return Object.fromEntries(metadata);
  throw new S3Error('MetadataTooLarge', undefined, {
    fields: { Size: String(bytes), MaxSizeAllowed: String(USER_METADATA_BYTES_MAX) },
  });
}

/** Whether a value requests a feature that this store does not support. */
export function isRefused(value: unknown, { place: { refused } }: AnyShape): boolean {
  return refused !== undefined && value !== undefined && (refused === true || value === refused);
}

export function notImplemented(where: 'Element' | 'Header', name: string): S3Error {
  return new S3Error('NotImplemented', `${name} is not implemented.`, { fields: { [where]: name } });
}

/** SSE-C keys require TLS, unless the operator allows them without it. */
function requireSecure(request: GatewayRequest): void {
  if (request.isSecure || request.allowsPlainKeys) return;
  throw invalidRequest(
    'Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.',
  );
}

/** In messages these are ISO 8601, in headers RFC 9110. */
const HTTP_DATES: ReadonlySet<string> = new Set(['last-modified', 'x-amz-abort-date']);

interface ReplyPlan {
  /** By member. */
  readonly fields: ReadonlyMap<string, { readonly header: string; readonly isDate: boolean }>;
  /** The map member that is sent as separate headers, and the prefix of those headers. */
  readonly metadata?: { readonly member: string; readonly prefix: string };
  readonly reportsEncryption: boolean;
}

const REPLIES: ReadonlyMap<OperationName, ReplyPlan> = new Map(
  operationNames.map((name) => [name, replyPlanOf(operations[name].reply.parts.members ?? {})]),
);

function replyPlanOf(members: Readonly<Record<string, AnyShape>>): ReplyPlan {
  const fields = Object.entries(members).flatMap(([member, { place }]) => {
    const { header } = place;
    return header === undefined
      ? []
      : [[member, { header: spelled(header), isDate: HTTP_DATES.has(header) }] as const];
  });
  const [metadata] = Object.entries(members).flatMap(([member, { place }]) =>
    place.headers === undefined ? [] : [{ member, prefix: place.headers }],
  );
  return {
    fields: new Map(fields),
    reportsEncryption: 'SSECustomerAlgorithm' in members,
    ...(metadata && { metadata }),
  };
}

/** Capitalizes a name as in `Content-Type`, because old clients match header names case-sensitively. */
function spelled(header: string): string {
  if (header.startsWith('x-')) return header;
  return header === 'etag' ? 'ETag' : header.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
}

/** AWS omits a flag that is false, with one exception. */
function isOmitted(header: string, value: unknown): boolean {
  return value === undefined || (value === false && header !== 'x-amz-access-point-alias');
}

export function replyHeaders(name: OperationName, reply: object): Record<string, string> {
  const result = reply as Readonly<Record<string, string | number | boolean | undefined>>;
  const { fields, metadata, reportsEncryption } = present(REPLIES.get(name), 'a declared operation');
  const headers: Record<string, string> = {};
  // A reply has few of its declared members, and looking up an absent one is slow.
  for (const member in result) {
    const field = fields.get(member);
    const value = result[member];
    if (field === undefined || isOmitted(field.header, value)) continue;
    headers[field.header] = field.isDate ? httpDateOf(String(value)) : sendableText(String(value));
  }
  // An object without an SSE-C or KMS key is encrypted with the store's own AES-256 key.
  if (reportsEncryption && (result['SSECustomerAlgorithm'] ?? result['ServerSideEncryption']) === undefined)
    headers['x-amz-server-side-encryption'] = 'AES256';
  if (metadata !== undefined) {
    const values = (result[metadata.member] ?? {}) as Readonly<Record<string, string>>;
    for (const own in values) headers[metadata.prefix + own] = sendableMetadata(values[own] ?? '');
  }
  return headers;
}
