// Writes the results and errors of STS and IAM, and the errors of services that use AWS's JSON protocol.
//
// Source: https://docs.aws.amazon.com/STS/latest/APIReference/CommonErrors.html.

import { operations, type OperationName } from '../../contracts/operations.ts';
import type { S3Error, S3ErrorCode } from '../../contracts/s3-errors.ts';
import type { AnyShape, Members } from '../../contracts/shape.ts';
import { bodyOf } from '../../core/body.ts';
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
  const renamed = (format === 'json' ? JSON_ERRORS : QUERY_ERRORS)[error.code];
  const { code, status, message = error.message } = renamed ?? error;
  const headers = {
    ...error.headers,
    ...headersOf(requestId),
    ...(error.code === 'RequestTimeout' && { Connection: 'close' }),
  };
  if (format === 'json') {
    const text = Buffer.from(JSON.stringify({ __type: code, message }));
    const described = { 'Content-Type': 'application/x-amz-json-1.1', 'Content-Length': String(text.length) };
    return { status, headers: { ...headers, ...described, 'x-amzn-ErrorType': code }, stream: bodyOf(text) };
  }
  const type = leaf('Type', status < 500 ? 'Sender' : 'Receiver');
  const content =
    element('Error', type, leaf('Code', code), leaf('Message', message)) + leaf('RequestId', requestId);
  return { status, headers, xml: root(service, 'ErrorResponse', content) };
}

function headersOf(requestId: string): Record<string, string> {
  return { 'x-amzn-RequestId': requestId, 'Cache-Control': 'no-store' };
}

function root({ namespace }: QueryService, name: string, content: string): string {
  return `<${name} xmlns="${namespace}">${content}</${name}>\n`;
}
