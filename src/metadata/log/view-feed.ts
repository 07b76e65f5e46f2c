// Passes the messages of the stream to the local view, and lets callers wait for a revision, read the latest
// delivered record of a subject, and watch for a commit.
//
// A message is first "delivered" (readable from memory) and later "written" (in LMDB, together with the
// tables that are derived from it). The feed never queries the stream; metadata-log.ts does.

import { LRUCache } from 'lru-cache';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailBatch, TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS, RECENT_OBJECT_RECORDS_BYTES_MAX } from '../../base/core/limits.ts';
import { TransientMap } from '../../base/core/transient.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { isObjectSubject, isOrphanMarkSubject, uploadIdOf } from '../subjects.ts';
import type { View } from '../view/view.ts';
import { ViewWriter } from '../view/view-writer.ts';
import type { Versioned } from '../records/commits.ts';
import { RecentRenames } from './recent-renames.ts';
import { RevisionWaiters } from './revision-waiters.ts';

/** A short record keeps a larger buffer alive. */
const RECENT_BYTES_MIN = 1_024;
const TRACKED_CHANGES_MAX = 10_000;
/** About 10,000 tombstones. */
const TOMBSTONES_BYTES_MAX = 2 * 1024 * 1024;
const TOMBSTONE_OVERHEAD_BYTES = 128;

/** The messages that were delivered on the subjects of a commit since before it was sent. */
export interface CommitWatch {
  readonly messageId: string;
  /** The sequences of the commit's own messages. */
  readonly own: number[];
  /** The number of messages from other commits. */
  others: number;
  /**
   * How often messages were skipped. The stream drops a message once its subject has METADATA_SUBJECT_LIMIT
   * newer ones.
   */
  gaps: number;
  readonly end: () => void;
}

/** Its methods are called when `position` has just changed. They must not throw. */
export interface FeedListener {
  readonly onMessages: (messages: readonly TailMessage[]) => void;
  readonly onReplaced: () => void;
}

/** Like FeedListener, for whole batches. There may be any number of followers. */
export interface BatchFollower {
  readonly onBatch: (batch: TailBatch) => void;
  readonly onReplaced: () => void;
}

export interface FeedParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly view: View;
}

