// Decodes a request message into its parameters and the location of its body. A malformed request raises a
// ValidationError that names the problem, and an oversized body raises EntityTooLarge.

import type { Msg } from '@nats-io/transport-node';

import {
  collect,
  type DigestAlgorithm,
  type DigestClaim,
  type IncomingBody,
} from '../../../base/core/body.ts';
import { INLINE_BODY_BYTES_MAX, PUT_BYTES_MAX, REQUEST_HEADER_BYTES_MAX } from '../../../base/core/limits.ts';
import { decodeText } from '../../../base/core/text.ts';
import { repeatedNameIn } from '../../../base/core/json-names.ts';
import { documentLimitsOf, jsonExcessOf } from '../../../contracts/document-limits.ts';
import type { OperationDescription } from '../../../contracts/operations.ts';
import { S3Error, validationError } from '../../../contracts/s3-errors.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import { isReplySubject } from '../body/body-stream.ts';
import { ownerOf } from '../logins/login-subjects.ts';
import {
  HEADER,
  NAME,
  PROTOCOL_VERSION,
  parseObject,
  readAnnounced,
  readClaims,
  type HeaderMap,
} from './envelope.ts';
import type { AcceptHeader } from '../../../contracts/messages.ts';
import { isObject } from '../../../contracts/stored-fields.ts';

export type RequestBody =
  | { readonly kind: 'none' }
  | {
      readonly kind: 'bytes';
      readonly bytes: Uint8Array;
      readonly announced: readonly DigestAlgorithm[];
      readonly claims: readonly DigestClaim[];
    }
  | {
      readonly kind: 'stream';
      readonly lengthBytes: number;
      readonly ack: string;
      readonly announced: readonly DigestAlgorithm[];
    };

export interface DecodedRequest {
  /** Undefined when the parameters themselves are the body: a document too large for a message. */
  readonly parameters: Record<string, unknown> | undefined;
  readonly body: RequestBody;
}

type Described = Pick<OperationDescription, 'name' | 'takesBody'>;

const INLINE_MESSAGE_BYTES_MAX = 4 * INLINE_BODY_BYTES_MAX;
const NO_BODY: RequestBody = { kind: 'none' };
const BASE64_PATTERN = /^[A-Za-z0-9+/]*={0,2}$/;

/** Decodes a request. `takesBody` says whether `Body` belongs to the envelope. */
export function decodeRequest(msg: Msg, headers: HeaderMap, takesBody: boolean): DecodedRequest {
  const send = headers.get(NAME.send);
  if (send !== undefined && send !== '') return decodeSent(msg, headers, send, takesBody);
  const params = headers.get(NAME.params);
  if (params !== undefined) {
    if (!takesBody && msg.data.length > 0) throw validationError('this operation takes no body');
    return { parameters: parseDocument(params), body: rawBody(msg.data, [], []) };
  }
  const parameters = parsePayload(msg.data);
  return { parameters, body: takesBody ? takeInlineBody(parameters) : NO_BODY };
}

/** Refuses a message whose parameters exceed the limits of its operation, without parsing them. */
export function requireBoundedParameters(msg: Msg, headers: HeaderMap, operation: Described): void {
  const params = headers.get(NAME.params);
  requireBounded(params === undefined ? msg.data : Buffer.from(params), operation);
}

/** The parameters of a request that sends them as its body, because they are too large for a message. */
export async function receiveParameters(
  body: IncomingBody,
  operation: Described,
): Promise<Record<string, unknown>> {
  const { bytes } = documentLimitsOf(operation.name);
  if (body.lengthBytes > bytes) throw validationError(`the request exceeds ${bytes} bytes`);
  const data = await collect(body.bytes, bytes);
  requireBounded(data, operation);
  const parameters = parsePayload(data);
  // Parsing and validating 10,000 parts each take tens of milliseconds.
  await nextTurn();
  return parameters;
}

function requireBounded(json: Uint8Array, { name, takesBody }: Described): void {
  const limits = documentLimitsOf(name);
  // An inline body is one more string, and has an error of its own when it is too long.
  const excess = jsonExcessOf(json, takesBody ? { ...limits, bytes: INLINE_MESSAGE_BYTES_MAX } : limits);
  if (excess !== undefined) throw validationError(`the request ${excess}`);
}

