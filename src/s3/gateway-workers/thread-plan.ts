// Decides how many gateway workers a node runs, and divides its read cache and its memory for transfers
// between the threads.

import { availableParallelism } from 'node:os';
import { invalidConfig } from '../../base/core/errors.ts';
import { DIALLING_WORKERS_MAX, MIB } from '../../base/core/limits.ts';
import { nativeCore } from '../../base/native/addon.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import { budgetBytesFor, readCacheBytesFor } from '../../net/admission/memory-budget.ts';

/** The heap of a worker, and the idle buffers of its pool. */
const WORKER_BYTES = 160 * MIB;
/** By default a node has no more than one worker for this much of its memory limit. */
const MEMORY_PER_WORKER_BYTES = 1024 * MIB;
/** The main thread keeps more: it has all uploads, and the downloads for which a worker has no room. */
const WORKERS_BUDGET_SHARE = 1 / 3;
/** With less, a worker has no room to read ahead, and would send every long body one cell at a time. */
const WORKER_BUDGET_BYTES_MIN = 16 * MIB;
/** A read cache of the default size grows beyond this only if clients repeat their reads. */
const READ_CACHE_INITIAL_BYTES = 32 * MIB;

export interface Machine {
  readonly cores: number;
  readonly memoryBytes: number;
  /** Only the native core can pass connections to other threads. */
  readonly hasNativeCore: boolean;
}

export interface ThreadMemory {
  readonly cache: { readonly capacityBytes: number; readonly initialBytes: number };
  readonly budgetBytes: number;
}

export interface ThreadPlan {
  readonly workers: number;
  readonly main: ThreadMemory;
  /** That of each worker. Undefined if workers read no shards. */
  readonly worker: ThreadMemory | undefined;
}

export function threadPlanOf(
  { s3 }: Pick<Config, 's3'>,
  node: NodeConfig,
  machine = thisMachine(),
): ThreadPlan {
  const canHaveWorkers = node.gateway !== undefined && s3.tls && machine.hasNativeCore;
  const workers = canHaveWorkers ? (s3.workers ?? defaultWorkersOf(machine)) : 0;
  const cacheBytes = readCacheBytesOf(s3, machine.memoryBytes);
  const initialBytes = s3.readCacheBytes ?? READ_CACHE_INITIAL_BYTES;
  const budgetBytes =
    s3.transferMemoryBytes ?? budgetBytesFor(machine.memoryBytes - cacheBytes - workers * WORKER_BYTES);
  const hasRoom = budgetBytes * WORKERS_BUDGET_SHARE >= workers * WORKER_BUDGET_BYTES_MIN;
  const readers = node.storage !== undefined && s3.directCalls && hasRoom ? workers : 0;
  const cache = { capacityBytes: cacheBytes / (readers + 1), initialBytes: initialBytes / (readers + 1) };
  if (readers === 0) return { workers, main: { cache, budgetBytes }, worker: undefined };
  const workerBytes = Math.floor((budgetBytes * WORKERS_BUDGET_SHARE) / readers);
  const main = { cache, budgetBytes: budgetBytes - readers * workerBytes };
  return { workers, main, worker: { cache, budgetBytes: workerBytes } };
}

/** The other half of the cores is for the main thread, NATS, TLS and Node's pool. */
function defaultWorkersOf({ cores, memoryBytes }: Machine): number {
  const count = Math.floor(Math.min(cores / 2, memoryBytes / MEMORY_PER_WORKER_BYTES, DIALLING_WORKERS_MAX));
  // A single worker would only become the limit in place of the main thread.
  return count < 2 ? 0 : count;
}

function thisMachine(): Machine {
  return {
    cores: availableParallelism(),
    memoryBytes: memoryLimitBytes(),
    hasNativeCore: nativeCore !== null,
  };
}

function readCacheBytesOf(s3: Config['s3'], limitBytes: number): number {
  const bytes = s3.readCacheBytes ?? readCacheBytesFor(limitBytes);
  if (bytes <= limitBytes / 2) return bytes;
  const halfMib = Math.floor(limitBytes / 2 / MIB);
  throw invalidConfig(
    `[s3] read_cache_mib is more than half of this node's memory limit. Set it to ${halfMib} or less.`,
  );
}
