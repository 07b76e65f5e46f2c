// Metrics in Prometheus form. Those that identify tenants are kept in a registry of their own.

import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import type { CounterMetric, GaugeMetric, HistogramMetric, Metrics } from './metrics.ts';

const TENANT_LABEL = /bucket|account|tenant|owner|principal|user|key|prefix|rule/;

class PrometheusMetrics implements Metrics {
  readonly #public = new Registry();
  readonly #ofTenants = new Registry();

  constructor(prefix: string) {
    collectDefaultMetrics({ register: this.#public, prefix });
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): CounterMetric {
    const metric = new Counter({
      name,
      help,
      labelNames: [...labelNames],
      registers: [this.#registryFor(labelNames)],
    });
    return { add: (amount, labels = {}) => metric.inc(labels, amount) };
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): GaugeMetric {
    const metric = new Gauge({
      name,
      help,
      labelNames: [...labelNames],
      registers: [this.#registryFor(labelNames)],
    });
    return { set: (value, labels = {}) => metric.set(labels, value), clear: () => metric.reset() };
  }

  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly string[] = [],
  ): HistogramMetric {
    const options = {
      name,
      help,
      buckets: [...buckets],
      labelNames: [...labelNames],
      registers: [this.#registryFor(labelNames)],
    };
    const metric = new Histogram(options);
    return { observe: (value, labels = {}) => metric.observe(labels, value) };
  }

  async render({ withTenants } = { withTenants: false }): Promise<string> {
    const text = await this.#public.metrics();
    return withTenants ? text + (await this.#ofTenants.metrics()) : text;
  }

  #registryFor(labelNames: readonly string[]): Registry {
    return labelNames.some((name) => TENANT_LABEL.test(name)) ? this.#ofTenants : this.#public;
  }
}

export function createMetrics(): Metrics {
  return new PrometheusMetrics('predastore_');
}
