// Notifies watchers when a record of the view changes, with the blobs that it references before and after.
//
// Invariant: a watcher is notified of every change that becomes readable during the watch, before it becomes
// readable. A change is announced again if its transaction fails and is retried.

import type { BlobRecord } from '../../contracts/records.ts';

export interface BlobChange {
  readonly before: readonly BlobRecord[];
  readonly after: readonly BlobRecord[];
  /** The storage class of the record. Undefined for STANDARD. A part has that of its upload. */
  readonly classBefore: string | undefined;
  readonly classAfter: string | undefined;
  /** The record names the same writes and kinds of disk as before, as after a change of tags or a repair. */
  readonly keepsWrites: boolean;
  /** Blobs that no record named before. */
  readonly added: readonly BlobRecord[];
  /** Blobs that no record names any more. */
  readonly released: readonly BlobRecord[];
}

export interface RecordWatcher {
  onChange?(subject: string, change: BlobChange): void;
  /** The transaction that changed this record has ended. */
  onSettled?(subject: string, change: BlobChange): void;
  /** The whole view was replaced by another one. */
  onReplaced?(): void;
}

export class RecordChanges {
  readonly #watchers = new Set<RecordWatcher>();
  /** The changes of the transaction in progress. */
  #pending: (readonly [string, BlobChange])[] = [];

  /** Returns the function that ends the watch. */
  watch(watcher: RecordWatcher): () => void {
    this.#watchers.add(watcher);
    for (const [subject, change] of this.#pending) watcher.onChange?.(subject, change);
    return () => void this.#watchers.delete(watcher);
  }

  /** The changes to a record that were announced and may not be readable yet. */
  pendingOf(subject: string): readonly BlobChange[] {
    return this.#pending.filter(([changed]) => changed === subject).map(([, change]) => change);
  }

  announce(subject: string, change: BlobChange): void {
    this.#pending.push([subject, change]);
    for (const watcher of this.#watchers) watcher.onChange?.(subject, change);
  }

  /** The transaction has been committed, or has failed. */
  settle(): void {
    for (const watcher of this.#watchers)
      for (const [subject, change] of this.#pending) watcher.onSettled?.(subject, change);
    this.#pending = [];
  }

  announceReplacement(): void {
    for (const watcher of this.#watchers) watcher.onReplaced?.();
  }
}
