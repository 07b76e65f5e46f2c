// Batches the messages of one event loop iteration, so that many requests share one socket write.
//
// A socket write is a system call that wakes the server and costs more than preparing the message (measured:
// a quarter of the CPU time of small GETs). The library coalesces only messages published back to back, so
// the outbox defers them and publishes them together.
//
// Invariant:
//   B1. Messages are sent in the order in which they were posted, at the latest when the iteration ends.

import { afterTurn } from '../../base/platform/clock.ts';

export class Outbox {
  #waiting: (() => void)[] = [];

  /** Calls `send` together with the other callbacks of this event loop iteration. It must not throw. */
  post(send: () => void): void {
    this.#waiting.push(send);
    if (this.#waiting.length === 1) afterTurn(() => this.#flush());
  }

  /** Resolves when it is time to send: for requests that are made through the library. */
  turn(): Promise<void> {
    return new Promise((resolve) => this.post(resolve));
  }

  #flush(): void {
    const ready = this.#waiting;
    this.#waiting = [];
    for (const send of ready) send();
  }
}
