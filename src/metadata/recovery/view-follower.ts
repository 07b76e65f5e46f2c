// Decides where the view of this node continues in the stream, and replaces a view that cannot continue.
//
// Invariants:
//   1. A view never continues across messages that were truncated or purged. It is replaced by the view of
//      another node. Only if the stream was never truncated is it emptied and filled from the stream instead.
//   2. A view never continues in another history of its stream. The node is fenced instead.

import type { BusConnection } from '../../net/bus/connection.ts';
import type { StreamAdmin, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailBatch, TailFollower, TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ChangeDelays } from '../leases/change-delays.ts';
import { decodeFloor, decodeTruncation } from '../records/record-codec.ts';
import { storedMsOf } from './stream-lineage.ts';
import { fetchOnce, type ViewTransport } from './view-transfer.ts';
import type { MetadataCapacity } from '../log/metadata-capacity.ts';
import {
  ALL_NOTES,
  ANY_ACCESS_KEY,
  FLOOR_SUBJECT,
  METADATA_STREAM,
  TRUNCATION_SUBJECT,
} from '../subjects.ts';
import { removeView } from '../view/view-directory.ts';
import type { View } from '../view/view.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { StreamTrust } from '../log/stream-trust.ts';
import type { ViewFeed } from '../log/view-feed.ts';

const FETCH_RETRY_MS = 1_000;

export interface FollowerParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly view: View;
  readonly feed: ViewFeed;
  readonly log: MetadataLog;
  readonly trust: StreamTrust;
  readonly delays: Pick<ChangeDelays, 'noteBatch' | 'noteNewView'>;
  readonly admin: StreamAdmin;
  readonly room: Pick<MetadataCapacity, 'grown'>;
  readonly connection: BusConnection;
  readonly transport?: ViewTransport;
  /** Called after every change of the members and of the ring. */
  readonly onMembers: () => void;
  readonly onFetched: (bytes: number) => void;
  /** The node is closing. */
  readonly signal: AbortSignal;
}

