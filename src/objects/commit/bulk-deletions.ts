// Limits how many deletions of DeleteObjects requests and lifecycle rules a node runs at once.
//
// Concurrent deletions share read barriers and one atomic batch (metadata/log/commit-queue.ts).
//
// The deletions of a batch take tens of milliseconds of CPU time, so only a few begin in each turn of the
// event loop, and other requests run in between.
//
// Invariants:
//   1. A deletion waits before it reads anything, so no decision ages and no deadline runs in the queue.
//   2. Only one deletion of each account waits for a slot, and only one of each operation waits for that
//      place. So accounts take turns, and so do the operations of one account.
//   3. Deletions of the same key and version run one after the other. At most CONCURRENT_DELETIONS_MAX
//      versions of one key run at once, because they can conflict. The others wait without a slot.
//   4. An operation submits at most BULK_DELETIONS_MAX at once, so admission control bounds the queue.
//   5. Once the metadata was unavailable for a deletion, those of its operation that have not begun fail with
//      it. Each round would otherwise wait for its own timeout, for minutes in all.

import { ContentionError, errorCodeOf } from '../../base/core/errors.ts';
import { BULK_DELETIONS_MAX, CONCURRENT_DELETIONS_MAX } from '../../base/core/limits.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { BulkOperation, RemoveOutcome, RemoveRequest } from '../object-store.ts';

export class BulkDeletions {
  readonly #slots = new Limiter(BULK_DELETIONS_MAX, Infinity);
  /** Without groups, other commits would wait for the syncs of every running deletion. */
  readonly #slotsWithoutGroups = new Limiter(CONCURRENT_DELETIONS_MAX, Infinity);
  readonly #formsGroups: () => boolean;
  readonly #targets = new KeyLocks();
  readonly #operations = new KeyLocks();
  readonly #accounts = new KeyLocks();
  /** A key has an entry only while deletions of it run or wait. */
  readonly #keys = new Map<string, Limiter>();
  readonly #outages = new WeakMap<BulkOperation, unknown>();
  #begun = 0;

  constructor(formsGroups: () => boolean) {
    this.#formsGroups = formsGroups;
  }

  /** A request without `bulk` runs at once. */
  run(request: RemoveRequest, remove: () => Promise<RemoveOutcome>): Promise<RemoveOutcome> {
    const { bulk, bucket, key, versionId = '' } = request;
    if (bulk === undefined) return remove();
    return this.#targets.run([`${bucket.id}\0${versionId}\0${key}`], () =>
      this.#withinKeyLimit(`${bucket.id}\0${key}`, () => this.#inSlot(bucket.account, bulk, remove)),
    );
  }

  async #withinKeyLimit(key: string, remove: () => Promise<RemoveOutcome>): Promise<RemoveOutcome> {
    const versions = getOrCreate(this.#keys, key, () => new Limiter(CONCURRENT_DELETIONS_MAX, Infinity));
    try {
      return await versions.run(remove);
    } finally {
      if (versions.busy === 0 && this.#keys.get(key) === versions) this.#keys.delete(key);
    }
  }

  async #inSlot(
    account: string,
    bulk: BulkOperation,
    remove: () => Promise<RemoveOutcome>,
  ): Promise<RemoveOutcome> {
    const release = await this.#acquire(account, bulk);
    try {
      bulk.signal?.throwIfAborted();
      if (this.#outages.has(bulk)) throw this.#outages.get(bulk);
      return await remove();
    } catch (error) {
      if (errorCodeOf(error) === 'metadata-unavailable' && !(error instanceof ContentionError))
        this.#outages.set(bulk, error);
      throw error;
    } finally {
      release();
    }
  }

  #acquire(account: string, { id, signal }: BulkOperation): Promise<() => void> {
    return this.#operations.run([`${account}\0${id}`], () => {
      signal?.throwIfAborted();
      return this.#accounts.run([account], async () => {
        this.#begun += 1;
        if (this.#begun % CONCURRENT_DELETIONS_MAX === 0) await nextTurn();
        return (this.#formsGroups() ? this.#slots : this.#slotsWithoutGroups).acquire();
      });
    });
  }
}
