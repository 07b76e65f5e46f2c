// Verifies the file of the view at startup and daily, and keeps disk space reserved for its growth.

import { dirname } from 'node:path';
import { messageOf } from '../../core/errors.ts';
import { DAY_MS, type Clock } from '../../platform/clock.ts';
import { systemFiles } from '../../platform/files.ts';
import type { Logger } from '../../platform/log.ts';
import type { View } from './view.ts';

/**
 * A view of this size is verified in about a second, before the node serves from it. A larger one is verified
 * afterwards.
 */
const CHECKED_AT_START_BYTES = 64 * 1024 * 1024;
/** The rest of the start has the disk first. */
const FIRST_CHECK_MS = 30_000;
const CHECK_INTERVAL_MS = DAY_MS;
/** Routine verifications that are due within this time of one another count as one. */
const RECENT_MS = 10 * 60_000;
const RESERVE_INTERVAL_MS = 5_000;
const RESERVE_FRACTION_MAX = 0.02;

export interface ViewMaintenanceParts {
  readonly view: View;
  /** Space that stays allocated beyond the end of the view. Default: none. */
  readonly viewReserveBytes?: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ViewMaintenance {
  readonly #parts: ViewMaintenanceParts;
  #firstCheckMs = FIRST_CHECK_MS;
  #checking: Promise<void> | undefined;
  #checkedMs = -Infinity;

  constructor(parts: ViewMaintenanceParts) {
    this.#parts = parts;
  }

  /** Call before the node serves. */
  async checkAtStart(): Promise<void> {
    const { view } = this.#parts;
    if (view.usedBytes > CHECKED_AT_START_BYTES) return;
    await view.check(new AbortController().signal);
    this.#checkedMs = this.#parts.clock.monotonicMs();
    this.#firstCheckMs = CHECK_INTERVAL_MS;
  }

  get isRecentlyChecked(): boolean {
    return this.#parts.clock.monotonicMs() - this.#checkedMs < RECENT_MS;
  }

  /** Verifies the whole view from disk, or joins the verification in progress. */
  check(signal: AbortSignal): Promise<void> {
    const { view, clock, logger } = this.#parts;
    this.#checking ??= view
      .check(signal)
      .then(
        () => {
          this.#checkedMs = clock.monotonicMs();
          logger.info('Verified the metadata view', { damage: view.damage ?? 'none' });
        },
        (error: unknown) => {
          if (!signal.aborted) throw error;
        },
      )
      .finally(() => {
        this.#checking = undefined;
      });
    return this.#checking;
  }

  /** Runs until `signal` fires. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#checkDaily(signal), this.#keepReserve(signal)]);
    await this.#checking;
  }

  async #checkDaily(signal: AbortSignal): Promise<void> {
    for (let pauseMs = this.#firstCheckMs; ; pauseMs = CHECK_INTERVAL_MS) {
      await this.#parts.clock.sleep(pauseMs, signal);
      if (signal.aborted) return;
      if (!this.isRecentlyChecked) await this.check(signal);
    }
  }

  async #keepReserve(signal: AbortSignal): Promise<void> {
    const { view, viewReserveBytes = 0, clock, logger } = this.#parts;
    let hasFailed = false;
    while (viewReserveBytes > 0 && !signal.aborted) {
      try {
        const { totalBytes } = await systemFiles.statfs(dirname(view.path));
        await view.reserve(Math.min(viewReserveBytes, Math.floor(totalBytes * RESERVE_FRACTION_MAX)));
        hasFailed = false;
      } catch (error) {
        if (!hasFailed)
          logger.warn('Cannot reserve disk space for the metadata view. Free some space on its disk.', {
            reason: messageOf(error),
          });
        hasFailed = true;
      }
      await clock.sleep(RESERVE_INTERVAL_MS, signal);
    }
  }
}
