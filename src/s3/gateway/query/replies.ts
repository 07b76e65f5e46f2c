// Writes the results and errors of STS and IAM, and the errors of other services in their formats.
//
// Source: https://docs.aws.amazon.com/STS/latest/APIReference/CommonErrors.html.

import { operations, type OperationName } from '../../../contracts/operations.ts';
import type { S3Error, S3ErrorCode } from '../../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../../contracts/shape.ts';
import { bodyOf } from '../../../base/core/body.ts';
import type { GatewayReply } from '../operation.ts';
import { element, leaf } from '../xml.ts';
import type { QueryService } from './actions.ts';
import type { QueryProtocol } from './protocol.ts';

interface WireError {
  readonly code: string;
  readonly status: number;
  readonly message?: string;
}

const INVALID_CREDENTIALS: WireError = {
  code: 'InvalidClientTokenId',
  status: 403,
  message: 'The security token included in the request is invalid.',
};
const INCOMPLETE_SIGNATURE: WireError = { code: 'IncompleteSignature', status: 400 };

/** The errors that these services name differently from S3. SDKs decide by the name whether to retry. */
const QUERY_ERRORS: Partial<Record<S3ErrorCode, WireError>> = {
  AuthorizationHeaderMalformed: INCOMPLETE_SIGNATURE,
  AuthorizationQueryParametersError: INCOMPLETE_SIGNATURE,
  ExpiredToken: { code: 'ExpiredToken', status: 403 },
  InternalError: { code: 'InternalFailure', status: 500 },
  InvalidAccessKeyId: INVALID_CREDENTIALS,
  InvalidToken: INVALID_CREDENTIALS,
  RequestTimeTooSkewed: { code: 'SignatureDoesNotMatch', status: 403 },
  SlowDown: { code: 'Throttling', status: 400 },
};

const JSON_ERRORS: Partial<Record<S3ErrorCode, WireError>> = {
  AccessDenied: { code: 'AccessDeniedException', status: 400 },
  InvalidAction: { code: 'UnsupportedOperationException', status: 400 },
  SlowDown: { code: 'ThrottlingException', status: 400 },
};

const RENAMED: Readonly<Record<QueryProtocol['format'], Partial<Record<S3ErrorCode, WireError>>>> = {
  query: QUERY_ERRORS,
  ec2: QUERY_ERRORS,
  'rest-xml': QUERY_ERRORS,
  json: JSON_ERRORS,
  cbor: JSON_ERRORS,
  control: {},
};

export function queryReply(
  service: QueryService,
  name: OperationName,
  result: object,
  requestId: string,
): GatewayReply {
  const members = operations[name].reply.parts.members ?? {};
  const content =
    Object.keys(members).length === 0 ? '' : element(`${name}Result`, membersXml(result, members));
  const metadata = element('ResponseMetadata', leaf('RequestId', requestId));
  return {
    status: 200,
    headers: headersOf(requestId),
    xml: root(service, `${name}Response`, content + metadata),
  };
}

function membersXml(structure: object, members: Members): string {
  const values = structure as Readonly<Record<string, unknown>>;
  return Object.entries(members)
    .map(([name, shape]) => valueXml(name, values[name], shape))
    .join('');
}

/** `value` fits `shape`, because the handler is typed by the same declaration. */
function valueXml(name: string, value: unknown, { parts: { items, members } }: AnyShape): string {
  if (value === undefined) return '';
  if (members !== undefined) return element(name, membersXml(value as object, members));
  if (items === undefined) return leaf(name, value as string | number | boolean);
  return element(name, (value as readonly unknown[]).map((item) => valueXml('member', item, items)).join(''));
}

/** The fields of an S3 error are left out. Those of a wrong signature would repeat the session token. */
export function queryErrorReply(
  { format, service }: QueryProtocol,
  error: S3Error,
  requestId: string,
): GatewayReply {
  const { code, status, message = error.message } = RENAMED[format][error.code] ?? error;
  const headers = {
    ...error.headers,
    ...headersOf(requestId),
    ...(error.code === 'RequestTimeout' && { Connection: 'close' }),
  };
  if (format === 'json' || format === 'cbor') {
    const { bytes, described } = serialized(format, { __type: code, message });
    const more = { 'Content-Length': String(bytes.length), 'x-amzn-ErrorType': code };
    return { status, headers: { ...headers, ...described, ...more }, stream: bodyOf(bytes) };
  }
  const type = leaf('Type', status < 500 ? 'Sender' : 'Receiver');
  const detail = element('Error', type, leaf('Code', code), leaf('Message', message));
  if (format === 'ec2')
    return {
      status,
      headers,
      xml: element('Response', element('Errors', detail), leaf('RequestID', requestId)),
    };
  const content = detail + leaf('RequestId', requestId);
  const xml =
    format === 'query' ? root(service, 'ErrorResponse', content) : element('ErrorResponse', content);
  return { status, headers, xml };
}

function serialized(
  format: 'json' | 'cbor',
  members: Readonly<Record<string, string>>,
): { readonly bytes: Buffer; readonly described: Record<string, string> } {
  if (format === 'json')
    return {
      bytes: Buffer.from(JSON.stringify(members)),
      described: { 'Content-Type': 'application/x-amz-json-1.1' },
    };
  // RFC 8949: a short map of text strings, each with a 16-bit length.
  const entries = Object.entries(members);
  const texts = entries.flat().flatMap((text) => {
    const utf8 = Buffer.from(text);
    return [Buffer.of(0x79, utf8.length >> 8, utf8.length & 0xff), utf8];
  });
  return {
    bytes: Buffer.concat([Buffer.of(0xa0 + entries.length), ...texts]),
    described: { 'Content-Type': 'application/cbor', 'smithy-protocol': 'rpc-v2-cbor' },
  };
}

function headersOf(requestId: string): Record<string, string> {
  return { 'x-amzn-RequestId': requestId, 'Cache-Control': 'no-store' };
}

function root({ namespace }: QueryService, name: string, content: string): string {
  return `<${name} xmlns="${namespace}">${content}</${name}>\n`;
}
