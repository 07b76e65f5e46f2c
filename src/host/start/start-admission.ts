// Starts this node's admission control and the monitoring of resource pressure on its process.

import { Admission } from '../../admission/admission.ts';
import { budgetBytesFor } from '../../admission/memory-budget.ts';
import { MemoryRelease } from '../../admission/memory-release.ts';
import type { Config } from '../../config/config.ts';
import { bodyBuffers } from '../../core/buffer-pool.ts';
import { SHARD_OPERATIONS_PER_NODE_MAX, TRANSPORT_SOCKETS_MAX } from '../../core/limits.ts';
import type { Readiness } from '../../gateway/node-routes.ts';
import { nativeCore } from '../../native/addon.ts';
import { PressureWatch } from '../../platform/pressure.ts';
import {
  collectGarbage,
  loopUtilizationMeter,
  memoryLimitBytes,
  readProcess,
} from '../../platform/process-usage.ts';
import type { Runtime } from '../../config/node-settings.ts';

export interface RunningAdmission {
  readonly admission: Admission;
  /** Adds the load of this node to what `others` says about its readiness. */
  readiness(others: () => Promise<Readiness>): Promise<Readiness>;
  stop(): Promise<void>;
}

/** Of the streams to one peer. The rest is for reads, repair and probes. */
const UPLOAD_STREAM_SHARE = 0.6;

export function startAdmission(config: Config, { clock, log, metrics }: Runtime): RunningAdmission {
  const release = new MemoryRelease({
    reservedBytes: (): number => admission.reservedBytes,
    utilization: loopUtilizationMeter(),
    collect: () => {
      bodyBuffers.clear();
      collectGarbage();
    },
    trim: () => nativeCore?.trimMemory(),
  });
  const watch = new PressureWatch({
    read: readProcess,
    onReading: (reading) => release.observe(reading),
    clock,
    logger: log.child({ part: 'pressure' }),
    metrics,
  });
  const socketsMax = config.transport === 'tls' ? TRANSPORT_SOCKETS_MAX : Infinity;
  const admission = new Admission({
    clock,
    metrics,
    budgetBytes: config.s3.transferMemoryBytes ?? budgetBytesFor(memoryLimitBytes()),
    uploadsMax: Math.min(SHARD_OPERATIONS_PER_NODE_MAX, socketsMax) * UPLOAD_STREAM_SHARE,
    utilizationMeter: loopUtilizationMeter,
    pressure: watch.reason,
  });
  watch.start();
  return {
    admission,
    readiness: async (others) => {
      const pressure = watch.reason();
      if (pressure !== undefined) return { ready: false, reason: `under pressure: ${pressure}` };
      return withRefusal(await others(), admission.recentRefusal);
    },
    stop: () => {
      watch.stop();
      return Promise.resolve();
    },
  };
}

/** A node that refuses some requests still serves the others, so it stays ready. */
function withRefusal(readiness: Readiness, refusal: string | undefined): Readiness {
  if (refusal === undefined || !readiness.ready) return readiness;
  return { ready: true, reason: `${readiness.reason ?? 'ready'}; some requests get SlowDown: ${refusal}` };
}
