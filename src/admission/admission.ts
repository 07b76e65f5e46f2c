// Admission control of one node, for requests over HTTP and NATS alike.
//
// Every request of a user first takes a slot (request-slots.ts). If it moves a body, it then reserves memory
// (memory-budget.ts) before the first byte is read. A request gives its slot back as soon as it moves a long
// body, waits for memory or waits for a slow client, so transfers never block other requests.

import { SHORT_BODY_BYTES_MAX, type BodyAdmission, type Reservation } from '../core/body-admission.ts';
import { PredastoreError } from '../core/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { Metrics } from '../platform/metrics.ts';
import type { PressureGauge } from '../platform/pressure.ts';
import { AdmissionMetrics, type Refusal } from './admission-metrics.ts';
import type { Claimant } from './fair-queue.ts';
import { MemoryBudget } from './memory-budget.ts';
import { OnDemandReads } from './on-demand-reads.ts';
import { RequestSlots, type Slot } from './request-slots.ts';
import { SYSTEM_ACCOUNT } from './shares.ts';

export interface AdmissionOptions {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly budgetBytes: number;
  readonly uploadsMax: number;
  /**
   * Each function that it returns gives the fraction of the time since its last call in which the event loop
   * was busy.
   */
  readonly utilizationMeter: () => () => number;
  /** While it gives a reason, every new request is refused. Queued requests are still admitted. */
  readonly pressure: PressureGauge;
}

export interface AdmittedRequest extends BodyAdmission {
  /** Releases the slot and the reservations of uploads. Call it when the handler has returned. */
  end(): void;
}

/** How much of a body a transfer may move in one turn. */
const PORTION_BYTES = 1024 * 1024;
/** `/-/readyz` mentions a refusal for this long. */
const REFUSAL_SHOWN_MS = 5_000;

const REFUSALS: Readonly<Record<Refusal, string>> = {
  pressure: 'the node is under pressure',
  'queue-full': 'too many requests are waiting',
  timeout: 'no request slot became free in time',
  budget: 'too many transfers are running',
};

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #slots: RequestSlots;
  readonly #budget: MemoryBudget;
  readonly #metrics: AdmissionMetrics;
  readonly #systemReads: OnDemandReads;
  readonly #tenantReads: OnDemandReads;
  #lastRefusal: { readonly reason: Refusal; readonly atMs: number } | undefined;

  constructor(options: AdmissionOptions) {
    const { clock, metrics, budgetBytes, uploadsMax, utilizationMeter } = options;
    this.#options = options;
    this.#systemReads = new OnDemandReads(clock);
    this.#tenantReads = new OnDemandReads(clock);
    this.#slots = new RequestSlots({
      clock,
      utilization: utilizationMeter(),
      refuse: (reason) => this.#refuse(reason),
    });
    this.#budget = new MemoryBudget({
      clock,
      budgetBytes,
      uploadsMax,
      utilization: utilizationMeter(),
      refuse: () => this.#refuse('budget'),
      onChange: () => this.#metrics.changed(),
    });
    this.#metrics = new AdmissionMetrics({ clock, metrics, budgetBytes }, this.#slots, this.#budget);
  }

  get reservedBytes(): number {
    return this.#budget.reservedBytes;
  }

  /** Why a request was refused in the last few seconds, if one was. */
  get recentRefusal(): string | undefined {
    const last = this.#lastRefusal;
    const isRecent = last !== undefined && this.#options.clock.monotonicMs() - last.atMs < REFUSAL_SHOWN_MS;
    return isRecent ? REFUSALS[last.reason] : undefined;
  }

  /** For a caller that refuses its request if this gives a reason. The refusal is counted. */
  readonly checkPressure: PressureGauge = () => {
    const kind = this.#options.pressure();
    if (kind !== undefined) this.#metrics.refused('pressure');
    return kind;
  };

  /** Resolves when the request may run, or rejects with `overloaded`. Anonymous callers share one account. */
  async admit(accountId: string | undefined, signal?: AbortSignal): Promise<AdmittedRequest> {
    if (this.#options.pressure() !== undefined) throw this.#refuse('pressure');
    const claimant = { account: accountId ?? '', signal };
    const slot = this.#slots.take(claimant);
    this.#metrics.changed();
    const reads = accountId === SYSTEM_ACCOUNT ? this.#systemReads : this.#tenantReads;
    return new RunningRequest(claimant, slot instanceof Promise ? await slot : slot, this.#budget, reads);
  }

  #refuse(reason: Refusal): PredastoreError {
    this.#lastRefusal = { reason, atMs: this.#options.clock.monotonicMs() };
    this.#metrics.refused(reason);
    return new PredastoreError('overloaded', REFUSALS[reason]);
  }
}

class RunningRequest implements AdmittedRequest {
  readonly #claimant: Claimant;
  readonly #slot: Slot;
  readonly #budget: MemoryBudget;
  readonly #reads: OnDemandReads;
  #upload: Reservation | undefined;
  #keepsTurn = false;
  #hasEnded = false;
  #portionBytes = 0;

  constructor(claimant: Claimant, slot: Slot, budget: MemoryBudget, reads: OnDemandReads) {
    this.#claimant = claimant;
    this.#slot = slot;
    this.#budget = budget;
    this.#reads = reads;
  }

  async reserveDownload(bytes: number, lengthBytes: number): Promise<Reservation> {
    const waiting = lengthBytes > SHORT_BODY_BYTES_MAX ? this.#slot.nextTurn() : undefined;
    if (waiting !== undefined) {
      this.#slot.release();
      await waiting;
      // The request may have ended meanwhile, if it began to read before it had its record.
      if (this.#hasEnded) this.#slot.endTurn();
    }
    return this.#budget.reserveDownload(this.#claimant, bytes, lengthBytes);
  }

  async reserveUpload(bytes: number, lengthBytes: number): Promise<Reservation> {
    // A copy that starts again must not wait for more while it holds its first reservation.
    this.#upload?.release();
    if (lengthBytes > SHORT_BODY_BYTES_MAX) {
      this.#slot.release();
      await this.#slot.nextTurn();
    }
    const reserved = this.#budget.reserveUpload(this.#claimant, bytes, lengthBytes);
    if (reserved instanceof Promise) this.yieldSlot();
    this.#upload = reserved instanceof Promise ? await reserved : reserved;
    return this.#upload;
  }

  beforeMoving(bytes: number): Promise<unknown> | undefined {
    this.#portionBytes += bytes;
    if (this.#portionBytes <= PORTION_BYTES) return undefined;
    this.#portionBytes = bytes;
    return this.#slot.nextTurn();
  }

  keepTurn(): void {
    this.#keepsTurn = true;
  }

  endTurn(): void {
    this.#slot.endTurn();
  }

  yieldSlot(): void {
    this.#slot.release();
    this.#slot.endTurn();
  }

  readOnDemand<T>(read: () => Promise<T>): Promise<T> {
    return this.#reads.run(read);
  }

  end(): void {
    this.#hasEnded = true;
    this.#upload?.release();
    this.#slot.release();
    if (!this.#keepsTurn) this.#slot.endTurn();
  }
}
