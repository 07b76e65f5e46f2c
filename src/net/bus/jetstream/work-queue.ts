// Consumes a JetStream work-queue stream, one message at a time, through a durable consumer with its own
// subject filter. The server keeps each message until it is acknowledged. The caller sets the retry policy.
//
// Invariants:
//   1. A message that is neither acknowledged nor postponed is redelivered after REDELIVERY_MS, so a crash
//      loses no work.
//   2. `next` notices a lost pull after at most HEARTBEAT_MS plus REPLY_SLACK_MS, however long its limit is.
//
// The servers write the start and the end of every pull to the consumer's Raft log, with an fsync each.
// Heartbeats are not written, so a long pull with heartbeats lets the disks of an idle cluster rest.

import { AckPolicy, DeliverPolicy } from '@nats-io/jetstream';
import { createInbox, type Msg, type Subscription } from '@nats-io/transport-node';
import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import type { TimeoutClock, Timer } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';
import type { StreamAdmin } from './stream-admin.ts';

const NANOS_PER_MS = 1_000_000;
/** A message without an acknowledgement or a progress report for this long is redelivered. */
const REDELIVERY_MS = 30_000;
/** The limit on messages that are in progress or postponed. */
const PENDING_MAX = 10_000;
/** How long a request waits beyond the timeout that was given to the server. */
const REPLY_SLACK_MS = 2_000;
const HEARTBEAT_MS = 20_000;
const HEARTBEAT_STATUS = 100;
const NO_RESPONDERS_STATUS = 503;

export interface WorkQueueOptions {
  readonly connection: BusConnection;
  readonly admin: StreamAdmin;
  readonly clock: TimeoutClock;
  readonly stream: string;
  /** Only messages of this subject; no other consumer may have it. */
  readonly subject: string;
  /** Name of the durable consumer. */
  readonly name: string;
}

/** One message, to be finished or postponed. */
export interface WorkItem {
  readonly payload: Uint8Array;
  /** How often it was delivered before. */
  readonly redeliveries: number;
  /** Acknowledges the message, which removes it permanently. */
  done(): void;
  /** Gives it back, to be delivered again after `delayMs`. */
  later(delayMs: number): void;
  /** Reports that the work is still in progress. Call it at least every 20 s. */
  alive(): void;
}

export class WorkQueue {
  readonly #options: WorkQueueOptions;
  #ready = false;

  constructor(options: WorkQueueOptions) {
    this.#options = options;
  }

  /**
   * The next message, or `undefined` when none came within `limitMs`. Throws the errors of the server or the
   * connection.
   */
  async next(limitMs: number): Promise<WorkItem | undefined> {
    const { connection, name } = this.#options;
    if (!this.#ready) await this.#prepare();
    try {
      return itemOf(await this.#pull(limitMs), connection);
    } catch (error) {
      // The consumer may be gone, so the next call creates it again. That is harmless if it still exists.
      this.#ready = false;
      throw wrapError('metadata-unavailable', `consumer ${name}`, error);
    }
  }

  /** Resolves with the first reply that is not a heartbeat. */
  #pull(limitMs: number): Promise<Msg> {
    const { connection, clock, stream, name } = this.#options;
    // The server refuses a heartbeat interval of more than half the limit.
    const hasHeartbeats = limitMs >= 2 * HEARTBEAT_MS;
    const silenceMsMax = (hasHeartbeats ? HEARTBEAT_MS : limitMs) + REPLY_SLACK_MS;
    const request = JSON.stringify({
      batch: 1,
      expires: limitMs * NANOS_PER_MS,
      ...(hasHeartbeats && { idle_heartbeat: HEARTBEAT_MS * NANOS_PER_MS }),
    });
    // Deliveries come under the subject of the message, so each pull needs an inbox of its own.
    const reply = createInbox(connection.inboxPrefix);
    let subscription: Subscription | undefined;
    let watchdog: Timer | undefined;
    return new Promise<Msg>((resolve, reject) => {
      const fail = (reason: string): void => reject(new PredastoreError('metadata-unavailable', reason));
      const watch = (): void => {
        watchdog?.cancel();
        watchdog = clock.after(silenceMsMax, () => fail('the server does not answer'));
      };
      const onMessage = (message: Msg): void => {
        const status = message.headers?.code;
        if (status === HEARTBEAT_STATUS) watch();
        else if (status === NO_RESPONDERS_STATUS) fail('no server has the consumer');
        else resolve(message);
      };
      subscription = connection.subscribe(reply, { onMessage, onError: reject });
      watch();
      connection.nats.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${name}`, request, { reply });
    }).finally(() => {
      watchdog?.cancel();
      subscription?.unsubscribe();
    });
  }

  async #prepare(): Promise<void> {
    const { admin, stream, subject, name } = this.#options;
    try {
      await admin.manager.consumers.add(stream, {
        durable_name: name,
        filter_subject: subject,
        ack_policy: AckPolicy.Explicit,
        ack_wait: REDELIVERY_MS * NANOS_PER_MS,
        deliver_policy: DeliverPolicy.All,
        max_ack_pending: PENDING_MAX,
      });
    } catch (error) {
      throw wrapError('metadata-unavailable', `cannot create consumer ${name}`, error);
    }
    this.#ready = true;
  }
}

/** A status without a reply subject (nothing came in time, the server is shutting down) is no message. */
function itemOf(message: Msg, connection: BusConnection): WorkItem | undefined {
  const { reply } = message;
  if (reply === undefined || reply === '') return undefined;
  const say = (word: string): void => connection.publish(reply, word);
  return {
    payload: message.data,
    redeliveries: Math.max(0, deliveriesOf(reply) - 1),
    done: () => say('+ACK'),
    later: (delayMs) => say(`-NAK {"delay": ${Math.max(0, Math.round(delayMs)) * NANOS_PER_MS}}`),
    alive: () => say('+WPI'),
  };
}

/**
 * The delivery count in `$JS.ACK.<stream>.<consumer>.<count>…`, with or without domain and account before the
 * stream.
 */
function deliveriesOf(reply: string): number {
  const tokens = reply.split('.');
  return Number(tokens[(tokens.length === 9 ? 0 : 2) + 4]) || 1;
}
