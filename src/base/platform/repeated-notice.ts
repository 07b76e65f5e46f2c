// Limits how often a loop that waits logs its reason: when the reason changes, and then at an interval.

export class RepeatedNotice {
  readonly #intervalMs: number;
  #reason = '';
  #atMs = 0;

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  /** If it returns true, the caller logs the reason. */
  isDue(reason: string, nowMs: number): boolean {
    if (reason === this.#reason && nowMs - this.#atMs < this.#intervalMs) return false;
    [this.#reason, this.#atMs] = [reason, nowMs];
    return true;
  }
}
