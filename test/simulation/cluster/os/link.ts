// The link of a machine. In each direction, all connections of the machine share its rate.

/** A connection sends for so long before the next one has its turn, but at least two packets. */
const TURN_MS = 5;
const TURN_BYTES_MIN = 3_000;
/** What the buffer of a full link adds to the delay of every packet. */
const BUFFER_MS = 40;
export const BYTES_PER_MBIT = 125_000;

export class Link {
  mbitPerSecond = Infinity;
  /** The bytes that it has sent to other machines. */
  sentBytes = 0;
  readonly #busyUntilMs = { out: 0, in: 0 };

  /** Sends the next turn of a connection that has `queuedBytes`. Returns its size and how long it takes. */
  sendTo(other: Link, queuedBytes: number, nowMs: number): { bytes: number; durationMs: number } {
    const bytesPerMs = Math.min(this.#bytesPerMs, other.#bytesPerMs);
    const turnBytes = Math.max(TURN_BYTES_MIN, Math.floor(TURN_MS * bytesPerMs));
    const bytes = Math.min(queuedBytes, turnBytes);
    const roundMs = Math.max(this.#occupy('out', bytes, nowMs), other.#occupy('in', bytes, nowMs));
    this.sentBytes += bytes;
    // Real packets of all connections alternate, so a short message does not wait for a whole round.
    return { bytes, durationMs: Math.min(roundMs, BUFFER_MS + (roundMs * bytes) / turnBytes) };
  }

  get #bytesPerMs(): number {
    return (this.mbitPerSecond * BYTES_PER_MBIT) / 1000;
  }

  #occupy(direction: 'out' | 'in', bytes: number, nowMs: number): number {
    const startMs = Math.max(nowMs, this.#busyUntilMs[direction]);
    return (this.#busyUntilMs[direction] = startMs + bytes / this.#bytesPerMs) - nowMs;
  }
}