export class ViewFollower implements TailFollower {
  readonly #parts: FollowerParts;
  /**
   * Set while the view is being fetched. `retrying`: an attempt has failed on this node's side or found no
   * donor.
   */
  fetch: 'running' | 'retrying' | undefined;
  /** While this is true, the records and the decoded tables may be those of different views. */
  isReplacing = false;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
  }

  async accept(state: StreamState | undefined): Promise<TailPosition | undefined> {
    const { trust, log, view, feed, logger } = this.#parts;
    // The tail's own position is not used, because the view may have been replaced since.
    const position = feed.start;
    // A missing stream may just not be loaded yet. Only an existing stream can prove to be the wrong one.
    if (state === undefined) return trust.fenced ? undefined : position;
    if (!(await trust.isSame(state))) return undefined;
    // A new leader may report less than it knows. An append is decided by a quorum, and fences if it went
    // backwards, also behind messages that the view has not written yet.
    if (state.lastSequence < position.applied) await trust.check(await log.mark(), position.applied);
    await this.#checkHistory();
    if (trust.fenced) return undefined;
    const [departedTo, purgedTo] = await Promise.all([this.#departedTo(), this.#purgedTo()]);
    const upTo = Math.max(departedTo, purgedTo);
    if (position.applied < departedTo) return this.#fetchView(state.created, upTo);
    const missing = await this.#missingIn(position.applied, purgedTo);
    if (missing === undefined) return position;
    logger.warn('the metadata view lacks records: rebuilding it', { applied: position.applied, missing });
    // Only another node has what was truncated.
    if (departedTo > 0) return this.#fetchView(state.created, upTo);
    return this.replaceView(() => view.reset());
  }

  /** Whether the stream still has all that a view at this position lacks. */
  async canGoOn({ applied }: TailPosition): Promise<boolean> {
    return applied >= Math.max(await this.#departedTo(), await this.#purgedTo());
  }

  /**
   * A stream that was restored from a backup keeps its creation time, and soon grows past the view again. Its
   * message at the view's position then has another timestamp. If that message is gone, the comparison of
   * digests finds the difference.
   */
  async #checkHistory(): Promise<void> {
    const { connection, feed, trust } = this.#parts;
    const { position, positionMs } = feed;
    if (positionMs === undefined) return;
    const storedMs = await storedMsOf(connection, position);
    if (storedMs === undefined || storedMs === positionMs) return;
    const [theirs, ours] = [storedMs, positionMs].map((ms) => new Date(ms).toISOString());
    await trust.fence(
      `the stream has another history: its message ${position} is from ${theirs}, that of the view from ${ours}`,
    );
  }

  /** Reads from the leader up to which sequence records may have been truncated. */
  async #departedTo(): Promise<number> {
    const last = await this.#parts.log.last(TRUNCATION_SUBJECT);
    return last === undefined ? 0 : decodeTruncation(last.payload);
  }

  /** Up to where an earlier version may have purged tombstones. */
  async #purgedTo(): Promise<number> {
    const last = await this.#parts.log.last(FLOOR_SUBJECT);
    return last === undefined ? 0 : decodeFloor(last.payload);
  }

  /** Replaces the view by that of another node. Tries until that succeeds or the node closes. */
  async #fetchView(stream: string, upTo: number): Promise<TailPosition> {
    const { self, clock, logger, signal } = this.#parts;
    logger.warn(
      'the metadata view lacks records that were truncated from the stream: copying a view from a peer',
      {
        upTo,
      },
    );
    const not = [self];
    try {
      for (this.fetch ??= 'running'; !signal.aborted; this.fetch = 'retrying') {
        const asked = not.length;
        try {
          return await this.#fetchOnce(stream, upTo, not);
        } catch (error) {
          logger.warn('cannot fetch the metadata view from another node yet: retrying', {
            reason: messageOf(error),
          });
          // No other node offered a view. Those that sent a damaged one may have been repaired since.
          if (not.length === asked) not.length = 1;
          await clock.sleep(FETCH_RETRY_MS, signal);
        }
      }
      throw new PredastoreError('store-closed', 'the node is closing');
    } finally {
      this.fetch = undefined;
    }
  }

  /** Adds the node that sent its view to `not`. */
  async #fetchOnce(stream: string, upTo: number, not: NodeId[]): Promise<TailPosition> {
    const { view, signal } = this.#parts;
    const path = view.fetchedPath;
    try {
      not.push(await fetchOnce({ ...this.#parts, stream, upTo, path, not }));
      const other = await view.openFetched(path, signal);
      await other.close();
      if (other.position.applied < upTo)
        throw new PredastoreError(
          'metadata-unavailable',
          `the fetched view ends at ${other.position.applied}`,
        );
      return await this.replaceView(() => view.replaceWith(path));
    } finally {
      await removeView(path);
    }
  }

  /** Only while the tail delivers nothing. */
  async replaceView(replace: () => Promise<void>): Promise<TailPosition> {
    const { feed, delays, onMembers } = this.#parts;
    this.isReplacing = true;
    try {
      const position = await feed.replace(() => replace().finally(() => delays.noteNewView()));
      onMembers();
      return position;
    } finally {
      this.isReplacing = false;
    }
  }

  /** What the view has missed and cannot get by continuing in the stream; undefined if nothing. */
  async #missingIn(applied: number, purgedTo: number): Promise<string | undefined> {
    const { log, view } = this.#parts;
    if (applied === 0) return undefined;
    if (applied < purgedTo) return `deletions up to ${purgedTo}`;
    if (!view.knowsNotes) await view.learnNotes(await this.#notes());
    if (view.knowsAccessKeys) return undefined;
    // An earlier release that ignored access keys filled this view. Most such clusters have none, because
    // that release could not create them.
    if ((await log.last(ANY_ACCESS_KEY)) !== undefined) return 'access keys';
    await view.learnAccessKeys();
    return undefined;
  }

  /** Reads the cluster's own records (notes) from the leader. */
  async #notes(): Promise<readonly TailMessage[]> {
    const { admin, log } = this.#parts;
    const subjects = await Promise.all(ALL_NOTES.map((filter) => admin.subjects(METADATA_STREAM, filter)));
    const notes: TailMessage[] = [];
    for (const subject of subjects.flat()) {
      const last = await log.last(subject);
      if (last !== undefined) notes.push({ ...last, subject });
    }
    return notes;
  }

  appendBarrier(): Promise<number> {
    return this.#parts.log.mark();
  }

  apply(batch: TailBatch): Promise<void> {
    const { view, feed, delays, room, trust, onMembers } = this.#parts;
    // A session may outlast the fence, and would then mix two histories in the view.
    trust.throwIfFenced();
    const membersChanged = view.decoded.anticipate(batch);
    delays.noteBatch(batch);
    // Callers that wait for the batch find its records already decoded.
    const applied = feed.apply(batch);
    if (membersChanged) onMembers();
    for (const { subject, payload } of batch.messages) room.grown(subject.length + payload.length);
    return applied;
  }
}
