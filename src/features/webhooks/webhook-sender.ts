// Delivers the backlog of one webhook. It has its own connections, concurrency and backoff, so no webhook
// delays another.
//
// Invariants:
//   1. An event is deleted from the stream after a 2xx response, and before the next event of its key is
//      sent. A failed event is retried until it is delivered or dropped.
//   2. Immediately before each request, the event is read from the stream's leader and the webhook from an
//      up-to-date view. So no request starts after a withdrawal of permission was acknowledged, except one
//      that had already passed this check.
//   3. Accounts take turns, so a long backlog of one does not delay another.
//   4. While the endpoint is unavailable, one request at a time probes it. A rejected event delays only its
//      own key.
//   5. A dropped event is purged from the stream before a later event of its key is sent. Otherwise the
//      next dispatcher could deliver it after that one.
//   6. While the deletion gate holds the webhook, its events stay queued and no request starts.

import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { LastMessage } from '../../net/bus/jetstream/stream-client.ts';
import type { LossCause } from '../../contracts/lost-events.ts';
import { allowsAccount, type WebhookRecord } from '../../contracts/webhooks.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';
import { AccountQueue, type Attempt } from './account-queue.ts';
import type { BacklogStream, QueuedEvent } from './backlog-stream.ts';
import { Endpoint, type Failure } from './endpoint.ts';
import type { WebhookMetrics } from './webhook-metrics.ts';
import { withDrop, type DropReason, type WebhookStatus } from './webhook-status.ts';
import type { WebhookTable } from './webhook-records.ts';

/** An attempt also spends three NATS round trips, so fewer requests than this are usually open. */
const IN_FLIGHT_MAX = 32;
const RETRY_FIRST_MS = 1_000;
/** The longest wait before an event is sent again, by the kind of its last failure. */
const RETRY_MAX_MS = { unavailable: 30_000, rejected: 600_000 } as const;
/** The longest pause between two probes, unless the endpoint asks for more with `Retry-After`. */
const PAUSE_MAX_MS = 15_000;
const RETRY_AFTER_MAX_MS = 300_000;

const DROP_MESSAGES: Readonly<Record<DropReason, string>> = {
  overflow: 'the backlog of a webhook is full, so the account with the most events lost its oldest',
  'not-allowed': 'dropped the events of an account that may not use the webhook',
  discarded: 'an operator discarded the events of a webhook',
};

export interface SenderParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly table: Pick<WebhookTable, 'get' | 'catchUp'>;
  readonly backlog: BacklogStream;
  readonly cipher: SecretCipher;
  readonly gate: Pick<DeletionGate, 'admit'>;
  readonly metrics: WebhookMetrics;
  /** Called when the stream lacks a queued event, which means that the queues are out of date. */
  readonly onMissingEvent: () => void;
  /** Resolves when the events that the sender dropped before the call have left the stream. */
  readonly purgeDropped: (sender: WebhookSender) => Promise<void>;
}

export class WebhookSender {
  /** The dropped events that are still in the stream: the last sequence for each account. */
  readonly unpurged = new Map<string, number>();
  /** The dropped events that the count of lost events still lacks. */
  readonly uncounted = new Map<LossCause, number>();
  readonly #parts: SenderParts;
  /** The account whose turn is next comes first. */
  readonly #queues = new Map<string, AccountQueue>();
  readonly #inFlight = new Map<Promise<void>, AbortController>();
  #record: WebhookRecord;
  #endpoint: Endpoint;
  #status: WebhookStatus;
  /** How often in a row the endpoint was unavailable. Concurrent attempts count once. */
  #outages = 0;
  #pause: Timer | undefined;
  #isStopped = false;

  constructor(parts: SenderParts, record: WebhookRecord, status: WebhookStatus) {
    this.#parts = parts;
    this.#record = record;
    this.#status = status;
    this.#endpoint = new Endpoint(record, parts.cipher, parts.clock);
    parts.metrics.addWebhook(record.name);
  }

  get record(): WebhookRecord {
    return this.#record;
  }

