// Admission control of one node, for requests over HTTP and NATS alike.
//
// Every request of a user first takes a slot (request-slots.ts). If it moves a body, it then reserves memory
// (memory-budget.ts) before the first byte is read. Before that, a long body waits for room on the links to
// the other nodes (link-budget.ts). A request gives its slot back as soon as it moves a long body, waits for
// memory or waits for a slow client, so transfers never block other requests.

import {
  SHORT_BODY_BYTES_MAX,
  type BodyAdmission,
  type Reservation,
} from '../../base/core/body-admission.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { PressureGauge, PressureKind } from '../../base/platform/pressure.ts';
import type { Claimant } from './fair-queue.ts';
import { OPERATIONS_WAITING_MAX } from '../../base/core/limits.ts';
import type { Direction, LinkLoad } from '../../base/core/link-load.ts';
import { LinkBudget } from './link-budget.ts';
import { MemoryBudget, queuedUploadsFor, TRANSFER_WAIT_MAX_MS, type Holder } from './memory-budget.ts';
import { RequestSlots, type Slot } from './request-slots.ts';
import { RevocationPasses, type Revoking } from './revocation-passes.ts';
import { SYSTEM_ACCOUNT } from './shares.ts';

export interface AdmissionOptions extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly budgetBytes: number;
  readonly uploadsMax: number;
  /** Absent if no transfer crosses a link. */
  readonly links?: Pick<LinkLoad, 'exist' | 'sample'>;
  /**
   * Each function that it returns gives the fraction of the time since its last call in which the event loop
   * was busy.
   */
  readonly utilizationMeter: () => () => number;
  /** While it gives a reason, new requests are refused. Queued requests are still admitted. */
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
const SPARED_MS = 5_000;
const SAMPLE_MS = 100;
const READS_RUNNING_MAX = 8;
const READS_STARTING_MAX = 2;
const READ_STARTING_MS = 10;

/** For a request that runs on a pass (revocation-passes.ts). */
const NO_SLOT: Slot = { release: () => undefined, endTurn: () => undefined, nextTurn: () => undefined };

const REFUSALS = {
  pressure: 'the node is under pressure',
  'queue-full': 'too many requests are waiting',
  timeout: 'no request slot became free in time',
  budget: 'too many transfers are running',
  link: 'the links or disks of the other nodes are busy',
};
type Refusal = keyof typeof REFUSALS;
type Reserve = (holder: Holder) => MaybePromise<Reservation>;
type ReadPacer = BodyAdmission['readOnDemand'];

interface Budgets extends Partial<Record<Direction, LinkBudget>> {
  readonly clock: Clock;
  readonly memory: MemoryBudget;
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #slots: RequestSlots;
  readonly #passes: RevocationPasses;
  readonly #budget: MemoryBudget;
  readonly #budgets: Budgets;
  readonly #refusals: CounterMetric;
  readonly #scheduleSample: () => void;
  readonly #systemReads: ReadPacer;
  readonly #tenantReads: ReadPacer;
  #tenantRefusedMs = -Infinity;
  #lastRefusal: { readonly reason: Refusal; readonly atMs: number } | undefined;

