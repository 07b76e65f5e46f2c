// The Prometheus metrics of webhooks. Only the delivering node has the gauges, so sums over all nodes are
// right.

import type { CounterMetric, GaugeMetric, Metrics } from '../../base/platform/metrics.ts';
import { DROP_REASONS } from './webhook-status.ts';

const WEBHOOK = ['webhook'];

export interface BacklogReading {
  readonly webhook: string;
  readonly events: number;
  readonly oldestAgeMs: number;
}

export class WebhookMetrics {
  readonly delivered: CounterMetric;
  readonly failures: CounterMetric;
  readonly dropped: CounterMetric;
  readonly #backlog: GaugeMetric;
  readonly #oldest: GaugeMetric;

  constructor(metrics: Metrics) {
    this.delivered = metrics.counter(
      'predastore_webhook_delivered_total',
      'Events delivered to webhooks',
      WEBHOOK,
    );
    this.failures = metrics.counter('predastore_webhook_failures_total', 'Failed delivery attempts', WEBHOOK);
    this.dropped = metrics.counter('predastore_webhook_dropped_total', 'Webhook events dropped, by reason', [
      'webhook',
      'reason',
    ]);
    this.#backlog = metrics.gauge(
      'predastore_webhook_backlog_events',
      'Events waiting for a webhook',
      WEBHOOK,
    );
    this.#oldest = metrics.gauge(
      'predastore_webhook_oldest_seconds',
      'Age of the oldest waiting event',
      WEBHOOK,
    );
  }

  /** Creates the series of a webhook, so that `increase()` sees the first increment. */
  addWebhook(webhook: string): void {
    this.delivered.add(0, { webhook });
    this.failures.add(0, { webhook });
    for (const reason of DROP_REASONS) this.dropped.add(0, { webhook, reason });
  }

  setBacklogs(readings: readonly BacklogReading[]): void {
    this.#backlog.clear();
    this.#oldest.clear();
    for (const { webhook, events, oldestAgeMs } of readings) {
      this.#backlog.set(events, { webhook });
      this.#oldest.set(oldestAgeMs / 1000, { webhook });
    }
  }
}
