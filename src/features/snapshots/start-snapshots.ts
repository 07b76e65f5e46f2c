// Starts the snapshots of a node: their operations, including restores and forks, and their schedules.
// Copy-on-write is in metadata/view/. S3 reads of a snapshot are in s3/service/snapshot-reads/.

import { sourceIn } from '../../objects/buckets/snapshot-buckets.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { failingSchedules } from './failing-schedules.ts';
import { snapshotOperations } from './operations.ts';
import { ScheduleRunner } from './schedule-runner.ts';
import type { SnapshotParts, SnapshotService } from './snapshot-parts.ts';
import { scheduleTable } from './schedule-table.ts';

export function startSnapshots({ config, metadata, restorer, time, gate }: FeatureContext, runtime: Runtime) {
  const { maxSnapshotLockDays } = config.s3;
  const own = { snapshots: snapshotParts(metadata), restorer, maxSnapshotLockDays };
  const partsOf = (service: ServiceParts): SnapshotService => ({ ...service, ...own });
  const logger = runtime.logger.child({ part: 'schedules' });
  const startedMs = runtime.clock.monotonicMs();
  const feature = {
    handlers: (service) => snapshotOperations(partsOf(service)),
    status: () =>
      failingSchedules(own.snapshots, {
        nowMs: time.latestMs(),
        uptimeMs: runtime.clock.monotonicMs() - startedMs,
      }),
    afterServing: (service) =>
      new ScheduleRunner({ ...partsOf(service), time, gate }, { ...runtime, logger }),
  } satisfies Feature;
  return { ...feature, partsOf };
}

/** @internal Tests build the parts without a node. */
export function snapshotParts(metadata: MetadataPlane): SnapshotParts {
  return {
    catalog: metadata.snapshots,
    schedules: scheduleTable(metadata),
    completenessProblem: () => metadata.completeness.problem(),
    allBuckets: async () => (await metadata.buckets.list()).map(({ record }) => record),
    sourceOf: (covered) => sourceIn(metadata, covered),
    exists: (covered) => sourceIn(metadata, covered).deleted === undefined,
  };
}
