// Handles the operations that register, change, test, list and remove webhooks. Any node can answer them.
//
// Only the reply that generates a signing secret contains it. Log lines name the host of a URL, never its
// path, and tenants see neither.

import { isDeepStrictEqual } from 'node:util';
import type { SecretCipher } from '../../auth/secret-cipher.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { allowsAccount, webhookArn, WEBHOOKS_MAX, type WebhookRecord } from '../../contracts/webhooks.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { withStartupRetry } from '../../base/platform/startup-retry.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';
import {
  BACKLOG_STREAM,
  type BacklogCount,
  type BacklogFilter,
  type BacklogStream,
} from './backlog-stream.ts';
import { Endpoint } from './endpoint.ts';
import type { PublishingReport } from './publishing-report.ts';
import { generateSecret } from './signature.ts';
import { withSettings } from './webhook-settings.ts';
import { droppedByAccount, type StatusStore } from './webhook-status.ts';
import type { WebhookTable } from './webhook-records.ts';

type Changed = ReplyOf<'AdminAddWebhook'>;
type Report = ReplyOf<'AdminListWebhooks'>['webhooks'][number];

/** Longer than a failover of the dispatcher. */
const DISCARD_TIMEOUT_MS = 30_000;
const DISCARD_POLL_MS = 200;
/** Longer than an election. */
const NEW_STREAM_TIMEOUT_MS = 10_000;

export interface WebhookAdminParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly table: WebhookTable;
  readonly backlog: BacklogStream;
  readonly statuses: StatusStore;
  readonly cipher: SecretCipher;
  readonly gate: Pick<DeletionGate, 'admit'>;
  readonly recovery: { releaseFor(step: 'webhooks', id: string): Promise<void> };
  readonly publishing: PublishingReport;
}

export class WebhookAdmin {
  readonly #parts: WebhookAdminParts;

  constructor(parts: WebhookAdminParts) {
    this.#parts = parts;
  }

