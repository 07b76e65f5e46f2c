// Wires the admin operations for fast reads, and the options for Viperblock.

import type { Runtime } from '../../base/platform/runtime.ts';
import { answerClusterLeases, answerFastReads, type FastReadsParts } from './fast-reads-admin.ts';
import { applyViperblockPreset, presetOf, type Preset } from './viperblock-preset.ts';
import { supervise } from '../../base/platform/task.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';

export function startFastReads(node: FeatureContext, { clock, logger }: Runtime) {
  const { metadata } = node;
  const parts: FastReadsParts = {
    buckets: node.buckets,
    clusterLease: metadata.leases.cluster,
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
    afterServing: () => {
      const preset = presetOf(node);
      return preset && startViperblockPreset(parts, preset, clock);
    },
  } satisfies Feature;
}

function startViperblockPreset(
  parts: FastReadsParts,
  preset: Preset,
  clock: Clock,
): { stop(): Promise<void> } {
  const stopping = new AbortController();
  const applying = applyViperblockPreset(parts, preset, clock, stopping.signal);
  supervise(applying, parts.logger, 'applying the options for Viperblock');
  return {
    stop: () => {
      stopping.abort();
      return applying;
    },
  };
}