  get queues(): readonly AccountQueue[] {
    return [...this.#queues.values()];
  }

  get status(): WebhookStatus {
    const { failure: _past, ...rest } = this.#status;
    return this.queues.some(({ isFailing }) => isFailing) ? this.#status : rest;
  }

  get events(): number {
    return sumOf(this.queues, ({ events }) => events);
  }

  get bytes(): number {
    return sumOf(this.queues, ({ bytes }) => bytes);
  }

  /** Queues an event. `dispatch` sends it. */
  add(account: string, event: QueuedEvent): void {
    const queue =
      this.#queues.get(account) ?? new AccountQueue(account, this.#parts.clock, () => this.#fillSlots());
    this.#queues.set(account, queue);
    queue.add(event);
  }

  /**
   * Applies the webhook's record in the local view, drops the events that it excludes, and starts the
   * requests that are due. Returns false if the webhook was removed.
   */
  dispatch(): boolean {
    const record = this.#parts.table.get(this.#record.name);
    if (record?.id !== this.#record.id) return false;
    if (record !== this.#record) this.#reconfigure(record);
    const discard = this.#discardRequest();
    for (const queue of this.#queues.values()) {
      if (!allowsAccount(record, queue.account)) this.drop(queue, 'not-allowed', () => true);
      this.drop(queue, 'discarded', (event) => isDiscarded(discard, queue.account, event));
      if (queue.isEmpty) this.#queues.delete(queue.account);
    }
    this.#fillSlots();
    return true;
  }

  /** Drops the oldest events of an account while `shouldDrop` holds, and counts and logs them. */
  drop(queue: AccountQueue, reason: DropReason, shouldDrop: (event: QueuedEvent) => boolean): void {
    const { events, sequence } = queue.dropWhile(shouldDrop);
    if (events === 0) return;
    const { clock, metrics } = this.#parts;
    const { account } = queue;
    this.unpurged.set(account, sequence);
    if (reason !== 'discarded') this.uncounted.set(reason, (this.uncounted.get(reason) ?? 0) + events);
    this.#status = withDrop(this.#status, { account, events, reason, atMs: clock.nowMs() });
    metrics.dropped.add(events, { webhook: this.#record.name, reason });
    const fields = { webhook: this.#record.name, account, events, droppedInAll: this.#status.dropped };
    if (reason === 'discarded') this.#parts.logger.info(DROP_MESSAGES[reason], fields);
    else this.#warn(DROP_MESSAGES[reason], fields);
  }

  /** Aborts the requests in flight. Their events stay in the stream. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const request of this.#inFlight.values()) request.abort();
    await Promise.allSettled(this.#inFlight.keys());
    this.#cancelBackoff();
    this.#endpoint.close();
  }

  /** If its last event is queued, the request is for this stream, and no time of an earlier event matters. */
  #discardRequest(): WebhookRecord['discard'] {
    const { discard } = this.#record;
    return discard && this.queues.some((queue) => queue.has(discard))
      ? { ...discard, storedMs: Infinity }
      : discard;
  }

  /** The change may have removed the cause of the failures, so nothing waits any longer. */
  #reconfigure(record: WebhookRecord): void {
    this.#endpoint.close();
    this.#endpoint = new Endpoint(record, this.#parts.cipher, this.#parts.clock);
    this.#record = record;
    this.#cancelBackoff();
  }

  #cancelBackoff(): void {
    this.#endOutage();
    for (const queue of this.#queues.values()) queue.retryNow();
  }

  #endOutage(): void {
    this.#outages = 0;
    this.#pause?.cancel();
    this.#pause = undefined;
  }

  #isHeld(): boolean {
    return this.#parts.gate.admit('webhooks', this.#record.id) === undefined;
  }

  #fillSlots(): void {
    if (this.#isHeld()) return;
    const slots = this.#outages > 0 ? 1 : IN_FLIGHT_MAX;
    while (!this.#isStopped && this.#pause === undefined && this.#inFlight.size < slots) {
      if (!this.#startNext()) return;
    }
  }

  #startNext(): boolean {
    for (const [account, queue] of this.#queues) {
      const attempt = queue.take();
      if (attempt === undefined) continue;
      this.#queues.delete(account);
      this.#queues.set(account, queue);
      const request = new AbortController();
      const running = this.#attempt(account, attempt, request.signal).finally(() => {
        this.#inFlight.delete(running);
        this.#fillSlots();
      });
      this.#inFlight.set(running, request);
      supervise(running, this.#parts.logger, 'delivering an event to a webhook');
      return true;
    }
    return false;
  }

  async #attempt(account: string, attempt: Attempt, signal: AbortSignal): Promise<void> {
    const outages = this.#outages;
    const message = await this.#load(account, attempt.event);
    if (signal.aborted) return;
    if (message !== undefined && 'kind' in message) this.#fail(attempt, message, outages);
    // The dispatcher stops the sender of a removed webhook, but a view that is being replaced lacks it too.
    else if (!this.#isCurrent() && !this.dispatch()) attempt.retry(RETRY_FIRST_MS);
    else if (attempt.isDropped()) attempt.finish();
    else if (this.#isHeld()) attempt.retry(RETRY_FIRST_MS);
    else if (message?.sequence === attempt.event.sequence)
      await this.#send(attempt, message, { outages, signal });
    else this.#parts.onMissingEvent();
  }

  #isCurrent(): boolean {
    return this.#parts.table.get(this.#record.name) === this.#record;
  }

  /** Reads the event, and then brings the view up to date. */
  async #load(account: string, { sequence }: QueuedEvent): Promise<LastMessage | Failure | undefined> {
    const { backlog, table } = this.#parts;
    try {
      if (this.unpurged.has(account)) await this.#parts.purgeDropped(this);
      const message = await backlog.first({ webhookId: this.#record.id, account }, sequence);
      await table.catchUp();
      return message;
    } catch (error) {
      return { kind: 'unavailable', reason: messageOf(error) };
    }
  }

  async #send(
    attempt: Attempt,
    { messageId: id, payload, sequence }: LastMessage,
    { outages, signal }: { readonly outages: number; readonly signal: AbortSignal },
  ): Promise<void> {
    const { clock, metrics } = this.#parts;
    const outcome = await this.#endpoint.post({ id, body: payload.toString('utf8') }, signal);
    if (outcome.kind !== 'delivered') {
      if (!signal.aborted) this.#fail(attempt, outcome, outages);
      return;
    }
    this.#endOutage();
    this.#status = { ...this.#status, lastDeliveryMs: clock.nowMs() };
    metrics.delivered.add(1, { webhook: this.#record.name });
    await this.#remove(sequence, signal);
    attempt.finish();
  }

  async #remove(sequence: number, signal: AbortSignal): Promise<void> {
    const { backlog, clock } = this.#parts;
    do {
      try {
        await backlog.remove(sequence);
        return;
      } catch (error) {
        this.#warn('a delivered event cannot be removed from the backlog yet', { reason: messageOf(error) });
        await clock.sleep(RETRY_FIRST_MS, signal);
      }
    } while (!signal.aborted);
  }

  /** `outages` is the count at the start of the attempt. */
  #fail(attempt: Attempt, failure: Failure, outages: number): void {
    const { kind, reason } = failure;
    this.#status = { ...this.#status, failure: reason };
    this.#parts.metrics.failures.add(1, { webhook: this.#record.name });
    this.#warn('an event was not delivered to a webhook and will be sent again', { reason });
    attempt.retry(this.#backoffMs(attempt.failures, RETRY_MAX_MS[kind]));
    if (kind === 'rejected') this.#endOutage();
    else if (outages === this.#outages) this.#pauseRequests(failure.retryAfterMs ?? 0);
  }

  #pauseRequests(askedMs: number): void {
    const pauseMs = Math.max(
      this.#backoffMs(this.#outages, PAUSE_MAX_MS),
      Math.min(askedMs, RETRY_AFTER_MAX_MS),
    );
    this.#outages += 1;
    this.#pause?.cancel();
    this.#pause = this.#parts.clock.after(pauseMs, () => {
      this.#pause = undefined;
      this.#fillSlots();
    });
  }

  /** Doubles with each failure. The jitter takes off up to half. */
  #backoffMs(failures: number, maxMs: number): number {
    return Math.min(maxMs, RETRY_FIRST_MS * 2 ** failures) * (1 - this.#parts.random.fraction() / 2);
  }

  #warn(message: string, fields: Readonly<Record<string, unknown>>): void {
    this.#parts.logger.warn(message, { webhook: this.#record.name, ...fields }, [
      'webhook',
      'account',
      'reason',
    ]);
  }
}

function isDiscarded(discard: WebhookRecord['discard'], account: string, event: QueuedEvent): boolean {
  if (discard === undefined || (discard.account ?? account) !== account) return false;
  return event.sequence <= discard.sequence && event.storedMs <= discard.storedMs;
}
