// Decides what takes the place of a view that its disk cannot read at a start.
//
// Invariant: the view is given up only if something else has all of its records. The error may pass, and on a
// single machine the view can be the only copy of what was truncated from the stream.

import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { decodeTruncation } from '../records/record-codec.ts';
import { METADATA_STREAM, TRUNCATION_SUBJECT } from '../subjects.ts';
import type { Replacement, ViewDirectoryOptions } from '../view/view-directory.ts';

export interface ReplacementSources {
  readonly connection: BusConnection;
  /** Whether the operator has asked to restore the stream from the view. */
  readonly restores?: boolean;
  /**
   * Writes a view that includes the change `appliedMin` into the directory of `place`, and returns whether it
   * could. Undefined in a cluster of several nodes, where another node sends its view.
   */
  readonly viewFromMirror?:
    ((place: ViewDirectoryOptions, appliedMin: number) => Promise<boolean>) | undefined;
}

export async function replacementFrom(
  sources: ReplacementSources,
  place: ViewDirectoryOptions,
): Promise<Replacement> {
  const { connection, restores, viewFromMirror } = sources;
  if (restores === true) return 'none';
  if (viewFromMirror === undefined) return 'empty';
  const stream = new StreamClient(connection, METADATA_STREAM);
  const note = await stream.last(TRUNCATION_SUBJECT, METADATA_REQUEST_TIMEOUT_MS);
  if (note.kind === 'unanswered') return 'none';
  const truncatedTo = note.kind === 'none' ? 0 : decodeTruncation(note.message.payload);
  if (await viewFromMirror(place, truncatedTo)) return 'written';
  return truncatedTo === 0 ? 'empty' : 'none';
}
