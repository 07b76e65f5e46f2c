// Collects the metrics of a worker and adds them to those of the node, so that a scrape shows one gateway.

import { assert } from '../../base/core/assert.ts';
import type {
  CounterMetric,
  GaugeMetric,
  HistogramMetric,
  Labels,
  Metrics,
} from '../../base/platform/metrics.ts';

type Declaration = {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
} & ({ readonly kind: 'counter' | 'gauge' } | { readonly kind: 'histogram'; buckets: readonly number[] });

/** The increase of a counter, the value of a gauge, or the observations of a histogram. */
export interface Series {
  readonly metric: Declaration;
  readonly labels: Labels;
  readonly values: number[];
}

/** In a worker: keeps what was recorded until it is taken. */
export class CollectedMetrics implements Metrics {
  readonly render: Metrics['render'];
  readonly #onRecorded: () => void;
  readonly #series = new Map<string, Series>();

  constructor(render: Metrics['render'], onRecorded: () => void) {
    this.render = render;
    this.#onRecorded = onRecorded;
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): CounterMetric {
    const metric = { kind: 'counter', name, help, labelNames } as const;
    const add = (amount: number, labels?: Labels): void => {
      const values = this.#valuesOf(metric, labels);
      values[0] = (values[0] ?? 0) + amount;
    };
    return { add, clear: neverCleared };
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): GaugeMetric {
    const metric = { kind: 'gauge', name, help, labelNames } as const;
    return { set: (value, labels) => void (this.#valuesOf(metric, labels)[0] = value), clear: neverCleared };
  }

  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly string[] = [],
  ): HistogramMetric {
    const metric = { kind: 'histogram', name, help, labelNames, buckets } as const;
    return { observe: (value, labels) => void this.#valuesOf(metric, labels).push(value) };
  }

  take(): readonly Series[] {
    const series = [...this.#series.values()];
    this.#series.clear();
    return series;
  }

  #valuesOf(metric: Declaration, labels: Labels = {}): number[] {
    const key = keyOf(metric.name, labels);
    const known = this.#series.get(key);
    if (known !== undefined) return known.values;
    const values: number[] = [];
    this.#series.set(key, { metric, labels, values });
    this.#onRecorded();
    return values;
  }
}

/** On the main thread: the metrics of one of several gateway threads. Its gauges are parts of a sum. */
export class ThreadMetrics {
  readonly #metrics: Metrics;
  readonly #sums: Map<string, number>;
  readonly #parts = new Map<string, { value: number; gauge: GaugeMetric; labels: Labels }>();

  /** All threads share `sums`. */
  constructor(metrics: Metrics, sums: Map<string, number>) {
    this.#metrics = metrics;
    this.#sums = sums;
  }

  gauge(name: string, help: string, labelNames?: readonly string[]): GaugeMetric {
    const gauge = this.#metrics.gauge(name, help, labelNames);
    return {
      set: (value, labels = {}) => this.#setPart(keyOf(name, labels), { value, gauge, labels }),
      clear: () => this.clearGauges(gauge),
    };
  }

  add({ metric, labels, values }: Series): void {
    const { name, help, labelNames } = metric;
    const [first = 0] = values;
    if (metric.kind === 'histogram') {
      const histogram = this.#metrics.histogram(name, help, metric.buckets, labelNames);
      for (const value of values) histogram.observe(value, labels);
    } else if (metric.kind === 'counter') this.#metrics.counter(name, help, labelNames).add(first, labels);
    else this.gauge(name, help, labelNames).set(first, labels);
  }

  /** Removes this thread's share from one gauge, or from all gauges. */
  clearGauges(only?: GaugeMetric): void {
    for (const [key, { gauge, labels }] of this.#parts)
      if ((only ?? gauge) === gauge) this.#setPart(key, { value: 0, gauge, labels });
  }

  #setPart(key: string, part: { value: number; gauge: GaugeMetric; labels: Labels }): void {
    const sum = (this.#sums.get(key) ?? 0) - (this.#parts.get(key)?.value ?? 0) + part.value;
    this.#parts.set(key, part);
    this.#sums.set(key, sum);
    part.gauge.set(sum, part.labels);
  }
}

function keyOf(name: string, labels: Labels): string {
  let key = name;
  for (const label in labels) key += `\n${labels[label] ?? ''}`;
  return key;
}

function neverCleared(): void {
  assert(false, 'the gateway removes no series of its metrics');
}
