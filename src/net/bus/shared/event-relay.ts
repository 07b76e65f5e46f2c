// Publishes the cluster's bucket events again on a shared NATS system.
//
// The event publisher hands each stored event to one of the nodes that are connected to that system, and to
// another if the first does not confirm it (relay-choice.ts). Those nodes also form a queue group on the
// subjects of the events. It relays the events of a publisher that has found no relay, or is of an earlier
// release, and loses the share of a member that is silent.
//
// Invariants:
//   E1. The relay holds no events. One that cannot be sent at once is dropped and counted.
//   E2. A relayed event is never relayed again: only the original has a reply subject, for JetStream's
//       acknowledgement.
//   E3. The relay answers the publisher only after the shared system has answered the relay.

import { nuid, type Msg } from '@nats-io/transport-node';
import type { CounterMetric, Metrics } from '../../../base/platform/metrics.ts';
import { fields, text, type TypeOf } from '../../../contracts/stored-fields.ts';
import type { BusConnection } from '../connection.ts';
import { NOTE_HEADER } from '../jetstream/stream-client.ts';
import { json, PeerEndpoint, plainText, type Subscription } from '../peer-endpoint.ts';
import { singleHeader } from '../rpc/envelope.ts';

const EVENTS = 's3.events.>';
const QUEUE_GROUP = 'predastore-event-relay';
/** With it, a stream on the shared system drops duplicates. */
const MESSAGE_ID = 'Nats-Msg-Id';
const TIMEOUT_MS = 2_000;
const eventFields = fields({ subject: text, messageId: text, document: text }, {});

export type RelayedEvent = TypeOf<typeof eventFields>;

/** The note on an event that its publisher hands to a relay. The queue group skips such an event. */
export const HANDED_OVER = 'handed-over';

/**
 * Every relay replies with its name, and the publisher takes the first reply. The search uses no queue group,
 * because all of its requests could then reach silent members.
 */
export const FIND_RELAY = new PeerEndpoint({
  subject: 's3.relay.find',
  request: plainText,
  reply: plainText,
  timeoutMs: TIMEOUT_MS,
});

export const RELAY_EVENT = new PeerEndpoint({
  subject: 's3.relay.event',
  request: json(eventFields),
  reply: plainText,
  timeoutMs: TIMEOUT_MS,
});

export class EventRelay {
  readonly #name = nuid.next();
  readonly #own: BusConnection;
  readonly #shared: BusConnection;
  readonly #events: CounterMetric;
  readonly #stopListening: readonly (() => void)[];
  #subscriptions: readonly Subscription[] | undefined;

  constructor(own: BusConnection, shared: BusConnection, metrics: Metrics) {
    this.#own = own;
    this.#shared = shared;
    this.#events = metrics.counter(
      'predastore_shared_nats_events_total',
      'Bucket events that this node relayed to the shared NATS system, or dropped',
      ['outcome'],
    );
    for (const outcome of ['relayed', 'dropped']) this.#events.add(0, { outcome });
    this.#stopListening = [shared.onLost(() => this.#leave()), shared.onReconnect(() => this.#join())];
    if (shared.connected) this.#join();
  }

  stop(): void {
    for (const stop of this.#stopListening) stop();
    this.#leave();
  }

  get #canSend(): boolean {
    return this.#shared.connected && !this.#shared.isBacklogged;
  }

  #join(): void {
    this.#subscriptions ??= [
      this.#own.subscribe(EVENTS, { queue: QUEUE_GROUP, onMessage: (msg) => this.#onQueued(msg) }),
      RELAY_EVENT.at(this.#name).serve(this.#own, ({ subject, messageId, document }) =>
        this.#relay(subject, messageId, document) ? this.#confirm() : undefined,
      ),
      FIND_RELAY.serve(this.#own, () => (this.#canSend ? this.#confirm() : undefined)),
    ];
  }

  #leave(): void {
    for (const subscription of this.#subscriptions ?? []) subscription.unsubscribe();
    this.#subscriptions = undefined;
  }

  #onQueued({ subject, reply, headers, data }: Msg): void {
    if (reply === undefined || reply === '' || headers?.get(NOTE_HEADER) === HANDED_OVER) return;
    this.#relay(subject, headers?.get(MESSAGE_ID) ?? '', data);
  }

  /** Returns false if the event was dropped. */
  #relay(subject: string, id: string, payload: Uint8Array | string): boolean {
    const canSend = this.#canSend;
    this.#events.add(1, { outcome: canSend ? 'relayed' : 'dropped' });
    if (canSend)
      this.#shared.publish(subject, payload, id === '' ? {} : { headers: singleHeader(MESSAGE_ID, id) });
    return canSend;
  }

  /** Resolves with this relay's name, or with undefined if the connection is lost first. */
  #confirm(): Promise<string | undefined> {
    return this.#shared.nats.flush().then(
      () => this.#name,
      () => undefined,
    );
  }
}
