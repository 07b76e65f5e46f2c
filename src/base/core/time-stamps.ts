// Recognizes clocks that differ, and a stored time that a wrong clock has left behind.

import { CLOCK_DIFFERENCE_MAX_MS, SIGNATURE_SKEW_MS_MAX } from './limits.ts';

/** Working clocks differ by less. */
export const STAMP_AHEAD_MS_MAX = SIGNATURE_SKEW_MS_MAX;

/** Whether the time of a past event lies in the future. Its real time is then unknown, but before now. */
export function isFutureStamp(stampMs: number, nowMs: number): boolean {
  return stampMs > nowMs + STAMP_AHEAD_MS_MAX;
}

/** Whether two times with this difference count as the same. */
export function isNear(differenceMs: number): boolean {
  return Math.abs(differenceMs) <= CLOCK_DIFFERENCE_MAX_MS;
}
