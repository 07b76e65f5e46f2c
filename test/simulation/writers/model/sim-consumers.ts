// Pull consumers of one server each, which hand out what that server has applied, in order.

import { headers, type MsgHdrs } from '@nats-io/transport-node';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import { NANOS_PER_MS } from '../../cluster/nats/message.ts';
import type { SimTime } from '../../sim-time.ts';
import { fromStored, type ClientMessage } from './client-message.ts';
import type { SimServer, SimServers } from './sim-servers.ts';

interface Pull {
  readonly batch: number;
  readonly expires: number;
  readonly idle_heartbeat: number;
}

interface Consumer {
  readonly name: string;
  readonly stream: string;
  readonly server: SimServer;
  next: number;
  delivered: number;
  inbox: string;
  /** How many messages may still be sent; pulls end together here. */
  wanted: number;
  lastSentMs: number;
  untilMs: number;
}

export type Deliver = (
  from: SimServer,
  to: string,
  message: ClientMessage & { readonly reply: string },
) => void;

export class SimConsumers {
  readonly #time: SimTime;
  readonly #servers: SimServers;
  readonly #chance: SeededChance;
  readonly #deliver: Deliver;
  readonly #consumers = new Map<string, Consumer>();

  constructor(time: SimTime, servers: SimServers, parts: { deliver: Deliver; chance: SeededChance }) {
    this.#time = time;
    this.#servers = servers;
    this.#chance = parts.chance;
    this.#deliver = parts.deliver;
    servers.onChange = (server) => this.#changed(server);
  }

  /** It may sit on a server that lags; returns its name. */
  add(name: string, stream: string, next: number): string {
    const server = this.#chance.pick(this.#servers.all);
    const idle = { delivered: 0, inbox: '', wanted: 0, lastSentMs: 0, untilMs: 0 };
    this.#consumers.set(name, { name, stream, server, next, ...idle });
    return server.name;
  }

  pull(home: SimServer, name: string, { reply, pull }: { reply: string; pull: Pull }): void {
    const consumer = this.#consumers.get(name);
    if (consumer === undefined || !this.#servers.reaches(home, consumer.server)) return;
    const isNew = consumer.inbox === '';
    consumer.inbox = reply;
    consumer.wanted += pull.batch;
    consumer.untilMs = this.#time.nowMs + pull.expires / NANOS_PER_MS;
    this.#pump(consumer);
    if (isNew) this.#beat(consumer, pull.idle_heartbeat / NANOS_PER_MS);
  }

  #changed(server: SimServer): void {
    for (const consumer of this.#consumers.values()) if (consumer.server === server) this.#pump(consumer);
  }

  #pump(consumer: Consumer): void {
    const copy = consumer.server.stream(consumer.stream);
    while (consumer.wanted > 0 && consumer.next <= copy.lastSequence) {
      const message = copy.messages.get(consumer.next);
      consumer.next += 1;
      if (message === undefined) continue;
      consumer.wanted -= 1;
      consumer.delivered += 1;
      consumer.lastSentMs = this.#time.nowMs;
      const { sequence, storedMs } = message;
      const place = `1.${sequence}.${consumer.delivered}.${Math.floor(storedMs)}000000.0`;
      const reply = `$JS.ACK.${consumer.stream}.${consumer.name}.${place}`;
      this.#deliver(consumer.server, consumer.inbox, { ...fromStored(message), reply });
    }
  }

  #beat(consumer: Consumer, intervalMs: number): void {
    this.#time.after(intervalMs, () => {
      if (this.#consumers.get(consumer.name) !== consumer) return;
      if (this.#time.nowMs > consumer.untilMs + 60_000) {
        this.#consumers.delete(consumer.name);
        return;
      }
      const isOver = this.#time.nowMs > consumer.untilMs && consumer.wanted > 0;
      const status = isOver ? statusOf(408, 'Request Timeout') : statusOf(100, 'Idle Heartbeat');
      if (isOver) status.set('Nats-Pending-Messages', String(consumer.wanted));
      else status.set('Nats-Last-Consumer', String(consumer.delivered));
      if (isOver) consumer.wanted = 0;
      const isIdle = this.#time.nowMs - consumer.lastSentMs >= intervalMs;
      const message = { subject: consumer.inbox, payload: Buffer.alloc(0), headers: status, reply: '' };
      // Only who waits for messages hears that there are none.
      if (isOver || (isIdle && consumer.wanted > 0)) this.#deliver(consumer.server, consumer.inbox, message);
      this.#beat(consumer, intervalMs);
    });
  }
}

function statusOf(code: number, description: string): MsgHdrs {
  return headers(code, description);
}
