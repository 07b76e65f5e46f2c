// Gives the change feed the messages of the metadata stream: new ones as this node receives them, and older
// ones from the stream itself.
//
// Invariant: `read` returns only messages that this node has also received, so the bucket policies, access
// keys and read lease delays of the node are at least as new as any of them.

import type { BusConnection } from '../../net/bus/connection.ts';
import { MessagePairs } from '../../net/bus/jetstream/message-pairs.ts';
import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamSession, type TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { lagFree, within } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';
import { METADATA_STREAM, METADATA_SUBJECTS, orphanMarkSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';
import type { StreamPoint } from '../records/commits.ts';
import type { MetadataLog } from './metadata-log.ts';
import type { FeedListener, ViewFeed } from './view-feed.ts';

const MESSAGES_PER_STEP = 256;

interface StreamMessagesParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly self: NodeId;
  readonly view: Pick<View, 'stream'>;
  readonly feed: ViewFeed;
  readonly log: Pick<MetadataLog, 'mark'>;
  readonly admin: StreamAdmin;
  readonly connection: BusConnection;
  readonly catchUp: () => Promise<unknown>;
  /** Why the view cannot be read right now; undefined if it can. */
  readonly viewProblem: () => string | undefined;
}

export interface ReadRequest {
  readonly from: number;
  /** The read ends with the first message at or after this sequence. */
  readonly to: number;
  /** It ends earlier if this returns false, but never between the messages of a pair. */
  readonly take: (message: TailMessage) => boolean;
}

export class StreamMessages {
  readonly #parts: StreamMessagesParts;

  constructor(parts: StreamMessagesParts) {
    this.#parts = parts;
  }

  /** The identity of the stream. A restore changes it. */
  get stream(): string {
    return this.#parts.view.stream;
  }

  /** The last message that this node has received. */
  get end(): StreamPoint {
    const { position, positionMs = 0 } = this.#parts.feed;
    return { sequence: position, storedMs: positionMs };
  }

  /** Messages up to this sequence may have been truncated, as far as this node knows. */
  get truncatedTo(): number {
    return this.#parts.feed.truncatedTo;
  }

  /** This node has received no orphan mark of the write after the returned sequence. */
  lastOrphanMark(write: WriteId): number {
    return this.#parts.feed.lastChange(orphanMarkSubject(write));
  }

  /** There is at most one listener. Undefined removes it. */
  listen(listener: FeedListener | undefined): void {
    this.#parts.feed.listener = listener;
  }

  /** Throws `metadata-unavailable` while the view is fenced, damaged or being replaced. */
  requireUsable(): void {
    const problem = this.#parts.viewProblem();
    if (problem !== undefined) throw new PredastoreError('metadata-unavailable', problem);
  }

  /** Waits until this node has received `sequence`. Returns false if the stream ends before it. */
  async reach(sequence: number): Promise<boolean> {
    const { feed, log } = this.#parts;
    if (await feed.delivered.reached(sequence, METADATA_REQUEST_TIMEOUT_MS)) return true;
    // A new leader may report less than it has stored. An append is decided by a quorum.
    await feed.reach(await log.mark());
    return feed.position >= sequence;
  }

  /**
   * Passes the stored messages to `take`, in order. Afterwards `truncatedTo` covers every message that the
   * read has missed because of truncation.
   */
  async read({ from, to, take }: ReadRequest): Promise<void> {
    const { feed, catchUp, logger } = this.#parts;
    const session = await this.#open(from);
    // The change feed reads only where the stream is complete.
    const pairs = new MessagePairs(0);
    let last = from - 1;
    let hasGaps = false;
    try {
      for (let wantsMore = true; wantsMore;)
        for (const message of pairs.pass(await this.#next(session))) {
          hasGaps ||= message.sequence !== last + 1;
          last = message.sequence;
          wantsMore = (take(message) && last < to) || message.beginsPair === true;
          if (!wantsMore) break;
        }
    } finally {
      supervise(session.close(), logger, 'deleting a consumer');
    }
    // Truncation commits its note before it removes a message.
    if (hasGaps) await catchUp();
    await feed.reach(last);
  }

  /** The consumer has no filter, because the stream accepts no writes while a server evaluates one. */
  #open(startSequence: number): Promise<StreamSession> {
    const { connection, admin, clock, random, self } = this.#parts;
    return StreamSession.open({
      connection,
      admin,
      clock,
      stream: METADATA_STREAM,
      subjects: [METADATA_SUBJECTS],
      filter: METADATA_SUBJECTS,
      consumer: `watch-${self}-${random.bytes(6).toString('hex')}`,
      startSequence,
    });
  }

  /** The consumer may be on a replica that lags. The caller's next attempt gets another one. */
  #next(session: StreamSession): Promise<readonly TailMessage[]> {
    const silent = (): Error => new PredastoreError('metadata-unavailable', 'the stream sent no messages');
    const clock = lagFree(this.#parts.clock);
    return within(clock, METADATA_REQUEST_TIMEOUT_MS, session.next(MESSAGES_PER_STEP), silent);
  }
}
