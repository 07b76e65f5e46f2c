// Wires the admin operations for fast reads, `--viperblock`, and the survey of free space.

import { storageNodes } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import { answerClusterLeases, answerFastReads, type FastReadsParts } from './fast-reads-admin.ts';
import { FreeSpaceSurvey } from './free-space-survey.ts';
import { applyViperblockPreset } from './viperblock-preset.ts';
import { askOverBus } from '../../cluster/health/observe.ts';
import { supervise } from '../../base/platform/task.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';

export function startFastReads(node: FeatureContext, { clock, logger }: Runtime) {
  const { config, metadata, ring } = node;
  const parts: FastReadsParts = {
    buckets: node.buckets,
    missingSupport: () => missingSupport(metadata.members, [...ring.record.nodes, ...storageNodes(config)]),
    clusterLease: metadata.leases.cluster,
    isFinalized: () => metadata.members.isFinalized,
    logger: logger.child({ part: 'fast-reads' }),
  };
  return {
    handlers: () =>
      resultHandlers({
        AdminFastReads: (request) => answerFastReads(parts, request),
        AdminClusterLeases: (request) => answerClusterLeases(parts, request),
      }),
    status: () => {
      const leaseMs = parts.clusterLease.viewedMs();
      return leaseMs === 0 ? {} : { cluster_lease_ms: leaseMs };
    },
    afterServing: () => (node.viperblock === true ? startViperblockPreset(parts, clock) : undefined),
  } satisfies Feature;
}

export function createFreeSpaceSurvey(
  { config, bus, ring }: Pick<FeatureContext, 'config' | 'bus' | 'ring'>,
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

function startViperblockPreset(parts: FastReadsParts, clock: Clock): { stop(): Promise<void> } {
  const stopping = new AbortController();
  const applying = applyViperblockPreset(parts, clock, stopping.signal);
  supervise(applying, parts.logger, 'applying --viperblock');
  return {
    stop: () => {
      stopping.abort();
      return applying;
    },
  };
}