export class ViewFeed {
  /** Waits for delivery, after which buckets, members and single records can be read. */
  readonly delivered: RevisionWaiters;
  /** Waits for the write to LMDB, after which every table of the view is current. */
  readonly written: RevisionWaiters;
  listener: FeedListener | undefined;
  readonly followers = new Set<BatchFollower>();
  readonly renames = new RecentRenames();
  readonly #view: View;
  /** By upload id, the last revision of the upload or a part; by subject, that of an orphan mark. */
  readonly #lastChanges = new Map<string, number>();
  /** No upload, part or orphan mark came after this revision, except those in `#lastChanges`. */
  #untrackedTo = 0;
  /** By subject, the revisions of the latest tombstones of objects. The view has no rows for them. */
  readonly #tombstones = new LRUCache<string, number>({
    maxSize: TOMBSTONES_BYTES_MAX,
    sizeCalculation: (_revision, subject) => TOMBSTONE_OVERHEAD_BYTES + subject.length,
  });
  readonly #writer: ViewWriter;
  readonly #watches = new TransientMap<string, Set<CommitWatch>>();
  /**
   * Caches recently read object records until they change, for clients that read an object range by range.
   * Null stands for an absent record, which a request looks up several times too.
   */
  readonly #recent = new Map<string, Versioned<Buffer> | null>();
  #recentBytes = 0;
  readonly #appliedGauge: GaugeMetric;
  readonly #reclaimGauge: GaugeMetric;

  constructor({ view, clock, logger, metrics }: FeedParts) {
    this.#view = view;
    this.delivered = new RevisionWaiters(clock, view.position.safe);
    this.written = new RevisionWaiters(clock, view.position.safe);
    this.#writer = new ViewWriter({
      view,
      clock,
      logger,
      awaited: () => this.written.waiting,
      written: (safe) => {
        this.written.advance(safe);
        this.measure();
      },
    });
    this.#appliedGauge = metrics.gauge(
      'predastore_metadata_view_revision',
      'Last revision in the local view',
    );
    this.#reclaimGauge = metrics.gauge(
      'predastore_metadata_reclaim_queue',
      'Unreferenced blobs waiting for the reclaim grace period to end',
    );
  }

  /** Updates the gauges of the view's position. */
  measure(): void {
    this.#appliedGauge.set(this.#view.position.applied);
    this.#reclaimGauge.set(this.#view.reclaim.length);
  }

  /** The last message that was delivered. */
  get position(): number {
    return this.#writer.delivered.applied;
  }

  /** The position at which the tail continues. */
  get start(): TailPosition {
    return this.#writer.delivered;
  }

  /** When the stream stored the message at `position`, if that is known. */
  get positionMs(): number | undefined {
    return this.#writer.deliveredMs;
  }

  /** What was delivered and is not in the rows of the view yet. */
  get unwritten(): Pick<ViewWriter, 'transactions' | 'unwrittenAfter'> {
    return this.#writer;
  }

  /** Why the view is not being written; undefined if it is. */
  get stall(): string | undefined {
    return this.#writer.stall;
  }

  /** Records up to this sequence may have been truncated from the stream, as far as the view knows. */
  get truncatedTo(): number {
    return this.#view.truncatedTo ?? 0;
  }

  /** The record of a subject as of everything delivered. */
  recordAt(subject: string): Versioned<Buffer> | undefined {
    this.#view.throwIfUnusable();
    const recent = this.#recent.get(subject);
    return recent === undefined ? this.#remember(subject, this.#find(subject)) : (recent ?? undefined);
  }

  /** Nothing was delivered after this revision for an upload id, or for the subject of an orphan mark. */
  lastChange(name: string): number {
    return Math.max(this.#untrackedTo, this.#lastChanges.get(name) ?? 0);
  }

  /** The revision of the last tombstone that was delivered for an object, if that was recently. */
  tombstoneAt(subject: string): number | undefined {
    return this.#tombstones.peek(subject);
  }

  #track({ subject, sequence, payload }: TailMessage): void {
    if (payload.length === 0 && isObjectSubject(subject)) this.#tombstones.set(subject, sequence);
    const name = isOrphanMarkSubject(subject) ? subject : uploadIdOf(subject);
    if (name === undefined) return;
    if (this.#lastChanges.size >= TRACKED_CHANGES_MAX) this.#forgetChanges(sequence);
    this.#lastChanges.set(name, sequence);
  }

  #forgetChanges(revision: number): void {
    this.#untrackedTo = Math.max(this.#untrackedTo, revision);
    this.#lastChanges.clear();
  }

  #find(subject: string): Versioned<Buffer> | undefined {
    const gathered = this.#writer.gathered(subject);
    if (gathered === undefined) return this.#view.recordAt(subject);
    const { payload, sequence } = gathered;
    return payload.length === 0 ? undefined : { record: Buffer.from(payload), revision: sequence };
  }

  #remember(subject: string, found: Versioned<Buffer> | undefined): Versioned<Buffer> | undefined {
    // Other records also change without a message of their own.
    if (!isObjectSubject(subject)) return found;
    if (this.#recentBytes > RECENT_OBJECT_RECORDS_BYTES_MAX) this.#forgetRecent();
    this.#recentBytes += Math.max(RECENT_BYTES_MIN, found?.record.length ?? subject.length);
    this.#recent.set(subject, found ?? null);
    return found;
  }

  #forgetRecent(): void {
    this.#recent.clear();
    this.#recentBytes = 0;
  }

  /**
   * Resolves when everything up to a revision was delivered. Like `reachWritten`, it rejects if the view is
   * unusable.
   */
  reach(revision: number): Promise<void> {
    return this.delivered.reached(revision, METADATA_RETRY_TIMEOUT_MS).then((isReached) => {
      if (!isReached) throw behind(revision);
      this.#view.throwIfUnusable();
    });
  }

  /** Resolves when everything up to a revision is on disk. */
  async reachWritten(revision: number): Promise<void> {
    if (!(await this.isWrittenWithin(revision, METADATA_RETRY_TIMEOUT_MS))) throw behind(revision);
    this.#view.throwIfUnusable();
  }

  /** Resolves with true when everything up to a revision is on disk, or with false after `limitMs`. */
  isWrittenWithin(revision: number, limitMs: number): Promise<boolean> {
    const reaching = this.written.reached(revision, limitMs);
    if (!this.written.has(revision)) this.#writer.flush();
    return reaching;
  }

  /** Accepts a batch. Resolves at once, or when the buffer has room again. */
  apply(batch: TailBatch): Promise<void> {
    const isWhole = batch.messages.length === batch.applied - this.position;
    let before: TailMessage | undefined;
    for (const message of batch.messages) {
      if (before?.beginsPair === true && message.sequence === before.sequence + 1)
        this.renames.add(message.subject, { subject: before.subject, revision: before.sequence });
      before = message;
      this.#recent.delete(message.subject);
      this.#track(message);
      for (const watch of this.#watches.get(message.subject) ?? []) see(watch, message);
    }
    if (!isWhole) this.#miss(0);
    const added = this.#writer.add(batch);
    this.listener?.onMessages(batch.messages);
    for (const follower of this.followers) follower.onBatch(batch);
    this.delivered.advance(batch.safe);
    return added;
  }

  /** Switches to another view: `replace` empties or exchanges the file. */
  async replace(replace: () => Promise<void>): Promise<TailPosition> {
    // What was read from the old view says nothing about the new one, even at the same position.
    this.#forgetChanges(this.position + 1);
    this.delivered.restart();
    this.written.restart();
    await this.#writer.reset(replace).finally(() => {
      this.#forgetRecent();
      this.#tombstones.clear();
      this.#forgetChanges(this.position);
      this.#miss(Infinity);
      this.listener?.onReplaced();
      for (const follower of this.followers) follower.onReplaced();
      this.delivered.advance(this.#view.position.safe);
      this.written.advance(this.#view.position.safe);
    });
    return this.#view.position;
  }

  /** Lifts the backpressure on the tail for one batch. */
  release(): void {
    this.#writer.release();
  }

  /**
   * Watches for a commit. Call it before the commit is sent, and end the watch afterwards. Throws if the view
   * could not apply the commit.
   */
  watch(subjects: readonly string[], messageId: string): CommitWatch {
    for (const subject of subjects) this.#view.requireWritable(subject);
    const watch: CommitWatch = {
      messageId,
      own: [],
      others: 0,
      gaps: 0,
      end: () => {
        for (const subject of subjects) {
          const watches = this.#watches.get(subject);
          watches?.delete(watch);
          if (watches?.size === 0) this.#watches.delete(subject);
        }
      },
    };
    for (const subject of subjects) {
      const watches = this.#watches.get(subject) ?? new Set();
      this.#watches.set(subject, watches.add(watch));
    }
    return watch;
  }

  /** Ends all waits, because nothing more will be delivered. */
  dismiss(): void {
    this.delivered.dismiss();
    this.written.dismiss();
  }

  /** Writes the buffered messages and stops. */
  close(): Promise<void> {
    return this.#writer.close();
  }

  /** Records that messages were skipped, which may include `others` messages of any subject. */
  #miss(others: number): void {
    for (const watches of this.#watches.values())
      for (const watch of watches) {
        watch.gaps += 1;
        watch.others += others;
      }
  }
}

function see(watch: CommitWatch, { messageId, sequence }: TailMessage): void {
  if (messageId === watch.messageId) watch.own.push(sequence);
  else watch.others += 1;
}

function behind(revision: number): PredastoreError {
  return new PredastoreError('metadata-unavailable', `the view did not reach revision ${revision} in time`);
}
