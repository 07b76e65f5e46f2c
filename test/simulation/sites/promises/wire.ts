// The HTTP connection to one site, in simulated time. It lies beneath the real `RemoteSite`, which thus has to tell
// the replies of a store from those of a proxy.

import { collect } from '../../../../src/base/core/body.ts';
import { RemoteStoreClient } from '../../../../src/s3/remote-store-client.ts';
import { Link } from '../link.ts';

const BODY_BYTES_MAX = 10_000;
const BUSY_POLL_MS = 100;
const wires = new Map();

/** Until the returned function is called, every request to another store goes to a `Wire`, and none to a socket. */
export function replaceHttp() {
  const { prototype } = RemoteStoreClient;
  const original = Object.getOwnPropertyDescriptor(prototype, 'send');
  prototype.send = function (request) {
    return wires.get(this.endpoint.origin).send(request);
  };
  return () => Object.defineProperty(prototype, 'send', original);
}

export function errorReply(status, code, headers = {}, message = code) {
  const text = `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return { status, headers: { 'content-type': 'application/xml', ...headers }, text };
}

export class Wire {
  link;
  endpoint;
  /** `{ status, methods }` while a proxy answers requests with these methods by itself. */
  proxy;
  /** `{ status, code, methods }` while the store refuses requests with these methods. */
  refusal;
  /** While true, requests wait in front of the store. */
  isHeld = false;
  /** Receives a line for each reply. */
  trace = (_line) => {};
  /** Sees each request when it is sent. */
  onRequest = (_request) => {};
  #clock;
  #store;
  #requests = 0;

  constructor(clock, chance, store) {
    this.#clock = clock;
    this.#store = store;
    this.link = new Link(clock, chance);
    this.endpoint = `http://${store.name}.invalid`;
    wires.set(this.endpoint, this);
  }

  get isSound() {
    return this.link.isUp && this.proxy === undefined && this.refusal === undefined;
  }

  repair() {
    this.link.isUp = true;
    this.proxy = undefined;
    this.refusal = undefined;
  }

  async send({ body, ...request }) {
    this.onRequest(request);
    const sent = body && (await collect(body.bytes, BODY_BYTES_MAX)).toString();
    const {
      status,
      headers,
      text = '',
    } = await this.link.carry(async () => {
      while (this.isHeld) await this.#clock.sleep(BUSY_POLL_MS);
      const reply = await this.#answer({ query: {}, headers: {}, ...request, text: sent });
      const { method, key = '', query = {}, headers: { 'x-amz-acl': acl = '' } = {} } = request;
      const content = `${acl} ${sent ?? ''}`.replaceAll(/<[^>]*>|\s/g, ' ').replaceAll(/ +/g, ' ');
      this.trace(`${method} /${key}?${new URLSearchParams(query)}${content}: ${reply.status}`);
      return reply;
    });
    return {
      statusCode: status,
      headers,
      destroy: () => {},
      async *[Symbol.asyncIterator]() {
        if (request.method !== 'HEAD') yield Buffer.from(text);
      },
    };
  }

  async #answer(request) {
    const { proxy, refusal } = this;
    if (proxy?.methods.includes(request.method)) {
      const text = `<html><body><h1>${proxy.status}</h1></body></html>`;
      return { status: proxy.status, headers: { server: 'proxy', 'content-type': 'text/html' }, text };
    }
    const reply = refusal?.methods.includes(request.method)
      ? errorReply(refusal.status, refusal.code)
      : await this.#store.answer(request);
    this.#requests += 1;
    const common = { server: this.#store.server, 'x-amz-request-id': String(this.#requests) };
    return { ...reply, headers: { ...common, ...reply.headers } };
  }
}
