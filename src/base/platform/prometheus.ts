// Metrics in Prometheus form. Those that identify tenants are kept in a registry of their own.
//
// A replication site or a webhook can belong to one tenant, so the public page has only their totals.
//
// prom-client validates and hashes the labels in every call, and a small request makes a dozen calls. Values
// are therefore collected here for each series, and passed to the library when it renders a page.

import { AggregatorRegistry, Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import { sumOf } from '../core/amounts.ts';
import { getOrCreate } from '../core/maps.ts';
import { DAY_MS, systemClock } from './clock.ts';
import { sampleEventLoopDelay } from './event-loop-delay.ts';
import { MetricSeries } from './metric-series.ts';
import type { CounterMetric, GaugeMetric, HistogramMetric, Labels, Metrics } from './metrics.ts';
import { loopUtilizationMeter } from './process-usage.ts';

const TENANT_LABEL = /bucket|account|tenant|owner|principal|user|key|prefix|rule/;
/** A series of a histogram passes its samples on when it has this many. */
const SAMPLES_MAX = 64;

interface MetricOptions {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly registers: Registry[];
}

class PrometheusMetrics implements Metrics {
  readonly #public = new Registry();
  readonly #ofTenants = new Registry();
  readonly #ofSites = new Registry();
  readonly #refreshers = new Set<() => Promise<void>>();
  /** By name. A component that is started again in the same process continues its metrics. */
  readonly #counters = new Map<string, CounterMetric>();
  readonly #gauges = new Map<string, (thread: number) => GaugeMetric>();
  readonly #histograms = new Map<string, HistogramMetric>();

  constructor(prefix: string) {
    // prom-client cannot omit its monitor of the event loop, so it gets an interval that costs nothing.
    collectDefaultMetrics({ register: this.#public, prefix, eventLoopMonitoringPrecision: DAY_MS });
    replaceLoopDelayGauges(this.#public, prefix);
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): CounterMetric {
    return getOrCreate(this.#counters, name, () => counterOf(this.#optionsOf(name, help, labelNames)));
  }

  gauge(name: string, help: string, labelNames: readonly string[] = [], thread = 0): GaugeMetric {
    return getOrCreate(this.#gauges, name, () => gaugeOf(this.#optionsOf(name, help, labelNames)))(thread);
  }

  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly string[] = [],
  ): HistogramMetric {
    const options = this.#optionsOf(name, help, labelNames);
    return getOrCreate(this.#histograms, name, () => histogramOf(options, buckets));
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

  #optionsOf(name: string, help: string, labelNames: readonly string[]): MetricOptions {
    return { name, help, labelNames, registers: [this.#registryFor(labelNames)] };
  }

  #registryFor(labelNames: readonly string[]): Registry {
    if (labelNames.some((name) => TENANT_LABEL.test(name))) return this.#ofTenants;
    return labelNames.includes('site') || labelNames.includes('webhook') ? this.#ofSites : this.#public;
  }
}

function counterOf(options: MetricOptions): CounterMetric {
  const collect = (): void => {
    for (const one of series.all) {
      metric.inc(one.labels, one.added);
      one.added = 0;
    }
  };
  const metric = new Counter({ ...options, collect });
  const series = new MetricSeries(options.labelNames, (labels) => {
    // As for the other kinds, this call makes the library reject an unknown label now, not during a scrape.
    metric.inc(labels, 0);
    return { labels, added: 0 };
  });
  return {
    add: (amount, labels) => {
      if (amount >= 0 && amount < Infinity) series.of(labels).added += amount;
      // The library rejects an invalid amount.
      else metric.inc(labels ?? {}, amount);
    },
    clear: () => {
      series.clear();
      metric.reset();
    },
  };
}

function gaugeOf(options: MetricOptions): (thread: number) => GaugeMetric {
  const collect = (): void => {
    for (const { labels, byThread } of series.all)
      metric.set(
        labels,
        sumOf([...byThread.values()], (value) => value),
      );
  };
  const aggregator = options.name.endsWith('_seconds') ? 'max' : 'sum';
  const metric = new Gauge({ ...options, aggregator, collect });
  const series = new MetricSeries(options.labelNames, (labels) => {
    metric.set(labels, 0);
    return { labels, byThread: new Map<number, number>() };
  });
  return (thread) => ({
    set: (value, labels) => void series.of(labels).byThread.set(thread, value),
    clear: () => {
      series.clear();
      metric.reset();
    },
  });
}

interface Samples {
  readonly labels: Labels;
  readonly values: Float64Array;
  count: number;
}

function histogramOf(options: MetricOptions, buckets: readonly number[]): HistogramMetric {
  const passOn = (samples: Samples): void => {
    for (const value of samples.values.subarray(0, samples.count)) metric.observe(samples.labels, value);
    samples.count = 0;
  };
  const collect = (): void => series.all.forEach(passOn);
  const metric = new Histogram({ ...options, buckets: [...buckets], collect });
  const series = new MetricSeries(options.labelNames, (labels): Samples => {
    // Unlike `zero`, this checks the labels. It records nothing.
    metric.labels(labels);
    return { labels, values: new Float64Array(SAMPLES_MAX), count: 0 };
  });
  return {
    observe: (value, labels) => {
      if (!Number.isFinite(value)) {
        // The library rejects it.
        metric.observe(labels ?? {}, value);
        return;
      }
      const samples = series.of(labels);
      samples.values[samples.count] = value;
      samples.count += 1;
      if (samples.count === SAMPLES_MAX) passOn(samples);
    },
  };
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
