// Opens the key-value bucket that holds the leases of events, webhooks and replication.

import { streamReplicas } from '../nats-server/stream-replicas.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { leaseSettings } from './leader-lease.ts';

export function leaseBucket(
  { config, bus }: { readonly config: Config; readonly bus: Bus },
  { clock, random }: Runtime,
): KvBucket {
  const settings = leaseSettings(streamReplicas(config));
  return new KvBucket({ connection: bus.control, settings, clock, random });
}
