// Limits how many deletions of DeleteObjects requests and lifecycle rules a node runs at once.
//
// Concurrent deletions share read barriers and one atomic batch (metadata/log/commit-queue.ts).
//
// Other requests wait behind the running deletions, so the limit stays at its minimum while clients send
// small requests. Only those that begin during deletions count, so that a caller that first writes and then
// deletes gets the full rate.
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
import { AdaptiveLimit } from '../../base/platform/adaptive-limit.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { CLIENTS_ACTIVE_MS } from '../../base/scheduler/tuning.ts';
import type { ObjectContext } from '../object-context.ts';
import type { BulkOperation, RemoveOutcome, RemoveRequest } from '../object-store.ts';

/** A limit can double before it meets a slow deletion. That is still half of a commit's timeout. */
const SLOW_MS = 500;
/** An earlier report of another node could show only requests from before the deletions. */
const ASK_PEERS_AFTER_MS = 100;
/** Deletions count as running across such a gap, because a whole group can end before the next begins. */
const GAP_MS_MAX = 100;

type Parts = Pick<ObjectContext, 'clock' | 'scheduler'>;

export class BulkDeletions {
  readonly #parts: Parts;
  readonly #limit: AdaptiveLimit;
  readonly #targets = new KeyLocks();
  readonly #operations = new KeyLocks();
  readonly #accounts = new KeyLocks();
  /** A key has an entry only while deletions of it run or wait. */
  readonly #keys = new Map<string, Limiter>();
  readonly #outages = new WeakMap<BulkOperation, unknown>();
  #busySinceMs = 0;
  #endedMs = -Infinity;
  #yieldUntilMs = -Infinity;

  constructor(parts: Parts) {
    const { clock } = parts;
    this.#parts = parts;
    this.#limit = new AdaptiveLimit(clock, CONCURRENT_DELETIONS_MAX, BULK_DELETIONS_MAX, SLOW_MS);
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
    const { clock } = this.#parts;
    if (this.#keys.size === 0 && clock.monotonicMs() - this.#endedMs > GAP_MS_MAX)
      this.#busySinceMs = clock.monotonicMs();
    const versions = getOrCreate(this.#keys, key, () => new Limiter(CONCURRENT_DELETIONS_MAX, Infinity));
    const release = await versions.acquire();
    try {
      return await remove();
    } finally {
      release();
      this.#endedMs = clock.monotonicMs();
      if (versions.busy === 0) this.#keys.delete(key);
    }
  }

  async #inSlot(
    account: string,
    bulk: BulkOperation,
    remove: () => Promise<RemoveOutcome>,
  ): Promise<RemoveOutcome> {
    const release = await this.#acquire(account, bulk);
    let outcome: RemoveOutcome | undefined;
    try {
      bulk.signal?.throwIfAborted();
      if (this.#outages.has(bulk)) throw this.#outages.get(bulk);
      outcome = await remove();
      return outcome;
    } catch (error) {
      if (errorCodeOf(error) === 'metadata-unavailable' && !(error instanceof ContentionError))
        this.#outages.set(bulk, error);
      throw error;
    } finally {
      const yields = this.#checkForClients();
      if (yields) this.#limit.reset();
      release(!yields && outcome?.kind === 'removed');
    }
  }

  /** Whether a small request has recently begun while deletions were running. */
  #checkForClients(): boolean {
    const { clock, scheduler } = this.#parts;
    const nowMs = clock.monotonicMs();
    const scope = nowMs - this.#busySinceMs < ASK_PEERS_AFTER_MS ? 'node' : 'cluster';
    const requestMs = scheduler?.load(scope).lastSmallRequestMs ?? -Infinity;
    if (requestMs > this.#busySinceMs) this.#yieldUntilMs = requestMs + CLIENTS_ACTIVE_MS;
    return nowMs < this.#yieldUntilMs;
  }

  #acquire(account: string, { id, signal }: BulkOperation): ReturnType<AdaptiveLimit['acquire']> {
    return this.#operations.run([`${account}\0${id}`], () => {
      signal?.throwIfAborted();
      return this.#accounts.run([account], () => this.#limit.acquire());
    });
  }
}
