// Follows the backlog stream from its beginning, and hands each event to the sender of its webhook. It also
// enforces the limits, saves the status of each webhook, and purges dropped events from the stream.
//
// Everything in memory derives from the stream and the metadata. When the queues turn out to disagree with
// the stream, the session ends and the dispatcher starts another.

import { once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamAdmin, type StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamTail, type TailBatch, type TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf } from '../../base/core/errors.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { Barrier } from '../../metadata/log/barrier.ts';
import { Task } from '../../base/platform/task.ts';
import { enforceLimits } from './backlog-limits.ts';
import { backlogAddressOf, BACKLOG_STREAM, BACKLOG_SUBJECTS, queuedEventOf } from './backlog-stream.ts';
import type { LostEvents } from './lost-events.ts';
import { WebhookSender, type SenderParts } from './webhook-sender.ts';
import type { StatusStore, WebhookStatus } from './webhook-status.ts';
import type { WebhookTable } from './webhook-records.ts';

const UPKEEP_INTERVAL_MS = 1_000;
/** The rest of the stream takes the events that arrive while no node enforces the limits. */
const USABLE_STREAM_FRACTION = 0.5;

export interface SessionParts extends Omit<SenderParts, 'onMissingEvent' | 'purgeDropped'> {
  readonly connection: BusConnection;
  readonly table: Pick<WebhookTable, 'get' | 'list' | 'catchUp'>;
  readonly statuses: StatusStore;
  readonly lost: Pick<LostEvents, 'add'>;
  /** The limit of each webhook's backlog. */
  readonly eventsMax: number;
  /** The limit of all backlogs together. The size of the stream may lower it. */
  readonly bytesMax: number;
}

export class DispatchSession {
  readonly #parts: SessionParts;
  readonly #ending = new AbortController();
  /** By webhook id. */
  readonly #senders = new Map<string, WebhookSender>();
  readonly #saved = new WeakMap<WebhookSender, WebhookStatus>();
  readonly #persisting = new WeakMap<WebhookSender, Barrier<void>>();
  /** The last sequence of each removed webhook that still has events in the stream. */
  readonly #orphans = new Map<string, number>();
  #stream: StreamState | undefined;
  #hasNewEvents = false;
  #lastProblem: string | undefined;

  constructor(parts: SessionParts) {
    this.#parts = parts;
  }

