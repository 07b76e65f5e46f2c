// Decides what takes the place of a view that its disk cannot read at a start, and waits if nothing can.
//
// The error may pass, and the view can be the only copy of what was truncated from the stream. A node of a
// cluster starts with a temporary view (temporary-view.ts). A single machine goes on only if something else
// has all of its records.

import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { decodeTruncation } from '../records/record-codec.ts';
import { METADATA_STREAM, TRUNCATION_SUBJECT } from '../subjects.ts';
import type { Replacement, ViewDirectoryOptions } from '../view/view-directory.ts';
import { UNREADABLE_REMEDY, UnreadableViewError } from '../view/view-file.ts';
import { View } from '../view/view.ts';

const RETRY_MS_MIN = 2_000;
const RETRY_MS_MAX = 60_000;
/** Between those limits, a failing disk spends a tenth of its time on further attempts. */
const PAUSES_PER_ATTEMPT = 9;
const NOTICE_INTERVAL_MS = 30_000;

export interface StreamRange {
  readonly created: string;
  readonly lastSequence: number;
  /** Records up to this sequence may be missing. */
  readonly truncatedTo: number;
}

export interface ReplacementSources {
  readonly connection: BusConnection;
  /** Whether the operator has asked to restore the stream from the view. */
  readonly restores?: boolean;
  /** Undefined in a cluster of several nodes, each of which has a view. */
  readonly replaceLocally?:
    ((place: ViewDirectoryOptions, stream: StreamRange) => Promise<Replacement>) | undefined;
}

export async function replacementFrom(
  sources: ReplacementSources,
  place: ViewDirectoryOptions,
): Promise<Replacement> {
  const { connection, restores, replaceLocally } = sources;
  if (restores === true) return 'none';
  if (replaceLocally === undefined) return 'empty';
  const stream = new StreamClient(connection, METADATA_STREAM);
  const extent = await stream.extent(METADATA_REQUEST_TIMEOUT_MS);
  const note = await stream.last(TRUNCATION_SUBJECT, METADATA_REQUEST_TIMEOUT_MS);
  if (extent.kind === 'unanswered' || note.kind === 'unanswered') return 'none';
  const truncatedTo = note.kind === 'none' ? 0 : decodeTruncation(note.message.payload);
  return replaceLocally(place, { ...extent, truncatedTo });
}

export interface ViewWait {
  readonly connection: BusConnection;
  /** Tells health checks why the node waits. It may throw, which ends the start. */
  readonly onWaiting: ((reason: string) => void) | undefined;
}

/** Like `View.open`, but tries again for as long as the disk cannot read the view and nothing replaces it. */
export async function openWhenReadable(
  options: ViewDirectoryOptions,
  { connection, onWaiting }: ViewWait,
): Promise<View> {
  const { clock, logger } = options;
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  while (!connection.nats.isClosed()) {
    const startedMs = clock.monotonicMs();
    try {
      return await View.open(options);
    } catch (error) {
      if (!(error instanceof UnreadableViewError)) throw error;
      const reason = `${error.problem}. The node keeps the view and tries again. ${UNREADABLE_REMEDY}`;
      if (notice.isDue(reason, clock.monotonicMs())) logger.error('this node does not serve', { reason });
      onWaiting?.(reason);
    }
    await clock.sleep(pauseAfterAttempt(clock, startedMs));
  }
  throw new PredastoreError('store-closed', 'the node is closing');
}

/** The pause after an attempt to read the view, which has begun at `startedMs`. */
export function pauseAfterAttempt(clock: Clock, startedMs: number): number {
  const pauseMs = Math.ceil(PAUSES_PER_ATTEMPT * (clock.monotonicMs() - startedMs));
  return Math.min(RETRY_MS_MAX, Math.max(RETRY_MS_MIN, pauseMs));
}
