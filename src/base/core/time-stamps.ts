// Recognizes a stored time that a wrong clock has left behind.

import { SIGNATURE_SKEW_MS_MAX } from './limits.ts';

/** Working clocks differ by less. */
export const STAMP_AHEAD_MS_MAX = SIGNATURE_SKEW_MS_MAX;

/** Whether the time of a past event lies in the future. Its real time is then unknown, but before now. */
export function isFutureStamp(stampMs: number, nowMs: number): boolean {
  return stampMs > nowMs + STAMP_AHEAD_MS_MAX;
}
