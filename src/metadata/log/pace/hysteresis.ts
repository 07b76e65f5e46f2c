// Turns a noisy condition into a state that changes rarely.
//
// The state turns on when the condition has held for `onMs`, and off when it has been absent for `offMs`.
// The reaction to the state often removes the condition, so each early relapse doubles the second time.

/** A longer gap between two observations is a pause of this process or of the measurement. */
const STEP_MS_MAX = 1_500;
const RELAPSE_MS = 120_000;
const DOUBLINGS_MAX = 5;

export class Hysteresis {
  readonly #delays: { readonly onMs: number; readonly offMs: number };
  #isOn = false;
  /** For how long the observations have contradicted the state; undefined if the last one agreed. */
  #contraryMs: number | undefined;
  #observedMs = 0;
  #endedMs = -Infinity;
  #doublings = 0;

  constructor(delays: { readonly onMs: number; readonly offMs: number }) {
    this.#delays = delays;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** The last observation contradicts the state. */
  get isChanging(): boolean {
    return this.#contraryMs !== undefined;
  }

  /** Returns whether the state has changed. */
  observe(holds: boolean, nowMs: number): boolean {
    const stepMs = Math.min(nowMs - this.#observedMs, STEP_MS_MAX);
    this.#observedMs = nowMs;
    this.#contraryMs = holds === this.#isOn ? undefined : (this.#contraryMs ?? -stepMs) + stepMs;
    const neededMs = holds ? this.#delays.onMs : this.#delays.offMs * 2 ** this.#doublings;
    if (this.#contraryMs === undefined || this.#contraryMs < neededMs) return false;
    this.#isOn = holds;
    this.#contraryMs = undefined;
    if (!holds) this.#endedMs = nowMs;
    else if (nowMs - this.#endedMs > RELAPSE_MS) this.#doublings = 0;
    else this.#doublings = Math.min(this.#doublings + 1, DOUBLINGS_MAX);
    return true;
  }
}
