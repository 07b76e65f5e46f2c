// Estimates the time that re-encoding still needs, from how fast the remaining work of the whole cluster fell
// in the last minutes.

import type { Amount } from '../../objects/survey/census.ts';

const WINDOW_MS = 10 * 60_000;
const SAMPLE_INTERVAL_MS = 1_000;
/** The commit of an object takes about as long as copying this many bytes. */
const OBJECT_COST_BYTES = 256 * 1024;

export class ProgressEstimate {
  /** Oldest first. */
  #samples: { readonly atMs: number; readonly work: number }[] = [];

  add(atMs: number, { objects, bytes }: Amount): void {
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_INTERVAL_MS) return;
    this.#samples = this.#samples.filter((sample) => atMs - sample.atMs < WINDOW_MS);
    this.#samples.push({ atMs, work: bytes + objects * OBJECT_COST_BYTES });
  }

  /** Call it while no work is done, so that the pause does not lower the rate. */
  reset(): void {
    this.#samples = [];
  }

  /** Undefined until progress has been observed. */
  get remainingMs(): number | undefined {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)];
    if (first === undefined || last === undefined || last.work >= first.work) return undefined;
    return (last.work * (last.atMs - first.atMs)) / (first.work - last.work);
  }
}
