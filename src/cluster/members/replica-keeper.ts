// Keeps the replicas of the cluster's streams as the layout wants them, and their leaders on one server.

import { natsNodes } from '../../contracts/config/config.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { keepLeadersTogether } from '../../net/bus/jetstream/leader-placement.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { reconcileReplicas } from '../../net/bus/jetstream/replica-reconciler.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { replicaPlanOf } from './replica-plan.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

interface KeeperParts {
  readonly layout: ClusterLayout;
  readonly bus: Bus;
  /** For the system account of the NATS servers. */
  readonly system: Bus | undefined;
  readonly streams: () => readonly string[];
  readonly pace: MetadataPlane['pace'];
}

/** Runs until the connection closes. */
export async function keepStreamReplicas(
  { layout, bus, system, streams, pace }: KeeperParts,
  { clock, logger }: Runtime,
): Promise<void> {
  const closed = new AbortController();
  const options = {
    admin: await StreamAdmin.open(bus.control),
    get streams() {
      return streams();
    },
    get plan() {
      return replicaPlanOf(layout);
    },
    ownsPlacement: layout.config.nats.urls.length === 0,
    clock,
    logger: logger.child({ part: 'replicas' }),
  };
  const placement = system && {
    ...{ admin: options.admin, clock, logger: options.logger },
    connection: bus.control,
    system: system.control,
    server: () => natsServerName(layout.node),
    unmeasuredServers: () =>
      natsNodes(layout.config)
        .filter(({ storage }) => storage === undefined)
        .map(natsServerName),
    main: METADATA_STREAM,
    streams,
    pace,
  };
  await Promise.all([
    reconcileReplicas(options, closed.signal),
    // The leaders of external servers are their operator's to place.
    options.ownsPlacement && placement && keepLeadersTogether(placement, closed.signal),
    bus.control.closed.finally(() => closed.abort()),
  ]);
}
