// Connections of the nodes to their NATS servers, as the library hands them out, without a network: what they publish and ask takes
// simulated time, is lost, or comes late.

import { BusConnection } from '../../../src/net/bus/connection.ts';
import { METADATA_STREAM, parseSubject } from '../../../src/metadata/subjects.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import type { Random } from '../../../src/base/platform/random.ts';
import type { MsgHdrs, NatsConnection } from '@nats-io/transport-node';
import type { SeededChance } from '../../support/seeded-chance.ts';
import { never, type SimTime } from '../sim-time.ts';
import { matches } from '../cluster/nats/subjects.ts';
import type { ClientMessage } from './client-message.ts';
import { SimConsumers } from './sim-consumers.ts';
import { SimJetStream } from './sim-jetstream.ts';
import type { SimProcess } from '../sim-process.ts';
import type { SimServer, SimServers } from './sim-servers.ts';

const LATE_MS = 6_000;

interface Envelope extends ClientMessage {
  readonly reply: string;
}

interface Client {
  readonly home: SimServer;
  readonly process: SimProcess;
  readonly hears: Map<object, { readonly subject: string; readonly hear: (message: Envelope) => void }>;
  readonly batches: Map<string, ClientMessage[]>;
  /** Nothing that goes to or comes from this client overtakes what went before, but what is late. */
  sentMs: number;
  heardMs: number;
}

export class SimBus {
  /** How often a request or an answer is lost, or comes late. */
  loss = 0;
  lateness = 0;
  /** Whether commits that would be refused are held up until what they conflict with has left the stream. */
  holds = false;
  /** Everything that this process is sent arrives this much later. */
  distant: { readonly process: SimProcess; readonly delayMs: number } | undefined;
  readonly jetstream: SimJetStream;
  readonly #time: SimTime;
  readonly #servers: SimServers;
  readonly #chance: SeededChance;
  readonly #clients = new Set<Client>();
  #held: (() => void)[] = [];
  #inboxes = 0;

  constructor(time: SimTime, servers: SimServers, chance: SeededChance) {
    this.#time = time;
    this.#servers = servers;
    this.#chance = chance;
    servers.onCut = () => {
      const held = this.#held;
      this.#held = [];
      for (const arrive of held) arrive();
    };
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
      info: { server_name: home.name, version: '2.15.3', max_payload: 1024 * 1024 },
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
    if (this.#chance.chance(this.loss)) return;
    const isLate = this.#chance.chance(this.lateness);
    client.sentMs = Math.max(client.sentMs, this.#time.nowMs + this.#delayMs());
    const atMs = isLate ? client.sentMs + LATE_MS * this.#chance.fraction() : client.sentMs;
    this.#time.after(atMs - this.#time.nowMs, () => this.#arrive(this.#serverOf(client), message, gathered));
  }

  /** A client whose server is down goes to another one. */
  #serverOf({ home }: Client): SimServer {
    return home.isUp ? home : (this.#servers.all.find(({ isUp }) => isUp) ?? home);
  }

  #delayMs(): number {
    return this.#servers.slowness * (0.2 + 2 * this.#chance.fraction());
  }

  /** At the server of the client. */
  #arrive(home: SimServer, message: Envelope, batch: readonly ClientMessage[]): void {
    if (!home.isUp) return;
    if (this.holds && this.#isRefused(home, [...batch, message])) {
      this.#held.push(() => this.#arrive(home, message, batch));
      return;
    }
    const { subject } = message;
    const isServers = /^(\$|s3\.journal\.)/.test(subject);
    this.#time.note(`${home.name} ${subject.startsWith('_INBOX') ? 'answer' : subject}`);
    const isHeard = isServers
      ? this.jetstream.hear(home, { ...message, batch })
      : this.#deliver(home, subject, message);
    if (isHeard || message.reply === '') return;
    const nobody = { code: 503 } as MsgHdrs;
    this.#deliver(home, message.reply, { subject, payload: Buffer.alloc(0), headers: nobody, reply: '' });
  }

  /** Whether the leader has another record than a commit expects. */
  #isRefused(home: SimServer, messages: readonly ClientMessage[]): boolean {
    const copy = this.#servers.leadersFor(home)[0]?.stream(METADATA_STREAM);
    return messages.some(({ subject, headers }) => {
      const expected = headers?.get('Nats-Expected-Last-Subject-Sequence') ?? '';
      const last = parseSubject(subject).kind === 'object' ? copy?.last(subject) : undefined;
      return expected !== '' && last !== undefined && last.sequence !== Number(expected);
    });
  }

  /** To every client that listens, and can be reached. */
  #deliver(from: SimServer, to: string, message: Envelope): boolean {
    let isHeard = false;
    for (const client of this.#clients) {
      if (!client.process.isAlive) this.#clients.delete(client);
      for (const [token, { subject }] of client.hears) {
        if (subject !== to && (!subject.endsWith('*') || !matches(subject, to))) continue;
        if (!this.#servers.reaches(from, this.#serverOf(client))) continue;
        isHeard = true;
        if (this.#chance.chance(this.loss)) continue;
        const lateMs = this.#chance.chance(this.lateness / 2) ? LATE_MS * this.#chance.fraction() : 0;
        const distanceMs = client.process === this.distant?.process ? this.distant.delayMs : 0;
        client.heardMs = Math.max(client.heardMs, this.#time.nowMs + this.#delayMs() + distanceMs);
        this.#time.after(client.heardMs + lateMs - this.#time.nowMs, () =>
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
