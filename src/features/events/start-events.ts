// Starts bucket events: the operations on notification configurations, and this node's publisher, which is
// active only while it holds the lease.

import type { Bus } from '../../net/bus/connection.ts';
import { hasNatsLogins } from '../../contracts/config/config.ts';
import { createPublisher } from './create-publisher.ts';
import { NotifiedBuckets } from './event-targets.ts';
import { leaseBucket, publishedSequence } from '../../cluster/election/leader-lease.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { notificationOperations } from './notification-operations.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { startWebhooks } from '../webhooks/start-webhooks.ts';

interface EventsPlan {
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'buckets' | 'leases' | 'localSequence'>;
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
    (await publishedSequence(leaseBucket(plan.bus.control, runtime))) >= sequence
  );
}

export function startEvents(node: FeatureContext, runtime: Runtime) {
  const { config, self, bus, metadata } = node;
  const { backlog: webhooks, destinations } = node.started(startWebhooks);
  return {
    handlers: (service) => notificationOperations({ ...service, ...destinations }),
    afterServing: () => {
      const loginBus = hasNatsLogins(config) ? bus : undefined;
      const plan = { loginBus, self, metadata, connection: bus.control, webhooks };
      const publisher = createPublisher(plan, runtime);
      publisher.start();
      return publisher;
    },
  } satisfies Feature;
}