  /** Runs until `signal` fires or the queues have to be rebuilt. */
  async run(signal: AbortSignal): Promise<void> {
    const { backlog, connection, clock, random, logger, metrics } = this.#parts;
    await backlog.ensure();
    const admin = await StreamAdmin.open(connection);
    this.#stream = await admin.state(BACKLOG_STREAM);
    if (this.#stream === undefined) return;
    await this.#countLostBacklogs(this.#stream);
    const tail = new StreamTail({
      connection,
      admin,
      clock,
      random,
      logger,
      stream: BACKLOG_STREAM,
      filter: BACKLOG_SUBJECTS,
      name: 'webhooks',
      preferLocalConsumer: true,
      start: { applied: 0, safe: 0 },
      follower: {
        accept: (state, position) => Promise.resolve(this.#accept(state, position)),
        apply: (batch) => this.#apply(batch),
      },
    });
    const following = tail.run().finally(() => this.#ending.abort());
    const ended = AbortSignal.any([signal, this.#ending.signal]);
    // Requests stop at once, even if the maintenance task is waiting for NATS.
    const stopping = untilAborted(ended).then(async () => {
      this.#ending.abort();
      await Promise.all([tail.stop(), ...[...this.#senders.values()].map((sender) => sender.stop())]);
    });
    await new Task({
      name: 'updating the webhook backlogs',
      clock,
      signal: ended,
      intervalMs: UPKEEP_INTERVAL_MS,
      sharedTickMs: UPKEEP_INTERVAL_MS,
      step: () => this.#maintain(admin),
      onFailure: (reason) => this.#report(reason),
    }).run();
    await Promise.all([stopping, following]);
    metrics.setBacklogs([]);
    // If the stream was deleted, the next session needs the last sizes of the backlogs.
    for (const sender of signal.aborted ? [] : this.#senders.values()) await this.#save(sender);
  }

  /** Refuses a stream that was deleted or replaced, because it reuses the sequences. */
  #accept(state: StreamState | undefined, position: TailPosition): TailPosition | undefined {
    return state !== undefined && state.created === this.#stream?.created ? position : undefined;
  }

  /**
   * Counts the events that waited in an earlier stream, unless this one continues it. A stream that was
   * carried over to three members has another creation time, but keeps its sequences and messages.
   */
  async #countLostBacklogs({ created, firstSequence }: StreamState): Promise<void> {
    const { backlog, lost, statuses, table } = this.#parts;
    if (firstSequence > 1 || ((await backlog.first({}))?.storedMs ?? Infinity) < isoTimeMs(created)) return;
    await table.catchUp();
    for (const { id } of table.list()) {
      const { waiting, ...status } = await statuses.read(id);
      if (waiting === undefined || waiting.stream === created) continue;
      await lost.add('backlog-deleted', waiting.events);
      await statuses.write(id, status);
    }
  }

  #statusOf({ status, events }: WebhookSender): WebhookStatus {
    const { waiting: _earlier, ...rest } = status;
    if (events === 0 || this.#stream === undefined) return rest;
    return { ...rest, waiting: { events, stream: this.#stream.created } };
  }

  async #apply({ messages }: TailBatch): Promise<void> {
    // A view that lags could lack the webhook or the permission of an event, which would then be dropped.
    await this.#parts.table.catchUp();
    await this.#addSenders();
    if (this.#ending.signal.aborted) return;
    this.#hasNewEvents ||= messages.length > 0;
    for (const message of messages) {
      const { webhookId, account } = backlogAddressOf(message.subject);
      const sender = this.#senders.get(webhookId);
      if (sender === undefined) this.#orphans.set(webhookId, message.sequence);
      else sender.add(account, queuedEventOf(message));
    }
    this.#dispatch();
  }

  async #addSenders(): Promise<void> {
    const { table, statuses } = this.#parts;
    for (const record of table.list().filter(({ id }) => !this.#senders.has(id))) {
      const status = await statuses.read(record.id);
      if (this.#senders.has(record.id) || this.#ending.signal.aborted) continue;
      const parts: SenderParts = {
        ...this.#parts,
        onMissingEvent: () => this.#ending.abort(),
        purgeDropped: (caller) => this.#persist(caller),
      };
      const sender = new WebhookSender(parts, record, status);
      this.#senders.set(record.id, sender);
      this.#saved.set(sender, status);
    }
  }

  /** Returns the senders whose webhooks were removed. */
  #dispatch(): readonly WebhookSender[] {
    const senders = [...this.#senders.values()];
    const bytes = Math.min(
      this.#parts.bytesMax,
      (this.#stream?.bytesMax ?? Infinity) * USABLE_STREAM_FRACTION,
    );
    const removed = senders.filter((sender) => !sender.dispatch());
    enforceLimits(senders, { events: this.#parts.eventsMax, bytes });
    return removed;
  }

  async #maintain(admin: StreamAdmin): Promise<void> {
    const { backlog } = this.#parts;
    await this.#addSenders();
    for (const sender of this.#dispatch()) await this.#retire(sender);
    this.#setGauges();
    await Promise.all([...this.#senders.values()].map((sender) => this.#persist(sender)));
    for (const [webhookId, sequence] of this.#orphans) {
      await backlog.removeThrough({ webhookId }, sequence);
      if (this.#orphans.get(webhookId) === sequence) this.#orphans.delete(webhookId);
    }
    if (!this.#hasNewEvents) return;
    this.#hasNewEvents = false;
    // The limit of the stream follows the disks (stream-sizes.ts).
    const state = await admin.look(BACKLOG_STREAM);
    if (typeof state !== 'string' && state.created === this.#stream?.created) this.#stream = state;
  }

  async #retire(sender: WebhookSender): Promise<void> {
    const { table, backlog, statuses } = this.#parts;
    const { id: webhookId, name } = sender.record;
    // A view that is being replaced can lack a webhook that exists.
    await table.catchUp();
    if (table.get(name)?.id === webhookId) return;
    await sender.stop();
    const last = await backlog.last({ webhookId });
    if (last !== undefined) await backlog.removeThrough({ webhookId }, last.sequence);
    await statuses.write(webhookId, undefined);
    this.#senders.delete(webhookId);
  }

  /** Concurrent calls for one sender share a run that starts after them. */
  #persist(sender: WebhookSender): Promise<void> {
    const runs = this.#persisting.get(sender) ?? new Barrier<void>(() => this.#saveAndPurge(sender));
    this.#persisting.set(sender, runs);
    return runs.pass();
  }

  /** Saves the counts before it purges the events, so a crash can count a drop twice but never hides one. */
  async #saveAndPurge(sender: WebhookSender): Promise<void> {
    const { record, unpurged } = sender;
    const dropped = [...unpurged];
    await this.#save(sender);
    for (const [account, sequence] of dropped) {
      await this.#parts.backlog.removeThrough({ webhookId: record.id, account }, sequence);
      if (unpurged.get(account) === sequence) unpurged.delete(account);
    }
  }

  async #save(sender: WebhookSender): Promise<void> {
    const { statuses, lost } = this.#parts;
    const { record, uncounted } = sender;
    const status = this.#statusOf(sender);
    for (const [cause, events] of Array.from(uncounted)) {
      await lost.add(cause, events);
      const later = (uncounted.get(cause) ?? 0) - events;
      if (later === 0) uncounted.delete(cause);
      else uncounted.set(cause, later);
    }
    try {
      const isSaved = isDeepStrictEqual(status, this.#saved.get(sender));
      if (!isSaved && (await statuses.write(record.id, status))) this.#saved.set(sender, status);
    } catch (error) {
      // The loss is counted, so the purge goes on. A full stream would stop the event publisher.
      this.#report(error);
    }
  }

  #setGauges(): void {
    const { clock, metrics } = this.#parts;
    const nowMs = clock.nowMs();
    const readings = [...this.#senders.values()].map(({ record, events, queues }) => {
      const ages = queues.map(({ oldest }) => nowMs - (oldest?.storedMs ?? nowMs));
      return { webhook: record.name, events, oldestAgeMs: Math.max(0, ...ages) };
    });
    metrics.setBacklogs(readings);
  }

  #report(error: unknown): void {
    const reason = messageOf(error);
    if (reason !== this.#lastProblem && !this.#ending.signal.aborted)
      this.#parts.logger.warn('the status or the backlog of a webhook cannot be updated yet', { reason });
    this.#lastProblem = reason;
  }
}

function untilAborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted ? Promise.resolve() : once(signal, 'abort');
}
