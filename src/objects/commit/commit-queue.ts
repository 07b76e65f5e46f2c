// Serializes, within one node, the commits to one key of a versioned bucket.
//
// Each such commit is based on the current version, so all but one of several concurrent commits fail, and a
// writer can starve. With a queue, each succeeds at its first attempt unless another node writes the key.
// Unversioned buckets need no queue, because their writes replace the record without reading it.
//
// Invariant: a key has an entry only while a commit runs or waits, so running requests bound the map's size.

export class CommitQueue {
  /** For each key, a promise that resolves when its last queued action has finished. */
  readonly #lines = new Map<string, Promise<void>>();

  /** Runs `action` after all earlier actions for `name` have succeeded or failed. */
  async run<T>(name: string, action: () => Promise<T>): Promise<T> {
    const before = this.#lines.get(name);
    const turn = before === undefined ? action() : before.then(action);
    const done = turn.then(
      () => undefined,
      () => undefined,
    );
    this.#lines.set(name, done);
    try {
      return await turn;
    } finally {
      if (this.#lines.get(name) === done) this.#lines.delete(name);
    }
  }

  get size(): number {
    return this.#lines.size;
  }
}
