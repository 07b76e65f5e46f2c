// Decides how many requests run at once, and whose.
//
// A request that has started competes with all others for every turn of the event loop, so priority can only
// be given by starting fewer. While accounts share the node, tenants therefore have a concurrency limit that
// follows the utilization of the event loop: it falls above a target and rises below it. The rest of a flood
// waits in the fair queue, where it costs no CPU.
//
// What that limit counts are turns (turns.ts). A request gets one with its slot. A long transfer takes one
// for each portion of its body, from a pool of half the size, so that small requests never wait behind
// transfers.
//
// Reads and changes have separate slots. A change keeps its slot while it waits for a disk, so these slots
// bound the commit queue, and on a slow disk they may all be taken while the node has time for reads.
//
// Invariant: the limit never applies to the system account, nor to a tenant that is alone on the node.

import {
  OPERATION_WAIT_MAX_MS,
  OPERATIONS_RUNNING_MAX,
  OPERATIONS_WAITING_MAX,
} from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { FairQueue, type Claimant, type FairQueueOptions } from './fair-queue.ts';
import { Shares, SYSTEM_ACCOUNT } from './shares.ts';
import { Turns } from './turns.ts';

export interface RequestSlotsOptions extends Required<Pick<FairQueueOptions, 'refuse'>> {
  readonly clock: Clock;
  /** The fraction of the time since its last call in which the event loop was busy. */
  readonly utilization: () => number;
}

/** What one request holds. Its methods may be called repeatedly. */
export interface Slot {
  release(): void;
  endTurn(): void;
  /** Ends the turn and waits for one of a transfer. Returns nothing while the account is not limited. */
  nextTurn(): Promise<unknown> | undefined;
}

interface Pool {
  readonly slots: Shares;
  readonly queue: FairQueue;
}

interface Policy {
  readonly utilizationTarget: number;
  readonly limitMin: number;
}

const WITH_SYSTEM_ACCOUNT: Policy = { utilizationTarget: 0.4, limitMin: 2 };
const AMONG_TENANTS: Policy = { utilizationTarget: 0.9, limitMin: 32 };
/** An account counts as present for this long after its last request. */
const PRESENT_MS = 5_000;
const TICK_MS = 50;
/** After this a transfer moves its next portion without a turn. */
const TURN_WAIT_MAX_MS = 10_000;
const REQUEST_TURN_TICKS = 4;
const TRANSFER_TURN_TICKS = 10;
const INITIAL_LIMIT_FACTOR = 4;
const INCREASE_FACTOR = 1.25;
const DECREASE_FACTOR = 0.7;

export class RequestSlots {
  readonly #options: RequestSlotsOptions;
  readonly #reads: Pool;
  readonly #changes: Pool;
  readonly #transfers: FairQueue;
  readonly #requestTurns = new Turns(REQUEST_TURN_TICKS);
  readonly #transferTurns = new Turns(TRANSFER_TURN_TICKS);
  #lastTurnOf: Shares | undefined;
  #lastTenant: string | undefined;
  #systemSeenMs = -Infinity;
  #otherTenantSeenMs = -Infinity;
  /** The ticks run while there is a policy. */
  #policy: Policy | undefined;
  #limit = Infinity;

