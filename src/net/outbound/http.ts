// Sends HTTP and HTTPS requests to other servers. It follows no redirects and never retries.
//
// A failed connection throws `peer-unreachable` with the original error as its cause. Messages name only the
// host, because a path, header or body may contain a secret.

import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { collect, type OutgoingBody } from '../../base/core/body.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';

/** The options of Node.js, which override the URL. `timeout` limits the time without any traffic. */
export interface HttpOptions extends RequestOptions {
  readonly body?: string | OutgoingBody | undefined;
}

export interface TextResponse {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
}

/** The cause of a timeout that came after the server had accepted the connection. */
export class UnansweredError extends Error {}

/** Resolves when the response headers arrive. The caller must read or destroy the response. */
export function sendHttp(url: URL, { body, ...options }: HttpOptions): Promise<IncomingMessage> {
  const send = (options.protocol ?? url.protocol) === 'https:' ? httpsRequest : httpRequest;
  return new Promise<IncomingMessage>((resolve, reject) => {
    const request = send(url, options, resolve).on('error', reject);
    // Node.js also reports the idle timeout of its default agent, which the caller did not ask for.
    const { timeout } = options;
    if (timeout !== undefined)
      request.once('timeout', () => {
        const Failure = request.socket?.connecting === false ? UnansweredError : Error;
        request.destroy(new Failure(`no answer within ${timeout / 1000} s`));
      });
    // An error response may arrive before the whole body is sent. It then takes precedence.
    if (typeof body === 'object') pipeline(Readable.from(body.bytes), request).catch(reject);
    else request.end(body);
  }).catch((error: unknown) => {
    throw unreachable(url, error);
  });
}

/** Reads a response of `url`. Throws `peer-protocol` if it exceeds `limitBytes`. */
export async function readText(
  url: URL,
  response: IncomingMessage,
  limitBytes: number,
): Promise<TextResponse> {
  try {
    const text = (await collect(response, limitBytes)).toString();
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  } catch (error) {
    if (!(error instanceof RangeError)) throw unreachable(url, error);
    throw new PredastoreError('peer-protocol', `an answer of more than ${limitBytes} bytes`, error);
  }
}

export async function fetchText(url: URL, options: HttpOptions, limitBytes: number): Promise<TextResponse> {
  return readText(url, await sendHttp(url, options), limitBytes);
}

export function unreachable({ host }: URL, error: unknown): PredastoreError {
  if (error instanceof PredastoreError) return error;
  return new PredastoreError('peer-unreachable', `${host}: ${messageOf(error)}`, error);
}
