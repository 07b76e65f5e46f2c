// Starts this node's publisher of bucket events, which is active only while it holds the lease.

import type { Bus } from '../../bus/connection.ts';
import { KvBucket } from '../../bus/jetstream/kv-bucket.ts';
import { StreamAdmin } from '../../bus/jetstream/stream-admin.ts';
import type { Config } from '../../config/config.ts';
import type { NodeId } from '../../core/ids.ts';
import { EventLog } from '../../events/event-log.ts';
import { EventPublisher, type WebhookSink } from '../../events/event-publisher.ts';
import { NotifiedBuckets } from '../../events/event-targets.ts';
import { LeaderLease, leaseSettings, publishedSequence } from '../../events/leader-lease.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Runtime } from '../../config/node-settings.ts';
import { streamReplicas } from '../../nats-server/stream-replicas.ts';

export interface EventsPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'buckets' | 'leases' | 'localSequence'>;
}

export function leaseBucket(
  { config, bus }: Pick<EventsPlan, 'config' | 'bus'>,
  { clock, random }: Runtime,
): KvBucket {
  const settings = leaseSettings(streamReplicas(config));
  return new KvBucket({ connection: bus.control, settings, clock, random });
}

/** Whether the events of all commits up to `sequence` are in the event stream. */
export async function hasPublishedEvents(
  plan: EventsPlan,
  runtime: Runtime,
  sequence: number,
): Promise<boolean> {
  const buckets = (await plan.metadata.buckets.list()).map(({ record }) => record);
  return (
    new NotifiedBuckets(buckets).size === 0 ||
    (await publishedSequence(leaseBucket(plan, runtime))) >= sequence
  );
}

export function startEvents(
  plan: EventsPlan,
  webhooks: WebhookSink,
  runtime: Runtime,
): Promise<EventPublisher> {
  const { clock, random, metrics } = runtime;
  const connection = plan.bus.control;
  const replicas = streamReplicas(plan.config);
  const values = leaseBucket(plan, runtime);
  const holder = `${plan.self}.${random.bytes(6).toString('hex')}`;
  const publisher = new EventPublisher({
    connection,
    admin: () => StreamAdmin.open(connection),
    buckets: plan.metadata.buckets,
    holds: plan.metadata.leases.holds,
    localSequence: () => plan.metadata.localSequence,
    lease: new LeaderLease({ values, clock, holder }),
    events: new EventLog(connection, replicas, plan.config.nats.urls.length === 0),
    webhooks,
    clock,
    random,
    log: runtime.log.child({ part: 'events' }),
    metrics,
  });
  publisher.start();
  return Promise.resolve(publisher);
}
