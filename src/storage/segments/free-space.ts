// Tracks the free disk space and compares it with the near-full and full watermarks. To avoid a system call
// for each write, it caches the result of `statfs` and subtracts the bytes written since.

import { messageOf } from '../../base/core/errors.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files, SpaceStat } from '../../base/platform/files.ts';

/** Fractions of the file system that are still free. */
export interface Watermarks {
  /** Below this, writes are accepted but clients are told to slow down. */
  readonly nearFull: number;
  /** Below this, writes are refused. */
  readonly full: number;
}

export const DEFAULT_WATERMARKS: Watermarks = { nearFull: 0.15, full: 0.05 };

export type Pressure = 'none' | 'nearfull' | 'full';

/** A `statfs` result is valid for this long … */
const LOOK_INTERVAL_MS = 1000;
/** … or for this many bytes, whichever ends first. */
const LOOK_INTERVAL_BYTES = 64 * 1024 * 1024;

export interface FreeSpaceParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly files: Files;
  readonly directory: string;
  readonly watermarks: Watermarks;
}

export class FreeSpace {
  readonly #parts: FreeSpaceParts;
  /** `undefined` while `statfs` fails; writes are then allowed. */
  #last: SpaceStat | undefined;
  #lookedAtMs = -Infinity;
  #bytesSince = 0;
  #looking: Promise<void> | undefined;
  #complained = false;

  constructor(parts: FreeSpaceParts) {
    this.#parts = parts;
  }

  /** The pressure after `bytes` more were written. */
  pressureAfter(bytes: number): MaybePromise<Pressure> {
    this.#bytesSince += bytes;
    const stale = this.#parts.clock.monotonicMs() - this.#lookedAtMs >= LOOK_INTERVAL_MS;
    const judge = (): Pressure => this.#judge(Math.max(bytes, this.#bytesSince));
    return stale || this.#bytesSince >= LOOK_INTERVAL_BYTES ? this.refresh().then(judge) : judge();
  }

  /** The pressure according to the last `statfs`. */
  get pressure(): Pressure {
    return this.#judge(this.#bytesSince);
  }

  get freeFraction(): number {
    return this.#fractionAfter(this.#bytesSince);
  }

  /** Calls `statfs` now. Concurrent callers share one call. */
  async refresh(): Promise<void> {
    this.#looking ??= this.#look().finally(() => (this.#looking = undefined));
    await this.#looking;
  }

  async #look(): Promise<void> {
    const { files, directory, clock, logger } = this.#parts;
    this.#lookedAtMs = clock.monotonicMs();
    this.#bytesSince = 0;
    try {
      this.#last = await files.statfs(directory);
    } catch (error) {
      this.#last = undefined;
      if (!this.#complained) {
        logger.warn('free space is unknown: the disk watermarks are not enforced', {
          reason: messageOf(error),
        });
      }
      this.#complained = true;
    }
  }

  #judge(bytesToCome: number): Pressure {
    const { nearFull, full } = this.#parts.watermarks;
    const fraction = this.#fractionAfter(bytesToCome);
    if (fraction < full) return 'full';
    return fraction < nearFull ? 'nearfull' : 'none';
  }

  #fractionAfter(bytes: number): number {
    if (this.#last === undefined || this.#last.totalBytes === 0) return 1;
    return Math.max(0, this.#last.availableBytes - bytes) / this.#last.totalBytes;
  }
}
