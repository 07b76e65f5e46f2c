// Measures the sync time of the disk that holds this node's view and the store of its NATS server.
//
// A busy process learns late that a sync has ended. Each sample therefore has a lower and an upper estimate.
// A node compares its lower one with the upper ones of the others, so no busy CPU makes a disk look slower.
// With little idle CPU, the medians of the two are too far apart, so the best syncs are compared as well.

import { join } from 'node:path';
import { messageOf } from '../../../base/core/errors.ts';
import { PAGE_BYTES, type Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { isFarSlower, SyncTime, timeSync } from '../../../base/platform/sync-time.ts';

const FILE = 'sync-probe';
const PAGE = Buffer.alloc(PAGE_BYTES);
/** A probe that has run this long counts as a sample already, because the disk may hang. */
const OVERDUE_MS = 2_000;
/** A period and not a count, so that disks that slow down together lose their best syncs together. */
const BEST_OF_MS = 15_000;
const BEST_OF_SAMPLES_MIN = 10;
/** This many lower estimates must confirm that the best sync was not merely noticed late. */
const CONFIRMATIONS = 3;

interface Estimates {
  readonly lowerMs: number;
  readonly upperMs: number;
}

type Sample = Estimates & { readonly atMs: number };

export interface SyncProbeParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly files: Pick<Files, 'open'>;
  readonly directory: string;
}

export class SyncProbe {
  readonly lower: SyncTime;
  readonly upper: SyncTime;
  readonly #parts: SyncProbeParts;
  #samples: readonly Sample[] = [];
  #runningSinceMs: number | undefined;

  constructor(parts: SyncProbeParts) {
    this.#parts = parts;
    this.lower = new SyncTime(parts.clock);
    this.upper = new SyncTime(parts.clock);
  }

  /** The time of the fastest recent sync; undefined without enough samples. */
  get best(): Estimates | undefined {
    const recent = this.#recent;
    if (recent.length < BEST_OF_SAMPLES_MIN) return undefined;
    const upperMs = Math.min(...recent.map((sample) => sample.upperMs));
    const lowers = recent.map(({ lowerMs }) => lowerMs).sort((one, other) => other - one);
    return { lowerMs: Math.min(upperMs, ...lowers.slice(0, CONFIRMATIONS)), upperMs };
  }

  /** Whether more samples like the last would make this disk look far slower, or those of the others. */
  get mayRevealSlowDisk(): boolean {
    const last = this.#recent.at(-1);
    if (last === undefined) return false;
    return (
      isFarSlower(last.lowerMs, this.lower.ms ?? Infinity) || isFarSlower(this.upper.ms ?? 0, last.upperMs)
    );
  }

  get #recent(): readonly Sample[] {
    const oldestMs = this.#parts.clock.monotonicMs() - BEST_OF_MS;
    return this.#samples.filter(({ atMs }) => atMs > oldestMs);
  }

  /** Begins a sample, unless one is running. */
  sample(): void {
    const { clock, logger } = this.#parts;
    if (this.#runningSinceMs !== undefined) {
      const ageMs = clock.monotonicMs() - this.#runningSinceMs;
      if (ageMs >= OVERDUE_MS) this.#add(ageMs, ageMs);
      return;
    }
    this.#runningSinceMs = clock.monotonicMs();
    this.#measure()
      .finally(() => (this.#runningSinceMs = undefined))
      // The view and the NATS server report a disk that is full or fails.
      .catch((error: unknown) =>
        logger.debug('the sync time was not measured', { reason: messageOf(error) }),
      );
  }

  #add(lowerMs: number, upperMs: number): void {
    this.lower.add(lowerMs);
    this.upper.add(upperMs);
    this.#samples = [...this.#recent, { lowerMs, upperMs, atMs: this.#parts.clock.monotonicMs() }];
  }

  async #measure(): Promise<void> {
    const { files, directory, clock } = this.#parts;
    const path = join(directory, FILE);
    const file = (await ifExists(files.open(path, 'update'))) ?? (await files.open(path, 'create'));
    try {
      await file.pwrite(PAGE, 0);
      const beganMs = clock.monotonicMs();
      const syncMs = await timeSync(file, clock);
      const endedMs = clock.monotonicMs();
      // This needs no disk, so it shows how late the end of the sync may have been noticed.
      await file.sizeBytes();
      this.#add(Math.max(0, syncMs - (clock.monotonicMs() - endedMs)), endedMs - beganMs);
    } finally {
      await file.close();
    }
  }
}