  constructor(options: RequestSlotsOptions) {
    this.#options = options;
    const newPool = (): Pool => ({
      slots: new Shares(OPERATIONS_RUNNING_MAX),
      queue: new FairQueue({
        ...options,
        lengthMax: OPERATIONS_WAITING_MAX,
        waitMaxMs: OPERATION_WAIT_MAX_MS,
      }),
    });
    this.#reads = newPool();
    this.#changes = newPool();
    this.#transfers = new FairQueue({
      clock: options.clock,
      lengthMax: OPERATIONS_WAITING_MAX,
      waitMaxMs: TURN_WAIT_MAX_MS,
    });
  }

  get running(): number {
    return this.#reads.slots.used + this.#changes.slots.used;
  }

  get waiting(): number {
    return this.#reads.queue.length + this.#changes.queue.length + this.#transfers.length;
  }

  get isLimited(): boolean {
    return this.#policy !== undefined;
  }

  get tenantLimit(): number {
    return Math.min(this.#limit, OPERATIONS_RUNNING_MAX);
  }

  take(claimant: Claimant, isRead: boolean): Slot | Promise<Slot> {
    this.#noteArrival(claimant.account);
    const { slots, queue } = isRead ? this.#reads : this.#changes;
    return queue.take(claimant, () => this.#tryTake(claimant, slots));
  }

  #tryTake(claimant: Claimant, slots: Shares): Slot | undefined {
    const { account } = claimant;
    const isTenant = account !== SYSTEM_ACCOUNT;
    let end: (() => void) | undefined;
    const tryTurn = (turns: Turns, limit: number): boolean => (end = turns.tryBegin(limit)) !== undefined;
    if (!slots.fits(account, 1) || (isTenant && !tryTurn(this.#requestTurns, this.#limit))) return undefined;
    slots.add(account, 1);
    if (isTenant) this.#lastTurnOf = slots;
    let isHeld = true;
    const endTurn = (): void => {
      if (end === undefined) return;
      end();
      end = undefined;
      this.#serve();
    };
    return {
      endTurn,
      release: () => {
        if (!isHeld) return;
        isHeld = false;
        slots.add(account, -1);
        this.#serve();
      },
      nextTurn: () => {
        if (isTenant) this.#noteArrival(account);
        endTurn();
        if (!isTenant || !this.isLimited) return undefined;
        return this.#transfers.takeOrGiveUp(claimant, () =>
          tryTurn(this.#transferTurns, Math.floor(this.#limit / 2)),
        );
      },
    };
  }

  #serve(): void {
    // Both queues wait for the same turns, so the one that did not get the last turn goes first.
    if (this.#lastTurnOf === this.#reads.slots) this.#changes.queue.serve();
    this.#reads.queue.serve();
    this.#changes.queue.serve();
    this.#transfers.serve();
  }

  #noteArrival(account: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (account === SYSTEM_ACCOUNT) {
      this.#systemSeenMs = nowMs;
      return;
    }
    if (account !== (this.#lastTenant ?? account)) this.#otherTenantSeenMs = nowMs;
    this.#lastTenant = account;
    const policy = this.#policyAt(nowMs);
    if (policy === undefined || policy === this.#policy) return;
    if (this.#policy === undefined) {
      // Starts the first interval of measurement.
      this.#options.utilization();
      this.#options.clock.after(TICK_MS, this.#tick);
    }
    this.#policy = policy;
    this.#limit = policy.limitMin * INITIAL_LIMIT_FACTOR;
    this.#serve();
  }

  #policyAt(nowMs: number): Policy | undefined {
    if (nowMs - this.#systemSeenMs < PRESENT_MS) return WITH_SYSTEM_ACCOUNT;
    return nowMs - this.#otherTenantSeenMs < PRESENT_MS ? AMONG_TENANTS : undefined;
  }

  readonly #tick = (): void => {
    const { clock } = this.#options;
    this.#requestTurns.tick();
    this.#transferTurns.tick();
    this.#policy = this.#policyAt(clock.monotonicMs());
    this.#limit = this.#policy === undefined ? Infinity : this.#nextLimit(this.#policy);
    if (this.#policy !== undefined) clock.after(TICK_MS, this.#tick);
    this.#serve();
  };

  #nextLimit({ utilizationTarget, limitMin }: Policy): number {
    const limit = Math.max(limitMin, this.tenantLimit);
    if (this.#options.utilization() > utilizationTarget)
      return Math.max(limitMin, Math.floor(limit * DECREASE_FACTOR));
    const mayRise = this.waiting > 0 || limit < limitMin * INITIAL_LIMIT_FACTOR;
    return mayRise ? Math.ceil(limit * INCREASE_FACTOR) : limit;
  }
}
