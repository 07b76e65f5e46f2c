// Samples the delay of the event loop, often while the process works and rarely while it is idle.
//
// Node's `monitorEventLoopDelay` has a fixed rate. At its 10 ms it caused most wake-ups of an idle node.

import { createHistogram, type Histogram } from 'node:perf_hooks';
import { untilTickMs, type TimeoutClock } from './clock.ts';

const BUSY_INTERVAL_MS = 10;
const IDLE_INTERVAL_MS = 1_000;
/** The sampling itself stays well below this utilization of the event loop. */
const BUSY_UTILIZATION = 0.1;
const NANOS_PER_MS = 1_000_000;

/**
 * Returns a histogram in nanoseconds that fills for as long as the process runs. As in Node's monitor, a
 * sample is the time that a timer of 10 ms took. `utilization` covers the time since its last call.
 */
export function sampleEventLoopDelay(clock: TimeoutClock, utilization: () => number): Histogram {
  const histogram = createHistogram();
  let intervalMs = IDLE_INTERVAL_MS;
  let decidedMs = clock.monotonicMs();
  const schedule = (startMs: number): void => {
    const delayMs = intervalMs === IDLE_INTERVAL_MS ? untilTickMs(clock, intervalMs) : intervalMs;
    clock.after(delayMs, () => {
      const nowMs = clock.monotonicMs();
      const lateMs = Math.max(0, nowMs - startMs - delayMs);
      histogram.record(Math.round((BUSY_INTERVAL_MS + lateMs) * NANOS_PER_MS));
      if (intervalMs === IDLE_INTERVAL_MS || nowMs - decidedMs >= IDLE_INTERVAL_MS) {
        intervalMs = utilization() >= BUSY_UTILIZATION ? BUSY_INTERVAL_MS : IDLE_INTERVAL_MS;
        decidedMs = nowMs;
      }
      schedule(nowMs);
    });
  };
  schedule(decidedMs);
  return histogram;
}
