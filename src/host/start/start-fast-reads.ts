// Provides the admin operation for the fast-read options of buckets.

import type { BucketStore } from '../../buckets/bucket-store.ts';
import type { Bus } from '../../bus/connection.ts';
import type { ClusterRing } from '../../cluster/cluster-ring.ts';
import { storageNodes, type Config } from '../../config/config.ts';
import type { Runtime } from '../../config/node-settings.ts';
import type { FastReadsParts } from '../../fast-reads/fast-reads-admin.ts';
import { askOverBus } from '../../health/observe.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';

export interface FastReadsPlan {
  readonly config: Config;
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  readonly buckets: BucketStore;
}

export function fastReadsParts(plan: FastReadsPlan, { log }: Runtime): FastReadsParts {
  const { config, metadata, ring } = plan;
  return {
    buckets: plan.buckets,
    nodes: () => {
      const known = [...storageNodes(config), ...metadata.members.list()].map(({ id }) => id);
      return [...new Set([...ring.members.keys(), ...known])].sort((a, b) => a - b);
    },
    ask: askOverBus(plan.bus),
    logger: log.child({ part: 'fast-reads' }),
  };
}
