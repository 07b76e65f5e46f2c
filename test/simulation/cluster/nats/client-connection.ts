// The NATS wire protocol on the connection of one client. Signatures and permissions are not checked.

import type { Endpoint } from '../os/network.ts';
import type { Broker } from './broker.ts';
import { notImplemented, statusMessage, type Message } from './message.ts';
import type { Account } from './server-conf.ts';
import type { NatsServer } from './server.ts';

export const SERVER_VERSION = '2.15.1';

interface ConnectOptions {
  readonly nkey?: string;
  readonly user?: string;
  readonly pass?: string;
  readonly echo?: boolean;
  readonly verbose?: boolean;
  readonly no_responders?: boolean;
}

interface ClientSubscription {
  readonly end: () => void;
  delivered: number;
  deliveredMax: number;
}

export class ClientConnection {
  readonly #server: NatsServer;
  readonly #endpoint: Endpoint;
  readonly #subscriptions = new Map<string, ClientSubscription>();
  #options: ConnectOptions = {};
  #account: Account | undefined;
  #unread = '';
  #heardMs: number;
  #unanswered = 0;

  constructor(server: NatsServer, endpoint: Endpoint, id: number) {
    this.#server = server;
    this.#endpoint = endpoint;
    this.#heardMs = server.nowMs;
    const { conf } = server;
    const info = {
      ...{ server_id: server.id, server_name: conf.name, version: SERVER_VERSION, proto: 1, ...conf.listen },
      ...{ headers: true, max_payload: conf.payloadBytesMax, jetstream: true },
      ...{ client_id: id, client_ip: endpoint.peer.local.host, cluster: conf.cluster?.name },
      ...(conf.requiresLogin && { auth_required: true, nonce: `nonce-${id}` }),
      ...(server.certificate !== undefined && { tls_required: true }),
    };
    endpoint.certificate = server.certificate;
    this.#send(`INFO ${JSON.stringify(info)}\r\n`);
    const close = (): void => this.#close();
    endpoint.receiveWith({ data: (bytes) => this.#read(bytes), end: close, failed: close });
  }

  /** Pings a silent client, and disconnects one that has not answered the earlier pings. */
  tick(): void {
    const { nowMs, conf } = this.#server;
    if (nowMs - this.#heardMs < (this.#unanswered + 1) * conf.pings.intervalMs) return;
    this.#unanswered += 1;
    if (this.#unanswered > conf.pings.unansweredMax) this.#refuse('Stale Connection');
    else if (this.#account !== undefined) this.#send('PING\r\n');
  }

  get #broker(): Broker {
    return this.#server.brokers[this.#account!];
  }

  #read(bytes: Buffer): void {
    this.#heardMs = this.#server.nowMs;
    this.#unanswered = 0;
    const text = this.#unread + bytes.toString('latin1');
    let start = 0;
    while (!this.#endpoint.isClosed) {
      const next = this.#execute(text, start);
      if (next === undefined) break;
      start = next;
    }
    this.#unread = text.slice(start);
  }

  /** Returns where the next command starts, or undefined if this one has not arrived in full. */
  #execute(text: string, start: number): number | undefined {
    const lineEnd = text.indexOf('\r\n', start);
    if (lineEnd < 0) return undefined;
    const line = text.slice(start, lineEnd);
    const [verb = '', ...words] = line.trim().split(/[ \t]+/);
    const body = lineEnd + 2;
    if (verb === 'CONNECT') this.#logIn(JSON.parse(line.slice(verb.length)) as ConnectOptions);
    else if (this.#account === undefined) this.#refuse('Authorization Violation');
    else if (verb === 'PUB' || verb === 'HPUB') {
      const end = body + Number(words.pop());
      if (text.length < end + 2) return undefined;
      const payload = body + (verb === 'HPUB' ? Number(words.pop()) : 0);
      const [subject = '', reply = ''] = words;
      this.#publish({
        subject,
        reply,
        headers: text.slice(body, payload),
        payload: text.slice(payload, end),
      });
      return end + 2;
    } else this.#control(verb, words);
    return body;
  }

  #control(verb: string, words: readonly string[]): void {
    if (verb === 'PING') this.#send('PONG\r\n');
    else if (verb === 'SUB')
      this.#subscribe(words[0]!, words.at(-1)!, words.length > 2 ? words[1] : undefined);
    else if (verb === 'UNSUB') this.#unsubscribe(words[0]!, Number(words[1] ?? 0));
    else if (verb !== 'PONG') notImplemented(`the command ${verb}`);
  }

  #logIn(options: ConnectOptions): void {
    const { logins, requiresLogin } = this.#server.conf;
    const { nkey, user, pass, echo, verbose } = options;
    if (echo === false || verbose === true) notImplemented('the options echo and verbose');
    this.#options = options;
    this.#account = logins.get(nkey ?? `${user}:${pass}`) ?? (requiresLogin ? undefined : '$G');
    if (this.#account !== undefined) return;
    if (pass !== undefined) notImplemented('the auth callout');
    this.#refuse('Authorization Violation');
  }

  #publish(message: Message): void {
    const { subject, reply, headers, payload } = message;
    if (headers.length + payload.length > this.#server.conf.payloadBytesMax)
      return this.#refuse('Maximum Payload Violation');
    if (subject === '$SYS.REQ.USER.INFO')
      return this.#broker.answer(reply, { data: { account: this.#account } });
    if (this.#broker.publish(message)) return;
    this.#server.jetStream?.requireImplemented(subject);
    if (reply !== '' && this.#options.no_responders === true)
      this.#broker.publish(statusMessage(reply, '503', { 'Nats-Subject': subject }));
  }

  #subscribe(filter: string, id: string, queue: string | undefined): void {
    if (this.#subscriptions.has(id)) return;
    const deliver = ({ subject, reply, headers, payload }: Message): void => {
      const address = reply === '' ? `${subject} ${id}` : `${subject} ${id} ${reply}`;
      const head = headers === '' ? `MSG ${address}` : `HMSG ${address} ${headers.length}`;
      this.#send(`${head} ${headers.length + payload.length}\r\n${headers}${payload}\r\n`);
      subscription.delivered += 1;
      if (subscription.delivered >= subscription.deliveredMax) this.#unsubscribe(id, 0);
    };
    const end = this.#broker.subscribe(filter, deliver, queue);
    const subscription = { end, delivered: 0, deliveredMax: Infinity };
    this.#subscriptions.set(id, subscription);
  }

  #unsubscribe(id: string, deliveredMax: number): void {
    const subscription = this.#subscriptions.get(id);
    if (subscription === undefined) return;
    subscription.deliveredMax = deliveredMax;
    if (subscription.delivered < deliveredMax) return;
    subscription.end();
    this.#subscriptions.delete(id);
  }

  #send(text: string): void {
    this.#endpoint.send(Buffer.from(text, 'latin1'));
  }

  #refuse(reason: string): void {
    this.#send(`-ERR '${reason}'\r\n`);
    this.#close();
  }

  #close(): void {
    for (const { end } of this.#subscriptions.values()) end();
    this.#endpoint.close();
    this.#server.clients.delete(this);
  }
}
