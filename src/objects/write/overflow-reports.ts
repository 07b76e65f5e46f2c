// Counts and logs the writes that went to another storage class because their own was full.

import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

export class OverflowReports {
  readonly #runtime: Pick<Runtime, 'logger'>;
  readonly #writes: CounterMetric;
  readonly #bytes: CounterMetric;

  constructor(runtime: Pick<Runtime, 'logger' | 'metrics'>) {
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
    this.#runtime.logger.warn('a storage class is full, and new data goes to its overflow class', labels);
  }
}
