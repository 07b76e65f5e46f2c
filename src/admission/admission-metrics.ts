// The metrics of admission control. Gauges are sampled, because setting them for every request costs CPU.

import type { Clock } from '../platform/clock.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../platform/metrics.ts';
import type { MemoryBudget } from './memory-budget.ts';
import type { RequestSlots } from './request-slots.ts';

const REFUSALS = ['pressure', 'queue-full', 'timeout', 'budget'] as const;
export type Refusal = (typeof REFUSALS)[number];

const SAMPLE_MS = 100;

interface MetricsOptions {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly budgetBytes: number;
}

export class AdmissionMetrics {
  readonly #clock: Clock;
  readonly #slots: RequestSlots;
  readonly #budget: MemoryBudget;
  readonly #reserved: GaugeMetric;
  readonly #running: GaugeMetric;
  readonly #waiting: GaugeMetric;
  readonly #tenantLimit: GaugeMetric;
  readonly #refused: CounterMetric;
  #isScheduled = false;

  constructor({ clock, metrics, budgetBytes }: MetricsOptions, slots: RequestSlots, budget: MemoryBudget) {
    this.#clock = clock;
    this.#slots = slots;
    this.#budget = budget;
    metrics.gauge('predastore_admission_budget_bytes', 'Memory that transfers may reserve').set(budgetBytes);
    this.#reserved = metrics.gauge('predastore_admission_reserved_bytes', 'Memory reserved by transfers');
    this.#running = metrics.gauge('predastore_admission_running', 'Requests that hold a slot');
    this.#waiting = metrics.gauge('predastore_admission_waiting', 'Requests waiting for a slot or memory', [
      'resource',
    ]);
    this.#tenantLimit = metrics.gauge('predastore_admission_tenant_limit', 'Concurrency limit of tenants');
    this.#refused = metrics.counter('predastore_admission_refused_total', 'Refused requests by reason', [
      'reason',
    ]);
    for (const reason of REFUSALS) this.#refused.add(0, { reason });
    this.#sample();
  }

  refused(reason: Refusal): void {
    this.#refused.add(1, { reason });
  }

  /** Schedules a sample. Sampling goes on until the node is idle again. */
  changed(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.after(SAMPLE_MS, () => {
      this.#isScheduled = false;
      this.#sample();
    });
  }

  #sample(): void {
    const [slots, budget] = [this.#slots, this.#budget];
    this.#reserved.set(budget.reservedBytes);
    this.#running.set(slots.running);
    this.#waiting.set(slots.waiting, { resource: 'slot' });
    this.#waiting.set(budget.waiting, { resource: 'memory' });
    this.#tenantLimit.set(slots.tenantLimit);
    if (slots.running + slots.waiting + budget.waiting > 0 || slots.isLimited) this.changed();
  }
}
