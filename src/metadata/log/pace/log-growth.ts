// Converts a position in a growing log into a lag in time. It remembers when the log reached each length by
// this node's monotonic clock, so the clocks of other machines do not matter.

const POINTS_MAX = 256;

export class LogGrowth {
  /** Ascending in both fields. */
  #points: readonly { readonly end: number; readonly atMs: number }[] = [];

  /** Notes the end of the log, and forgets what only a reader before `slowest` would need. */
  note(end: number, slowest: number, atMs: number): void {
    const all = [...this.#points.filter((point) => point.end <= end), { end, atMs }];
    const firstNeeded = all.findLastIndex((point) => point.end <= slowest);
    const needed = all.slice(Math.max(0, firstNeeded));
    this.#points = needed.length > POINTS_MAX ? needed.filter((_, index) => index % 2 === 0) : needed;
  }

  /** The age of the oldest entry after `position`. It is interpolated between two notes. */
  lagMs(position: number, nowMs: number): number {
    const index = this.#points.findIndex(({ end }) => end > position);
    const [before, after] = [this.#points[index - 1], this.#points[index]];
    if (after === undefined) return 0;
    if (before === undefined) return nowMs - after.atMs;
    const share = (position + 1 - before.end) / (after.end - before.end);
    return nowMs - before.atMs - share * (after.atMs - before.atMs);
  }
}
