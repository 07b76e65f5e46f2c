// Measures how long a disk takes to make a small write durable.

import type { Clock } from './clock.ts';
import type { OpenFile } from './files.ts';

const SAMPLES_MAX = 5;
/** Fewer samples have no median that ignores an outlier. */
const SAMPLES_MIN = 3;
const EXPIRY_MS = 90_000;
const SLOWER_FACTOR = 3;
const SLOWER_BY_MS = 15;

export function isFarSlower(syncMs: number, otherMs: number): boolean {
  return syncMs >= Math.max(SLOWER_FACTOR * otherMs, otherMs + SLOWER_BY_MS);
}

/**
 * Syncs a file and returns the milliseconds that it took. The time counts from the end of a call that is
 * queued just ahead and needs no disk, so a full thread pool or a busy process is not blamed on the disk.
 */
export async function timeSync(
  file: Pick<OpenFile, 'sizeBytes' | 'datasync'>,
  clock: Pick<Clock, 'monotonicMs'>,
): Promise<number> {
  const now = (): number => clock.monotonicMs();
  const [startMs, endMs] = await Promise.all([file.sizeBytes().then(now), file.datasync().then(now)]);
  return Math.max(0, endMs - startMs);
}

/** The recent results of `timeSync` on one disk. */
export class SyncTime {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #samplesMs: readonly number[] = [];
  #expiresMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The median; undefined without enough recent samples. */
  get ms(): number | undefined {
    const sorted = [...this.#recentMs].sort((a, b) => a - b);
    return sorted.length < SAMPLES_MIN ? undefined : sorted[(sorted.length - 1) >> 1];
  }

  /** The median does not reflect the last sample, so the next one should follow soon. */
  get isUnsettled(): boolean {
    const [lastMs, { ms }] = [this.#recentMs.at(-1), this];
    if (lastMs === undefined) return false;
    return ms === undefined || Math.abs(lastMs - ms) >= Math.max(SLOWER_BY_MS, Math.min(lastMs, ms));
  }

  add(syncMs: number): void {
    this.#samplesMs = [...this.#recentMs, syncMs].slice(-SAMPLES_MAX);
    this.#expiresMs = this.#clock.monotonicMs() + EXPIRY_MS;
  }

  get #recentMs(): readonly number[] {
    return this.#clock.monotonicMs() < this.#expiresMs ? this.#samplesMs : [];
  }
}
