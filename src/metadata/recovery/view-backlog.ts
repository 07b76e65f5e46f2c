// Waits for the replacement of a view to write the changes that arrived while it was fetched. A slow disk may
// need long for them, so these waits end on a lack of progress and have no fixed limit.

import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import type { View } from '../view/view.ts';

/** The time for two transactions on a disk that does not count as stalled yet. */
const REMAINDER_MS_MAX = 60_000;

export interface Backlog {
  /** The feed of the view that is in use. */
  readonly current: Pick<ViewFeed, 'position'>;
  /** The replacement and its feed. */
  readonly view: Pick<View, 'position'>;
  readonly feed: Pick<ViewFeed, 'position' | 'stall' | 'isWrittenWithin'>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Resolves when the replacement has written all that the current view has at the time of the call. */
export async function writeBacklog({ current, view, feed, signal }: Backlog): Promise<void> {
  const target = current.position;
  let before = 0;
  while (!(await feed.isWrittenWithin(target, METADATA_RETRY_TIMEOUT_MS))) {
    signal.throwIfAborted();
    if (feed.stall !== undefined)
      throw new PredastoreError('metadata-unavailable', `the fetched view cannot be written: ${feed.stall}`);
    if (feed.position === before && view.position.applied >= before)
      throw new PredastoreError('metadata-unavailable', 'the fetched view does not follow the stream');
    before = feed.position;
  }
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
  if (roundMs > REMAINDER_MS_MAX)
    throw new PredastoreError(
      'metadata-unavailable',
      'clients change the metadata faster than this disk writes the fetched view; reduce the writes for a while',
    );
}
