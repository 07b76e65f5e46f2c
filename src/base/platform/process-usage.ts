// Reads the resource usage and limits of this process (memory, heap, file descriptors) and the CPU
// utilization of the machine. Descriptors and CPU utilization come from /proc and are reported as zero on
// other systems.

import { readFileSync, readdirSync } from 'node:fs';
import { totalmem } from 'node:os';
import { performance } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { systemCodeOf } from '../core/errors.ts';
import { nativeCore } from '../native/addon.ts';
import type { ProcessReading } from './pressure.ts';

const ANONYMOUS_KIB = /^RssAnon:\s+(\d+)/m;
/** An allowance for what V8 does not count: thread stacks, LMDB and TLS. */
const UNTRACKED_BYTES = 96 * 1024 * 1024;
const OPEN_FILES_LIMIT = /^Max open files\s+(\d+)/m;

/** Costs a millisecond or two per ten thousand open descriptors. */
export function readProcess(): ProcessReading {
  const heap = getHeapStatistics();
  // Only the native core can make malloc return free memory. Without it, that memory must not count as used.
  const usedBytes = heap.total_physical_size + heap.external_memory + UNTRACKED_BYTES;
  return {
    memoryBytes: nativeCore === null ? Math.min(ownMemoryBytes(), usedBytes) : ownMemoryBytes(),
    memoryLimitBytes: memoryLimitBytes(),
    heapBytes: heap.used_heap_size,
    heapLimitBytes: heap.heap_size_limit,
    descriptorsLimit: descriptorsLimit(),
    descriptors: openDescriptors(),
  };
}

/**
 * Excludes mapped files. Pages of the view and the index fill all free memory, and the kernel reclaims them
 * when it needs to.
 */
function ownMemoryBytes(): number {
  try {
    return 1024 * Number(ANONYMOUS_KIB.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? 0);
  } catch {
    // The system is not Linux, or no descriptor is available.
    const heap = getHeapStatistics();
    return heap.total_physical_size + heap.external_memory;
  }
}

/** The limit of the control group if it has one, otherwise the memory of the machine. */
export function memoryLimitBytes(): number {
  const constrained = process.constrainedMemory();
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}

/** If no descriptor is available to list them, all are in use. */
function openDescriptors(): number {
  try {
    return readdirSync('/proc/self/fd').length;
  } catch (error) {
    return systemCodeOf(error) === 'EMFILE' ? lastLimit : 0;
  }
}

let lastLimit = 0;

/**
 * Zero if the limit is unknown or unlimited. It is read on every call, because another process can change it.
 */
export function descriptorsLimit(): number {
  try {
    lastLimit = Number(OPEN_FILES_LIMIT.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? 0);
  } catch (error) {
    if (systemCodeOf(error) !== 'EMFILE') return 0;
  }
  return lastLimit;
}

/**
 * Returns a function that gives the fraction of the time since its last call in which the event loop was
 * busy.
 */
export function loopUtilizationMeter(): () => number {
  let before = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, before);
    before = now;
    return utilization;
  };
}

/** How often threads of this process have waited for a page of a mapped file. */
export function majorPageFaults(): number {
  return process.resourceUsage().majorPageFault;
}

/** Linux counts CPU time in hundredths of a second, so a shorter sample would be noise. */
const BUSY_SAMPLE_MS = 250;
let busy = { atMs: -Infinity, ticks: 0, idleTicks: 0, share: 0 };

/** The recent CPU utilization of the machine, from 0 to 1; zero if it is unknown. */
export function cpuUtilization(): number {
  const atMs = performance.now();
  if (atMs - busy.atMs < BUSY_SAMPLE_MS) return busy.share;
  const counts = processorTicks();
  const ticks = counts.reduce((sum, count) => sum + count, 0);
  // The idle and iowait columns.
  const idleTicks = (counts[3] ?? 0) + (counts[4] ?? 0);
  const share = ticks > busy.ticks ? 1 - (idleTicks - busy.idleTicks) / (ticks - busy.ticks) : 0;
  busy = { atMs, ticks, idleTicks, share };
  return share;
}

function processorTicks(): readonly number[] {
  try {
    return readFileSync('/proc/stat', 'latin1').split(/\s+/, 9).slice(1).map(Number);
  } catch {
    return []; // another system, or a unit that hides the file
  }
}