/** Parses a JSON object. An empty payload yields `{}`. */
function parsePayload(data: Uint8Array): Record<string, unknown> {
  if (data.length === 0) return {};
  const text = decodeText(data);
  if (text === undefined) throw validationError('the request is not UTF-8 text');
  return parseDocument(text);
}

function parseDocument(text: string): Record<string, unknown> {
  const document = parseObject(text);
  if (document === undefined) throw validationError('the request is not a JSON object');
  const repeated = repeatedNameIn(text);
  if (repeated !== undefined)
    throw validationError(`the request has the name ${repeated} twice in one object`);
  return document;
}

function decodeSent(msg: Msg, headers: HeaderMap, header: string, takesBody: boolean): DecodedRequest {
  const send = parseVersioned(header, HEADER.send);
  const isDocument = send['document'] === true;
  if (!takesBody && !isDocument) throw validationError('this operation takes no body');
  const announced = readAnnounced(send['announced']);
  const params = headers.get(NAME.params);
  switch (send['kind']) {
    case 'raw':
      if (params === undefined) throw validationError(`a raw body needs the header ${HEADER.params}`);
      return {
        parameters: parseDocument(params),
        body: rawBody(msg.data, announced, readClaims(send['claims'])),
      };
    case 'stream':
      if (isDocument) return { parameters: undefined, body: streamBody(msg, send, announced) };
      return {
        parameters: params === undefined ? parsePayload(msg.data) : parseDocument(params),
        body: streamBody(msg, send, announced),
      };
    default:
      throw validationError(`${HEADER.send} must be of kind raw or stream`);
  }
}

function rawBody(
  bytes: Uint8Array,
  announced: readonly DigestAlgorithm[],
  claims: readonly DigestClaim[],
): RequestBody {
  if (bytes.length > INLINE_BODY_BYTES_MAX) {
    throw new S3Error(
      'EntityTooLarge',
      `A body inside a message has at most ${INLINE_BODY_BYTES_MAX} bytes.`,
    );
  }
  return { kind: 'bytes', bytes, announced, claims };
}

function streamBody(
  msg: Msg,
  send: Readonly<Record<string, unknown>>,
  announced: readonly DigestAlgorithm[],
): RequestBody {
  const { length, ack } = send;
  if (typeof length !== 'number' || !Number.isSafeInteger(length) || length < 0) {
    throw validationError(`${HEADER.send} of kind stream needs the length of the body`);
  }
  if (length > PUT_BYTES_MAX) throw new S3Error('EntityTooLarge');
  if (typeof ack !== 'string' || !isReplySubject(ack, ownerOf(msg.subject))) {
    throw validationError(`${HEADER.send} of kind stream needs ack, an inbox subject`);
  }
  return { kind: 'stream', lengthBytes: length, ack, announced };
}

/** Removes the base64 `Body` from the parameters, and returns it as the request body. */
function takeInlineBody(parameters: Record<string, unknown>): RequestBody {
  const body = parameters['Body'];
  if (body === undefined || body === null) return NO_BODY;
  delete parameters['Body'];
  if (typeof body !== 'string') {
    throw validationError('Body must be text in base64; send other bodies raw or as a stream');
  }
  if (body.length % 4 !== 0 || !BASE64_PATTERN.test(body)) throw validationError('Body is not valid base64');
  return rawBody(Buffer.from(body, 'base64'), [], []);
}

/** Parses the reply formats that the caller supports. An absent header means plain JSON only. */
export function readAccept(text: string | undefined): AcceptHeader {
  if (text === undefined || text === '') return PLAIN;
  const { v, stream, alive, node, confirm, checksum } = parseVersioned(text, HEADER.accept);
  return {
    v: Number(v),
    stream: stream === true,
    ...(typeof alive === 'number' && alive > 0 ? { alive } : {}),
    ...(node === true ? { node } : {}),
    ...(confirm === true ? { confirm } : {}),
    ...(checksum === true ? { checksum } : {}),
  };
}

const PLAIN: AcceptHeader = { v: PROTOCOL_VERSION };

function parseVersioned(text: string, name: string): Readonly<Record<string, unknown>> {
  if (text.length > REQUEST_HEADER_BYTES_MAX) throw validationError(`header ${name} is too long`);
  const value = parseObject(text);
  if (!isObject(value)) throw validationError(`${name} is not a JSON object`);
  if (value['v'] !== PROTOCOL_VERSION) throw validationError(`${name} must have "v": ${PROTOCOL_VERSION}`);
  return value;
}
