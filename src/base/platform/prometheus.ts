// Metrics in Prometheus form. Those that identify tenants are kept in a registry of their own.
//
// A replication site or a webhook can belong to one tenant, so the public page has only their totals.

import { AggregatorRegistry, Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import { DAY_MS, systemClock } from './clock.ts';
import { sampleEventLoopDelay } from './event-loop-delay.ts';
import type { CounterMetric, GaugeMetric, HistogramMetric, Metrics } from './metrics.ts';
import { loopUtilizationMeter } from './process-usage.ts';

const TENANT_LABEL = /bucket|account|tenant|owner|principal|user|key|prefix|rule/;

class PrometheusMetrics implements Metrics {
  readonly #public = new Registry();
  readonly #ofTenants = new Registry();
  readonly #ofSites = new Registry();
  readonly #refreshers = new Set<() => Promise<void>>();

  constructor(prefix: string) {
    // prom-client cannot omit its monitor of the event loop, so it gets an interval that costs nothing.
    collectDefaultMetrics({ register: this.#public, prefix, eventLoopMonitoringPrecision: DAY_MS });
    replaceLoopDelayGauges(this.#public, prefix);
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

  beforeRender(refresh: () => Promise<void>): () => void {
    this.#refreshers.add(refresh);
    return () => this.#refreshers.delete(refresh);
  }

  async render({ withTenants } = { withTenants: false }): Promise<string> {
    await Promise.all([...this.#refreshers].map((refresh) => refresh()));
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

  #optionsOf(name: string, help: string, labelNames: readonly string[]) {
    return { name, help, labelNames, registers: [this.#registryFor(labelNames)] };
  }

  #registryFor(labelNames: readonly string[]): Registry {
    if (labelNames.some((name) => TENANT_LABEL.test(name))) return this.#ofTenants;
    return labelNames.includes('site') || labelNames.includes('webhook') ? this.#ofSites : this.#public;
  }
}

/** Keeps the names of prom-client's gauges. Each scrape reports the samples since the one before. */
function replaceLoopDelayGauges(registry: Registry, prefix: string): void {
  const delays = sampleEventLoopDelay(systemClock, loopUtilizationMeter());
  const statistics = {
    min: () => delays.min,
    max: () => delays.max,
    mean: () => delays.mean,
    stddev: () => delays.stddev,
    p50: () => delays.percentile(50),
    p90: () => delays.percentile(90),
    p99: () => delays.percentile(99),
  };
  const collect = (): void => {
    for (const { gauge, read } of gauges) gauge.set(delays.count === 0 ? 0 : read() / 1e9);
    delays.reset();
  };
  const gauges = Object.entries(statistics).map(([statistic, read], at) => {
    const name = `${prefix}nodejs_eventloop_lag_${statistic}_seconds`;
    const help = `The ${statistic} of the recorded event loop delays.`;
    registry.removeSingleMetric(name);
    // The registry collects in the order of registration, so the first gauge sets all of them.
    const gauge: Gauge = new Gauge({ name, help, registers: [registry], ...(at === 0 && { collect }) });
    return { gauge, read };
  });
}

async function totalsOverSites(registry: Registry): Promise<Registry> {
  const metrics = (await registry.getMetricsAsJSON()).map((metric) => ({
    ...metric,
    values: metric.values.map(({ value, labels: { site: _site, webhook: _webhook, ...labels } }) => ({
      value,
      labels,
    })),
  }));
  return AggregatorRegistry.aggregate([metrics]);
}

export function createMetrics(): Metrics {
  return new PrometheusMetrics('predastore_');
}
