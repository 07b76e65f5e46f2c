// Bounds for the few promises that are about elapsed time. Other tests assert orders and counts.

/** A test runs beside one other file, on a machine that may be half as fast as the one that measured it. */
const LOAD_FACTOR = 2;

/** The bound for what takes at most `restMs` milliseconds on a machine at rest. */
export function underLoad(restMs: number): number {
  return restMs * LOAD_FACTOR;
}
