// Connects the snapshot operations to the metadata, and runs the scheduler as long as the service does.

import { sourceIn } from '../../objects/buckets/snapshot-buckets.ts';
import type { OperationServer } from '../../net/bus/rpc/operation-server.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { SnapshotScheduler } from '../../s3/service/snapshots/scheduler.ts';
import type { SnapshotParts } from '../../s3/service/snapshots/snapshot-parts.ts';

export function snapshotParts(metadata: MetadataPlane): SnapshotParts {
  return {
    catalog: metadata.snapshots,
    schedules: metadata.schedules,
    historyProblem: () => metadata.history.problem(),
    allBuckets: async () => (await metadata.buckets.list()).map(({ record }) => record),
    sourceOf: (covered) => sourceIn(metadata, covered),
    streamTimeMs: () => metadata.kmsKeys.streamTimeMs(),
  };
}

export function withScheduler(
  server: Pick<OperationServer, 'direct' | 'stop'>,
  parts: ServiceParts,
  { clock, logger, metrics }: Runtime,
): Pick<OperationServer, 'direct' | 'stop'> {
  const scheduler = new SnapshotScheduler(parts, {
    clock,
    metrics,
    logger: logger.child({ part: 'schedules' }),
  });
  return {
    direct: server.direct.bind(server),
    stop: async (drainMs) => {
      await Promise.all([scheduler.stop(), server.stop(drainMs)]);
    },
  };
}
