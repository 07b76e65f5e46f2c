// Starts the webhooks of a node: it answers operators, and delivers events while it holds the lease.

import { SecretCipher } from '../../auth/secret-cipher.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { WEBHOOK_BACKLOG_EVENTS_MAX } from '../../contracts/webhooks.ts';
import { leaseBucket, LeaderLease, publishedSequence } from '../../cluster/election/leader-lease.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { BacklogStream } from './backlog-stream.ts';
import { DISPATCHER_LEASE, WebhookDispatcher } from './dispatcher.ts';
import { LostEvents } from './lost-events.ts';
import { PublishingReport } from './publishing-report.ts';
import { WebhookAdmin } from './webhook-admin.ts';
import { WebhookMetrics } from './webhook-metrics.ts';
import { StatusStore } from './webhook-status.ts';
import { webhookOperations } from './operations.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { WEBHOOKS } from './webhook-records.ts';

/** The backlog counts towards the metadata storage, and an endpoint that is down must not use that up. */
const METADATA_STORAGE_FRACTION = 0.1;

export function startWebhooks(plan: FeatureContext, runtime: Runtime) {
  const { config, self, metadata, clusterKey, gate } = plan;
  const { clock, random } = runtime;
  const connection = plan.bus.control;
  const table = metadata.records(WEBHOOKS);
  const values = leaseBucket(connection, runtime);
  const backlog = new BacklogStream({ connection, table });
  const lost = new LostEvents({ values, clock });
  const cipher = new SecretCipher(deriveSecret(clusterKey, 'webhook secrets v1'));
  const logger = runtime.logger.child({ part: 'webhooks' });
  const common = { table, backlog, cipher, gate, statuses: new StatusStore(values), clock, random, logger };
  const holder = `${self}.${random.bytes(6).toString('hex')}`;
  const dispatcher = new WebhookDispatcher({
    ...common,
    connection,
    lost,
    lease: new LeaderLease({ values, clock, holder, connection, key: DISPATCHER_LEASE }),
    metrics: new WebhookMetrics(runtime.metrics),
    eventsMax: WEBHOOK_BACKLOG_EVENTS_MAX,
    bytesMax: config.nats.maxFileStoreBytes * METADATA_STORAGE_FRACTION,
  });
  dispatcher.start();
  const publishing = new PublishingReport({
    table,
    lost,
    clock,
    buckets: metadata.buckets,
    stream: new StreamClient(connection, METADATA_STREAM),
    publishedSequence: () => publishedSequence(values),
  });
  const admin = new WebhookAdmin({
    ...common,
    recovery: plan.recovery,
    publishing,
  });
  const feature = {
    handlers: (service) => webhookOperations(service, admin),
    status: () => ({
      ...(table.list().length > 0 && { webhooks: table.list().length }),
      ...(publishing.hasTargets && { has_event_targets: true }),
    }),
    stop: () => dispatcher.stop(),
  } satisfies Feature;
  const destinations = {
    webhooks: admin,
  };
  return { ...feature, destinations, backlog };
}
