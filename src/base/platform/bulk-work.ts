// Decides whether the work for each byte of a body runs in the native core, on Node's thread pool, and limits
// how many threads of that pool it takes from the disks.

import { availableParallelism } from 'node:os';
import { nativeCore, type NativeCore } from '../native/addon.ts';
import { POOL_THREADS } from './files.ts';
import { Limiter } from './limiter.ts';

/** For fewer bytes, waking another thread costs about as much as the work. */
const OFF_THREAD_BYTES_MIN = 256 * 1024;

/** A transfer has one job at a time, so admission control bounds the queue. */
const jobs = new Limiter(Math.min(availableParallelism(), Math.max(2, POOL_THREADS >> 2)), Infinity);

/** The core if it is loaded and should process this many bytes, and otherwise null. */
export function bulkCoreFor(lengthBytes: number): NativeCore | null {
  return lengthBytes < OFF_THREAD_BYTES_MIN ? null : nativeCore;
}

/** Starts a job of the core on the thread pool when its turn has come. */
export function inBulk(start: () => Promise<unknown>): Promise<unknown> {
  return jobs.run(start);
}
