// Publishes bucket events by following the metadata stream. An event goes to the event stream, or to the
// backlog of a webhook (src/features/webhooks/). The publisher never waits for the endpoint of a webhook.
//
// Request handlers do not publish events. The stream has the commits of all nodes in order, so an event is
// not lost when a node crashes right after its commit.
//
// Invariants:
//   1. Delivery is at least once. The checkpoint moves past a commit only after a quorum has stored its
//      events, or has stored that they are lost (webhooks/lost-events.ts).
//   2. The events of one key are published in stream order, and each batch finishes before the next starts.
//   3. The cluster has one publisher (leader-lease.ts). After a failover, the next resumes at the
//      checkpoint.
//   4. While no bucket has notifications, the publisher does not read the stream. It polls the bucket
//      records every few seconds, and only while there are commits behind its checkpoint.
//   5. A commit has the events that its bucket's configuration asked for at that point of the stream.
//
// Truncation waits for the publisher only up to a limit (metadata/space/stream-truncation.ts). One loss is
// not counted: while the stream has a limit for each subject, it keeps only the last overwrites of a key
// (metadata/space/stream-completeness.ts).

import { createHash } from 'node:crypto';
import { decodeCaller } from '../../contracts/event-caller.ts';
import type { ChangeDelays } from '../../metadata/leases/change-delays.ts';
import { decodeNote } from '../../metadata/records/event-note.ts';
import { decodeBucket, decodeObject } from '../../metadata/records/record-codec.ts';
import {
  METADATA_STREAM,
  METADATA_SUBJECTS,
  parseSubject,
  type RecordName,
} from '../../metadata/subjects.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { BucketTable } from '../../metadata/tables/bucket-table.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { StreamAdmin, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamTail, type TailBatch, type TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf } from '../../base/core/errors.ts';
import { groupBy } from '../../base/core/maps.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { AT_ONCE, supervise, Task, warnOfFailure } from '../../base/platform/task.ts';
import { notifiedAt, truncatedTo, wasNotifiedAfter } from './earlier-buckets.ts';
import {
  accountEventSubject,
  eventDocument,
  eventNameOf,
  eventSubject,
  type ObjectChange,
} from './event-document.ts';
import type { EventLog, OutgoingEvent } from './event-log.ts';
import { deliveriesOf, NotifiedBuckets } from './event-targets.ts';
import type { History } from '../../metadata/records/kinds.ts';
import { sequencerOf } from './sequencer.ts';
import { LEASE_RENEW_MS, type EventPosition, type LeaderLease } from '../../cluster/election/leader-lease.ts';
import type { Appended, WebhookEvent } from '../webhooks/backlog-stream.ts';
import type { LostEvents } from '../webhooks/lost-events.ts';

const AFTER_FAILURE_MS = 1_000;
/** The maximum number of events being published at once. At most one of them is for each key. */
const IN_FLIGHT_MAX = 64;

export interface WebhookSink {
  /** Resolves when a quorum has stored the event, and rejects when that is not known. */
  append(event: WebhookEvent): Promise<Appended>;
}

export interface EventPublisherParts extends Runtime {
  readonly connection: BusConnection;
  readonly admin: () => Promise<StreamAdmin>;
  readonly buckets: Pick<BucketTable, 'list'>;
  /** An event reveals its change, so it waits for the read leases of other nodes as a reply does. */
  readonly disclosures: MetadataPlane['disclosures'];
  readonly delays: Pick<ChangeDelays, 'noted' | 'wait'>;
  /** The sequence of the last commit that this node has received. It sends nothing. */
  readonly localSequence: () => number;
  /** As of this node's view. */
  readonly history: () => History | undefined;
  readonly lease: LeaderLease;
  readonly events: EventLog;
  readonly webhooks: WebhookSink;
  readonly lost: Pick<LostEvents, 'add'>;
}

/** The events of one key are published in order. */
type OrderedEvent = (OutgoingEvent | WebhookEvent) & {
  readonly orderedBy: string;
  readonly change: ObjectChange;
};

