// Serves `/-/join/<token id>` (../join-protocol.ts) on the S3 endpoint.
//
// Invariants:
//   1. Without TLS, and for an id that no token has, the path is answered 404 like any unknown path.
//   2. The size, the duration and the number of concurrent requests are limited.
//   3. No part of a request or a reply is logged, except for the token id and the address.

import { invalidRequest, isS3Error } from '../../../contracts/s3-errors.ts';
import { collect } from '../../../base/core/body.ts';
import { errorCodeOf, isPredastoreError, PredastoreError } from '../../../base/core/errors.ts';
import type { JoinHttpRequest, JoinHttpResponse } from '../../../s3/gateway/node-routes.ts';
import { within } from '../../../base/platform/clock.ts';
import type { ServedCertificate } from '../../../net/pki/served-certificate.ts';
import {
  endorse,
  fingerprintOf,
  JOIN_PATH,
  JOIN_REQUEST_BYTES_MAX,
  joinRequestFields,
  type JoinRequest,
} from '../join-protocol.ts';
import { admitMachine } from './admit-machine.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';
import { parsed } from '../../../contracts/stored-fields.ts';

const CONCURRENT_REQUESTS_MAX = 16;
const BODY_TIMEOUT_MS = 10_000;

export class JoinEndpoint {
  readonly #parts: EnrollmentParts;
  readonly #certificate: Pick<ServedCertificate, 'current'>;
  #running = 0;

  constructor(parts: EnrollmentParts, certificate: Pick<ServedCertificate, 'current'>) {
    this.#parts = parts;
    this.#certificate = certificate;
  }

  /** Resolves with false, and sends nothing, if the endpoint is closed to this request. */
  readonly answer = async (request: JoinHttpRequest, response: JoinHttpResponse): Promise<boolean> => {
    const { url = '', method, socket } = request;
    const isEncrypted = socket.encrypted === true;
    if (!isEncrypted || (method !== 'GET' && method !== 'POST')) return false;
    const tokenId = url.slice(JOIN_PATH.length);
    this.#running += 1;
    try {
      if (!this.#parts.tokens.peek().tokens.some(({ id }) => id === tokenId)) return false;
      if (this.#running > CONCURRENT_REQUESTS_MAX)
        throw new PredastoreError('overloaded', 'too many machines are joining at once');
      send(response, 200, await this.#replyTo(request, tokenId));
    } catch (error) {
      this.#sendError(response, error, socket.remoteAddress);
    } finally {
      this.#running -= 1;
    }
    return true;
  };

  async #replyTo(request: JoinHttpRequest, tokenId: string): Promise<object> {
    const parts = this.#parts;
    if (request.method === 'GET')
      return endorse(fingerprintOf(this.#certificate.current.cert), parts.authority);
    const body = await within(
      parts.clock,
      BODY_TIMEOUT_MS,
      readRequest(request),
      () => new PredastoreError('body-stalled', 'the request did not arrive in time'),
    );
    return admitMachine(parts, tokenId, body, request.socket.remoteAddress);
  }

  #sendError(response: JoinHttpResponse, error: unknown, from: string | undefined): void {
    const { logger } = this.#parts;
    if (isS3Error(error)) {
      logger.warn('refused a request to join', { from, reason: error.message });
      send(response, 403, { message: error.message });
      return;
    }
    if (!isPredastoreError(error)) logger.error('failed to answer a request to join', { from, error });
    // The caller may not have authenticated yet, so it learns only the code.
    send(response, 503, { message: errorCodeOf(error) });
  }
}

async function readRequest(request: JoinHttpRequest): Promise<JoinRequest> {
  const malformed = invalidRequest('the request is malformed. Install the same release as on the nodes.');
  if (!(Number(request.headers['content-length']) <= JOIN_REQUEST_BYTES_MAX)) throw malformed;
  const body = await collect(request, JOIN_REQUEST_BYTES_MAX).catch((error: unknown) => {
    throw new PredastoreError('body-incomplete', 'the request ended early', error);
  });
  const value = parsed(joinRequestFields, body);
  if (value === undefined) throw malformed;
  return value;
}

function send(response: JoinHttpResponse, status: number, document: object): void {
  const text = JSON.stringify(document);
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
    'Cache-Control': 'no-store',
    Connection: 'close',
  });
  response.end(text);
}
