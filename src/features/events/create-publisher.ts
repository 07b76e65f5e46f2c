// Assembles the publisher of bucket events from a connection and the metadata.

import type { Bus, BusConnection } from '../../net/bus/connection.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { RelayChoice } from '../../net/bus/shared/relay-choice.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { LostEvents } from '../webhooks/lost-events.ts';
import { EventLog } from './event-log.ts';
import { EventPublisher, type EventPublisherParts, type WebhookSink } from './event-publisher.ts';
import { LeaderLease, leaseBucket } from '../../cluster/election/leader-lease.ts';

export interface PublisherPlan {
  readonly connection: BusConnection;
  readonly self: NodeId;
  /** Set if tenants can log in to the servers of this bus. */
  readonly loginBus?: Bus | undefined;
  readonly metadata: Pick<
    MetadataPlane,
    'buckets' | 'disclosures' | 'leases' | 'lineage' | 'localSequence' | 'members'
  >;
  readonly webhooks: WebhookSink;
}

export function createPublisher(
  { connection, self, loginBus, metadata, webhooks }: PublisherPlan,
  { clock, random, logger, metrics }: Pick<EventPublisherParts, 'clock' | 'random' | 'logger' | 'metrics'>,
): EventPublisher {
  const values = leaseBucket(connection, { clock, random });
  const holder = `${self}.${random.bytes(6).toString('hex')}`;
  return new EventPublisher({
    connection,
    admin: () => StreamAdmin.open(connection),
    buckets: metadata.buckets,
    disclosures: metadata.disclosures,
    delays: metadata.leases.delays,
    localSequence: () => metadata.localSequence,
    history: () => metadata.lineage.history,
    lease: new LeaderLease({ values, clock, holder, connection }),
    events: new EventLog(connection, { loginBus, relays: new RelayChoice(connection, clock) }),
    webhooks,
    lost: new LostEvents({ values, clock }),
    clock,
    random,
    logger: logger.child({ part: 'events' }),
    metrics,
  });
}
