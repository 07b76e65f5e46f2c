// Keeps the metadata mirror of one disk: begins it, replaces it when it is due, and retries after a failure.
//
// Invariant: a working mirror receives every change until its replacement is complete.

import { join } from 'node:path';
import { assert } from '../../../base/core/assert.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { ViewExport } from '../../../metadata/recovery/view-export.ts';
import { DAY_MS } from '../../../base/platform/clock.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import { MIRROR_FILE } from './mirror-format.ts';
import { MirrorWriter, removeUnfinishedMirrors, type MirrorWriterParts } from './mirror-writer.ts';

/** The pause after a failure doubles from one tick to this, because each attempt may copy the whole view. */
const RETRY_MS_MAX = 5 * 60_000;
/** Scrubbing reads a mirror less often, so this limits how long damage stays. */
const AGE_MS_MAX = DAY_MS;

export interface DiskMirrorParts extends MirrorWriterParts {
  readonly source: Pick<ViewExport, 'follow' | 'image' | 'verify' | 'generation'>;
  readonly tickMs: number;
  readonly logger: Logger;
}

export class DiskMirror {
  /** Why the last attempt failed, as a clause; undefined once a mirror is complete. */
  failure: string | undefined;
  readonly disk: Disk;
  readonly #parts: DiskMirrorParts;
  #writer: MirrorWriter | undefined;
  #replacement: MirrorWriter | undefined;
  /** The generation of the view in the file; `unknown` for whatever an earlier process has left. */
  #stored: number | 'none' | 'unknown' = 'unknown';
  #retry = { atMs: 0, pauseMs: 0 };
  #isRemoving = false;

  constructor(parts: DiskMirrorParts, disk: Disk) {
    this.#parts = parts;
    this.disk = disk;
  }

  get isCurrent(): boolean {
    return this.#writer?.isCurrent === true || this.#replacement?.isCurrent === true;
  }

  isSyncing(untilMs: number): boolean {
    return [this.#writer, this.#replacement].some((writer) => writer?.isSyncing(untilMs) === true);
  }

  /** Whether the disk receives changes, even if it lags. */
  get isLive(): boolean {
    return this.#writer !== undefined;
  }

  /** Whether the disk may hold a mirror that lacks changes. */
  get isBehind(): boolean {
    return this.#stored !== 'none' && !this.isCurrent;
  }

  /** Whether the disk may hold a mirror that was begun before the file of the view was last replaced. */
  get isOfEarlierView(): boolean {
    return this.#stored !== 'none' && this.#stored !== this.#parts.source.generation;
  }

  /** Takes note of what the writers have done since the last call. */
  observe(): void {
    const [writer, replacement] = [this.#writer, this.#replacement];
    if (replacement?.generation !== undefined) {
      this.#retire(writer);
      [this.#writer, this.#replacement] = [replacement, undefined];
      this.#stored = replacement.generation;
      this.failure = undefined;
      if (writer === undefined)
        this.#parts.logger.info('a disk mirrors the metadata', { disk: this.disk.id });
    } else if (replacement?.failure !== undefined) {
      this.#replacement = undefined;
      this.#fail(replacement.failure);
    }
    if (this.#writer?.failure === undefined) return;
    this.#fail(this.#writer.failure);
    this.#writer = undefined;
  }

  /** Begins a mirror if there is none, or if the present one is due for replacement. */
  maintain(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#replacement !== undefined || this.#isRemoving || nowMs < this.#retry.atMs) return;
    const writer = this.#writer;
    if (writer && !writer.isOversized && !this.isOfEarlierView && nowMs - writer.startedMs < AGE_MS_MAX)
      return;
    if (this.#stored === 'none') this.#stored = 'unknown';
    assert(!this.disk.isHeld, 'the mirror of a held disk is not replaced');
    this.#replacement = new MirrorWriter(this.#parts, this.disk);
  }

  /** Reads the mirror, and ends its writer if it is damaged. Returns whether it is. */
  async scrub(signal: AbortSignal): Promise<boolean> {
    // A replacement counts as current as soon as it is complete.
    this.observe();
    const writer = this.#writer;
    const damage = await writer?.findDamage(signal);
    // A replacement may have taken the name of the file, and the writer has then read the wrong one.
    const isReplaced = this.#writer !== writer || this.#replacement?.isInPlace === true;
    if (writer === undefined || damage === undefined || isReplaced) return false;
    this.#parts.logger.error('scrubbing found a damaged metadata mirror', {
      disk: this.disk.id,
      reason: damage,
    });
    writer.fail(`its mirror is damaged, and is written again: ${damage}`);
    this.observe();
    return true;
  }

  /** Ends the mirror and deletes its file. */
  remove(): void {
    const { clock, logger } = this.#parts;
    if (this.#stored === 'none' || this.#isRemoving || clock.monotonicMs() < this.#retry.atMs) return;
    assert(!this.disk.isHeld, 'the mirror of a held disk is not removed');
    this.#isRemoving = true;
    const { disk } = this;
    const removing = async (): Promise<void> => {
      await this.stop();
      await disk.guard(removeUnfinishedMirrors(disk));
      await disk.guard(ifExists(disk.files.unlink(join(disk.path, MIRROR_FILE))));
      await disk.guard(disk.files.syncDirectory(disk.path));
      this.#stored = 'none';
    };
    const ended = removing().catch((error: unknown) => this.#fail(messageOf(error)));
    supervise(
      ended.finally(() => (this.#isRemoving = false)),
      logger,
      'removing a metadata mirror',
    );
  }

  /** Ends the mirror and leaves its file. */
  async stop(): Promise<void> {
    const writers = [this.#writer, this.#replacement];
    this.#writer = this.#replacement = undefined;
    await Promise.all(writers.map(async (writer) => writer?.stop()));
  }

  #retire(writer: MirrorWriter | undefined): void {
    if (writer !== undefined) supervise(writer.stop(), this.#parts.logger, 'closing a metadata mirror');
  }

  #fail(failure: string): void {
    const { clock, tickMs, logger } = this.#parts;
    if (failure !== this.failure)
      logger.warn('the metadata mirror of a disk cannot be written', { disk: this.disk.id, reason: failure });
    this.failure = failure;
    const nowMs = clock.monotonicMs();
    const isRepeated = nowMs - this.#retry.atMs < RETRY_MS_MAX;
    const pauseMs = Math.min(RETRY_MS_MAX, Math.max(tickMs, isRepeated ? 2 * this.#retry.pauseMs : 0));
    this.#retry = { atMs: nowMs + pauseMs, pauseMs };
  }
}
