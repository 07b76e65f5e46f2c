// Counts and logs the writes that went to another storage class because their own was full.

import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const LOG_INTERVAL_MS = 60_000;

export class OverflowReports {
  readonly #runtime: Pick<Runtime, 'clock' | 'logger'>;
  readonly #writes: CounterMetric;
  readonly #bytes: CounterMetric;
  /** By class. */
  readonly #loggedMs = new Map<string, number>();

  constructor(runtime: Pick<Runtime, 'clock' | 'logger' | 'metrics'>) {
    this.#runtime = runtime;
    this.#writes = runtime.metrics.counter(
      'predastore_class_overflow_writes_total',
      'Objects and parts that were stored in the overflow class of a full storage class',
      ['class', 'into'],
    );
    this.#bytes = runtime.metrics.counter(
      'predastore_class_overflow_bytes_total',
      'Bytes that were stored in the overflow class of a full storage class',
      ['class', 'into'],
    );
  }

  report(full: string, into: string, bytes: number): void {
    const labels = { class: full, into };
    this.#writes.add(1, labels);
    this.#bytes.add(bytes, labels);
    const nowMs = this.#runtime.clock.monotonicMs();
    if (nowMs - (this.#loggedMs.get(full) ?? -Infinity) < LOG_INTERVAL_MS) return;
    this.#loggedMs.set(full, nowMs);
    this.#runtime.logger.warn('a storage class is full, and new data goes to its overflow class', labels);
  }
}
