// Sends signed, path-style requests to another S3 store and parses its error responses.
//
// Responses are returned as streams and are not validated, because stores deviate from AWS in ways that the
// AWS SDK rejects. The caller supplies the agent, and with it the connection pool and the trusted CAs.

import type { Agent, IncomingMessage } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { signHeaders, type SigningIdentity } from '../auth/signer.ts';
import { isS3Error } from '../contracts/s3-errors.ts';
import type { OutgoingBody } from '../base/core/body.ts';
import { percentEncoded } from '../base/core/text.ts';
import { receivedText } from './gateway/header-text.ts';
import { parseXml } from './gateway/xml-parser.ts';
import type { Clock } from '../base/platform/clock.ts';
import { sendHttp, type TextResponse } from '../net/outbound/http.ts';

const IDLE_TIMEOUT_MS = 60_000;
/** On a slow link, the kernel may need this long to send the part of a body that it has buffered. */
const UPLOAD_IDLE_TIMEOUT_MS = 240_000;

export interface S3Request {
  readonly method: 'PUT' | 'DELETE' | 'HEAD' | 'GET' | 'POST';
  readonly bucket?: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Lower-case names. Values have one character for each byte. */
  readonly headers?: Readonly<Record<string, string>>;
  /** It is streamed, so the signature does not cover it. */
  readonly body?: OutgoingBody;
}

export class RemoteStoreClient {
  readonly endpoint: URL;
  readonly #identity: SigningIdentity;
  readonly #clock: Clock;

  constructor(endpoint: URL, identity: SigningIdentity, clock: Clock) {
    this.endpoint = endpoint;
    this.#identity = identity;
    this.#clock = clock;
  }

  /** Resolves with the response, whatever its status. */
  async send(request: S3Request, agent: Agent): Promise<IncomingMessage> {
    const { method, query = {}, body } = request;
    const headers: Record<string, string> = { ...request.headers, host: this.endpoint.host };
    if (body !== undefined || method === 'POST') headers['content-length'] = String(body?.lengthBytes ?? 0);
    if (body !== undefined) headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD';
    const path = pathOf(request);
    const texts = Object.entries(headers).map(([name, bytes]) => [name, receivedText(bytes)] as const);
    const unsigned = { method, path, query, headers: Object.fromEntries(texts) };
    const signed = await signHeaders(unsigned, this.#identity, this.#clock.nowMs());
    return sendHttp(this.endpoint, {
      // An agent for QUIC encrypts below HTTP, so the agent decides the protocol and not the endpoint.
      protocol: agent instanceof HttpsAgent ? 'https:' : 'http:',
      agent,
      method,
      path: targetOf(path, query),
      headers: { ...signed, ...headers },
      body,
      timeout: body === undefined ? IDLE_TIMEOUT_MS : UPLOAD_IDLE_TIMEOUT_MS,
    });
  }
}

export function pathOf({ bucket = '', key }: Pick<S3Request, 'bucket' | 'key'>): string {
  const path = `/${percentEncoded(bucket)}`;
  return key === undefined ? path : `${path}/${key.split('/').map(percentEncoded).join('/')}`;
}

export function targetOf(path: string, query: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(query).map((pair) => pair.map(percentEncoded).join('='));
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
}

/**
 * Returns undefined for a success. `code` is the status if the response has no readable error document, as
 * from a proxy. A slow CompleteMultipartUpload reports its error in the body of a 200 response.
 */
export function errorIn({ status, text }: TextResponse): { code: string; message: string } | undefined {
  const start = text.search(/<Error[\s>]/);
  if (start < 0 && status >= 200 && status < 300) return undefined;
  const found = { code: String(status), message: '' };
  try {
    const root = parseXml(text.slice(start, text.lastIndexOf('</Error>') + '</Error>'.length), 'Error');
    const code = root.child('Code')?.text ?? '';
    if (/^[\w.]+$/.test(code)) found.code = code;
    found.message = root.child('Message')?.text ?? '';
  } catch (error) {
    if (!isS3Error(error)) throw error;
  }
  return found;
}
