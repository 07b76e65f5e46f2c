// Wires the admin operation for fast reads, `--viperblock`, and the survey of free space.

import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import type { Bus } from '../../net/bus/connection.ts';
import type { ClusterRing } from '../../cluster/cluster-ring.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import type { FastReadsParts } from './fast-reads-admin.ts';
import { FreeSpaceSurvey } from './free-space-survey.ts';
import { applyViperblockPreset } from './viperblock-preset.ts';
import { askOverBus } from '../../cluster/health/observe.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { supervise } from '../../base/platform/task.ts';

export interface FastReadsPlan {
  readonly config: Config;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  readonly buckets: BucketStore;
}

export function fastReadsParts(plan: FastReadsPlan, { logger }: Runtime): FastReadsParts {
  const { config, metadata, ring } = plan;
  return {
    buckets: plan.buckets,
    missingSupport: () => missingSupport(metadata.members, [...ring.record.nodes, ...storageNodes(config)]),
    logger: logger.child({ part: 'fast-reads' }),
  };
}

export function createFreeSpaceSurvey(
  { config, bus, ring }: Pick<FastReadsPlan, 'config' | 'ring'> & { readonly bus: Bus },
  { clock, logger }: Runtime,
): FreeSpaceSurvey {
  return new FreeSpaceSurvey({
    nodes: () => ring.record.nodes.flatMap(({ id, state }) => (state === 'active' ? id : [])),
    fullFraction: config.watermark.fullFraction,
    ask: askOverBus(bus),
    clock,
    logger: logger.child({ part: 'fast-reads' }),
  });
}

export function startViperblockPreset(plan: FastReadsPlan, runtime: Runtime): { stop(): Promise<void> } {
  const parts = fastReadsParts(plan, runtime);
  const stopping = new AbortController();
  const applying = applyViperblockPreset(parts, runtime.clock, stopping.signal);
  supervise(applying, parts.logger, 'applying --viperblock');
  return {
    stop: () => {
      stopping.abort();
      return applying;
    },
  };
}
