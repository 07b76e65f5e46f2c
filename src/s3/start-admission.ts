// Starts this node's admission control and the monitoring of resource pressure on its process.

import { Admission } from '../net/admission/admission.ts';
import { budgetBytesFor, readCacheBytesFor } from '../net/admission/memory-budget.ts';
import { MemoryRelease } from '../net/admission/memory-release.ts';
import { LinkLoad } from '../base/core/link-load.ts';
import type { Config } from '../contracts/config/config.ts';
import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { invalidConfig } from '../base/core/errors.ts';
import { SHARD_OPERATIONS_PER_NODE_MAX, TRANSPORT_SOCKETS_MAX } from '../base/core/limits.ts';
import type { Readiness } from './gateway/node-routes.ts';
import { nativeCore } from '../base/native/addon.ts';
import { FragmentCache } from '../objects/read/cache/fragment-cache.ts';
import { collectGarbage } from '../base/platform/garbage-collection.ts';
import { PressureWatch } from '../base/platform/pressure.ts';
import { loopUtilizationMeter, memoryLimitBytes, readProcess } from '../base/platform/process-usage.ts';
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
  onMemoryRelease(listener: () => void): void;
  stop(): void;
}

/** Of the streams to one peer. The rest is for reads, repair and probes. */
const UPLOAD_STREAM_SHARE = 0.6;
/** A read cache of the default size grows beyond this only if clients repeat their reads. */
const READ_CACHE_INITIAL_BYTES = 32 * 1024 ** 2;

export function startAdmission(config: Config, { clock, logger, metrics }: Runtime): RunningAdmission {
  const capacityBytes = readCacheBytesOf(config);
  const readCache = new FragmentCache({
    capacityBytes,
    initialBytes: config.s3.readCacheBytes ?? READ_CACHE_INITIAL_BYTES,
    metrics,
    logger: logger.child({ part: 'read cache' }),
  });
  const releaseListeners: (() => void)[] = [];
  const release = new MemoryRelease({
    reservedBytes: (): number => admission.reservedBytes,
    utilization: loopUtilizationMeter(),
    collect: (isNearLimit) => {
      if (isNearLimit) readCache.clear();
      bodyBuffers.clear();
      supervise(collectGarbage(), logger, 'collecting garbage');
      for (const listener of releaseListeners) listener();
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
    budgetBytes: config.s3.transferMemoryBytes ?? budgetBytesFor(memoryLimitBytes() - capacityBytes),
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

function readCacheBytesOf({ s3 }: Config): number {
  const limitBytes = memoryLimitBytes();
  const bytes = s3.readCacheBytes ?? readCacheBytesFor(limitBytes);
  if (bytes <= limitBytes / 2) return bytes;
  const halfMib = Math.floor(limitBytes / 2 / 1024 ** 2);
  throw invalidConfig(
    `[s3] read_cache_mib is more than half of this node's memory limit. Set it to ${halfMib} or less.`,
  );
}

/** A node that refuses some requests still serves the others, so it stays ready. */
function withRefusal(readiness: Readiness, refusal: string | undefined): Readiness {
  if (refusal === undefined || !readiness.ready) return readiness;
  return { ...readiness, reason: `${readiness.reason ?? 'ready'}; some requests get SlowDown: ${refusal}` };
}
