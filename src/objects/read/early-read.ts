// Speculative reads: opens the shards of an object while the read barrier is still in progress.
//
// The barrier asks the stream leader for its position and waits until the local view has reached it. It
// rarely changes the record that the view already has. A small GET spends its time on the barrier and on
// opening the shards; if both run concurrently, it waits only for the slower one.
//
// Invariants:
//   E1. The opened shards are used only if the record after the barrier is the one that they were opened for
//       (same revision and request).
//   E2. At most EARLY_READS_MAX GETs of a process read speculatively at once.
//   E3. Shards that are not used are closed, and an error in opening them is ignored.

import { EARLY_READS_MAX } from '../../core/limits.ts';
import { settled } from '../../platform/supervise.ts';
import type { OpenRange } from './open-range.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/metadata-store.ts';

/** Counts the GETs of a process that are in progress, to limit speculative reads. */
export class EarlyReads {
  #waiting = 0;

  /** Runs a GET; `begin` says whether it may read early, called at once. */
  async during<T>(get: (begin: boolean) => Promise<T>): Promise<T> {
    this.#waiting += 1;
    try {
      return await get(this.#waiting <= EARLY_READS_MAX);
    } finally {
      this.#waiting -= 1;
    }
  }
}

export class EarlyRead {
  readonly #guess: Versioned<ObjectRecord>;
  readonly #opening: Promise<OpenRange>;
  #taken = false;

  /** `opening` is that of `guess`, the record that the local view has. */
  constructor(guess: Versioned<ObjectRecord>, opening: Promise<OpenRange>) {
    this.#guess = guess;
    this.#opening = opening;
    settled(opening, 'it may fail long before it is taken, while the leader is still silent');
  }

  /**
   * The opening, when it is of the record that was found; undefined when it is not, or when it failed. Once.
   */
  async take(found: Versioned<ObjectRecord>): Promise<OpenRange | undefined> {
    const { record, revision } = this.#guess;
    if (this.#taken || found.revision !== revision || found.record.request !== record.request)
      return undefined;
    this.#taken = true;
    try {
      return await this.#opening;
    } catch {
      return undefined; // the reader opens the shards again and reports what is wrong with them
    }
  }

  /** Closes the opening unless it was taken. */
  end(): void {
    if (this.#taken) return;
    this.#taken = true;
    const closed = this.#opening.then((opened) => {
      if (opened.kind === 'open') opened.close();
    });
    settled(closed, 'an opening that nobody uses may fail');
  }
}
