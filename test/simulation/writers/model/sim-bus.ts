// Connections of the nodes to their NATS servers, as the library hands them out, without a network: what they publish and ask takes
// simulated time.

import { BusConnection } from '../../../../src/net/bus/connection.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import type { Random } from '../../../../src/base/platform/random.ts';
import type { MsgHdrs, NatsConnection } from '@nats-io/transport-node';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import { never, type SimTime } from '../../sim-time.ts';
import { matches } from '../../cluster/nats/subjects.ts';
import type { ClientMessage } from './client-message.ts';
import { SimConsumers } from './sim-consumers.ts';
import { SimJetStream } from './sim-jetstream.ts';
import type { SimProcess } from '../../sim-process.ts';
import type { SimServer, SimServers } from './sim-servers.ts';

interface Envelope extends ClientMessage {
  readonly reply: string;
}

interface Client {
  readonly home: SimServer;
  readonly process: SimProcess;
  readonly hears: Map<object, { readonly subject: string; readonly hear: (message: Envelope) => void }>;
  readonly batches: Map<string, ClientMessage[]>;
  /** Nothing that goes to or comes from this client overtakes what went before. */
  sentMs: number;
  heardMs: number;
}

export class SimBus {
  readonly jetstream: SimJetStream;
  readonly #time: SimTime;
  readonly #servers: SimServers;
  readonly #chance: SeededChance;
  readonly #clients = new Set<Client>();
  #inboxes = 0;

  constructor(time: SimTime, servers: SimServers, chance: SeededChance) {
    this.#time = time;
    this.#servers = servers;
    this.#chance = chance;
    const consumers = new SimConsumers(time, servers, {
      chance: chance.fork('consumers'),
      deliver: (from, to, message) => this.#deliver(from, to, message),
    });
    this.jetstream = new SimJetStream(time, servers, {
      consumers,
      chance,
      answer: (from, to, data) =>
        this.#deliver(from, to, { subject: to, payload: Buffer.from(data), headers: undefined, reply: '' }),
    });
  }

  /** A connection of a process to its server, with everything of ours over it. */
  connect(process: SimProcess, home: SimServer, random: Random): BusConnection {
    const client: Client = { process, home, hears: new Map(), batches: new Map(), sentMs: 0, heardMs: 0 };
    this.#clients.add(client);
    const nats = {
      info: { server_name: home.name, version: '2.15.4', max_payload: 1024 * 1024 },
      options: {},
      features: { get: () => ({ ok: true, min: '2.14.0' }) },
      closed: never,
      isClosed: () => false,
      status: () => ({ [Symbol.asyncIterator]: () => ({ next: never }) }),
      subscribe: (subject: string, options: Parameters<NatsConnection['subscribe']>[1]) => {
        const token = {};
        const hear = (message: Envelope): void => options?.callback?.(null, this.#received(client, message));
        client.hears.set(token, { subject, hear });
        return { unsubscribe: () => client.hears.delete(token) };
      },
      publish: (
        subject: string,
        payload?: Uint8Array | string,
        options?: { reply?: string; headers?: MsgHdrs },
      ) => this.#publish(client, envelopeOf(subject, payload, options)),
      request: (
        subject: string,
        payload?: Uint8Array | string,
        options?: { timeout: number; headers?: MsgHdrs },
      ) => this.#request(client, envelopeOf(subject, payload, options), options?.timeout ?? 1_000),
    };
    const options = { servers: [], name: 'sim', clock: process.clock, random, logger: silentLogger };
    return new BusConnection(nats as never, options);
  }

  #request(client: Client, message: Envelope, timeoutMs: number): Promise<object> {
    this.#inboxes += 1;
    const reply = `_INBOX.request.${this.#inboxes}`;
    return new Promise((resolve, reject) => {
      const fail = (name: string): void => {
        client.hears.delete(timer);
        reject(Object.assign(new Error(name), { name }));
      };
      const timer = client.process.clock.after(timeoutMs, () => fail('TimeoutError'));
      const hear = (answer: Envelope): void => {
        timer.cancel();
        client.hears.delete(timer);
        if (answer.headers?.code === 503) fail('NoRespondersError');
        else resolve(this.#received(client, answer));
      };
      client.hears.set(timer, { subject: reply, hear });
      this.#publish(client, { ...message, reply });
    });
  }

  #received(client: Client, { subject, payload, headers, reply }: Envelope): object {
    return {
      subject,
      data: payload,
      headers,
      reply,
      respond: (answer: Uint8Array | string) => {
        this.#publish(client, envelopeOf(reply, answer));
        return true;
      },
    };
  }

  #publish(client: Client, message: Envelope): void {
    if (!client.process.isAlive) return;
    const { headers } = message;
    const batch = headers?.get('Nats-Batch-Id') ?? '';
    const gathered = client.batches.get(batch) ?? [];
    if (batch !== '' && headers?.get('Nats-Batch-Commit') !== '1') {
      client.batches.set(batch, [...gathered, message]);
      return;
    }
    client.batches.delete(batch);
    client.sentMs = Math.max(client.sentMs, this.#time.nowMs + this.#delayMs());
    this.#time.after(client.sentMs - this.#time.nowMs, () => this.#arrive(client.home, message, gathered));
  }

  #delayMs(): number {
    return 0.2 + 2 * this.#chance.fraction();
  }

  /** At the server of the client. */
  #arrive(home: SimServer, message: Envelope, batch: readonly ClientMessage[]): void {
    const { subject } = message;
    const isServers = /^(\$|s3\.journal\.)/.test(subject);
    const isHeard = isServers
      ? this.jetstream.hear(home, { ...message, batch })
      : this.#deliver(home, subject, message);
    if (isHeard || message.reply === '') return;
    const nobody = { code: 503 } as MsgHdrs;
    this.#deliver(home, message.reply, { subject, payload: Buffer.alloc(0), headers: nobody, reply: '' });
  }

  /** To every client that listens, and can be reached. */
  #deliver(from: SimServer, to: string, message: Envelope): boolean {
    let isHeard = false;
    for (const client of this.#clients) {
      if (!client.process.isAlive) this.#clients.delete(client);
      for (const [token, { subject }] of client.hears) {
        if (subject !== to && (!subject.endsWith('*') || !matches(subject, to))) continue;
        if (!this.#servers.reaches(from, client.home)) continue;
        isHeard = true;
        client.heardMs = Math.max(client.heardMs, this.#time.nowMs + this.#delayMs());
        this.#time.after(client.heardMs - this.#time.nowMs, () =>
          client.process.run(() => client.hears.get(token)?.hear({ ...message, subject: message.subject })),
        );
      }
    }
    return isHeard;
  }
}

function envelopeOf(
  subject: string,
  payload: Uint8Array | string = '',
  { reply = '', headers }: { reply?: string; headers?: MsgHdrs } = {},
): Envelope {
  return { subject, payload: Buffer.from(payload as Uint8Array), headers, reply };
}
