// Stores the undelivered events of all webhooks in the JetStream stream S3_WEBHOOKS.
//
// A message has the subject `s3.webhooks.<webhook id>.<account>`, which NATS client keys can neither publish
// nor subscribe to. Its payload is the body of the HTTP request, its message id is the `webhook-id`, and its
// note is the ordering key. The dispatcher deletes a message when it is delivered or dropped.
//
// The stream never discards a message by itself. The dispatcher keeps it about half empty, so an append is
// refused only while no dispatcher runs or the NATS servers are full. The event publisher then waits.
//
// Three designs were rejected. A position in the metadata stream for each webhook would make truncation wait
// for a dead endpoint. A JetStream consumer for each webhook orders either everything or nothing, and its
// limit of unacknowledged messages lets a few rejected events stop all others. JetStream's own limits drop
// messages without saying whose they were. The price of this design is that an event costs two replicated
// writes, a read and up to two barriers.

import { createHash } from 'node:crypto';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamAdmin, type LateStreamSettings } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamClient, type LastMessage, type LastOutcome } from '../../net/bus/jetstream/stream-client.ts';
import { countBySubject, deleteMessage } from '../../net/bus/jetstream/stream-messages.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS as TIMEOUT_MS } from '../../base/core/limits.ts';
import { StreamQueue } from '../../net/bus/stream-queue.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import type { WebhookTable } from './webhook-records.ts';

export const BACKLOG_STREAM = 'S3_WEBHOOKS';
const SUBJECT_ROOT = 's3.webhooks';
export const BACKLOG_SUBJECTS = `${SUBJECT_ROOT}.>`;
/** JetStream reserves this on disk. Where it cannot, the stream is created with a sixteenth. */
const STREAM_BYTES_MAX = 256 * 1024 * 1024;
const EVENT_BYTES_MAX = 16 * 1024;
/** Longer than a failover of the event publisher, whose successor repeats its last appends. */
const DUPLICATE_WINDOW_MS = 120_000;
const CONSUMERS_MAX = 100;
/** What the stream stores besides the payload: subject, headers and framing. */
const MESSAGE_OVERHEAD_BYTES = 200;
const ORDERING_KEY_CHARACTERS = 16;

const SETTINGS: LateStreamSettings = {
  name: BACKLOG_STREAM,
  subjects: [BACKLOG_SUBJECTS],
  replicasLike: METADATA_STREAM,
  purpose: 'log',
  history: 0,
  messageBytesMax: EVENT_BYTES_MAX,
  duplicateWindowMs: DUPLICATE_WINDOW_MS,
  consumersMax: CONSUMERS_MAX,
  bytesMax: STREAM_BYTES_MAX,
  whenFull: 'refuse',
};

export interface WebhookEvent {
  readonly webhook: string;
  /** The owner of the bucket. */
  readonly account: string;
  /** The same from every publisher and in every attempt. */
  readonly id: string;
  /** The sequence of its commit in the metadata stream. */
  readonly sequence: number;
  /** Equal for the events of one key. */
  readonly orderedBy: string;
  readonly document: object;
}

export type Appended = 'stored' | 'no-webhook';

/** Selects events by webhook and account. An omitted part selects all. */
export interface BacklogFilter {
  readonly webhookId?: string;
  readonly account?: string | undefined;
}

export interface BacklogCount {
  readonly webhookId: string;
  readonly account: string;
  readonly events: number;
}

/** What the dispatcher keeps in memory for one event. */
export interface QueuedEvent {
  readonly sequence: number;
  readonly storedMs: number;
  readonly bytes: number;
  /** Equal for the events of one object key. */
  readonly orderingKey: string;
}

export interface BacklogStreamParts {
  readonly connection: BusConnection;
  readonly table: Pick<WebhookTable, 'get' | 'catchUp'>;
}

export class BacklogStream {
  readonly #parts: BacklogStreamParts;
  readonly #client: StreamClient;
  readonly #queue: StreamQueue;
  #opening: Promise<unknown> | undefined;
  /** The sequence of the metadata stream that the view had reached at the last barrier. */
  #viewedTo = 0;

