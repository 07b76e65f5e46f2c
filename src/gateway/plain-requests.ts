// Answers a plain HTTP request on a TLS port with an error that explains the mistake. Without it, curl would
// report an empty reply and the AWS CLI would retry silently.

import type { Server } from 'node:https';
import type { Socket } from 'node:net';
import { S3_ERRORS, type S3ErrorCode } from '../contracts/s3-errors.ts';
import { systemCodeOf } from '../core/errors.ts';
import { escapeXml } from './xml.ts';

/** What OpenSSL makes of a first byte that is not TLS; only some methods of HTTP are known to it by name. */
const NOT_TLS: readonly string[] = ['ERR_SSL_HTTP_REQUEST', 'ERR_SSL_WRONG_VERSION_NUMBER'];
/** A whole HTTP reply for a socket of which no request could be made; the connection ends after it. */
export function rawRefusal(code: S3ErrorCode, message: string = S3_ERRORS[code].message): string {
  const body = `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>${escapeXml(message)}</Message></Error>`;
  const headers = `Content-Type: application/xml\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close`;
  return `HTTP/1.1 ${S3_ERRORS[code].status} Bad Request\r\n${headers}\r\n\r\n${body}`;
}

export const PLAIN_REFUSAL = rawRefusal(
  'InvalidRequest',
  'This endpoint speaks HTTPS, and the request came as plain HTTP. Write https:// in the address of the endpoint.',
);

/** The socket under a failed handshake takes one more write: Node closes it only afterwards. */
export function answerPlainRequests(server: Server): void {
  const shaking = new Map<string, Socket>();
  server.on('connection', (socket: Socket) => {
    const peer = peerOf(socket);
    shaking.set(peer, socket);
    socket.once('close', () => shaking.delete(peer));
    // The client may hang up before the answer; nothing else is written to this socket.
    socket.on('error', () => shaking.delete(peer));
  });
  server.on('secureConnection', (socket) => shaking.delete(peerOf(socket)));
  server.on('tlsClientError', (error, socket) => {
    if (NOT_TLS.includes(systemCodeOf(error) ?? '')) shaking.get(peerOf(socket))?.end(PLAIN_REFUSAL);
  });
}

function peerOf(socket: Socket): string {
  return `${socket.remoteAddress ?? ''} ${socket.remotePort ?? ''}`;
}
