// Publishes the cluster's bucket events again on a shared NATS system.
//
// The nodes that are connected to that system form a queue group on the cluster's own, so one of them relays
// each event, whichever node has published it.
//
// Invariants:
//   E1. The relay holds no events. One that cannot be sent at once is dropped and counted.
//   E2. A relayed event is never relayed again: only the original has a reply subject, for JetStream's
//       acknowledgement.

import type { Msg, Subscription } from '@nats-io/transport-node';
import type { CounterMetric, Metrics } from '../../../base/platform/metrics.ts';
import type { BusConnection } from '../connection.ts';
import { singleHeader } from '../rpc/envelope.ts';

const EVENTS = 's3.events.>';
const QUEUE_GROUP = 'predastore-event-relay';
/** With it, a stream on the shared system drops duplicates. */
const MESSAGE_ID = 'Nats-Msg-Id';

export class EventRelay {
  readonly #own: BusConnection;
  readonly #shared: BusConnection;
  readonly #events: CounterMetric;
  readonly #stopListening: readonly (() => void)[];
  #subscription: Subscription | undefined;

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

  #join(): void {
    this.#subscription ??= this.#own.subscribe(EVENTS, {
      queue: QUEUE_GROUP,
      onMessage: (msg) => this.#relay(msg),
    });
  }

  #leave(): void {
    this.#subscription?.unsubscribe();
    this.#subscription = undefined;
  }

  #relay({ subject, reply, headers, data }: Msg): void {
    if (reply === undefined || reply === '') return;
    const canSend = this.#shared.connected && !this.#shared.isBacklogged;
    this.#events.add(1, { outcome: canSend ? 'relayed' : 'dropped' });
    if (!canSend) return;
    const id = headers?.get(MESSAGE_ID) ?? '';
    this.#shared.publish(subject, data, id === '' ? {} : { headers: singleHeader(MESSAGE_ID, id) });
  }
}
