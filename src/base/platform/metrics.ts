// The interfaces for counters, gauges and histograms. They are separate from their implementation,
// prometheus.ts, so that the client library does not load it.

export type Labels = Readonly<Record<string, string>>;

export interface CounterMetric {
  add(amount: number, labels?: Labels): void;
  /** Removes all series. */
  clear(): void;
}

export interface GaugeMetric {
  set(value: number, labels?: Labels): void;
  /** Removes the series of all label values. */
  clear(): void;
}

export interface HistogramMetric {
  observe(value: number, labels?: Labels): void;
}

export interface Metrics {
  counter(name: string, help: string, labelNames?: readonly string[]): CounterMetric;
  /** The gauge shows the sum of what its threads have set. The main thread is number 0, and the default. */
  gauge(name: string, help: string, labelNames?: readonly string[], thread?: number): GaugeMetric;
  /** `buckets` in the unit the name ends with (seconds, bytes). */
  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames?: readonly string[],
  ): HistogramMetric;
  /**
   * The Prometheus text format. A metric with a label that identifies a tenant (such as `bucket`, `account`
   * or `key`) is left out unless `withTenants` is set.
   */
  render(options?: { readonly withTenants: boolean }): Promise<string>;
  /**
   * Makes `render` wait for `refresh` first, until the returned function is called. It is for values that are
   * too expensive to keep current while no client scrapes them.
   */
  beforeRender?(refresh: () => Promise<void>): () => void;
}

/** Latencies of an object store: half a millisecond to half a minute. */
export const LATENCY_BUCKETS_S = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
];

/** Measures nothing; for tests and tools. */
export const noMetrics: Metrics = {
  counter: () => ({ add: () => {}, clear: () => {} }),
  gauge: () => ({ set: () => {}, clear: () => {} }),
  histogram: () => ({ observe: () => {} }),
  render: () => Promise.resolve(''),
};
