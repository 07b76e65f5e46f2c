// Limits the long transfers of one direction to what the other nodes take or deliver.
//
// More transfers would only share the same rate, until each is so slow that its client gives up. So another
// one starts only while every stream that waits for a peer gets STREAM_BYTES_PER_SECOND on average. A stream
// holds a few MiB at most, and the queued bytes therefore follow the measured rate too.
//
// Invariants:
//   B1. A transfer waits only before it starts, and for all peers at once, so transfers cannot deadlock.
//   B2. A transfer that waits for its client has no waiting stream, and so keeps no other out.
//   B3. An account may always reach an equal share of the limit, however long the transfers of others run.

import { KIB } from '../../base/core/limits.ts';
import { addToCount } from '../../base/core/maps.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { lagFree } from '../../base/platform/clock.ts';
import type { LoadSample } from '../../base/core/link-load.ts';
import { FairQueue, type Claimant, type FairQueueOptions } from './fair-queue.ts';
import { SYSTEM_ACCOUNT } from './shares.ts';

const STREAM_BYTES_PER_SECOND = 256 * KIB;
/** What the AWS CLI runs at once. It also applies while the rate is unknown. */
const LIMIT_MIN = 10;
const TICK_MS = 250;
/** The weight of the last tick in the rate. */
const RATE_WEIGHT = 0.5;
/** With fewer waiting streams for each transfer, the rate is that of the clients and not of the peers. */
const WAITING_SHARE_MIN = 0.25;

export interface LinkBudgetOptions extends FairQueueOptions {
  readonly applies: () => boolean;
  readonly sample: () => LoadSample;
}

export class LinkBudget {
  readonly #options: LinkBudgetOptions;
  /** In one queue, a system account that fills the link would keep every tenant out. */
  readonly #system: FairQueue;
  readonly #tenants: FairQueue;
  readonly #byAccount = new Map<string, number>();
  #running = 0;
  #limit = LIMIT_MIN;
  /**
   * What a tick adds while the peers keep up. The first adds nothing, because transfers need time to start.
   */
  #increase = 0;
  #bytesPerSecond = 0;
  #isTicking = false;

  constructor(options: LinkBudgetOptions) {
    this.#options = options;
    this.#system = new FairQueue(options);
    this.#tenants = new FairQueue(options);
  }

  /** False on a single machine, where waiting for the first measurements would only delay a burst. */
  get applies(): boolean {
    return this.#options.applies();
  }

  get waiting(): number {
    return this.#system.length + this.#tenants.length;
  }

  /** Waits until a transfer may start, and returns the function that ends it. Call that once. */
  begin(claimant: Claimant): MaybePromise<() => void> {
    if (!this.#isTicking) {
      this.#isTicking = true;
      this.#limit = LIMIT_MIN;
      this.#increase = 0;
      this.#bytesPerSecond = 0;
      this.#scheduleTick(this.#options.sample());
    }
    const queue = claimant.account === SYSTEM_ACCOUNT ? this.#system : this.#tenants;
    return queue.take(claimant, () => this.#tryBegin(claimant.account));
  }

  #tryBegin(account: string): (() => void) | undefined {
    const held = this.#byAccount.get(account) ?? 0;
    const accounts = this.#byAccount.size + (held === 0 ? 1 : 0);
    if (this.#running >= this.#limit && held + 1 > this.#limit / accounts) return undefined;
    this.#count(account, 1);
    return () => {
      this.#count(account, -1);
      this.#serve();
    };
  }

  #count(account: string, change: number): void {
    addToCount(this.#byAccount, account, change);
    this.#running += change;
  }

  #serve(): void {
    this.#system.serve();
    this.#tenants.serve();
  }

  #scheduleTick(before: LoadSample): void {
    const { clock, sample } = this.#options;
    const startMs = clock.monotonicMs();
    lagFree(clock).after(TICK_MS, () => {
      const load = sample();
      const elapsedMs = Math.max(TICK_MS, clock.monotonicMs() - startMs);
      const rate = (1000 * (load.movedBytes - before.movedBytes)) / elapsedMs;
      this.#bytesPerSecond += RATE_WEIGHT * (rate - this.#bytesPerSecond);
      this.#adapt(load.waitingStreams);
      this.#serve();
      this.#isTicking = this.#running > 0;
      if (this.#isTicking) this.#scheduleTick(load);
    });
  }

  #adapt(waitingStreams: number): void {
    const keepsUp = waitingStreams < Math.min(LIMIT_MIN, this.#running * WAITING_SHARE_MIN);
    const streamsEach = Math.max(1, waitingStreams / Math.max(1, this.#running));
    const room = Math.floor((this.#bytesPerSecond / STREAM_BYTES_PER_SECOND - waitingStreams) / streamsEach);
    this.#limit = Math.max(LIMIT_MIN, this.#running + (keepsUp ? Math.max(room, this.#increase) : room));
    this.#increase = keepsUp ? Math.max(LIMIT_MIN, Math.min(this.waiting, 2 * this.#increase)) : 0;
  }
}
