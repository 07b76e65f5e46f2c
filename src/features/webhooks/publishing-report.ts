// Reports what keeps events from reaching a backlog or the event stream: a publisher that lags, targets that
// select no usable webhook, and the events that are lost.

import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { queuesAndTopicsOf, receivesEvents } from '../../contracts/event-types.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { allowsAccount, UNUSABLE_TARGETS_MAX } from '../../contracts/webhooks.ts';
import { METADATA_SUBJECTS } from '../../metadata/subjects.ts';
import type { BucketTable } from '../../metadata/tables/bucket-table.ts';
import type { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { Losses, LostEvents } from './lost-events.ts';
import type { WebhookTable } from './webhook-records.ts';

type Report = Omit<ReplyOf<'AdminListWebhooks'>, 'webhooks'>;
type Acknowledged = ReplyOf<'AdminAcknowledgeLostEvents'>;

export interface PublishingReportParts {
  readonly table: Pick<WebhookTable, 'get' | 'list'>;
  readonly buckets: Pick<BucketTable, 'listLocal'>;
  readonly lost: LostEvents;
  /** The metadata stream. */
  readonly stream: Pick<StreamClient, 'next'>;
  /** The sequence of the metadata stream up to which every event is stored or counted as lost. */
  readonly publishedSequence: () => Promise<number>;
  readonly clock: Clock;
}

export class PublishingReport {
  readonly #parts: PublishingReportParts;
  readonly #startedMs: number;

  constructor(parts: PublishingReportParts) {
    this.#parts = parts;
    this.#startedMs = parts.clock.monotonicMs();
  }

  /** Whether a bucket of the local view has a target that receives events. */
  get hasTargets(): boolean {
    return this.#buckets().some(({ settings }) =>
      queuesAndTopicsOf(settings?.notification).some(receivesEvents),
    );
  }

  /** The local view must have reached `sequence`. */
  async read(sequence: number): Promise<Report> {
    const { table, publishedSequence } = this.#parts;
    const { hasTargets } = this;
    const published = hasTargets || table.list().length > 0 ? await publishedSequence() : undefined;
    const isBehind = hasTargets && published !== undefined && published < sequence;
    const unusable = this.#buckets().flatMap((bucket) => this.#unusableTargetsOf(bucket));
    return {
      ...(published !== undefined && { unchecked_changes: Math.max(0, sequence - published) }),
      ...(isBehind && { unchecked_seconds: await this.#waitedSeconds(published) }),
      ...(unusable.length > 0 && { unusable_targets: unusable.slice(0, UNUSABLE_TARGETS_MAX) }),
    };
  }

  async losses(): Promise<Pick<Report, 'lost_events'>> {
    return { lost_events: entriesOf(await this.#parts.lost.read()) };
  }

  async acknowledge(): Promise<Acknowledged> {
    return { lost_events: entriesOf(await this.#parts.lost.acknowledge()) };
  }

  #buckets(): readonly BucketRecord[] {
    return this.#parts.buckets.listLocal().map(({ record }) => record);
  }

  #unusableTargetsOf({ name, account, settings }: BucketRecord): NonNullable<Report['unusable_targets']> {
    const named = queuesAndTopicsOf(settings?.notification).flatMap(({ webhook }) => webhook ?? []);
    return [...new Set(named)].flatMap((webhook) => {
      const record = this.#parts.table.get(webhook);
      if (record !== undefined && allowsAccount(record, account)) return [];
      return { bucket: name, account, webhook, cause: record === undefined ? 'no-webhook' : 'not-allowed' };
    });
  }

  /** It counts only since the start of this node, because the whole cluster may have been stopped. */
  async #waitedSeconds(published: number): Promise<number> {
    const { stream, clock } = this.#parts;
    const oldest = await stream.next(METADATA_SUBJECTS, published + 1, METADATA_REQUEST_TIMEOUT_MS);
    if (oldest.kind === 'unanswered')
      throw new PredastoreError('metadata-unavailable', `cannot read the oldest change: ${oldest.reason}`);
    const ageMs = oldest.kind === 'none' ? 0 : clock.nowMs() - oldest.message.storedMs;
    return Math.max(0, Math.floor(Math.min(ageMs, clock.monotonicMs() - this.#startedMs) / 1000));
  }
}

function entriesOf(losses: Losses): Acknowledged['lost_events'] {
  return Object.entries(losses).map(([cause, { count, lastMs }]) => ({
    cause,
    count,
    last: new Date(lastMs).toISOString(),
  }));
}
