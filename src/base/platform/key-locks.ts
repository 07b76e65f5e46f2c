// Serializes work on the same keys within one process.
//
// Invariant: a key has an entry only while work on it runs or waits, so the callers bound the map's size.

import { TransientMap } from '../core/transient.ts';

export class KeyLocks {
  /** For each key, the end of the last work that asked for it. */
  readonly #last = new TransientMap<string, Promise<void>>();

  /** Runs `work` after all earlier work on these keys. It queues for all at once, so it cannot deadlock. */
  async run<T>(keys: readonly string[], work: () => Promise<T>): Promise<T> {
    const earlier = keys.flatMap((key) => this.#last.get(key) ?? []);
    let release = (): void => undefined;
    const ended = new Promise<void>((resolve) => (release = resolve));
    for (const key of keys) this.#last.set(key, ended);
    try {
      if (earlier.length > 0) await Promise.all(earlier);
      return await work();
    } finally {
      for (const key of keys) if (this.#last.get(key) === ended) this.#last.delete(key);
      release();
    }
  }

  get size(): number {
    return this.#last.size;
  }
}
