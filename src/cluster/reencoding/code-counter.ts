// Keeps this node's census of erasure codes: scans the view on request, and passes the view's changes on.

import type { MaintenanceContext } from '../../objects/maintenance/maintenance-context.ts';
import type { ScanThrottle } from '../../base/scheduler/scan-throttle.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { CodeCensus } from './code-census.ts';
import { SlowCount } from './slow-count.ts';

export interface CounterParts extends Pick<MaintenanceContext, 'clock' | 'scheduler'> {
  readonly metadata: Pick<MetadataPlane, 'blobs'>;
}

export class CodeCounter {
  readonly #parts: CounterParts;
  readonly #stopping: AbortSignal;
  readonly #throttle: ScanThrottle;
  #completed: CodeCensus | undefined;
  #running: CodeCensus | undefined;
  #replacements = 0;
  readonly scans: SlowCount<void>;
  /** Ends the watch of the view. */
  readonly close: () => void;

  constructor(parts: CounterParts, stopping: AbortSignal) {
    this.#parts = parts;
    this.#stopping = stopping;
    this.#throttle = parts.scheduler.scanThrottle(stopping);
    this.scans = new SlowCount(parts.clock, () => this.#scan().finally(() => (this.#running = undefined)));
    this.close = parts.metadata.blobs.changes.watch({
      onChange: (_subject, change) => {
        if (change.keepsWrites) return;
        this.#completed?.noteChange(change);
        this.#running?.noteChange(change);
      },
      onReplaced: () => {
        this.#completed = undefined;
        this.#replacements += 1;
      },
    });
  }

  /** Undefined before the first scan has ended, and after the view was replaced. */
  get census(): CodeCensus | undefined {
    return this.#completed;
  }

  /** The census, or else what the running scan has counted so far. */
  get sample(): CodeCensus | undefined {
    return this.#completed ?? this.#running;
  }

  /** Lets the running scan, or the next one, run fast. */
  expedite(): void {
    this.#throttle.expedite();
  }

  async #scan(): Promise<void> {
    const { metadata } = this.#parts;
    const census = (this.#running = new CodeCensus());
    const replacements = this.#replacements;
    await metadata.blobs.catchUp();
    this.#throttle.beginScan();
    for (const page of metadata.blobs.records()) {
      for (const { blobs } of page) census.add(blobs);
      await this.#throttle.rest();
      if (this.#stopping.aborted || replacements !== this.#replacements) return;
    }
    census.isComplete = true;
    this.#completed = census;
  }
}
