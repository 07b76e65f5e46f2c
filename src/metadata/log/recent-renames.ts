// Remembers the latest renames that the view has received, so that a running read finds its object again.
//
// The result is only a hint. The reader checks that the record at the new key has its bytes.

import { LRUCache } from 'lru-cache';

/** About 50,000 renames. A download looks for its own within seconds. */
const BYTES_MAX = 16 * 1024 * 1024;
const OVERHEAD_BYTES = 200;
/** Clients reuse temporary keys. */
const RENAMES_PER_KEY_MAX = 16;

interface Rename {
  readonly subject: string;
  readonly revision: number;
}

export class RecentRenames {
  /** By old subject, oldest first. */
  readonly #renames = new LRUCache<string, readonly Rename[]>({
    maxSize: BYTES_MAX,
    sizeCalculation: (renames, from) =>
      renames.reduce((bytes, { subject }) => bytes + OVERHEAD_BYTES + subject.length, from.length),
  });

  add(from: string, to: Rename): void {
    this.#renames.set(from, [...(this.#renames.peek(from) ?? []).slice(1 - RENAMES_PER_KEY_MAX), to]);
  }

  /** Where renames have taken the record that was at this subject and revision. Undefined if none has. */
  follow({ subject, revision }: Rename): Rename | undefined {
    let last: Rename | undefined;
    for (let next = this.#after(subject, revision); next; next = this.#after(next.subject, next.revision))
      last = next;
    return last;
  }

  #after(subject: string, revision: number): Rename | undefined {
    return this.#renames.peek(subject)?.find((rename) => rename.revision > revision);
  }
}
