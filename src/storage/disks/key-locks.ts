// Serializes the changes to a shard that involve more than one disk. Two such changes could otherwise each
// delete the copy that the other one relies on.

import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';

export class KeyLocks {
  /** For each key, the end of the last work that asked for it. */
  readonly #last = new Map<string, Promise<void>>();

  /** Runs `work` after all earlier work on these keys. It queues for all at once, so it cannot deadlock. */
  async run<T>(keys: readonly ShardKey[], work: () => Promise<T>): Promise<T> {
    const names = keys.map(shardKeyText);
    const earlier = names.flatMap((name) => this.#last.get(name) ?? []);
    let release = (): void => undefined;
    const ended = new Promise<void>((resolve) => (release = resolve));
    for (const name of names) this.#last.set(name, ended);
    try {
      if (earlier.length > 0) await Promise.all(earlier);
      return await work();
    } finally {
      for (const name of names) if (this.#last.get(name) === ended) this.#last.delete(name);
      release();
    }
  }
}
