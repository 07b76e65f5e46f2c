// Keeps this node's census of erasure codes: scans the view on request, and passes the view's changes on.

import type { MaintenanceContext } from '../../objects/maintenance/maintenance-context.ts';
import { ScanThrottle } from '../../objects/maintenance/scan-throttle.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { CodeCensus } from './code-census.ts';

export interface CounterParts extends Pick<MaintenanceContext, 'clock' | 'cpuUtilization'> {
  readonly metadata: Pick<MetadataPlane, 'blobs'>;
}

export class CodeCounter {
  readonly #parts: CounterParts;
  readonly #stopping: AbortSignal;
  readonly #throttle: ScanThrottle;
  #completed: CodeCensus | undefined;
  #running: { readonly census: CodeCensus; readonly ended: Promise<void> } | undefined;
  #replacements = 0;
  /** When the last scan ended, on the monotonic clock, and how long it took. */
  lastScan = { endedMs: -Infinity, tookMs: 0 };
  /** Ends the watch of the view. */
  readonly close: () => void;

  constructor(parts: CounterParts, stopping: AbortSignal) {
    this.#parts = parts;
    this.#stopping = stopping;
    this.#throttle = new ScanThrottle(parts, stopping);
    this.close = parts.metadata.blobs.changes.watch({
      onChange: (_subject, change) => {
        if (change.keepsWrites) return;
        this.#completed?.noteChange(change);
        this.#running?.census.noteChange(change);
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
    return this.#completed ?? this.#running?.census;
  }

  /** Lets the running scan, or the next one, take half of the event loop. */
  expedite(): void {
    this.#throttle.expedite();
  }

  /** Joins the running scan, if there is one. */
  count(): Promise<void> {
    if (this.#running === undefined) {
      const census = new CodeCensus();
      const ended = this.#scan(census).finally(() => (this.#running = undefined));
      this.#running = { census, ended };
    }
    return this.#running.ended;
  }

  /** Resolves when no scan reads the view. The callers of `count` get its error. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#running?.ended]);
  }

  async #scan(census: CodeCensus): Promise<void> {
    const { metadata, clock } = this.#parts;
    const replacements = this.#replacements;
    await metadata.blobs.catchUp();
    const startedMs = clock.monotonicMs();
    this.#throttle.beginScan();
    for (const page of metadata.blobs.records()) {
      for (const { blobs } of page) census.add(blobs);
      await this.#throttle.rest();
      if (this.#stopping.aborted || replacements !== this.#replacements) return;
    }
    census.isComplete = true;
    this.#completed = census;
    this.lastScan = { endedMs: clock.monotonicMs(), tookMs: clock.monotonicMs() - startedMs };
  }
}
