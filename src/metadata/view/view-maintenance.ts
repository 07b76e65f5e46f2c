// Verifies the file of the view at startup and daily, keeps disk space reserved for its growth, and preloads
// it into the page cache.

import { freemem } from 'node:os';
import { isDeviceError, messageOf } from '../../base/core/errors.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { systemFiles, type Files } from '../../base/platform/files.ts';
import type { Logger } from '../../base/platform/log.ts';
import { readMappedFile } from '../../base/platform/mapped-file.ts';
import { Task } from '../../base/platform/task.ts';
import { WORKING_ROOM_BYTES } from '../../base/platform/space-account.ts';
import type { View } from './view.ts';

/**
 * A view of this size is verified in about a second, before the node serves from it. A larger one is verified
 * afterwards.
 */
const CHECKED_AT_START_BYTES = 64 * 1024 * 1024;
/** Delays the check, so that the rest of the startup can use the disk first. */
const FIRST_CHECK_MS = 30_000;
const CHECK_INTERVAL_MS = DAY_MS;
/** Routine verifications that are due within this time of one another count as one. */
const RECENT_MS = 10 * 60_000;
const RESERVE_INTERVAL_MS = 5_000;
const RESERVE_FRACTION_MAX = 0.02;
/** The node's space reserve is released first. The view's follows if the disk is still full after that. */
const FULL_LOOKS_MAX = 4;
/** The largest share of the free memory that a preloaded view may take. */
const SHARE_MAX = 0.75;

export interface ViewMaintenanceParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly view: View;
  /** Space that stays allocated beyond the end of the view. Default: none. */
  readonly viewReserveBytes?: number;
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
    await this.#verify(new AbortController().signal);
    this.#checkedMs = this.#parts.clock.monotonicMs();
    this.#firstCheckMs = CHECK_INTERVAL_MS;
  }

  get isRecentlyChecked(): boolean {
    return this.#parts.clock.monotonicMs() - this.#checkedMs < RECENT_MS;
  }

  /** Verifies the whole view from disk, or joins the verification in progress. */
  check(signal: AbortSignal): Promise<void> {
    const { view, clock, logger } = this.#parts;
    // The view closes once `run` has ended.
    if (signal.aborted) return Promise.resolve();
    this.#checking ??= this.#verify(signal)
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

  /** The check visits the pages in no useful order, which takes a hard disk one seek for each. */
  async #verify(signal: AbortSignal): Promise<void> {
    const isReadable = await this.warm(signal);
    signal.throwIfAborted();
    if (isReadable) await this.#parts.view.check(signal);
  }

  /**
   * Preloads the view. If the disk cannot read a page with data, the view counts as damaged and the result is
   * false.
   */
  async warm(signal: AbortSignal): Promise<boolean> {
    const { view, logger } = this.#parts;
    const { path, generation, usedBytes } = view;
    let hasFailed = false as boolean;
    await warmView({ path, usedBytes, logger, signal, onDeviceError: () => void (hasFailed = true) });
    if (!hasFailed) return true;
    try {
      await this.#readPagesInUse(signal);
    } catch (error) {
      if (generation !== view.generation) return true;
      view.markUnreadable(`The disk cannot read ${path} (${messageOf(error)})`);
      return false;
    }
    return true;
  }

  /** The image keeps those pages from changing meanwhile. */
  async #readPagesInUse(signal: AbortSignal): Promise<void> {
    const { image } = await this.#parts.view.image();
    const reading = readMappedFile({ pread: (into, at) => image.read(into, at) }, image.bytes, {
      isBackwards: true,
      isWanted: () => !signal.aborted,
    });
    await reading.finally(() => image.close());
  }

  /** Runs until `signal` fires. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#checkDaily(signal), this.#keepReserve(signal)]);
    await this.#checking;
  }

  #checkDaily(signal: AbortSignal): Promise<void> {
    return new Task({
      name: 'checking the metadata view',
      clock: this.#parts.clock,
      signal,
      firstAfterMs: this.#firstCheckMs,
      intervalMs: CHECK_INTERVAL_MS,
      step: async () => {
        if (!this.isRecentlyChecked) await this.check(signal);
      },
    }).run();
  }

  async #keepReserve(signal: AbortSignal): Promise<void> {
    const { view, viewReserveBytes = 0, clock, logger } = this.#parts;
    let hasFailed = false;
    let fullLooks = 0;
    if (viewReserveBytes <= 0) return;
    await new Task({
      name: 'reserving space for the metadata view',
      clock,
      signal,
      intervalMs: RESERVE_INTERVAL_MS,
      step: async () => {
        const space = await view.space();
        fullLooks = space.freeFraction * space.totalBytes < WORKING_ROOM_BYTES ? fullLooks + 1 : 0;
        if (fullLooks > FULL_LOOKS_MAX) await view.releaseReserve();
        const bytes = Math.min(viewReserveBytes, Math.floor(space.totalBytes * RESERVE_FRACTION_MAX));
        await view.reserve(bytes, space);
        hasFailed = false;
      },
      onFailure: (reason) => {
        if (!hasFailed)
          logger.warn('Cannot reserve disk space for the metadata view. Free some space on its disk.', {
            reason,
          });
        hasFailed = true;
      },
    }).run();
  }
}

interface WarmingOptions {
  readonly path: string;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly files?: Pick<Files, 'open'>;
  readonly freeBytes?: () => number;
  /** Leaves out the space that is reserved behind these bytes. */
  readonly usedBytes?: number;
  readonly onDeviceError?: () => void;
}

/**
 * Reads the file of the view to warm the page cache.
 *
 * A cold lookup waits for several disk reads in sequence, while reading the whole file takes seconds. The
 * file is not read if it is larger than three quarters of the free memory. Returns the bytes read. Never
 * rejects.
 */
export async function warmView(options: WarmingOptions): Promise<number> {
  const { path, logger, signal, files = systemFiles, freeBytes = freemem } = options;
  try {
    const file = await files.open(path, 'read');
    try {
      const size = Math.min(await file.sizeBytes(), options.usedBytes ?? Infinity);
      if (size > freeBytes() * SHARE_MAX) {
        logger.info('the metadata view does not fit into memory: the first reads are slower', {
          bytes: size,
        });
        return 0;
      }
      return await readMappedFile(file, size, { isBackwards: true, isWanted: () => !signal.aborted });
    } finally {
      await file.close();
    }
  } catch (error) {
    logger.warn('failed to preload the metadata view into the page cache', { reason: messageOf(error) });
    if (isDeviceError(error)) options.onDeviceError?.();
    return 0;
  }
}
