// Tells whether a position that was noted earlier belongs to the history of the current metadata.
//
// A stream that was restored from a backup keeps its identity, and soon grows past the position again. The
// time at which the stream stored the message at that position tells the two histories apart.

import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import type { History } from '../records/kinds.ts';
import { decodeSuccession } from '../records/record-codec.ts';
import { METADATA_STREAM, METADATA_SUBJECTS, SUCCESSION_SUBJECT } from '../subjects.ts';
import type { View } from '../view/view.ts';
import { askPeer } from './peer-views.ts';

export interface HistoryPoint {
  readonly stream: string;
  readonly position: number;
  /** When the stream stored the message at `position`, if that is known. */
  readonly positionMs?: number;
}

export type Lineage =
  /** The metadata has every change up to the point. */
  | 'included'
  /** The point is in this stream, which no longer has the message that would prove it. */
  | 'unproven'
  /** The point is in this stream, which ends before it or has another message there. */
  | 'diverged'
  /** The point is in a lost stream, and this one was restored up to it. Later changes may be missing. */
  | 'restored'
  /** The point is in another stream, or beyond what was restored of it. */
  | 'foreign';

interface LineageParts {
  readonly view: View;
  readonly feed: ViewFeed;
  readonly log: Pick<MetadataLog, 'mark'>;
  readonly connection: BusConnection;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly catchUp: () => Promise<void>;
}

export class StreamLineage {
  readonly #parts: LineageParts;

  constructor(parts: LineageParts) {
    this.#parts = parts;
  }

  /** The last message that the view has written; undefined while it is fenced and follows no history. */
  get point(): HistoryPoint | undefined {
    const { stream, position, appliedMs, fence } = this.#parts.view;
    if (fence !== '') return undefined;
    return { stream, position: position.applied, ...(appliedMs !== undefined && { positionMs: appliedMs }) };
  }

  /** The last time that the store went back (history.ts), as of the view. Undefined if it never has. */
  get history(): History | undefined {
    return this.#parts.view.decoded.history;
  }

  /** The stream that this one was restored from. */
  get continues(): string | undefined {
    return predecessorOf(this.#parts.view).continues;
  }

  /** The last revision that comes from a restore. Undefined for a first or handed-over stream. */
  get restoredUpTo(): number | undefined {
    const note = this.#parts.view.recordAt(SUCCESSION_SUBJECT);
    if (note === undefined) return undefined;
    const succession = decodeSuccession(note.record);
    if (this.#ofOtherStream({ stream: succession.from, position: 0 }) === 'included') return undefined;
    return succession.v === 2 ? succession.upTo : note.revision;
  }

  /** Rejects while the stream does not answer. */
  async of(point: HistoryPoint): Promise<Lineage> {
    const { view, feed, log, connection, catchUp } = this.#parts;
    const { stream, position, positionMs } = point;
    await catchUp();
    if (stream !== view.stream) return this.#ofOtherStream(point);
    // A new leader may report less than it has stored. An append is decided by a quorum.
    if (position > feed.position && position >= (await log.mark())) return 'diverged';
    const storedMs = await storedMsOf(connection, position);
    if (storedMs === undefined || positionMs === undefined) return 'unproven';
    return storedMs === positionMs ? 'included' : 'diverged';
  }

  /**
   * Whether a node has served since before an `unproven` point. The stream cannot go back under a node that
   * goes on serving, so the metadata then includes the point. The clocks of both nodes must show that.
   */
  async isServedSince({ stream, positionMs }: HistoryPoint): Promise<boolean> {
    const { view, connection, clock } = this.#parts;
    if (positionMs === undefined || positionMs > clock.nowMs()) return false;
    const earlier = view.decoded.nodes().filter(({ startedAt }) => isoTimeMs(startedAt) < positionMs);
    const answers = await Promise.all(earlier.map(({ id }) => askPeer(connection, id)));
    const ageMs = clock.nowMs() - positionMs;
    return answers.some(
      (peer) => peer?.state === 'serving' && peer.stream === stream && (peer.openForMs ?? 0) > ageMs,
    );
  }

  #ofOtherStream({ stream, position }: HistoryPoint): Lineage {
    const { view } = this.#parts;
    const note = view.recordAt(SUCCESSION_SUBJECT);
    const succession = note && decodeSuccession(note.record);
    if (succession?.from !== stream || position > succession.applied) return 'foreign';
    // Only a running server that hands all of its metadata over to a new cluster keeps the session epoch.
    const { sessionEpoch = view.stream } = succession;
    return sessionEpoch === view.stream ? 'restored' : 'included';
  }
}

/** Names the stream that the stream of the view was restored from, if the view knows of one. */
export function predecessorOf(view: View): { readonly continues?: string } {
  try {
    const note = view.damage === undefined ? view.recordAt(SUCCESSION_SUBJECT) : undefined;
    return note === undefined ? {} : { continues: decodeSuccession(note.record).from };
  } catch (error) {
    // The read has marked the view as damaged, which its owner reports.
    if (view.damage === undefined) throw error;
    return {};
  }
}

/** When the stream stored that message; undefined if it does not have it. */
export async function storedMsOf(connection: BusConnection, sequence: number): Promise<number | undefined> {
  const client = new StreamClient(connection, METADATA_STREAM);
  const outcome = await client.next(METADATA_SUBJECTS, sequence, METADATA_REQUEST_TIMEOUT_MS);
  if (outcome.kind === 'unanswered') throw new PredastoreError('metadata-unavailable', outcome.reason);
  return outcome.kind !== 'none' && outcome.message.sequence === sequence
    ? outcome.message.storedMs
    : undefined;
}
