// Connects the snapshot operations to the metadata, and starts the scheduler.

import { sourceIn } from '../../objects/buckets/snapshot-buckets.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { SnapshotScheduler } from './scheduler.ts';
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

export function startScheduler(parts: ServiceParts, { clock, logger, metrics }: Runtime): SnapshotScheduler {
  return new SnapshotScheduler(parts, { clock, metrics, logger: logger.child({ part: 'schedules' }) });
}
