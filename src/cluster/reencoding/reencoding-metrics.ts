// Counts what this node has re-encoded, and publishes it with the progress of the cluster as metrics.

import type { BlobRecord } from '../../contracts/records.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../../base/platform/metrics.ts';
import type { Amount } from '../../objects/survey/census.ts';

export class ReencodingMetrics {
  readonly totals = { blobs: 0, bytes: 0, failures: 0 };
  readonly #blobs: CounterMetric;
  readonly #bytes: CounterMetric;
  readonly #failures: CounterMetric;
  readonly #remainingObjects: GaugeMetric;
  readonly #remainingBytes: GaugeMetric;
  readonly #waiting: GaugeMetric;

  constructor(metrics: Metrics) {
    this.#blobs = metrics.counter('predastore_reencoding_blobs_total', 'Blobs that this node re-encoded');
    this.#bytes = metrics.counter('predastore_reencoding_bytes_total', 'Bytes that this node re-encoded');
    this.#failures = metrics.counter(
      'predastore_reencoding_failures_total',
      'Failed attempts to re-encode a blob, which are retried',
    );
    this.#remainingObjects = metrics.gauge(
      'predastore_reencoding_remaining_objects',
      'Objects, versions and parts of the cluster that still have an earlier erasure code',
    );
    this.#remainingBytes = metrics.gauge(
      'predastore_reencoding_remaining_bytes',
      'Bytes of the cluster that still have an earlier erasure code',
    );
    this.#waiting = metrics.gauge(
      'predastore_reencoding_waiting',
      '1 while re-encoding waits for nodes, disks or space',
    );
  }

  reencoded({ size }: BlobRecord): void {
    this.totals.blobs += 1;
    this.totals.bytes += size;
    this.#blobs.add(1);
    this.#bytes.add(size);
  }

  failed(): void {
    this.totals.failures += 1;
    this.#failures.add(1);
  }

  publish(remaining: Amount, isWaiting: boolean): void {
    this.#remainingObjects.set(remaining.objects);
    this.#remainingBytes.set(remaining.bytes);
    this.#waiting.set(Number(isWaiting));
  }
}
