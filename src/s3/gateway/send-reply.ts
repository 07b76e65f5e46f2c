// Writing replies: headers and documents. Bodies of objects are sent by send-body.ts.

import type { OutgoingHttpHeaders } from 'node:http';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import { abandon } from '../../base/core/body.ts';
import { S3Error, type S3ErrorDetail } from '../../contracts/s3-errors.ts';
import { sendableText } from './header-text.ts';
import { sentCodeOf } from './mountpoint-errors.ts';
import { sandboxHeaders } from './object-sandbox.ts';
import type { GatewayReply } from './operation.ts';
import type { HttpExchange } from './http-exchange.ts';
import { endWith, sendBody } from './send-body.ts';
import { endAfterDraining, unreadBodyOf } from './socket-body.ts';
import { escapeXml, leaf, XML_DECLARATION } from './xml.ts';
import type { InFlight } from './running-requests.ts';

/**
 * The reason phrases in which AWS differs from Node.js. In a reply without a body, the Java SDK finds
 * `SlowDown` only here.
 */
const REASON_PHRASES: Readonly<Record<string, string>> = {
  SlowDown: 'Slow Down',
  InvalidRange: 'Requested Range Not Satisfiable',
  InvalidPartNumber: 'Requested Range Not Satisfiable',
};

function setReasonPhrase({ response }: HttpExchange, code: string): void {
  const phrase = REASON_PHRASES[code];
  if (phrase !== undefined) response.statusMessage = phrase;
}

/** Sends a reply, and waits until its last byte is handed to the socket. */
export function sendReply(
  exchange: HttpExchange,
  reply: GatewayReply,
  extraHeaders: Readonly<Record<string, string>>,
): MaybePromise<void> {
  return whenResolved(exchange.crossOrigin, (crossOrigin) => {
    const headers: OutgoingHttpHeaders = Object.assign({}, reply.headers, extraHeaders, crossOrigin);
    // The error pages of websites name their code in a header.
    if (reply.status >= 400) setReasonPhrase(exchange, reply.headers?.['x-amz-error-code'] ?? '');
    if (reply.stream === undefined) return sendWhole(exchange, reply.status, headers, reply.xml);
    if (exchange.isSandboxed) Object.assign(headers, sandboxHeaders(reply.headers?.['Content-Type']));
    try {
      writeHead(
        exchange,
        reply.status,
        headers,
        unreadBodyOf(exchange.request, exchange.continued()) !== 'none',
      );
    } catch (error) {
      return abandon(reply.stream, error);
    }
    return sendBody(exchange, reply.stream);
  });
}

/** Sends an error as AWS does; `resource` is the path of the request. */
export async function sendError(exchange: HttpExchange, error: S3Error, resource: string): Promise<void> {
  const headers: OutgoingHttpHeaders = {};
  for (const [name, value] of Object.entries(error.headers)) headers[name] = sendableText(value);
  Object.assign(headers, await exchange.crossOrigin);
  // The connection cannot be reused after the sender has stalled or aborted.
  if (error.code === 'RequestTimeout') headers['Connection'] = 'close';
  setReasonPhrase(exchange, error.code);
  const { status, code } = sentCodeOf(exchange.request, error);
  await sendWhole(
    exchange,
    status,
    headers,
    status === 304 ? undefined : errorDocument(exchange, code, error, resource),
  );
}

/** Sends status 200 and the XML declaration, which no space may precede. `restBytes` have to follow. */
export function beginDocument(exchange: HttpExchange, headers: OutgoingHttpHeaders, restBytes: number): void {
  const content = { 'Content-Type': 'application/xml', 'Content-Length': XML_DECLARATION.length + restBytes };
  writeHead(exchange, 200, { ...headers, ...content }, false);
  exchange.response.write(XML_DECLARATION);
  exchange.onSent(XML_DECLARATION.length);
}

function errorDocument(exchange: HttpExchange, code: string, error: S3Error, resource: string): string {
  const fields = Object.entries(error.fields).map(([name, value]) => leaf(name, value));
  const message = error.message === '' ? error.code : error.message;
  return (
    `${XML_DECLARATION}<Error><Code>${code}</Code><Message>${escapeXml(message)}</Message>` +
    `${fields.join('')}${leaf('Resource', resource)}${leaf('RequestId', exchange.requestId)}` +
    `${leaf('HostId', exchange.hostId)}</Error>`
  );
}

function sendWhole(
  exchange: HttpExchange,
  status: number,
  headers: OutgoingHttpHeaders,
  xml: string | Buffer | undefined,
): MaybePromise<void> {
  const { request, response } = exchange;
  const body = typeof xml === 'string' ? Buffer.from(xml) : xml;
  describeBody(headers, status, body);
  const unread = unreadBodyOf(request, exchange.continued());
  const gaveUp = headers['Connection'] === 'close';
  writeHead(exchange, status, headers, unread === 'long' || unread === 'awaiting-continue');
  const sentBody = request.method === 'HEAD' ? undefined : body;
  if (gaveUp || unread === 'none' || unread === 'awaiting-continue') {
    endWith(exchange, sentBody);
    return undefined;
  }
  if (sentBody === undefined) response.flushHeaders();
  else {
    response.write(sentBody);
    exchange.onSent(sentBody.length);
  }
  return endAfterDraining(request, response, exchange.clock, status === 503 && unread === 'long');
}

function describeBody(headers: OutgoingHttpHeaders, status: number, body: Buffer | undefined): void {
  if (body !== undefined) {
    headers['Content-Type'] = 'application/xml';
    headers['Content-Length'] = body.length;
  } else if (headers['Content-Length'] === undefined && status !== 204 && status !== 304) {
    headers['Content-Length'] = 0;
  }
}

function writeHead(
  exchange: HttpExchange,
  status: number,
  headers: OutgoingHttpHeaders,
  closing: boolean,
): void {
  headers['x-amz-request-id'] = exchange.requestId;
  headers['x-amz-id-2'] = exchange.hostId;
  headers['Server'] = 'Predastore';
  if (closing) headers['Connection'] = 'close';
  if (headers['Content-Disposition'] !== undefined && headers['Content-Length'] !== undefined) {
    // Node.js decodes a Content-Disposition that follows Content-Length, and then rejects or alters it.
    const { 'Content-Length': length, ...others } = headers;
    exchange.response.writeHead(status, { ...others, 'Content-Length': length });
  } else exchange.response.writeHead(status, headers);
}

/** Adds the name of the missing resource to the error, as AWS does. */
export function withResource(error: S3Error, entry: InFlight): S3Error {
  const detail = (fields: Readonly<Record<string, string>>): S3ErrorDetail => ({
    fields: { ...fields, ...error.fields },
    headers: error.headers,
  });
  if (error.code === 'NoSuchKey' && error.fields['Key'] === undefined)
    return new S3Error(error.code, error.message, detail({ Key: entry.key }), error);
  if (error.code === 'NoSuchBucket') {
    return new S3Error(error.code, error.message, detail({ BucketName: entry.bucket }), error);
  }
  return error;
}
