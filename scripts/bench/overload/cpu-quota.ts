// Limits a process to a share of one core without a control group, by the method of the kernel's CFS quota: the process
// may use its share of every 100 ms, on all threads together, and is stopped for the rest of the period.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { isMainThread, Worker, workerData } from 'node:worker_threads';

interface Quota {
  readonly pid: number;
  readonly cores: number;
  /** Becomes 1 when the limit ends. */
  readonly ended: Int32Array;
}

const PERIOD_MS = 100;
const POLL_MS = 4;
/** The unit of the times in /proc/PID/stat. */
const TICK_MS = 10;

/** Runs `work` while the process is limited. A thread of its own keeps the periods, however busy `work` is. */
export async function withCpuQuota<T>(pid: number, cores: number, work: () => Promise<T>): Promise<T> {
  const quota: Quota = { pid, cores, ended: new Int32Array(new SharedArrayBuffer(4)) };
  const worker = new Worker(new URL(import.meta.url), { workerData: quota });
  const exited = once(worker, 'exit');
  await once(worker, 'online');
  try {
    return await work();
  } finally {
    Atomics.store(quota.ended, 0, 1);
    await exited;
  }
}

function usedMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1')
    .replace(/^.*\) /, '')
    .split(' ');
  return TICK_MS * (Number(fields[11]) + Number(fields[12]));
}

function enforce({ pid, cores, ended }: Quota): void {
  let allowedMs = usedMs(pid);
  while (Atomics.load(ended, 0) === 0) {
    const periodEndMs = performance.now() + PERIOD_MS;
    // Time that was overdrawn is paid back. Time that was not used expires.
    allowedMs = Math.min(allowedMs, usedMs(pid)) + cores * PERIOD_MS;
    if (usedMs(pid) < allowedMs) process.kill(pid, 'SIGCONT');
    while (performance.now() < periodEndMs && usedMs(pid) < allowedMs) Atomics.wait(ended, 0, 0, POLL_MS);
    if (performance.now() >= periodEndMs) continue;
    process.kill(pid, 'SIGSTOP');
    Atomics.wait(ended, 0, 0, periodEndMs - performance.now());
  }
  process.kill(pid, 'SIGCONT');
}

if (!isMainThread) enforce(workerData as Quota);
