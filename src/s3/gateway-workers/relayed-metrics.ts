// Collects the metrics of a worker and adds them to those of the node, so that a scrape shows one gateway.

import { assert } from '../../base/core/assert.ts';
import {
  noMetrics,
  type CounterMetric,
  type GaugeMetric,
  type HistogramMetric,
  type Labels,
  type Metrics,
} from '../../base/platform/metrics.ts';

/** A sum over the threads would mean nothing, so these show the value of the main thread. */
const MAIN_THREAD_GAUGES = ['predastore_shard_node_up', 'predastore_admission_tenant_limit'];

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
    if (MAIN_THREAD_GAUGES.includes(name)) return noMetrics.gauge(name, help);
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

/** On the main thread: the metrics of one worker. Its gauges are parts of a sum. */
export class ThreadMetrics {
  readonly #metrics: Metrics;
  readonly #worker: number;
  readonly #gauges = new Map<string, Series>();

  constructor(metrics: Metrics, worker: number) {
    this.#metrics = metrics;
    this.#worker = worker;
  }

  add(series: Series): void {
    const { metric, labels, values } = series;
    const { name, help, labelNames } = metric;
    const [first = 0] = values;
    if (metric.kind === 'histogram') {
      const histogram = this.#metrics.histogram(name, help, metric.buckets, labelNames);
      for (const value of values) histogram.observe(value, labels);
    } else if (metric.kind === 'counter') this.#metrics.counter(name, help, labelNames).add(first, labels);
    else {
      this.#metrics.gauge(name, help, labelNames, this.#worker).set(first, labels);
      this.#gauges.set(keyOf(name, labels), series);
    }
  }

  /** Removes this worker's share from all gauges. */
  clearGauges(): void {
    for (const series of this.#gauges.values()) this.add({ ...series, values: [0] });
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
