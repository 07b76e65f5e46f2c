// Starts this node's publisher of bucket events, which is active only while it holds the lease.

import type { Bus } from '../../net/bus/connection.ts';
import { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { hasNatsLogins, type Config } from '../../contracts/config/config.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { createPublisher } from './create-publisher.ts';
import type { EventPublisher, WebhookSink } from './event-publisher.ts';
import { NotifiedBuckets } from './event-targets.ts';
import { leaseSettings, publishedSequence } from './leader-lease.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import { streamReplicas } from '../../cluster/nats-server/stream-replicas.ts';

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
  const { config, bus } = plan;
  const servers = { replicas: streamReplicas(config), loginBus: hasNatsLogins(config) ? bus : undefined };
  const publisher = createPublisher({ ...plan, ...servers, connection: bus.control, webhooks }, runtime);
  publisher.start();
  return Promise.resolve(publisher);
}
