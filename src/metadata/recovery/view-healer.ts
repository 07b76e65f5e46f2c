// Replaces a view that is corrupt or differs from the majority, while the node serves what it still can.
//
// The replacement is the view of another node. If no node sends one, the derived tables are rebuilt from the
// view's own records, provided that those are intact.
//
// Invariants:
//   1. The replacement is verified completely before the old view goes.
//   2. The view of a node never goes back: the replacement follows the stream until it has all that the old
//      one had.

import { StreamTail, type TailOptions } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { noMetrics, type Metrics } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { ViewFeed } from '../log/view-feed.ts';
import { shortenBacklog, writeRemainder } from './view-backlog.ts';
import type { FollowerParts, ViewFollower } from './view-follower.ts';
import { removeView } from '../view/view-directory.ts';
import type { View } from '../view/view.ts';
import { fetchOnce, type ViewSender } from './view-transfer.ts';

const LOOK_MS = 1_000;
/** An attempt may cost another node gigabytes of reading. */
const PAUSE_MS_MAX = 10 * 60_000;
/**
 * The longest pause while this node cannot serve and no node has offered a view. Asking costs the others
 * nothing.
 */
const UNUSABLE_PAUSE_MS_MAX = 5_000;

export interface HealerParts extends FollowerParts, Omit<TailOptions, 'start'> {
  readonly follower: ViewFollower;
  readonly tail: StreamTail;
  readonly sender: Pick<ViewSender, 'neededFrom'>;
  readonly metrics: Metrics;
}

/** Runs until the node closes. */
export function healView(parts: HealerParts): Promise<void> {
  const { view, sender, trust, follower, self, clock, logger, metrics, signal } = parts;
  const gauge = metrics.gauge(
    'predastore_metadata_view_rotten',
    '1 while the local metadata view is corrupt or differs from the majority',
  );
  let not = [self];
  let pauseMs = LOOK_MS;
  const step = async (task: Task): Promise<number> => {
    gauge.set(Number(view.damage !== undefined));
    if (view.damage === undefined || trust.fenced || follower.fetch !== undefined) return pauseMs;
    logger.error('The metadata view is damaged. Replacing it.', { reason: view.damage });
    const asked = not.length;
    try {
      sender.neededFrom = view.position.safe;
      // The others write their views a moment later.
      await clock.sleep(LOOK_MS / 2, signal);
      await exchange(parts, not);
      logger.info('Replaced the damaged metadata view');
      [not, pauseMs] = [[self], LOOK_MS];
    } catch (error) {
      task.noteFailure(messageOf(error));
      logger.error('Cannot replace the damaged metadata view yet (docs/guide/recovery.md)', {
        reason: messageOf(error),
      });
      // The views of those nodes may have been repaired since.
      if (not.length === asked) not = [self];
      const isUrgent = view.unusable !== undefined && not.length === 1;
      pauseMs = Math.min(isUrgent ? UNUSABLE_PAUSE_MS_MAX : PAUSE_MS_MAX, 2 * pauseMs);
    } finally {
      sender.neededFrom = Infinity;
    }
    return pauseMs;
  };
  const schedule = { clock, signal, firstAfterMs: LOOK_MS, sharedTickMs: LOOK_MS };
  return new Task({ ...schedule, name: 'replacing a damaged metadata view', step }).run();
}

/** Adds the node that sent its view to `not`, so that it is not asked again. */
async function exchange(parts: HealerParts, not: NodeId[]): Promise<void> {
  const { view, signal } = parts;
  const path = view.fetchedPath;
  let other: View | undefined;
  try {
    await obtain(parts, path, not);
    other = await view.openFetched(path, signal);
    await overtake(parts, other, path);
  } finally {
    await other?.close();
    await removeView(path);
  }
}

async function obtain(parts: HealerParts, path: string, not: NodeId[]): Promise<void> {
  const { view, sender, logger, signal } = parts;
  try {
    not.push(await fetchOnce({ ...parts, stream: view.stream, upTo: sender.neededFrom, path, not }));
  } catch (error) {
    if (view.unusable !== undefined) throw error;
    logger.warn('No other node sent its metadata view. Rebuilding this one from its own records.', {
      reason: messageOf(error),
    });
    await removeView(path);
    await view.rebuildAt(path, signal);
  }
}

async function overtake(parts: HealerParts, other: View, path: string): Promise<void> {
  const { view, feed, tail, follower, clock, signal } = parts;
  const itsFeed = new ViewFeed({ ...parts, view: other, metrics: noMetrics });
  const itsTail = new StreamTail({
    ...parts,
    start: other.position,
    follower: {
      accept: async (state, position) =>
        state?.created === view.stream && (await follower.canGoOn(position)) ? position : undefined,
      apply: (batch) => itsFeed.apply(batch),
    },
  });
  const running = itsTail.run().finally(() => itsFeed.dismiss());
  const stop = async (): Promise<void> => {
    itsFeed.release();
    await Promise.all([itsTail.stop(), running]);
    await itsFeed.close();
  };
  try {
    const backlog = { current: feed, view: other, feed: itsFeed, clock, signal };
    await shortenBacklog(backlog);
    // Reads wait from here on.
    const exchanged = tail.between(async () => {
      await writeRemainder(backlog);
      other.throwIfUnusable();
      await stop();
      await other.close();
      await follower.replaceView(() => view.replaceWith(path, view.unusable === undefined));
    });
    feed.release();
    await exchanged;
  } finally {
    await stop();
  }
}
