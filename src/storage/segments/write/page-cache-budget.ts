// A token bucket that limits how many bytes of large new shards are written through the page cache; the rest
// use direct I/O. A cached burst can be read back from memory, whereas sustained writes would only evict
// everything else. Allocating pages costs CPU, so nothing is granted while the CPUs are the bottleneck.

import type { Clock } from '../../../base/platform/clock.ts';
import { TokenBucket } from '../../../base/platform/token-bucket.ts';

/** The time in which an empty bucket refills completely. */
const REFILL_SECONDS = 5 * 60;
/** Above this CPU utilization, the CPUs are the bottleneck for writers. */
const BUSY_SHARE_MAX = 0.7;

/** The returned function takes bytes, or returns false if the budget is too small or the CPUs are busy. */
export function pageCacheBudget(
  clock: Clock,
  bytesMax: number,
  cpuUtilization: () => number,
): (bytes: number) => boolean {
  const bucket = new TokenBucket({ rate: bytesMax / REFILL_SECONDS, burst: bytesMax }, clock);
  return (bytes) => cpuUtilization() <= BUSY_SHARE_MAX && bucket.tryTake(bytes);
}
