// Waits for the replacement of a view to write the changes that arrived while it was fetched. A slow disk may
// need long for them, so only the last wait, during which reads pause, has a fixed limit.

import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { STALLED_MS } from '../view/view-writer.ts';
import type { View } from '../view/view.ts';

/** The time for two transactions on a disk that does not count as stalled yet. */
const REMAINDER_MS_MAX = 2 * STALLED_MS;

export interface Backlog {
  /** The feed of the view that is in use. */
  readonly current: Pick<ViewFeed, 'position'>;
  /** The replacement and its feed. */
  readonly view: Pick<View, 'position'>;
  readonly feed: Pick<ViewFeed, 'position' | 'stall' | 'isWrittenWithin'>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Resolves when the backlog is short enough for reads to wait for it. Clients add to it meanwhile. */
export async function shortenBacklog(backlog: Backlog): Promise<void> {
  const clock = lagFree(backlog.clock);
  let roundMs = Infinity;
  for (let isShrinking = true; isShrinking && roundMs > METADATA_RETRY_TIMEOUT_MS;) {
    const [previousMs, startMs] = [roundMs, clock.monotonicMs()];
    await writeBacklog(backlog);
    roundMs = clock.monotonicMs() - startMs;
    isShrinking = roundMs < previousMs;
  }
  if (roundMs > REMAINDER_MS_MAX) throw tooSlow();
}

/** Writes the rest of the backlog. Call it while the current view receives nothing. */
export function writeRemainder(backlog: Backlog): Promise<void> {
  return writeBacklog(backlog, REMAINDER_MS_MAX);
}

/** Resolves when the replacement has written all that the current view has at the time of the call. */
async function writeBacklog({ current, view, feed, signal }: Backlog, limitMs = Infinity): Promise<void> {
  const target = current.position;
  let before = 0;
  let waitedMs = 0;
  let closest = { lag: Infinity, waitedMs };
  while (!(await feed.isWrittenWithin(target, METADATA_RETRY_TIMEOUT_MS))) {
    signal.throwIfAborted();
    const { applied } = view.position;
    if (feed.stall !== undefined)
      throw new PredastoreError('metadata-unavailable', `the fetched view cannot be written: ${feed.stall}`);
    if (feed.position === before && applied >= before)
      throw new PredastoreError('metadata-unavailable', 'the fetched view does not follow the stream');
    before = feed.position;
    waitedMs += METADATA_RETRY_TIMEOUT_MS;
    // After a gap in the stream, the replacement must go beyond the target, to the stream's moving end.
    const lag = current.position - applied;
    if (applied < target || lag < closest.lag) closest = { lag, waitedMs };
    if (waitedMs >= limitMs || waitedMs - closest.waitedMs >= REMAINDER_MS_MAX) throw tooSlow();
  }
}

function tooSlow(): PredastoreError {
  return new PredastoreError(
    'metadata-unavailable',
    'clients change the metadata faster than this disk writes the fetched view; reduce the writes for a while',
  );
}