export class EventPublisher {
  readonly #parts: EventPublisherParts;
  readonly #stopping = new AbortController();
  readonly #published: CounterMetric;
  readonly #missed: CounterMetric;
  #task: Task | undefined;
  #endsWithStream = false;

  constructor(parts: EventPublisherParts) {
    this.#parts = parts;
    this.#published = parts.metrics.counter(
      'predastore_events_published_total',
      'Bucket events published',
      [],
    );
    this.#missed = parts.metrics.counter(
      'predastore_events_missed_commits_total',
      'Commits that were truncated before their bucket events were published',
      [],
    );
    this.#missed.add(0);
  }

  start(): void {
    const { clock, logger, lease } = this.#parts;
    const { signal } = this.#stopping;
    this.#task = new Task({
      name: 'publishing events',
      clock,
      signal,
      intervalMs: AT_ONCE,
      retryMs: AFTER_FAILURE_MS,
      step: async (task) => {
        const position = await task.whenChosen(lease.take(signal, (known) => this.#isIdle(known)));
        if (position !== undefined) await this.#serve(position);
      },
      onFailure: warnOfFailure(logger, 'publishing events was interrupted'),
    }).start(logger);
  }

  /**
   * Instead of `start`, for a stream that takes no more commits: publishes the events that are left. Resolves
   * with false if `stop` ends that.
   */
  async publishRest(): Promise<boolean> {
    this.#endsWithStream = true;
    return (await this.#step(await this.#parts.lease.seize())) !== 'lease lost' && !this.#isStopping();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#task?.stop();
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Notifications are configured by a commit, so without a new commit there is nothing to find out. */
  #isIdle({ active, sequence }: EventPosition): boolean {
    return !active && this.#parts.localSequence() === sequence;
  }

  /** Returns when the lease is lost, or when there is nothing to do. */
  async #serve(taken: EventPosition): Promise<void> {
    const { clock, lease } = this.#parts;
    const { signal } = this.#stopping;
    let position = taken;
    while (!this.#isStopping()) {
      const next = await this.#step(position);
      if (this.#isStopping() || next === 'lease lost' || !(await lease.hold(next))) return;
      position = next;
      await clock.sleep(LEASE_RENEW_MS, signal);
      if (this.#isIdle(position)) return;
    }
  }

  /** Follows the stream while there is anything to publish, and otherwise only advances the position. */
  async #step(position: EventPosition): Promise<EventPosition | 'lease lost'> {
    const { admin, buckets, connection } = this.#parts;
    const state = await (await admin()).state(METADATA_STREAM);
    const sequence = state?.lastSequence ?? position.sequence;
    const records = (await buckets.list()).map(({ record }) => record);
    const stream = new StreamClient(connection, METADATA_STREAM);
    const isNeeded =
      position.active ||
      new NotifiedBuckets(records).size > 0 ||
      (await wasNotifiedAfter(stream, position.sequence));
    if (!isNeeded) return { active: false, sequence };
    if (this.#endsWithStream && position.sequence >= sequence) return position;
    const known = await notifiedAt(stream, position, records);
    const reached = await this.#follow(known, position.sequence, sequence);
    return reached === 'lease lost' ? reached : { active: false, sequence: reached };
  }

  /** Publishes from `from` at least up to `until`, and continues while any bucket has notifications. */
  async #follow(notified: NotifiedBuckets, from: number, until: number): Promise<number | 'lease lost'> {
    const count = (events: number): void => this.#published.add(events);
    const countMissed = (commits: number): void => this.#missed.add(commits);
    return new Following(this.#parts, notified, {
      from,
      until,
      endsThere: this.#endsWithStream,
      count,
      countMissed,
    }).run(this.#stopping.signal);
  }
}

interface Stretch {
  readonly from: number;
  readonly until: number;
  /** The run ends at `until` although buckets are still notified. */
  readonly endsThere: boolean;
  readonly count: (events: number) => void;
  readonly countMissed: (commits: number) => void;
}

/** One continuous run of reading the metadata stream. */
class Following {
  readonly #parts: EventPublisherParts;
  readonly #stretch: Stretch;
  /** As of `#position`. */
  #notified: NotifiedBuckets;
  #tail: StreamTail | undefined;
  #position: number;
  #lostLease = false;

