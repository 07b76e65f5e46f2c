// Counts the unreadable objects of the cluster for the health verdict and for other sites, and names the lost
// ones in the log.
//
// An object can be unreadable only if repair fails for one of its shards, or if its KMS secret is
// missing. So a node counts only after a sweep in such a state, and a sound cluster does no work here.

import { hash } from 'node:crypto';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { findUnreadable, isVersion, type Finding } from './find-unreadable.ts';
import type { LostParts } from './lost-admin.ts';

/** The deletion of other blobs is noticed by the next sweep. */
const WATCHED_MAX = 100_000;
/** The maximum number of lost objects that one count logs. */
const LOGGED_MAX = 1_000;
/** Keeps the report of a node below the size of a message. */
const BUCKETS_MAX = 10_000;
const DIGEST_LENGTH = 16;

type Counts = Pick<ReplyOf<'AdminStatus'>, 'lost_objects' | 'unavailable_objects'>;

export class LossCount {
  /** Whether the KMS secret of some object is missing. */
  lacksSecrets = false;
  readonly #parts: LostParts;
  #counts: Counts = {};
  #buckets: ReadonlyMap<string, string> | undefined;
  /** Begins each digest, so that the same objects are news to a site when they are unreadable again. */
  #salt: string | undefined;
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

  /** See `NodeLosses.buckets`. Undefined if no count has ended since `clear`, or if there are too many. */
  get buckets(): ReadonlyMap<string, string> | undefined {
    return this.#buckets;
  }

  has(write: WriteId): boolean {
    return this.#writes.has(write) || this.#counting?.has(write) === true;
  }

  /** Forgets the counts, and ends the count in progress. */
  clear(): void {
    this.#writes = new Map();
    this.#counting = undefined;
    this.#counts = {};
    this.#buckets = undefined;
    this.#salt = undefined;
  }

  async update(stopping: AbortSignal): Promise<void> {
    const writes = new Map<WriteId, boolean>();
    this.#counting = writes;
    this.#salt ??= this.#parts.random.bytes(DIGEST_LENGTH / 2).toString('hex');
    const buckets = new Map<string, string>();
    const { lost, unavailable } = await this.#count(writes, buckets, stopping);
    if (this.#counting !== writes) return;
    this.#writes = writes;
    this.#buckets = buckets.size <= BUCKETS_MAX ? buckets : undefined;
    if (buckets.size === 0) this.#salt = undefined;
    this.#counting = undefined;
    this.#counts = {
      ...(lost > 0 && { lost_objects: lost }),
      ...(unavailable > 0 && { unavailable_objects: unavailable }),
    };
  }

  async #count(
    writes: Map<WriteId, boolean>,
    buckets: Map<string, string>,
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
        // A record that a snapshot has lost starts no count, so it would come and go with other losses.
        if (blobs.length === 0) continue;
        const isLost = object.state === 'lost';
        totals[object.state] += 1;
        if (isVersion(holder))
          buckets.set(
            holder.bucketId,
            digestWith(buckets.get(holder.bucketId) ?? this.#salt, { holder, object }),
          );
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

function digestWith(before: string | undefined, { holder, object }: Finding): string {
  const writes = holder.record.blobs.map(({ write }) => write);
  const text = JSON.stringify([before, holder.subject, writes, object.state, object.waiting_for]);
  return hash('sha256', text).slice(0, DIGEST_LENGTH);
}
