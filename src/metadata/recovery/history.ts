// Records that the history of the metadata has changed: the store went back, and may lack changes that
// clients have seen. Whatever must not repeat or return after that derives from `view.decoded.history`.
//
// Invariants:
//   H1. The record is stored before any node serves the recovered metadata, and acceptance leaves it alone.
//   H2. The id is random, because a counter would go back with its backup.
//   H3. `sinceMs` exceeds that of the history which the recovered metadata had, whatever the clock says.

import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { parsed } from '../../contracts/stored-fields.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { historyFields } from '../records/kinds.ts';
import { encodeJson } from '../records/record-codec.ts';
import { HISTORY_SUBJECT } from '../view/history-notes.ts';
import type { View } from '../view/view.ts';

const ID_BYTES = 16;

export interface HistoryParts extends Pick<Runtime, 'clock' | 'random'> {
  /** It must not compare sequences with the position of the view, which may be behind or empty. */
  readonly log: Pick<MetadataLog, 'commit' | 'last'>;
  readonly view: View;
}

/** `absent` in a new stream, where a note can only come from an interrupted attempt, and stays. */
export type FirstOrAny = 'absent' | 'any';

/** Records up to the revision `upTo` are of the earlier history. */
export async function beginHistory(
  { log, view, clock, random }: HistoryParts,
  upTo: number,
  expected: FirstOrAny,
): Promise<void> {
  const last = await log.last(HISTORY_SUBJECT);
  // Another node has recorded the same recovery since this one read the position.
  if (last !== undefined && last.sequence > upTo) return;
  const earlierMs = Math.max(
    parsed(historyFields, last?.payload)?.sinceMs ?? 0,
    view.decoded.history?.sinceMs ?? 0,
  );
  const sinceMs = startAfter(earlierMs, Math.floor(clock.nowMs()));
  // A conflict also means that another node has recorded it.
  await log.commit({
    subject: HISTORY_SUBJECT,
    record: encodeJson({ v: 1, id: random.bytes(ID_BYTES).toString('hex'), sinceMs, upTo, earlierMs }),
    expected: last === undefined || expected === 'absent' ? 'absent' : { revision: last.sequence },
  });
}

/**
 * Sequencers and snapshot numbers continue from the result, so it must leave room for those that were lost.
 * If a clock is or was wrong, the size of its error serves as that room, up to a day.
 */
function startAfter(earlierMs: number, nowMs: number): number {
  return nowMs > earlierMs ? nowMs : earlierMs + Math.min(DAY_MS, earlierMs - nowMs + 1);
}
