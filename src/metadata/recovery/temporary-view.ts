// Starts a node whose view cannot be opened, without giving that view up.
//
// The node starts with an empty temporary view, because the other nodes may need its answers before they can
// open their own views. The stream or another node fills it, as on a new disk.
//
// Invariants:
//   1. The temporary view replaces the node's file only when it has caught up with the stream and is
//      verified. The node serves nothing until then.
//   2. After a read error, the node keeps trying its file. Once the disk reads it, the node starts again, so
//      that the file passes the same checks as at any other start.
//   3. No new cluster is created beside the file.

import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { settled } from '../../base/platform/task.ts';
import type { StreamTrust } from '../log/stream-trust.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { canBeOpened, UNREADABLE_REMEDY } from '../view/view-file.ts';
import type { OpeningFailure } from '../view/view-opening.ts';
import type { View } from '../view/view.ts';
import type { RollbackPlan } from './rollback-check.ts';
import { pauseAfterAttempt } from './unreadable-view.ts';
import { ViewReadableAgain } from './view-readable-again.ts';

interface StartOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly rollback?: RollbackPlan;
  readonly earlierData?: () => Promise<string | undefined>;
}

interface FilledParts {
  readonly plane: { completed(): Promise<void> };
  readonly feed: Pick<ViewFeed, 'position' | 'reachWritten'>;
  readonly trust: Pick<StreamTrust, 'fenced'>;
}

export class TemporaryView {
  readonly #view: View;
  readonly #problem: string;
  readonly #options: StartOptions;
  readonly #stopping = new AbortController();
  /** Resolves when the file can be read, or after `stopWatching`. */
  readonly #watching: Promise<void> | undefined;
  #readable: ViewReadableAgain | undefined;

  constructor(view: View, { problem, readError }: OpeningFailure, options: StartOptions) {
    this.#view = view;
    this.#problem = problem;
    this.#options = options;
    options.logger.error('The metadata view cannot be opened. It stays until a verified view replaces it.', {
      reason: problem,
    });
    this.#watching = readError && this.#watch(readError.path);
  }

  /** The options with which the node opens the streams. */
  adapt<Options extends StartOptions>(options: Options): Options {
    const { rollback } = options;
    this.#showWaitingForView();
    const onWaiting = (reason: string): void => {
      if (this.#readable !== undefined) throw this.#readable;
      rollback?.onWaiting(`${this.#problem}, and ${reason}`);
    };
    return {
      ...options,
      earlierData: () => Promise.resolve(this.#problem),
      ...(rollback && { rollback: { ...rollback, onWaiting } }),
    };
  }

  /** Rejects with `ViewReadableAgain` once the error has passed. After any rejection, close the plane. */
  async fillAndInstall({ plane, feed, trust }: FilledParts): Promise<void> {
    const view = this.#view;
    this.#showWaitingForView();
    const filling = plane.completed();
    settled(filling, 'the race reports its error, unless the plane is being closed');
    await Promise.race([filling, this.#watching ?? filling]);
    await this.stopWatching();
    if (this.#readable !== undefined) throw this.#readable;
    if (trust.fenced) return;
    await feed.reachWritten(feed.position);
    await view.check(new AbortController().signal);
    if (view.damage !== undefined)
      throw new PredastoreError('metadata-corrupt', `the new metadata view is damaged: ${view.damage}`);
    await view.install();
  }

  async stopWatching(): Promise<void> {
    this.#stopping.abort();
    await this.#watching;
  }

  #showWaitingForView(): void {
    this.#options.rollback?.onWaiting(
      `${this.#problem}. The node keeps that view, and waits for a complete one from another node or the stream. ${UNREADABLE_REMEDY}`,
    );
  }

  /** Never rejects. */
  async #watch(path: string): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#stopping;
    for (let startedMs = clock.monotonicMs(); this.#readable === undefined;) {
      await clock.sleep(pauseAfterAttempt(clock, startedMs), signal);
      if (signal.aborted) return;
      startedMs = clock.monotonicMs();
      const isReadable = await canBeOpened(path).catch((error: unknown) => {
        logger.debug('the metadata view is still unreadable', { reason: messageOf(error) });
        return false;
      });
      if (isReadable) this.#readable = new ViewReadableAgain(path);
    }
  }
}