  constructor(options: AdmissionOptions) {
    const { clock, metrics, budgetBytes, uploadsMax, utilizationMeter } = options;
    this.#options = options;
    this.#passes = new RevocationPasses(clock);
    this.#systemReads = readPacer(clock);
    this.#tenantReads = readPacer(clock);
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
      onChange: () => this.#scheduleSample(),
    });
    this.#budgets = { clock, memory: this.#budget, ...linkBudgets(options, () => this.#refuse('link')) };
    metrics.gauge('predastore_admission_budget_bytes', 'Memory that transfers may reserve').set(budgetBytes);
    this.#scheduleSample = gaugeSampler(options, this.#slots, this.#budgets);
    this.#refusals = metrics.counter('predastore_admission_refused_total', 'Refused requests by reason', [
      'reason',
    ]);
    for (const reason of Object.keys(REFUSALS)) this.#refusals.add(0, { reason });
  }

  get reservedBytes(): number {
    return this.#budget.reservedBytes;
  }

  /** Whether requests are waiting or being refused, so that optional work should not start. */
  readonly isCongested = (): boolean =>
    this.#slots.isLimited ||
    this.#slots.waiting + this.#budget.waiting + waitingForLinks(this.#budgets) > 0 ||
    this.#options.pressure() !== undefined;

  /** Why a request was refused in the last few seconds, if one was. */
  get recentRefusal(): string | undefined {
    const last = this.#lastRefusal;
    const isRecent = last !== undefined && this.#options.clock.monotonicMs() - last.atMs < REFUSAL_SHOWN_MS;
    return isRecent ? REFUSALS[last.reason] : undefined;
  }

  /** For a caller that refuses a tenant's request if this gives a reason. The refusal is counted. */
  readonly checkPressure: PressureGauge = () => {
    const kind = this.#options.pressure();
    if (kind === undefined) return undefined;
    this.#refusals.add(1, { reason: 'pressure' });
    this.#tenantRefusedMs = this.#options.clock.monotonicMs();
    return kind;
  };

  /**
   * Reserves memory for a request's document, which the gateway reads before `admit`. Returns the release, or
   * fails with `overloaded`. Even the longest document fits into a small budget that is free.
   */
  readonly reserveDocument = (accountId: string | undefined, wantedBytes: number): (() => void) => {
    const bytes = Math.min(wantedBytes, Math.floor(this.#options.budgetBytes / 2));
    const reservation = this.#budget.reserveDownload(
      { account: accountId ?? '', signal: undefined },
      bytes,
      bytes,
    );
    return () => reservation.release();
  };

  /**
   * Waits until the request may run, or fails with `overloaded`. Anonymous callers share one account.
   * `revoking` is the caller, if the operation withdraws access.
   */
  admit(
    accountId: string | undefined,
    signal?: AbortSignal,
    isRead = false,
    revoking?: Revoking,
  ): MaybePromise<AdmittedRequest> {
    const claimant = { account: accountId ?? '', signal };
    if (revoking !== undefined && this.isCongested() && this.#passes.tryTake(revoking))
      return new RunningRequest(claimant, NO_SLOT, this.#budgets, this.#tenantReads);
    const pressure = this.#options.pressure();
    if (pressure !== undefined && !this.#isSpared(accountId, pressure)) throw this.#refuse('pressure');
    const slot = this.#slots.take(claimant, isRead);
    this.#scheduleSample();
    const reads = accountId === SYSTEM_ACCOUNT ? this.#systemReads : this.#tenantReads;
    return whenResolved(slot, (taken) => new RunningRequest(claimant, taken, this.#budgets, reads));
  }

  /**
   * While the pressure refuses tenants, that is what relieves the node, and the system account goes on. It
   * also goes on without CPU time: its guests have few requests in flight, and three refusals pause one.
   */
  #isSpared(accountId: string | undefined, pressure: PressureKind): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (accountId === SYSTEM_ACCOUNT)
      return pressure === 'event-loop' || nowMs - this.#tenantRefusedMs < SPARED_MS;
    this.#tenantRefusedMs = nowMs;
    return false;
  }

  #refuse(reason: Refusal): PredastoreError {
    this.#lastRefusal = { reason, atMs: this.#options.clock.monotonicMs() };
    this.#refusals.add(1, { reason });
    return new PredastoreError('overloaded', REFUSALS[reason]);
  }
}

function linkBudgets(
  { clock, links, budgetBytes }: AdmissionOptions,
  refuse: () => Error,
): Pick<Budgets, Direction> {
  if (links === undefined) return {};
  const queue = { clock, refuse, waitMaxMs: TRANSFER_WAIT_MAX_MS };
  const budgetOf = (direction: Direction, lengthMax: number): LinkBudget =>
    new LinkBudget({
      ...queue,
      lengthMax,
      applies: () => links.exist(),
      sample: () => links.sample(direction),
    });
  return {
    send: budgetOf('send', queuedUploadsFor(budgetBytes)),
    receive: budgetOf('receive', OPERATIONS_WAITING_MAX),
  };
}

function waitingForLinks({ send, receive }: Budgets): number {
  return (send?.waiting ?? 0) + (receive?.waiting ?? 0);
}

/**
 * Returns a function that schedules a sample of the gauges, because setting them for every request costs CPU.
 * Sampling goes on until the node is idle again.
 */
function gaugeSampler(
  { clock, metrics }: AdmissionOptions,
  slots: RequestSlots,
  budgets: Budgets,
): () => void {
  const budget = budgets.memory;
  const reserved = metrics.gauge('predastore_admission_reserved_bytes', 'Memory reserved by transfers');
  const running = metrics.gauge('predastore_admission_running', 'Requests that hold a slot');
  const waiting = metrics.gauge(
    'predastore_admission_waiting',
    'Requests waiting for a slot, memory or a link',
    ['resource'],
  );
  const tenantLimit = metrics.gauge('predastore_admission_tenant_limit', 'Concurrency limit of tenants');
  let isScheduled = false;
  const schedule = (): void => {
    if (!isScheduled) clock.after(SAMPLE_MS, sample);
    isScheduled = true;
  };
  const sample = (): void => {
    isScheduled = false;
    reserved.set(budget.reservedBytes);
    running.set(slots.running);
    waiting.set(slots.waiting, { resource: 'slot' });
    waiting.set(budget.waiting, { resource: 'memory' });
    waiting.set(waitingForLinks(budgets), { resource: 'link' });
    tenantLimit.set(slots.tenantLimit);
    if (slots.running + slots.waiting + budget.waiting + waitingForLinks(budgets) > 0 || slots.isLimited)
      schedule();
  };
  sample();
  return schedule;
}

/**
 * Paces the reads of slow downloads, each of which opens the shards for one cell.
 *
 * Every step of a running read delays every step of a small request, so only two reads start at a time. A
 * read that waits for a disk or a distant node lets the next one start. The total is limited because each
 * holds buffers.
 */
function readPacer(clock: Clock): ReadPacer {
  // The memory budget bounds both queues: a download has one read at a time.
  const running = new Limiter(READS_RUNNING_MAX, Infinity);
  const starting = new Limiter(READS_STARTING_MAX, Infinity);
  return (read) =>
    running.run(async () => {
      const release = await starting.acquire();
      const timer = clock.after(READ_STARTING_MS, release);
      try {
        return await read();
      } finally {
        timer.cancel();
        release();
      }
    });
}

/** Calls `end` when the reservation is refused or released. */
function reserveOrEnd(reserve: Reserve, claimant: Holder, end: () => void): MaybePromise<Reservation> {
  const fail = (error: unknown): never => {
    end();
    throw error;
  };
  try {
    const reserved = reserve({ ...claimant, onRelease: end });
    return reserved instanceof Promise ? reserved.catch(fail) : reserved;
  } catch (error) {
    return fail(error);
  }
}

class RunningRequest implements AdmittedRequest {
  readonly #claimant: Claimant;
  readonly #slot: Slot;
  readonly #budgets: Budgets;
  readonly readOnDemand: ReadPacer;
  #upload: Reservation | undefined;
  #keepsTurn = false;
  #hasEnded = false;
  #portionBytes = 0;

  constructor(claimant: Claimant, slot: Slot, budgets: Budgets, reads: ReadPacer) {
    this.#claimant = claimant;
    this.#slot = slot;
    this.#budgets = budgets;
    this.readOnDemand = reads;
  }

  async reserveDownload(bytes: number, lengthBytes: number): Promise<Reservation> {
    const waiting = lengthBytes > SHORT_BODY_BYTES_MAX ? this.#slot.nextTurn() : undefined;
    if (waiting !== undefined) {
      this.#slot.release();
      await waiting;
      // The request may have ended meanwhile, if it began to read before it had its record.
      if (this.#hasEnded) this.#slot.endTurn();
    }
    return this.#onLink('receive', lengthBytes, (holder) =>
      this.#budgets.memory.reserveDownload(holder, bytes, lengthBytes),
    );
  }

  async reserveUpload(bytes: number, lengthBytes: number): Promise<Reservation> {
    // A copy that starts again must not wait for more while it holds its first reservation.
    this.#upload?.release();
    if (lengthBytes > SHORT_BODY_BYTES_MAX) {
      this.#slot.release();
      await this.#slot.nextTurn();
    }
    const reserved = this.#onLink('send', lengthBytes, (holder) =>
      this.#budgets.memory.reserveUpload(holder, bytes, lengthBytes),
    );
    if (reserved instanceof Promise) this.yieldSlot();
    this.#upload = reserved instanceof Promise ? await reserved : reserved;
    return this.#upload;
  }

  /** Calls `reserve` when the links have room. The transfer counts until its reservation is released. */
  #onLink(direction: Direction, lengthBytes: number, reserve: Reserve): MaybePromise<Reservation> {
    const link = this.#budgets[direction];
    if (lengthBytes <= SHORT_BODY_BYTES_MAX || link?.applies !== true) return reserve(this.#claimant);
    const { clock } = this.#budgets;
    const queuedMs = clock.monotonicMs();
    const begun = link.begin(this.#claimant);
    if (begun instanceof Promise) this.yieldSlot();
    return whenResolved(begun, (end) =>
      reserveOrEnd(reserve, { ...this.#claimant, waitedMs: clock.monotonicMs() - queuedMs }, end),
    );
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

  end(): void {
    this.#hasEnded = true;
    this.#upload?.release();
    this.#slot.release();
    if (!this.#keepsTurn) this.#slot.endTurn();
  }
}
