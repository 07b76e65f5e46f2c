// Metrics in Prometheus form. Those that identify tenants are kept in a registry of their own.
//
// A replication site can belong to one tenant, so the public page has only the totals over all sites.

import { AggregatorRegistry, Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import type { CounterMetric, GaugeMetric, HistogramMetric, Metrics } from './metrics.ts';

const TENANT_LABEL = /bucket|account|tenant|owner|principal|user|key|prefix|rule/;

interface MetricOptions {
  name: string;
  help: string;
  labelNames: readonly string[];
  registers: Registry[];
}

class PrometheusMetrics implements Metrics {
  readonly #public = new Registry();
  readonly #ofTenants = new Registry();
  readonly #ofSites = new Registry();

  constructor(prefix: string) {
    collectDefaultMetrics({ register: this.#public, prefix });
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): CounterMetric {
    const metric = this.#once(name, Counter, () => new Counter(this.#optionsOf(name, help, labelNames)));
    return { add: (amount, labels = {}) => metric.inc(labels, amount), clear: () => metric.reset() };
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): GaugeMetric {
    const aggregator = name.endsWith('_seconds') ? 'max' : 'sum';
    const options = { ...this.#optionsOf(name, help, labelNames), aggregator } as const;
    const metric = this.#once(name, Gauge, () => new Gauge(options));
    return { set: (value, labels = {}) => metric.set(labels, value), clear: () => metric.reset() };
  }

  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly string[] = [],
  ): HistogramMetric {
    const options = { ...this.#optionsOf(name, help, labelNames), buckets: [...buckets] };
    const metric = this.#once(name, Histogram, () => new Histogram(options));
    return { observe: (value, labels = {}) => metric.observe(labels, value) };
  }

  async render({ withTenants } = { withTenants: false }): Promise<string> {
    const others = withTenants ? [this.#ofSites, this.#ofTenants] : [await totalsOverSites(this.#ofSites)];
    const pages = await Promise.all([this.#public, ...others].map((registry) => registry.metrics()));
    return pages.join('');
  }

  /** A component that is started again in the same process continues its metrics. */
  #once<M>(name: string, kind: abstract new (options: never) => M, create: () => M): M {
    const registries = [this.#public, this.#ofTenants, this.#ofSites];
    const existing = registries.map((registry): unknown => registry.getSingleMetric(name)).find(Boolean);
    return existing instanceof kind ? existing : create();
  }

  #optionsOf(name: string, help: string, labelNames: readonly string[]): MetricOptions {
    return { name, help, labelNames, registers: [this.#registryFor(labelNames)] };
  }

  #registryFor(labelNames: readonly string[]): Registry {
    if (labelNames.some((name) => TENANT_LABEL.test(name))) return this.#ofTenants;
    return labelNames.includes('site') ? this.#ofSites : this.#public;
  }
}

async function totalsOverSites(registry: Registry): Promise<Registry> {
  const metrics = (await registry.getMetricsAsJSON()).map((metric) => ({
    ...metric,
    values: metric.values.map(({ value, labels: { site: _site, ...labels } }) => ({ value, labels })),
  }));
  return AggregatorRegistry.aggregate([metrics]);
}

export function createMetrics(): Metrics {
  return new PrometheusMetrics('predastore_');
}
