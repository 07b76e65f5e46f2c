// Makes large transfers yield the event loop while small requests are active.
//
// A small request needs four or five iterations of the event loop. If every large body moves a portion in
// each iteration, iterations become long and a guest's disk I/O waits behind all of them. Moving one portion
// per iteration costs up to 10 % more CPU, so large bodies never wait when there are no small ones.
//
// Invariant: waiting transfers resume in FIFO order at the end of an iteration, at the latest in the first
// iteration that ends after WAIT_MS_MAX.

import { afterTurn, type Clock } from '../base/platform/clock.ts';

const SHORT_BYTES_MAX = 256 * 1024;
/** The size of one reply window. A run of stripes is usually longer, and so is a portion by itself. */
export const PORTION_BYTES = 512 * 1024;
/** After a short body begins, further short bodies are expected for this long. */
const EXPECTED_MS = 1_000;
/** The longest wait of a large transfer, so that none starves when the event loop is busy. */
const WAIT_MS_MAX = 250;

/** Reports the bytes transferred since the last call. The transfer awaits the result before it continues. */
export type Progress = (bytes: number) => Promise<void> | undefined;

export class BodyTurns {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** `#endTurn` is scheduled whenever this queue is not empty. */
  readonly #waiting: { readonly sinceMs: number; readonly go: () => void }[] = [];
  #shortMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** For background work. Its large bodies wait like all others, but nothing waits for its short ones. */
  readonly background = { begin: (lengthBytes: number): Progress => this.#progress(lengthBytes) };

  /** The time since the last short body of a client began. */
  get shortBodyAgeMs(): number {
    return this.#clock.monotonicMs() - this.#shortMs;
  }

  begin(lengthBytes: number): Progress {
    if (lengthBytes <= SHORT_BYTES_MAX) this.#shortMs = this.#clock.monotonicMs();
    return this.#progress(lengthBytes);
  }

  #progress(lengthBytes: number): Progress {
    let [movedBytes, dueBytes] = [0, PORTION_BYTES];
    return (bytes) => {
      movedBytes += bytes;
      if (movedBytes < dueBytes || movedBytes >= lengthBytes) return undefined;
      dueBytes = movedBytes + PORTION_BYTES;
      return this.#wait();
    };
  }

  #wait(): Promise<void> | undefined {
    const sinceMs = this.#clock.monotonicMs();
    if (sinceMs - this.#shortMs > EXPECTED_MS) return undefined;
    if (this.#waiting.length === 0) afterTurn(this.#endTurn);
    return new Promise((go) => this.#waiting.push({ sinceMs, go }));
  }

  readonly #endTurn = (): void => {
    const overdueMs = this.#clock.monotonicMs() - WAIT_MS_MAX;
    do this.#waiting.shift()?.go();
    while ((this.#waiting[0]?.sinceMs ?? Infinity) <= overdueMs);
    if (this.#waiting.length > 0) afterTurn(this.#endTurn);
  };
}
