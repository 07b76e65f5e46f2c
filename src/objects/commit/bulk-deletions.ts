// Limits how many deletions of DeleteObjects requests and lifecycle rules a node runs at once.
//
// Each deletion is a commit of its own, but concurrent ones share read barriers, packets and Raft's syncs.
// A stream with one replica syncs every message, so there they would only queue ahead of other commits.
//
// Invariants:
//   1. A deletion waits before it reads anything, so no decision ages and no deadline runs in the queue.
//   2. Only one deletion of each account waits for a slot, and only one of each operation waits for that
//      place. So accounts take turns, and so do the operations of one account.
//   3. Deletions of the same key and version run one after the other, and wait without a slot.
//   4. An operation submits at most BULK_DELETIONS_MAX at once, so admission control bounds the queue.

import { BULK_DELETIONS_MAX, CONCURRENT_DELETIONS_MAX } from '../../base/core/limits.ts';
import { AdaptiveLimit } from '../../base/platform/adaptive-limit.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';
import type { ObjectContext } from '../object-context.ts';
import type { BulkOperation, RemoveOutcome, RemoveRequest } from '../object-store.ts';

/** A limit can double before it meets a slow deletion. That is still half of a commit's timeout. */
const SLOW_MS = 500;
const DELETIONS_MIN = 4;

export class BulkDeletions {
  readonly #metadata: ObjectContext['metadata'];
  readonly #many: AdaptiveLimit;
  readonly #few: AdaptiveLimit;
  readonly #targets = new KeyLocks();
  readonly #operations = new KeyLocks();
  readonly #accounts = new KeyLocks();

  constructor({ metadata, clock }: Pick<ObjectContext, 'metadata' | 'clock'>) {
    this.#metadata = metadata;
    this.#many = new AdaptiveLimit(clock, CONCURRENT_DELETIONS_MAX, BULK_DELETIONS_MAX, SLOW_MS);
    this.#few = new AdaptiveLimit(clock, DELETIONS_MIN, CONCURRENT_DELETIONS_MAX, SLOW_MS);
  }

  /** A request without `bulk` runs at once. */
  run(request: RemoveRequest, remove: () => Promise<RemoveOutcome>): Promise<RemoveOutcome> {
    const { bulk, bucket, key, versionId = '' } = request;
    if (bulk === undefined) return remove();
    return this.#targets.run([`${bucket.id}\0${versionId}\0${key}`], async () => {
      const release = await this.#acquire(bucket.account, bulk);
      let outcome: RemoveOutcome | undefined;
      try {
        bulk.signal?.throwIfAborted();
        outcome = await remove();
        return outcome;
      } finally {
        release(outcome?.kind === 'removed');
      }
    });
  }

  #acquire(account: string, { id, signal }: BulkOperation): ReturnType<AdaptiveLimit['acquire']> {
    return this.#operations.run([`${account}\0${id}`], () => {
      signal?.throwIfAborted();
      return this.#accounts.run([account], () => this.#limit.acquire());
    });
  }

  /** Commits in flight have passed the capacity check, so few may run once the reserve is in use. */
  get #limit(): AdaptiveLimit {
    return this.#metadata.isReplicated && !this.#metadata.room.isFull ? this.#many : this.#few;
  }
}
