// Allocates shard numbers. They order the writes of one shard key, so that an index rebuild can find the
// latest.
//
// A number is issued only after a high-water mark above it is durable, and a restart continues from that
// mark. Numbers can repeat after a restore from a backup. That is harmless, because no nonce or key depends
// on them.

import type { StateFile } from '../format/state-file.ts';

/** Numbers reserved by one write of the state. */
const RESERVATION_WINDOW = 2 ** 20;

export class ShardNumbers {
  readonly #state: StateFile;
  #next: number;
  #extending: Promise<unknown> | undefined;

  constructor(state: StateFile) {
    this.#state = state;
    this.#next = state.current.shardHighWater;
  }

  /** Waits only when the window is used up. */
  async take(): Promise<number> {
    while (this.#next >= this.#state.current.shardHighWater) {
      this.#extending ??= this.#state
        .update(() => ({ shardHighWater: this.#next + RESERVATION_WINDOW }))
        .finally(() => (this.#extending = undefined));
      await this.#extending;
    }
    this.#next += 1;
    return this.#next - 1;
  }
}
