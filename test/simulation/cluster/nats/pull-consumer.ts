// A pull consumer on the server that runs it.
//
// An ephemeral one lives in the memory of any replica, and delivers what that replica has applied. A durable
// one runs on the stream's leader, and commits its deliveries and acknowledgements to the stream's log. The
// real server gives it a Raft group of its own.

import type { Timer } from '../../../../src/base/platform/clock.ts';
import type { Broker } from './broker.ts';
import {
  NANOS_PER_MS,
  notImplemented,
  queryOf,
  requireKnown,
  statusMessage,
  type Message,
} from './message.ts';
import { startOf, type ConsumerConfig, type Durable, type Stored } from './stream-copy.ts';
import type { StreamReplica } from './stream-replica.ts';

const DEFAULTS = { ackWaitNs: 30e9, pendingMax: 1_000, inactiveNs: 5e9 };

interface PullRequest {
  readonly batch: number;
  readonly max_bytes: number;
  readonly expires: number;
  readonly idle_heartbeat: number;
}

interface Pull {
  readonly inbox: string;
  readonly expiresMs: number;
  readonly heartbeatMs: number;
  messages: number;
  bytes: number;
  nextHeartbeatMs: number;
}

export class PullConsumer {
  readonly name: string;
  readonly config: ConsumerConfig;
  readonly #replica: StreamReplica;
  readonly #broker: Broker;
  readonly #subscriptions: (() => void)[];
  /** The position of an ephemeral consumer. */
  readonly #volatile: Durable;
  #pulls: Pull[] = [];
  #isCommitting = false;
  #activeMs: number;
  #wake: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(replica: StreamReplica, name: string, config: ConsumerConfig) {
    this.name = name;
    this.config = config;
    this.#replica = replica;
    this.#broker = replica.server.brokers.$G;
    this.#activeMs = replica.server.nowMs;
    this.#volatile = { config, next: startOf(config), deliveries: 0, pending: {} };
    this.#subscriptions = [
      this.#broker.subscribe(`$JS.API.CONSUMER.MSG.NEXT.${replica.name}.${name}`, (pull) => this.#take(pull)),
      this.#broker.subscribe(`$JS.ACK.${replica.name}.${name}.>`, (answer) => this.#acknowledge(answer)),
    ];
  }

  get isDurable(): boolean {
    return this.config.durable_name !== undefined;
  }

  /** Whether the server deletes it because no client pulls. */
  get isAbandoned(): boolean {
    const limitMs = (this.config.inactive_threshold ?? DEFAULTS.inactiveNs) / NANOS_PER_MS;
    return (
      !this.isDurable && this.#pulls.length === 0 && this.#replica.server.nowMs - this.#activeMs > limitMs
    );
  }

  /** Ends the waiting pulls with the status 409 and `reason`. */
  close(reason: string): void {
    for (const pull of [...this.#pulls]) this.#end(pull, `409 ${reason}`);
    for (const end of this.#subscriptions) end();
    this.#wake?.timer.cancel();
  }

  /** Serves the waiting pulls as far as there are messages. */
  deliver(): void {
    for (let pull = this.#pulls[0]; pull !== undefined && !this.#isCommitting; pull = this.#pulls[0]) {
      const message = this.#nextMessage();
      if (message === undefined) break;
      if (this.#broker.hasInterest(pull.inbox)) this.#serve(pull, message);
      else this.#end(pull, undefined);
    }
    this.#scheduleWake();
  }

  get #position(): Durable {
    return (this.isDurable ? this.#replica.copy.durables.get(this.name) : undefined) ?? this.#volatile;
  }

  /** When a message that is delivered now is delivered again, unless it is acknowledged. */
  get #redeliveryMs(): number {
    return this.#replica.server.process.nowMs() + (this.config.ack_wait ?? DEFAULTS.ackWaitNs) / NANOS_PER_MS;
  }

  #take(message: Message): void {
    const request = queryOf<PullRequest>(message);
    requireKnown('a pull', request, ['batch', 'max_bytes', 'expires', 'idle_heartbeat']);
    const { nowMs } = this.#replica.server;
    const inMs = (nanos: number | undefined): number => (nanos || Infinity) / NANOS_PER_MS;
    const heartbeatMs = inMs(request.idle_heartbeat);
    this.#pulls.push({
      ...{ inbox: message.reply, messages: request.batch ?? 1, bytes: request.max_bytes || Infinity },
      ...{ expiresMs: nowMs + inMs(request.expires), heartbeatMs, nextHeartbeatMs: nowMs + heartbeatMs },
    });
    this.deliver();
  }

  #nextMessage(): Stored | undefined {
    const { copy, server } = this.#replica;
    if (server.delaysConsumers && !this.isDurable) return undefined;
    const { next, pending } = this.#position;
    const waiting = Object.entries(pending);
    const due = waiting.find(([, { dueMs }]) => dueMs <= server.process.nowMs());
    if (due !== undefined) return copy.messages.get(Number(due[0]));
    if (waiting.length >= (this.config.max_ack_pending ?? DEFAULTS.pendingMax)) return undefined;
    return copy.next(this.config.filter_subject ?? '>', next);
  }

  #serve(pull: Pull, stored: Stored): void {
    const { subject, headers, payload, sequence, storedMs } = stored;
    const { name, copy, raft, server } = this.#replica;
    const position = this.#position;
    const count = (position.pending[sequence]?.count ?? 0) + 1;
    const numbers = [
      count,
      sequence,
      position.deliveries + 1,
      `${storedMs}000000`,
      copy.lastSequence - sequence,
    ];
    const reply = `$JS.ACK.${name}.${this.name}.${numbers.join('.')}`;
    const bytes = subject.length + reply.length + headers.length + payload.length;
    if (bytes > pull.bytes) return this.#end(pull, '409 Message Size Exceeds MaxBytes');
    pull.messages -= 1;
    pull.bytes -= bytes;
    pull.nextHeartbeatMs = server.nowMs + pull.heartbeatMs;
    const send = (): void => {
      this.#isCommitting = false;
      this.#broker.publish({ subject, reply, headers, payload }, pull.inbox);
      if (pull.messages === 0) this.#end(pull, pull.bytes < Infinity ? '409 Batch Completed' : undefined);
    };
    if (this.isDurable) {
      this.#isCommitting = true;
      return raft.propose([{ kind: 'deliver', name: this.name, sequence, dueMs: this.#redeliveryMs }], send);
    }
    position.next = sequence + 1;
    position.deliveries += 1;
    send();
  }

  #acknowledge({ subject, payload, reply }: Message): void {
    if (!this.isDurable || reply !== '') notImplemented('this kind of acknowledgement');
    const { raft, server } = this.#replica;
    const about = { name: this.name, sequence: Number(subject.split('.')[5]) };
    if (payload === '+ACK') return raft.propose([{ kind: 'acknowledge', ...about }]);
    if (payload === '+WPI') return raft.propose([{ kind: 'postpone', ...about, dueMs: this.#redeliveryMs }]);
    if (!payload.startsWith('-NAK ')) notImplemented(`the acknowledgement ${payload}`);
    const { delay } = JSON.parse(payload.slice('-NAK '.length)) as { readonly delay: number };
    raft.propose([{ kind: 'postpone', ...about, dueMs: server.process.nowMs() + delay / NANOS_PER_MS }]);
  }

  #end(pull: Pull, status: string | undefined): void {
    this.#pulls = this.#pulls.filter((other) => other !== pull);
    this.#activeMs = this.#replica.server.nowMs;
    const left = {
      'Nats-Pending-Messages': pull.messages,
      'Nats-Pending-Bytes': pull.bytes < Infinity ? pull.bytes : 0,
    };
    if (status !== undefined) this.#broker.publish(statusMessage(pull.inbox, status, left));
  }

  /** A timer that is too early stays, so a delivery costs no event. */
  #scheduleWake(): void {
    if (this.#pulls.length === 0) return;
    const { nowMs, process } = this.#replica.server;
    const redeliveries = this.#isCommitting ? [] : Object.values(this.#position.pending);
    const atMs = Math.min(
      ...this.#pulls.map(({ expiresMs, nextHeartbeatMs }) => Math.min(expiresMs, nextHeartbeatMs)),
      ...redeliveries.map(({ dueMs }) => nowMs + Math.max(1, dueMs - process.nowMs())),
    );
    if (atMs >= (this.#wake?.atMs ?? Infinity)) return;
    this.#wake?.timer.cancel();
    this.#wake = { atMs, timer: process.after(atMs - nowMs, () => this.#onWake(atMs)) };
  }

  #onWake(plannedMs: number): void {
    this.#wake = undefined;
    const nowMs = Math.max(plannedMs, this.#replica.server.nowMs);
    const { deliveries, next } = this.#position;
    for (const pull of [...this.#pulls]) {
      if (nowMs >= pull.expiresMs) this.#end(pull, '408 Request Timeout');
      else if (nowMs >= pull.nextHeartbeatMs) {
        pull.nextHeartbeatMs = nowMs + pull.heartbeatMs;
        const last = { 'Nats-Last-Consumer': deliveries, 'Nats-Last-Stream': next - 1 };
        if (!this.#broker.publish(statusMessage(pull.inbox, '100 Idle Heartbeat', last)))
          this.#end(pull, undefined);
      }
    }
    this.deliver();
  }
}
