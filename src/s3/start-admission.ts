// Starts this node's admission control and the monitoring of resource pressure on its process.

import { Admission } from '../net/admission/admission.ts';
import { MemoryRelease } from '../net/admission/memory-release.ts';
import { LinkLoad } from '../base/core/link-load.ts';
import type { Config, NodeConfig } from '../contracts/config/config.ts';
import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { SHARD_OPERATIONS_PER_NODE_MAX, TRANSPORT_SOCKETS_MAX } from '../base/core/limits.ts';
import type { Readiness } from './gateway/node-routes.ts';
import { threadPlanOf } from './gateway-workers/thread-plan.ts';
import { nativeCore } from '../base/native/addon.ts';
import { FragmentCache } from '../objects/read/cache/fragment-cache.ts';
import { collectGarbage } from '../base/platform/garbage-collection.ts';
import { PressureWatch } from '../base/platform/pressure.ts';
import { loopUtilizationMeter, readProcess } from '../base/platform/process-usage.ts';
import { supervise } from '../base/platform/task.ts';
import type { Runtime } from '../base/platform/runtime.ts';

export interface RunningAdmission {
  readonly admission: Admission;
  /** For the transport, whose load limits the transfers that are admitted. */
  readonly links: LinkLoad;
  readonly readCache: FragmentCache;
  /** Why the node refuses new requests, if it does. */
  readonly pressure: () => string | undefined;
  /** Adds the load of this node to what `others` says about its readiness. */
  readiness(others: () => Promise<Readiness>): Promise<Readiness>;
  /** Calls `listener` whenever the main thread collects its garbage, so that other threads can follow. */
  onMemoryRelease(listener: (isNearLimit: boolean) => void): void;
  stop(): void;
}

/** Of the streams to one peer. The rest is for reads, repair and probes. */
const UPLOAD_STREAM_SHARE = 0.6;

export function startAdmission(
  { config, node }: { readonly config: Config; readonly node: NodeConfig },
  { clock, logger, metrics }: Runtime,
): RunningAdmission {
  const { cache, budgetBytes } = threadPlanOf(config, node).main;
  const readCache = new FragmentCache({ ...cache, metrics, logger: logger.child({ part: 'read cache' }) });
  const releaseListeners: ((isNearLimit: boolean) => void)[] = [];
  const release = new MemoryRelease({
    reservedBytes: (): number => admission.reservedBytes,
    utilization: loopUtilizationMeter(),
    collect: (isNearLimit) => {
      if (isNearLimit) readCache.clear();
      bodyBuffers.clear();
      supervise(collectGarbage(), logger, 'collecting garbage');
      for (const listener of releaseListeners) listener(isNearLimit);
    },
    trim: () => nativeCore?.trimMemory(),
  });
  const watch = new PressureWatch({
    read: readProcess,
    onReading: (reading) => release.observe(reading),
    clock,
    logger: logger.child({ part: 'pressure' }),
    metrics,
  });
  const socketsMax = config.transport === 'tls' ? TRANSPORT_SOCKETS_MAX : Infinity;
  const links = new LinkLoad();
  const admission = new Admission({
    links,
    clock,
    metrics,
    budgetBytes,
    uploadsMax: Math.min(SHARD_OPERATIONS_PER_NODE_MAX, socketsMax) * UPLOAD_STREAM_SHARE,
    utilizationMeter: loopUtilizationMeter,
    pressure: watch.reason,
  });
  watch.start();
  return {
    admission,
    links,
    readCache,
    pressure: watch.reason,
    readiness: async (others) => {
      const pressure = watch.reason();
      if (pressure !== undefined) return { ready: false, reason: `under pressure: ${pressure}` };
      return withRefusal(await others(), admission.recentRefusal);
    },
    onMemoryRelease: (listener) => void releaseListeners.push(listener),
    stop: () => watch.stop(),
  };
}

/** A node that refuses some requests still serves the others, so it stays ready. */
function withRefusal(readiness: Readiness, refusal: string | undefined): Readiness {
  if (refusal === undefined || !readiness.ready) return readiness;
  return { ...readiness, reason: `${readiness.reason ?? 'ready'}; some requests get SlowDown: ${refusal}` };
}
