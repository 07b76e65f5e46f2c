// Appends events to the JetStream stream S3_EVENTS, which retains them for a week.
//
// JetStream deduplicates by message id within the duplicate window. A full stream discards its oldest events,
// so a consumer that falls too far behind loses events but never blocks writes.
//
// Logins cannot read the stream. Each event is published again for them, and that copy is not stored.
// The copies have a connection of their own, because NATS delays the publisher for a slow subscriber.

import type { Bus, BusConnection } from '../../net/bus/connection.ts';
import { StreamAdmin, type LateStreamSettings } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { HANDED_OVER, type RelayedEvent } from '../../net/bus/shared/event-relay.ts';
import type { RelayChoice } from '../../net/bus/shared/relay-choice.ts';
import { StreamQueue } from '../../net/bus/stream-queue.ts';
import type { ObjectEvent } from '../../contracts/messages.ts';
import { EVENTS_AGE_MAX_MS, EVENTS_BYTES_MAX, METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { withoutAddress } from './event-document.ts';

/** @internal */
export const EVENT_STREAM = 'S3_EVENTS';
const SUBJECTS = 's3.events.>';
/** Longer than a failover of the lease can take. */
const EVENT_DUPLICATE_WINDOW_MS = 120_000;
const CONSUMERS_MAX = 1_000;
const EVENT_BYTES_MAX = 16 * 1024;
/** After this many relays have failed to confirm an event, it is left to their queue group. */
const HANDOVERS_MAX = 2;

const SETTINGS: LateStreamSettings = {
  name: EVENT_STREAM,
  subjects: [SUBJECTS],
  replicasLike: METADATA_STREAM,
  purpose: 'log',
  history: 0,
  messageBytesMax: EVENT_BYTES_MAX,
  duplicateWindowMs: EVENT_DUPLICATE_WINDOW_MS,
  consumersMax: CONSUMERS_MAX,
  bytesMax: EVENTS_BYTES_MAX,
  ageMaxMs: EVENTS_AGE_MAX_MS,
  whenFull: 'forget',
};

export interface OutgoingEvent {
  readonly subject: string;
  readonly accountSubject: string;
  readonly messageId: string;
  readonly document: ObjectEvent;
}

/** Where events go besides the stream. */
interface EventCopies {
  readonly loginBus?: Bus | undefined;
  readonly relays?: RelayChoice;
}

export class EventLog {
  readonly #connection: BusConnection;
  readonly #client: StreamClient;
  readonly #queue: StreamQueue;
  readonly #loginBus: Bus | undefined;
  readonly #relays: RelayChoice | undefined;
  #toLogins: Promise<Bus> | undefined;
  #opened = false;

  constructor(connection: BusConnection, { loginBus, relays }: EventCopies = {}) {
    this.#relays = relays;
    this.#loginBus = loginBus;
    this.#connection = connection;
    this.#client = new StreamClient(connection, EVENT_STREAM);
    this.#queue = new StreamQueue(connection);
  }

  /** Resolves when a quorum has stored the event, and rejects if that is not known. */
  async publish({ subject, accountSubject, messageId, document }: OutgoingEvent): Promise<void> {
    await this.#open();
    const toLogins = await this.#loginConnection();
    const event = { subject, messageId, document: JSON.stringify(document) };
    let relay = await this.#relays?.current();
    await this.#append(event, relay !== undefined);
    if (toLogins?.isBacklogged === false)
      toLogins.publish(accountSubject, Buffer.from(JSON.stringify(withoutAddress(document))));
    for (let attempt = 1; relay !== undefined; attempt += 1) {
      if ((await this.#relays?.handOver(relay, event)) === true) return;
      relay = attempt < HANDOVERS_MAX ? await this.#relays?.current() : undefined;
      // The stream drops the duplicate, and the queue group of the relays receives it.
      if (relay === undefined) await this.#append(event, false);
    }
  }

  async #append({ subject, messageId, document }: RelayedEvent, isHandedOver: boolean): Promise<void> {
    const message = { subject, messageId, payload: Buffer.from(document) };
    const outcome = await this.#queue.run(() =>
      this.#client.append(
        isHandedOver ? { note: HANDED_OVER, ...message } : message,
        METADATA_REQUEST_TIMEOUT_MS,
      ),
    );
    if (outcome.kind === 'stored') return;
    const reason = outcome.kind === 'unanswered' ? outcome.reason : outcome.kind;
    throw new PredastoreError('metadata-unavailable', `an event was not stored: ${reason}`);
  }

  async #loginConnection(): Promise<BusConnection | undefined> {
    this.#toLogins ??= this.#loginBus?.openPaced('tenant events').catch((error: unknown) => {
      this.#toLogins = undefined;
      throw error;
    });
    return (await this.#toLogins)?.control;
  }

  async #open(): Promise<void> {
    if (this.#opened) return;
    const admin = await StreamAdmin.open(this.#connection);
    await admin.ensureLike(SETTINGS);
    this.#opened = true;
  }
}
