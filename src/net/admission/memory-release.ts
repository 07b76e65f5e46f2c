// Decides when the process returns unused memory to the system.
//
// After a burst, freed buffers stay in the buffer pool, in garbage that V8 has no reason to collect, and in
// malloc's free lists. Returning them takes a full garbage collection, so it is done once after each burst,
// when the node is calm again, and also when resident memory nears the limit.

import type { ProcessReading } from '../../base/platform/pressure.ts';

export interface MemoryReleaseOptions {
  readonly reservedBytes: () => number;
  /** The fraction of the time since its last call in which the event loop was busy. */
  readonly utilization: () => number;
  /** Empties the buffer pool, near the limit also the read cache, and starts a garbage collection. */
  readonly collect: (isNearLimit: boolean) => void;
  /** Returns malloc's free memory to the system. */
  readonly trim: () => void;
}

const CALM_UTILIZATION = 0.3;
/** Readings come once a second. */
const CALM_READINGS = 10;
const READINGS_BETWEEN_MIN = 10;
/** The collection is incremental, and V8 frees the buffers on another thread some time after it. */
const READINGS_UNTIL_TRIM = 2;
const GROWTH_FACTOR = 1.2;
/** Less than this is not worth a collection. */
const WORTHWHILE_BYTES = 16 * 1024 * 1024;
/** Below the fraction of the limit at which memory pressure begins or ends. */
const NEAR_LIMIT = 0.75;

export class MemoryRelease {
  readonly #options: MemoryReleaseOptions;
  #calmReadings = 0;
  #readingsSinceRelease = READINGS_BETWEEN_MIN;
  /** The lowest resident memory and the highest reservation since the last release. */
  #lowestBytes = Infinity;
  #reservedPeakBytes = 0;

  constructor(options: MemoryReleaseOptions) {
    this.#options = options;
  }

  observe(reading: ProcessReading): void {
    const { collect, trim, utilization, reservedBytes } = this.#options;
    this.#calmReadings = utilization() < CALM_UTILIZATION ? this.#calmReadings + 1 : 0;
    this.#readingsSinceRelease += 1;
    if (this.#readingsSinceRelease === READINGS_UNTIL_TRIM) trim();
    this.#lowestBytes = Math.min(this.#lowestBytes, reading.memoryBytes);
    this.#reservedPeakBytes = Math.max(this.#reservedPeakBytes, reservedBytes());
    if (this.#readingsSinceRelease < READINGS_BETWEEN_MIN || !this.#isDue(reading)) return;
    collect(isNearLimit(reading));
    this.#readingsSinceRelease = 0;
    this.#lowestBytes = Infinity;
    this.#reservedPeakBytes = 0;
  }

  #isDue(reading: ProcessReading): boolean {
    if (isNearLimit(reading)) return true;
    if (this.#calmReadings < CALM_READINGS) return false;
    const hasGrown = reading.memoryBytes > this.#lowestBytes * GROWTH_FACTOR + WORTHWHILE_BYTES;
    const peakBytes = this.#reservedPeakBytes;
    return hasGrown || (peakBytes >= WORTHWHILE_BYTES && this.#options.reservedBytes() < peakBytes / 4);
  }
}

function isNearLimit({ memoryBytes, memoryLimitBytes }: ProcessReading): boolean {
  return memoryLimitBytes > 0 && memoryBytes >= memoryLimitBytes * NEAR_LIMIT;
}
