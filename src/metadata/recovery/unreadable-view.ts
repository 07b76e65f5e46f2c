// Decides what takes the place of a view that its disk cannot read at a start.
//
// Invariant: a single machine gives up its view only if something else has all of its records. The error may
// pass, and the view can be the only copy of what was truncated from the stream.

import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { decodeTruncation } from '../records/record-codec.ts';
import { METADATA_STREAM, TRUNCATION_SUBJECT } from '../subjects.ts';
import type { Replacement, ViewDirectoryOptions } from '../view/view-directory.ts';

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
