// Answers or closes connections that yield no request: malformed HTTP, plain HTTP on a TLS port, and clients
// that stall before their first request.
//
// Invariant: only bytes that are not HTTP get InvalidRequest, which SDKs do not retry. Node.js also reports
// failures of TLS and of the socket as client errors. A reply written then would wait for the end of the
// handshake, and the client would take it for the answer to its first, valid request.

import type { Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import { type S3ErrorCode, S3_ERRORS } from '../../contracts/s3-errors.ts';
import { systemCodeOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { limitHandshakes } from '../../base/platform/handshake-timeout.ts';
import type { Logger } from '../../base/platform/log.ts';
import { escapeXml } from './xml.ts';

/** OpenSSL's error codes for input that is not TLS. It recognizes only some HTTP methods. */
const NOT_TLS: readonly string[] = ['ERR_SSL_HTTP_REQUEST', 'ERR_SSL_WRONG_VERSION_NUMBER'];

export const PLAIN_REFUSAL = rawRefusal(
  'InvalidRequest',
  'This endpoint speaks HTTPS, and the request came as plain HTTP. Write https:// in the address of the endpoint.',
);

export class UnparsedRequests {
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Handles a `clientError` of Node.js on a connection that is not answering a request. */
  refuse(error: Error, socket: Socket): void {
    const refusal = socket.writable ? this.#refusalOf(error, socket) : undefined;
    if (refusal === undefined) socket.destroy();
    else socket.end(refusal, () => socket.destroy());
  }

  /** The parser's messages are fixed texts that quote nothing of the request. */
  #refusalOf(error: Error, { remoteAddress: peer }: Socket): string | undefined {
    const reason = systemCodeOf(error) ?? '';
    // The client may have sent nothing. Go's client logs every status but 408 as an unsolicited response.
    if (reason === 'ERR_HTTP_REQUEST_TIMEOUT')
      return rawRefusal('RequestTimeout', undefined, '408 Request Timeout');
    if (reason === 'HPE_HEADER_OVERFLOW') return rawRefusal('RequestHeaderSectionTooLarge');
    if (!reason.startsWith('HPE_')) return undefined;
    const fields = { peer, reason, detail: error.message };
    this.#logger.warn('refused a request that is not valid HTTP', fields, ['reason']);
    return rawRefusal('InvalidRequest', `The request is not valid HTTP (${error.message}).`);
  }
}

/**
 * Limits the time of a TLS handshake, and answers plain HTTP with an error that explains the mistake. Without
 * that answer, curl would report an empty reply and the AWS CLI would retry silently.
 */
export function watchHandshakes(server: TlsServer, clock: Clock): void {
  const tcpSocketOf = limitHandshakes(server, clock);
  // This runs before the socket under the failed handshake is closed, so that it takes one more write.
  server.prependListener('tlsClientError', (error, socket) => {
    if (NOT_TLS.includes(systemCodeOf(error) ?? '')) tcpSocketOf(socket)?.end(PLAIN_REFUSAL);
  });
}

/** A whole HTTP reply, after which the connection ends. */
function rawRefusal(
  code: S3ErrorCode,
  message: string = S3_ERRORS[code].message,
  status = '400 Bad Request',
): string {
  const body = `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>${escapeXml(message)}</Message></Error>`;
  const headers = `Content-Type: application/xml\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close`;
  return `HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${body}`;
}