  async add({ name, ...settings }: RequestOf<'AdminAddWebhook'>): Promise<Changed> {
    const { table, recovery, random, logger } = this.#parts;
    await table.catchUp();
    if (table.list().length >= WEBHOOKS_MAX)
      throw invalidRequest(`A cluster has at most ${WEBHOOKS_MAX} webhooks. Remove one first.`);
    const generated = settings.secret === undefined && { secret: generateSecret(random) };
    const blank = {
      v: 1,
      name,
      id: random.bytes(8).toString('hex'),
      url: '',
      accounts: [],
      secrets: [],
    } as const;
    const record = withSettings(blank, { ...settings, ...generated }, this.#parts);
    await this.#createBacklog();
    // First, because a failure after the commit would lose the generated secret.
    await recovery.releaseFor('webhooks', record.id);
    await table.change(name, (before) => {
      if (before === undefined || before.id === record.id) return record;
      throw invalidRequest(`Webhook ${name} exists. Change it with \`predastore webhook set\`.`);
    });
    logger.info('a webhook was added', {
      webhook: name,
      host: new URL(record.url).host,
      accounts: record.accounts,
    });
    return { ...settingsOf(record), ...generated };
  }

  async set({ name, rotate_secret: rotates, ...settings }: RequestOf<'AdminSetWebhook'>): Promise<Changed> {
    const { recovery, random, logger } = this.#parts;
    if (rotates === true && settings.secret !== undefined)
      throw invalidRequest('The request both gives a secret and asks for a generated one. Choose one.');
    const generated = rotates === true && { secret: generateSecret(random) };
    const given = { ...settings, ...generated };
    const record = await this.#change(name, (before) => withSettings(before, given, this.#parts));
    if (settings.url !== undefined) await recovery.releaseFor('webhooks', record.id);
    const { url, accounts } = record;
    logger.info('a webhook was changed', {
      webhook: name,
      changed: Object.keys(given),
      host: new URL(url).host,
      accounts,
    });
    return { ...settingsOf(record), ...generated };
  }

  async remove({ name }: RequestOf<'AdminRemoveWebhook'>): Promise<ReplyOf<'AdminRemoveWebhook'>> {
    const { table, backlog, statuses, logger } = this.#parts;
    const { id: webhookId } = await this.#find(name);
    const { events } = await this.#waiting({ webhookId });
    await table.change(name, (before) => (before?.id === webhookId ? undefined : before));
    logger.info('a webhook was removed', { webhook: name, discarded: events });
    // The dispatcher does this too, but it stops with the last webhook.
    const { last } = await this.#waiting({ webhookId });
    if (last !== undefined) await backlog.removeThrough({ webhookId }, last.sequence);
    await statuses.write(webhookId, undefined);
    return { discarded: events };
  }

  /** The dispatcher drops the events, so that they are counted like any others. */
  async discard(
    request: RequestOf<'AdminDiscardWebhookEvents'>,
  ): Promise<ReplyOf<'AdminDiscardWebhookEvents'>> {
    const { backlog, clock } = this.#parts;
    const { name, account } = request;
    const filter = { webhookId: (await this.#find(name)).id, account };
    const { events, last } = await this.#waiting(filter);
    if (last === undefined) return { discarded: 0 };
    const discard = { ...last, ...(account !== undefined && { account }) };
    await this.#change(name, (before) => ({ ...before, discard }));
    const deadlineMs = clock.monotonicMs() + DISCARD_TIMEOUT_MS;
    while (((await backlog.first(filter))?.sequence ?? Infinity) <= last.sequence) {
      if (clock.monotonicMs() > deadlineMs)
        throw new S3Error('ServiceUnavailable', 'No node has discarded the events yet. Repeat the request.');
      await clock.sleep(DISCARD_POLL_MS);
    }
    // With the time of a clock that was ahead, the request would also apply to the events of a new stream.
    await this.#change(name, (before) => {
      const { discard: stored, ...rest } = before;
      return isDeepStrictEqual(stored, discard) ? rest : before;
    });
    return { discarded: events };
  }

  async test({ name }: RequestOf<'AdminTestWebhook'>): Promise<ReplyOf<'AdminTestWebhook'>> {
    const { cipher, clock, random } = this.#parts;
    const endpoint = new Endpoint(await this.#find(name), cipher, clock);
    const id = `test_${random.bytes(16).toString('hex')}`;
    const time = timeOf(clock.nowMs());
    const event = {
      Service: 'Amazon S3',
      Event: 's3:TestEvent',
      Time: time,
      Bucket: '',
      RequestId: id,
      HostId: '',
    };
    const outcome = await endpoint.post({ id, body: JSON.stringify(event) });
    endpoint.close();
    return outcome.kind === 'delivered' ? { delivered: true } : { delivered: false, failure: outcome.reason };
  }

  async list(): Promise<ReplyOf<'AdminListWebhooks'>> {
    const { table, backlog, publishing } = this.#parts;
    const sequence = await table.catchUp();
    const records = table.list();
    // Read before the counts, so that an event that enters a backlog meanwhile is in one of the two.
    const report = await publishing.read(sequence);
    const counts = records.length === 0 ? [] : await backlog.counts({});
    const countsOf = (id: string): BacklogCount[] => counts.filter(({ webhookId }) => webhookId === id);
    return {
      webhooks: await Promise.all(records.map((record) => this.#report(record, countsOf(record.id)))),
      ...report,
      // Read last, because an event is counted as lost before it leaves the other counts.
      ...(await publishing.losses()),
    };
  }

  async acknowledge(): Promise<ReplyOf<'AdminAcknowledgeLostEvents'>> {
    const reply = await this.#parts.publishing.acknowledge();
    this.#parts.logger.info('an operator acknowledged the lost events', { lost: reply.lost_events });
    return reply;
  }

  /** The ARNs that the buckets of an account may name, as of the local view. */
  arnsFor(account: string): readonly string[] {
    return this.#recordsFor(account).map(({ name }) => webhookArn(name));
  }

  /** What a tenant may know: the names of its webhooks, and the counts of its own events. */
  async listFor(account: string): Promise<ReplyOf<'ListBucketWebhooks'>> {
    const { backlog, statuses } = this.#parts;
    const records = this.#recordsFor(account);
    const counts = records.length === 0 ? [] : await backlog.counts({ account });
    const entries = records.map(async ({ name, id }) => ({
      Name: name,
      Arn: webhookArn(name),
      Backlog: counts.find(({ webhookId }) => webhookId === id)?.events ?? 0,
      Dropped: droppedByAccount(await statuses.read(id)).get(account) ?? 0,
    }));
    return { Webhooks: await Promise.all(entries) };
  }

  #recordsFor(account: string): readonly WebhookRecord[] {
    return this.#parts.table.list().filter((record) => allowsAccount(record, account));
  }

  async #report(record: WebhookRecord, counts: readonly BacklogCount[]): Promise<Report> {
    const { backlog, statuses, gate } = this.#parts;
    const isHeld = gate.admit('webhooks', record.id) === undefined;
    const oldest = counts.length === 0 ? undefined : await backlog.first({ webhookId: record.id });
    const status = await statuses.read(record.id);
    const { failure, lastDeliveryMs, lastDropMs, lastDropReason } = status;
    const dropped = droppedByAccount(status);
    const waiting = new Map(counts.map(({ account, events }) => [account, events]));
    return {
      ...settingsOf(record),
      backlog: sumOf(counts, ({ events }) => events),
      dropped: status.dropped,
      ...(oldest && { oldest_event: timeOf(oldest.storedMs) }),
      ...(isHeld ? { held: true } : oldest && failure !== undefined && { failure }),
      ...(lastDeliveryMs !== undefined && { last_delivery: timeOf(lastDeliveryMs) }),
      ...(lastDropMs !== undefined && { last_drop: timeOf(lastDropMs) }),
      ...(lastDropReason !== undefined && { last_drop_reason: lastDropReason }),
      by_account: [...new Set([...waiting.keys(), ...dropped.keys()])].sort().map((account) => ({
        account,
        backlog: waiting.get(account) ?? 0,
        dropped: dropped.get(account) ?? 0,
      })),
    };
  }

  async #waiting(
    filter: BacklogFilter,
  ): Promise<{ readonly events: number; readonly last?: { sequence: number; storedMs: number } }> {
    const { backlog } = this.#parts;
    const events = sumOf(await backlog.counts(filter), (count) => count.events);
    const last = events === 0 ? undefined : await backlog.last(filter);
    return { events, ...(last && { last: { sequence: last.sequence, storedMs: last.storedMs } }) };
  }

  /** A webhook without a usable stream would make the event publisher wait, so it is not registered. */
  async #createBacklog(): Promise<void> {
    const { backlog } = this.#parts;
    try {
      // A stream that another request has just created is not reported until it has elected its leader.
      const options = { ...this.#parts, retryTimeoutMs: NEW_STREAM_TIMEOUT_MS };
      await withStartupRetry(
        options,
        'adding a webhook',
        () => backlog.ensure(),
        (error) => (errorCodeOf(error) === 'metadata-unavailable' ? 'temporary' : 'permanent'),
      );
    } catch (error) {
      const remedy = 'With external NATS servers, grant the permissions that `predastore nats-users` prints.';
      const message = `The stream ${BACKLOG_STREAM} cannot be created (${messageOf(error)}). ${remedy}`;
      throw new S3Error('ServiceUnavailable', message, {}, error);
    }
  }

  async #find(name: string): Promise<WebhookRecord> {
    await this.#parts.table.catchUp();
    return existing(name, this.#parts.table.get(name));
  }

  async #change(name: string, edit: (before: WebhookRecord) => WebhookRecord): Promise<WebhookRecord> {
    const { table } = this.#parts;
    await table.change(name, (before) => edit(existing(name, before)));
    return existing(name, table.get(name));
  }
}

function existing(name: string, record: WebhookRecord | undefined): WebhookRecord {
  if (record !== undefined) return record;
  throw invalidRequest(`There is no webhook ${name}. \`predastore webhook list\` shows the webhooks.`);
}

function settingsOf({ name, url, accounts, secrets, token, ca }: WebhookRecord): Omit<Changed, 'secret'> {
  return {
    name,
    arn: webhookArn(name),
    url,
    accounts: [...accounts],
    secrets: secrets.length,
    has_bearer_token: token !== undefined,
    has_ca: ca !== undefined,
  };
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
