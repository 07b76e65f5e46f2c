// Deletes every version and delete marker of a bucket that no lock protects.
//
// Invariants:
//   1. The object store checks the lock of each version in its commit, and GOVERNANCE is never bypassed.
//   2. A call that runs out of time leaves its position, so many locked versions do not keep later calls from
//      the unlocked ones behind them.
//   3. The current version or delete marker of a key stays while an older version remains. Otherwise that
//      version would become current again, and Spinifex would add a new marker at each attempt.

import { LRUCache } from 'lru-cache';
import type { BucketRecord } from '../../../contracts/records.ts';
import { CONCURRENT_DELETIONS_MAX } from '../../../base/core/limits.ts';
import { serviceCaller } from '../../../contracts/event-caller.ts';
import { removalVerdict } from '../../../objects/removal.ts';
import { versionName } from '../../../objects/object-store.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import type { ServiceParts } from '../../../s3/service/handler.ts';
import { versionPages, type Position, type Version, type VersionPage } from './version-pages.ts';

const POSITIONS_MAX = 1000;

/** One request of the removal. */
export interface Attempt {
  readonly requestId: string;
  /** Whether the request has used up its time. Nothing is deleted after that. */
  readonly isOver: () => boolean;
}

interface Emptied {
  removed: number;
  hasLocked: boolean;
}

export class BucketEmptier {
  readonly #parts: ServiceParts;
  /** By bucket id. */
  readonly #positions = new LRUCache<string, Position>({ max: POSITIONS_MAX });
  #deletions = 0;

  constructor(parts: ServiceParts) {
    this.#parts = parts;
  }

  /** Repeats its pass until one removes nothing, because a resumed pass may begin after a current version. */
  async empty(bucket: BucketRecord, attempt: Attempt): Promise<Emptied> {
    const emptied: Emptied = { removed: 0, hasLocked: false };
    for (let before = -1; emptied.removed > before;) {
      const from = this.#positions.get(bucket.id);
      before = from === undefined ? emptied.removed : -1;
      let postponed: readonly Version[] = [];
      for await (const { versions, next } of versionPages(this.#parts.objects, bucket, from)) {
        const page = { versions: [...postponed, ...versions], next };
        postponed = await this.#removePage(bucket, page, attempt, emptied);
        if (attempt.isOver()) return emptied;
        if (next !== undefined) this.#positions.set(bucket.id, next);
      }
      this.#positions.delete(bucket.id);
    }
    return emptied;
  }

  /** Resolves with the current version of the key that may continue on the next page, if it can still go. */
  async #removePage(
    bucket: BucketRecord,
    { versions, next }: VersionPage,
    { requestId, isOver }: Attempt,
    emptied: Emptied,
  ): Promise<readonly Version[]> {
    const { objects, time } = this.#parts;
    const caller = serviceCaller(requestId);
    /** Keys that have versions left. */
    const kept = new Set<string>();
    const remove = async ({ key, record }: Version): Promise<void> => {
      if (isOver()) return;
      // The store recognizes a retried commit by its request id, so each deletion needs its own.
      const id = `${requestId}-${(this.#deletions += 1)}`;
      const request = { bucket, key, versionId: versionName(record), conditions: {}, requestId: id, caller };
      const isFree = removalVerdict(record, { cause: 'client' }, time) === 'free';
      const { kind } = isFree ? await objects.remove(request) : { kind: 'locked' };
      if (kind === 'removed') emptied.removed += 1;
      else kept.add(key);
      if (kind === 'locked') emptied.hasLocked = true;
    };
    const older = versions.filter(({ isLatest }) => !isLatest);
    await inParallel(older, remove, CONCURRENT_DELETIONS_MAX);
    const current = versions.filter(({ key, isLatest }) => isLatest && !kept.has(key));
    const last = current.filter(({ key }) => key !== next?.keyMarker);
    await inParallel(last, remove, CONCURRENT_DELETIONS_MAX);
    return current.filter(({ key }) => key === next?.keyMarker);
  }
}