  constructor(parts: BacklogStreamParts) {
    this.#parts = parts;
    this.#client = new StreamClient(parts.connection, BACKLOG_STREAM);
    this.#queue = new StreamQueue(parts.connection);
  }

  /** Creates the stream unless it exists. */
  async ensure(): Promise<void> {
    await (await this.#admin()).ensureLike(SETTINGS);
  }

  /** Resolves when a quorum has stored the event, or with `no-webhook` if the webhook does not exist. */
  async append({ webhook, account, id, sequence, orderedBy, document }: WebhookEvent): Promise<Appended> {
    const { table } = this.#parts;
    // The publisher reads the metadata stream itself, so it can be ahead of the view.
    if (sequence > this.#viewedTo || table.get(webhook) === undefined) this.#viewedTo = await table.catchUp();
    const record = table.get(webhook);
    if (record === undefined) return 'no-webhook';
    const message = {
      subject: subjectOf({ webhookId: record.id, account }),
      payload: Buffer.from(JSON.stringify(document)),
      messageId: id,
      note: createHash('sha256').update(orderedBy).digest('base64url').slice(0, ORDERING_KEY_CHARACTERS),
    };
    try {
      await (this.#opening ??= this.ensure());
      const outcome = await this.#queue.run(() => this.#client.append(message, TIMEOUT_MS));
      if (outcome.kind !== 'stored') throw unavailable('reason' in outcome ? outcome.reason : outcome.kind);
      return 'stored';
    } catch (error) {
      // The stream may have been deleted.
      this.#opening = undefined;
      throw error;
    }
  }

  /** The first event that matches, at or after `sequence`. */
  async first(filter: BacklogFilter, sequence = 1): Promise<LastMessage | undefined> {
    return messageIn(await this.#queue.run(() => this.#client.next(subjectOf(filter), sequence, TIMEOUT_MS)));
  }

  async last(filter: BacklogFilter): Promise<LastMessage | undefined> {
    return messageIn(await this.#client.last(subjectOf(filter), TIMEOUT_MS));
  }

  /** The number of events of each webhook and account that has any. */
  async counts(filter: BacklogFilter): Promise<readonly BacklogCount[]> {
    const counts = await countBySubject(await this.#admin(), BACKLOG_STREAM, subjectOf(filter));
    return Object.entries(counts).map(([subject, events]) => ({ ...backlogAddressOf(subject), events }));
  }

  async remove(sequence: number): Promise<void> {
    await this.#queue.run(async () => deleteMessage(await this.#admin(), BACKLOG_STREAM, sequence));
  }

  /** Removes the events that match, up to and including `sequence`. */
  async removeThrough(filter: BacklogFilter, sequence: number): Promise<void> {
    await (await this.#admin()).forget(BACKLOG_STREAM, subjectOf(filter), sequence);
  }

  #admin(): Promise<StreamAdmin> {
    return StreamAdmin.open(this.#parts.connection);
  }
}

export function backlogAddressOf(subject: string): { readonly webhookId: string; readonly account: string } {
  const [, , webhookId = '', account = ''] = subject.split('.');
  return { webhookId, account };
}

export function queuedEventOf({ sequence, storedMs = 0, payload, note = '' }: TailMessage): QueuedEvent {
  // A substring would keep all headers of the message in memory.
  const orderingKey = Buffer.from(note).toString();
  return { sequence, storedMs, bytes: payload.length + MESSAGE_OVERHEAD_BYTES, orderingKey };
}

function subjectOf({ webhookId = '*', account = '*' }: BacklogFilter): string {
  return `${SUBJECT_ROOT}.${webhookId}.${account}`;
}

function messageIn(outcome: LastOutcome): LastMessage | undefined {
  if (outcome.kind === 'unanswered') throw unavailable(outcome.reason);
  return outcome.kind === 'message' ? outcome.message : undefined;
}

function unavailable(reason: string): PredastoreError {
  return new PredastoreError(
    'metadata-unavailable',
    `the stream ${BACKLOG_STREAM} is unavailable: ${reason}`,
  );
}
