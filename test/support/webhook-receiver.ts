// An HTTP or HTTPS endpoint on loopback that records what webhooks send. The test decides each answer.

import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { joinHostPort } from '../../src/base/core/host-port.ts';

export interface Received {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly id: string;
  /** These are empty for a test event. */
  readonly key: string;
  readonly name: string;
  readonly sequencer: string;
}

/** Returns the status, or undefined if it answers by itself or never. */
type Answer = (request: Received, response: ServerResponse) => number | undefined;

interface Document {
  readonly Records?: readonly { eventName: string; s3: { object: { key: string; sequencer: string } } }[];
}

export class WebhookReceiver {
  readonly requests: Received[] = [];
  /** The requests that were answered with 200. */
  readonly accepted: Received[] = [];
  answer: Answer = () => 200;
  readonly #server: Server;
  readonly #scheme: string;
  readonly #host: string;
  #port = 0;

  constructor(tls?: { readonly key: Buffer; readonly cert: Buffer }, host = '127.0.0.1') {
    this.#host = host;
    this.#scheme = tls === undefined ? 'http' : 'https';
    this.#server = tls === undefined ? createServer() : createSecureServer(tls);
    this.#server.on('request', (request, response) => {
      void text(request).then(
        (body) => this.#handle(request.url ?? '', request.headers, body, response),
        () => response.destroy(),
      );
    });
  }

  get url(): string {
    return `${this.#scheme}://${joinHostPort({ host: this.#host, port: this.#port })}/secret-path`;
  }

  /** After `stop` it listens on the same port again. */
  async start(): Promise<this> {
    await once(this.#server.listen(this.#port, this.#host), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
    return this;
  }

  async stop(): Promise<void> {
    if (!this.#server.listening) return;
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  #handle(path: string, headers: IncomingHttpHeaders, body: string, response: ServerResponse): void {
    const record = (JSON.parse(body) as Document).Records?.[0];
    const { key = '', sequencer = '' } = record?.s3.object ?? {};
    const id = String(headers['webhook-id']);
    const received = { path, headers, body, id, key, sequencer, name: record?.eventName ?? '' };
    this.requests.push(received);
    const status = this.answer(received, response);
    if (status === 200) this.accepted.push(received);
    if (status !== undefined) response.writeHead(status).end();
  }
}

/** Verifies a request as a receiver that follows the Standard Webhooks specification does. */
export function isSignedWith({ id, headers, body }: Received, secret: string): boolean {
  const key = Buffer.from(secret.replace('whsec_', ''), 'base64');
  const timestamp = String(headers['webhook-timestamp']);
  const expected = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  const isRecent = Math.abs(Date.now() / 1000 - Number(timestamp)) < 300;
  return isRecent && String(headers['webhook-signature']).split(' ').includes(`v1,${expected}`);
}