  constructor(parts: EventPublisherParts, notified: NotifiedBuckets, stretch: Stretch) {
    this.#parts = parts;
    this.#notified = notified;
    this.#stretch = stretch;
    this.#position = stretch.from;
  }

  async run(signal: AbortSignal): Promise<number | 'lease lost'> {
    const { admin, connection, clock, random, logger, lease } = this.#parts;
    const start = { applied: this.#position, safe: this.#position };
    this.#tail = new StreamTail({
      connection,
      admin: await admin(),
      clock,
      random,
      logger,
      stream: METADATA_STREAM,
      filter: METADATA_SUBJECTS,
      name: 'events',
      preferLocalConsumer: true,
      start,
      follower: {
        accept: (state, position) => this.#resumeAt(state, position),
        apply: (batch) =>
          this.#apply(batch).catch((error: unknown) => {
            logger.warn('publishing events was interrupted', { reason: messageOf(error) });
            throw error;
          }),
      },
    });
    const stop = (): void => this.#stop();
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    const renewing = new AbortController();
    const onLost = (): void => {
      this.#lostLease = true;
      stop();
    };
    const position = (): EventPosition => ({ active: true, sequence: this.#position });
    const renewal = lease.renew('event publisher', position, { signal: renewing.signal, logger, onLost });
    try {
      await this.#tail.run();
    } finally {
      signal.removeEventListener('abort', stop);
      renewing.abort();
      await renewal;
    }
    if (this.#lostLease) return 'lease lost';
    await lease.hold(position());
    return this.#position;
  }

  /** Counts the commits that have left the stream unread, and continues after them. */
  async #resumeAt(state: StreamState | undefined, position: TailPosition): Promise<TailPosition | undefined> {
    if (this.#lostLease) return undefined;
    const { connection, buckets, lost, logger } = this.#parts;
    const stream = new StreamClient(connection, METADATA_STREAM);
    const goneTo = (state?.firstSequence ?? 0) - 1;
    const sequence = goneTo > position.applied ? await truncatedTo(stream, goneTo) : 0;
    const gone = sequence - position.applied;
    if (gone <= 0) return position;
    // Those commits may have changed the configurations too.
    const records = (await buckets.list()).map(({ record }) => record);
    const notified = await notifiedAt(stream, { active: true, sequence }, records);
    if (position.applied > 0) {
      await lost.add('truncated', gone);
      this.#stretch.countMissed(gone);
      logger.error('commits left the metadata stream before their events were published', { gone });
    } else if (notified.size > 0) {
      // The checkpoint was lost with the NATS servers, and so were the backlogs (`resumePublisherAt`).
      await lost.add('recovery', 1);
      logger.error('the bucket events that were waiting before the recovery are lost');
    }
    this.#notified = notified;
    this.#position = sequence;
    return { applied: sequence, safe: sequence };
  }

  #stop(): void {
    const { logger } = this.#parts;
    if (this.#tail !== undefined) supervise(this.#tail.stop(), logger, 'stopping the event publisher');
  }

  async #apply({ messages, applied }: TailBatch): Promise<void> {
    const { lost } = this.#parts;
    let waiting: OrderedEvent[] = [];
    let [unreadable, withoutWebhook] = [0, 0];
    // A batch that fails is applied again, and must then start with the same configurations.
    let notified = this.#notified;
    for (const message of messages) {
      const name = parseSubject(message.subject);
      if (name.kind === 'bucket' && notified === this.#notified) notified = notified.copy();
      const events = this.#eventsOf(message, name, notified);
      if (events === 'unreadable') unreadable += 1;
      else waiting.push(...events);
      if (waiting.length < IN_FLIGHT_MAX) continue;
      withoutWebhook += await this.#publish(waiting);
      waiting = [];
    }
    withoutWebhook += await this.#publish(waiting);
    await lost.add('unreadable', unreadable);
    await lost.add('no-webhook', withoutWebhook);
    this.#position = applied;
    this.#notified = notified;
    const { until, endsThere } = this.#stretch;
    if ((endsThere || this.#notified.size === 0) && applied >= until) this.#stop();
  }

  /**
   * Publishes different keys concurrently, and the events of one key in order. Returns the number of events
   * whose webhook does not exist.
   */
  async #publish(waiting: readonly OrderedEvent[]): Promise<number> {
    const { events, webhooks, delays, disclosures } = this.#parts;
    const sequence = waiting.at(-1)?.change.sequence ?? 0;
    // A consumer that reads the object on any node must find the change.
    await disclosures.ofMessages(sequence);
    await delays.noted(sequence);
    const lines = groupBy(waiting, (event) => event.orderedBy);
    let withoutWebhook = 0;
    await Promise.all(
      [...lines.values()].map(async (line) => {
        const change = line[0]?.change;
        if (change !== undefined) await delays.wait({ bucket: change.bucket.name, keys: [change.key] });
        for (const event of line) {
          if (!('webhook' in event)) await events.publish(event);
          else if ((await webhooks.append(event)) === 'no-webhook') withoutWebhook += 1;
        }
      }),
    );
    this.#stretch.count(waiting.length - withoutWebhook);
    return withoutWebhook;
  }

  #eventsOf(
    message: TailMessage,
    name: RecordName,
    notified: NotifiedBuckets,
  ): OrderedEvent[] | 'unreadable' {
    try {
      if (name.kind === 'bucket') {
        const record = message.payload.length === 0 ? undefined : decodeBucket(message.payload);
        notified.changed(name.name, record);
        return [];
      }
      if (name.kind !== 'object' && name.kind !== 'version') return [];
      const bucket = notified.find(name.bucketId);
      const change = bucket && this.#changeOf(message, bucket, name);
      return change === undefined ? [] : outgoing(change);
    } catch (error) {
      // The record was written by hand or by a later release. Skip it, so that it does not block later
      // events.
      const fields = { subject: message.subject, revision: message.sequence, reason: messageOf(error) };
      this.#parts.logger.error('skipped the event of a metadata record that cannot be decoded', fields);
      return 'unreadable';
    }
  }

  #changeOf(
    message: TailMessage,
    bucket: BucketRecord,
    name: { readonly kind: 'object' | 'version'; readonly key: Buffer },
  ): ObjectChange | undefined {
    const note = decodeNote(message.note);
    // Versions enter and leave the archive in commits of the current version. Only removals from it and
    // transitions are events.
    if (name.kind === 'version' && !['removed', 'expired', 'transitioned'].includes(note?.kind ?? ''))
      return undefined;
    const record = message.payload.length === 0 ? undefined : decodeObject(message.payload);
    const { sequence, storedMs = this.#parts.clock.nowMs() } = message;
    const key = name.key.toString('utf8');
    const caller = decodeCaller(message.caller);
    const commit = { sequence, sequencer: sequencerOf(sequence, this.#parts.history()), storedMs };
    return { bucket, key, caller, ...commit, ...(record && { record }), ...(note && { note }) };
  }
}

function outgoing(change: ObjectChange): OrderedEvent[] {
  const name = eventNameOf(change);
  if (name === undefined) return [];
  const { bucket, key, sequence, sequencer, storedMs } = change;
  const orderedBy = JSON.stringify([bucket.id, key]);
  return deliveriesOf(bucket.settings, name, key).map(({ id, name: delivered, webhook }) => {
    const document = eventDocument(change, delivered, id);
    // The ids are the same from every publisher and in every attempt, so the streams drop repetitions.
    if (webhook === undefined) {
      // As a number, it is the sequence that earlier releases use, unless the store has gone back.
      const messageId = digestOf([bucket.id, id, Number.parseInt(sequencer, 16)]);
      const accountSubject = accountEventSubject(bucket, name);
      return {
        subject: eventSubject(bucket.name, name),
        accountSubject,
        messageId,
        orderedBy,
        change,
        document,
      };
    }
    // A receiver may remember ids for ever, and a metadata stream that is restored from a backup reuses
    // sequences.
    const eventId = `msg_${digestOf([bucket.id, id, sequence, storedMs])}`;
    return { webhook, account: bucket.account, id: eventId, sequence, orderedBy, change, document };
  });
}

function digestOf(parts: readonly (string | number)[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url');
}
