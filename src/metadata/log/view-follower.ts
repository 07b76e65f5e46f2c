// Feeds the view of this node from the stream, for ever: where it goes on, and what is done when it cannot.
//
// Invariant: a view that lacks what has left the stream is never gone on with. It is replaced by that of another node.

import type { BusConnection } from '../../bus/connection.ts';
import type { StreamAdmin, StreamState } from '../../bus/stream-admin.ts';
import type { TailMessage } from '../../bus/stream-session.ts';
import type { TailBatch, TailFollower, TailPosition } from '../../bus/stream-tail.ts';
import { PredastoreError } from '../../core/errors.ts';
import type { NodeId } from '../../core/ids.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import { decodeTruncation } from '../records/record-codec.ts';
import { fetchView, type ViewLines } from '../recovery/view-transfer.ts';
import type { MetadataRoom } from '../space/metadata-room.ts';
import { readFloor } from '../space/tombstone-collector.ts';
import { ALL_NOTES, ANY_ACCESS_KEY, METADATA_STREAM, TRUNCATION_SUBJECT } from '../subjects.ts';
import type { View } from '../view/view.ts';
import type { MetadataLog } from './metadata-log.ts';
import type { StreamTrust } from './stream-trust.ts';
import type { ViewFeed } from './view-feed.ts';

export interface FollowerParts {
  readonly self: NodeId;
  readonly view: View;
  readonly feed: ViewFeed;
  readonly log: MetadataLog;
  readonly trust: StreamTrust;
  readonly admin: StreamAdmin;
  readonly room: Pick<MetadataRoom, 'grown'>;
  readonly connection: BusConnection;
  readonly lines?: ViewLines;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called after every change of the members and of the ring. */
  readonly onMembers: () => void;
  /** The node is closing. */
  readonly signal: AbortSignal;
}

export class ViewFollower implements TailFollower {
  readonly #parts: FollowerParts;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
  }

  async accept(state: StreamState | undefined): Promise<TailPosition | undefined> {
    const { trust, log, view, feed, logger } = this.#parts;
    // Not that of the tail: the view may be another one by now.
    const position = feed.start;
    // A stream that cannot be found may be one that is not loaded yet; only one that is there can be a wrong one.
    if (state === undefined) return trust.fenced ? undefined : position;
    if (!(await trust.isSame(state))) return undefined;
    // A new leader may report less than it knows. An append is decided by a quorum, and fences if it went backwards.
    if (state.lastSequence < position.applied) await log.mark();
    if (trust.fenced) return undefined;
    const departedTo = await this.#departedTo();
    if (position.applied < departedTo) return this.#fetchView(state.created, departedTo);
    const missing = await this.#missingIn(position.applied);
    if (missing === undefined) return position;
    logger.warn('the metadata view lacks records: rebuilding it', { applied: position.applied, missing });
    // What has left the stream is filled in by another node alone.
    if (departedTo > 0) return this.#fetchView(state.created, departedTo);
    return this.replaceView(() => view.reset());
  }

  /** Whether the stream still has all that a view at this position lacks. */
  async canGoOn({ applied }: TailPosition): Promise<boolean> {
    return applied >= Math.max(await this.#departedTo(), (await readFloor(this.#parts.log)).floor);
  }

  /** Up to where records may have left the stream, from the leader. */
  async #departedTo(): Promise<number> {
    const last = await this.#parts.log.last(TRUNCATION_SUBJECT);
    return last === undefined ? 0 : decodeTruncation(last.payload);
  }

  /** Has the view of another node take the place of ours. */
  async #fetchView(stream: string, upTo: number): Promise<TailPosition> {
    const { view, logger } = this.#parts;
    logger.warn('the metadata view lacks records that have left the stream: fetching that of another node', {
      upTo,
    });
    const path = view.fetchedPath;
    await fetchView({ ...this.#parts, stream, upTo, path, not: [this.#parts.self] });
    const position = await this.replaceView(() => view.replaceWith(path));
    if (position.applied >= upTo) return position;
    throw new PredastoreError('metadata-unavailable', `the fetched view ends at ${position.applied}`);
  }

  /** Only while the tail delivers nothing. */
  async replaceView(replace: () => Promise<void>): Promise<TailPosition> {
    const position = await this.#parts.feed.replace(replace);
    this.#parts.onMembers();
    return position;
  }

  /** What a view never heard of, and never will by following on; undefined: nothing. */
  async #missingIn(applied: number): Promise<string | undefined> {
    const { log, view } = this.#parts;
    if (applied === 0) return undefined;
    const { floor } = await readFloor(log);
    if (applied < floor) return `deletions up to ${floor}`;
    if (!view.knowsNotes) await view.learnNotes(await this.#notes());
    if (view.knowsAccessKeys) return undefined;
    // It was filled by a version that passed over them. Keys are newer than that version, so that most clusters have none.
    if ((await log.last(ANY_ACCESS_KEY)) !== undefined) return 'access keys';
    await view.learnAccessKeys();
    return undefined;
  }

  /** What the cluster noted of itself, from the leader. */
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

  async apply(batch: TailBatch): Promise<void> {
    const { view, feed, room, onMembers } = this.#parts;
    const membersChanged = view.anticipate(batch);
    // Whoever waits for the batch finds what it brought.
    const applied = feed.apply(batch);
    if (membersChanged) onMembers();
    for (const { subject, payload } of batch.messages) room.grown(subject.length + payload.length);
    await applied;
  }
}
