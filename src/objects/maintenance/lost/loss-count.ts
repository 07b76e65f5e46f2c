// Counts the unreadable objects of the cluster for the health verdict, and names the lost ones in the log.
//
// An object can be unreadable only if repair fails for one of its shards, or if its KMS secret is
// missing. So a node counts only after a sweep in such a state, and a sound cluster does no work here.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { findUnreadable } from './find-unreadable.ts';
import type { LostParts } from './lost-admin.ts';

/** The deletion of other blobs is noticed by the next sweep. */
const WATCHED_MAX = 100_000;
/** The maximum number of lost objects that one count logs. */
const LOGGED_MAX = 1_000;

type Counts = Pick<ReplyOf<'AdminStatus'>, 'lost_objects' | 'unavailable_objects'>;

export class LossCount {
  /** Whether the KMS secret of some object is missing. */
  lacksSecrets = false;
  readonly #parts: LostParts;
  #counts: Counts = {};
  /** The blobs of the objects that were counted, and whether the log has named them as lost. */
  #writes = new Map<WriteId, boolean>();
  /** Like `#writes`, for the count in progress, if any. */
  #counting: ReadonlyMap<WriteId, boolean> | undefined;
  readonly #watches: readonly (() => void)[];

  /** `onOutdated` is called when a counted object was deleted or replaced, or when a member has changed. */
  constructor(parts: LostParts, onOutdated: () => void) {
    const { blobs, members } = parts.metadata;
    const isIdle = (): boolean => this.#writes.size === 0 && this.#counting === undefined;
    this.#parts = parts;
    this.#watches = [
      blobs.changes.watch({
        onChange: (_subject, { before, keepsWrites }) => {
          if (!isIdle() && !keepsWrites && before.some(({ write }) => this.has(write))) onOutdated();
        },
      }),
      members.onChange(() => {
        if (!isIdle()) onOutdated();
      }),
    ];
  }

  stop(): void {
    for (const end of this.#watches) end();
  }

  get counts(): Counts {
    return this.#counts;
  }

  has(write: WriteId): boolean {
    return this.#writes.has(write) || this.#counting?.has(write) === true;
  }

  /** Forgets the counts, and ends the count in progress. */
  clear(): void {
    this.#writes = new Map();
    this.#counting = undefined;
    this.#counts = {};
  }

  async update(stopping: AbortSignal): Promise<void> {
    const writes = new Map<WriteId, boolean>();
    this.#counting = writes;
    const { lost, unavailable } = await this.#count(writes, stopping);
    if (this.#counting !== writes) return;
    this.#writes = writes;
    this.#counting = undefined;
    this.#counts = {
      ...(lost > 0 && { lost_objects: lost }),
      ...(unavailable > 0 && { unavailable_objects: unavailable }),
    };
  }

  async #count(
    writes: Map<WriteId, boolean>,
    stopping: AbortSignal,
  ): Promise<{ readonly lost: number; readonly unavailable: number }> {
    const { metadata, probe, scheduler, logger } = this.#parts;
    const nodes = await probe();
    const throttle = scheduler.beginFastScan(stopping);
    const totals = { lost: 0, unavailable: 0 };
    for (let from: Buffer | undefined = Buffer.alloc(0); from !== undefined && this.#counting === writes;) {
      stopping.throwIfAborted();
      const { findings, next } = await findUnreadable(metadata, nodes, { from });
      for (const { holder, object } of findings) {
        const { blobs } = holder.record;
        const isLost = object.state === 'lost';
        totals[object.state] += 1;
        const isNew = isLost && blobs.some(({ write }) => this.#writes.get(write) !== true);
        if (isNew && totals.lost <= LOGGED_MAX)
          logger.error('an object is lost; see "predastore lost list"', object);
        for (const { write } of writes.size < WATCHED_MAX ? blobs : []) writes.set(write, isLost);
      }
      from = next;
      await throttle.rest();
    }
    return totals;
  }
}
