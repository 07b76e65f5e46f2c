// A proxy in front of a NATS server that understands its messages, so that a test can change, delay or lose
// a chosen one without access to the client's internals.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';

const MESSAGE = /^(H?)(PUB|MSG) (\S+) (?:.* )?(\d+)$/;

export class NatsLink {
  /** `{ isFromClient, subject, headers, payload }` of each message since `reset`. */
  messages = [];
  #rules = [];
  #releases = [];
  #sockets = new Set();
  #server;

  static async start(url) {
    const link = new NatsLink();
    const { hostname, port } = new URL(url);
    link.#server = createServer({ noDelay: true }, (client) => {
      const server = connect({ host: hostname, port: Number(port), noDelay: true });
      link.#forward(client, server, true);
      link.#forward(server, client, false);
    });
    await once(link.#server.listen(0, '127.0.0.1'), 'listening');
    return link;
  }

  get url() {
    return `nats://127.0.0.1:${this.#server.address().port}`;
  }

  /**
   * Resolves when a message matches, after `act` has been called with it. `act` may change the headers and the
   * payload, or set `isLost`. If it returns a promise, its direction of the connection waits for that.
   */
  atNext(matches, act = () => undefined) {
    return new Promise((resolve) => this.#rules.push({ matches, act, resolve }));
  }

  /** Holds back the next matching message and all behind it, until `release`. */
  hold(matches) {
    return this.atNext(matches, () => new Promise((resolve) => this.#releases.push(resolve)));
  }

  release() {
    for (const release of this.#releases.splice(0)) release();
  }

  lose(matches) {
    return this.atNext(matches, (message) => (message.isLost = true));
  }

  /** Closes every connection instead of delivering the next matching message. */
  cut(matches) {
    return this.atNext(matches, () => this.#disconnect());
  }

  reset() {
    this.release();
    this.#rules = [];
    this.messages = [];
  }

  async close() {
    this.reset();
    this.#disconnect();
    await once(this.#server.close(), 'close');
  }

  #disconnect() {
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from, to, isFromClient) {
    const end = () => {
      this.#sockets.delete(from);
      to.destroy();
    };
    this.#sockets.add(from.on('error', end));
    this.#copy(from, to, isFromClient).then(end, (error) => {
      end();
      if (error.code === undefined) throw error;
    });
  }

  async #copy(from, to, isFromClient) {
    for await (const { line, content } of framesOf(from)) {
      if (content === undefined) to.write(`${line}\r\n`);
      else to.write(await this.#pass(line, content, isFromClient));
    }
  }

  async #pass(line, content, isFromClient) {
    const words = line.split(/ +/);
    const hasHeaders = line.startsWith('H');
    const headerBytes = hasHeaders ? Number(words.at(-2)) : 0;
    const message = {
      isFromClient,
      subject: words[1],
      headers: content.toString('latin1', 0, headerBytes),
      payload: content.subarray(headerBytes),
    };
    this.messages.push(message);
    const index = this.#rules.findIndex(({ matches }) => matches(message));
    if (index >= 0) {
      const [{ act, resolve }] = this.#rules.splice(index, 1);
      const acting = act(message);
      resolve(message);
      await acting;
    }
    const { headers, payload, isLost } = message;
    if (isLost) return '';
    const sizes = [...(hasHeaders ? [headers.length] : []), headers.length + payload.length];
    const head = `${[...words.slice(0, -sizes.length), ...sizes].join(' ')}\r\n${headers}`;
    return Buffer.concat([Buffer.from(head, 'latin1'), payload, Buffer.from('\r\n')]);
  }
}

/** Yields each line of the protocol, with the content that follows it if it announces a message. */
async function* framesOf(socket) {
  let rest = Buffer.alloc(0);
  for await (const piece of socket) {
    rest = Buffer.concat([rest, piece]);
    for (let end = rest.indexOf('\r\n'); end >= 0; end = rest.indexOf('\r\n')) {
      const line = rest.toString('latin1', 0, end);
      const size = MESSAGE.exec(line)?.[4];
      const next = end + 2 + (size === undefined ? 0 : Number(size) + 2);
      if (rest.length < next) break;
      yield { line, content: size === undefined ? undefined : rest.subarray(end + 2, next - 2) };
      rest = rest.subarray(next);
    }
  }
}
